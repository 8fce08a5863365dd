"""Three real nodes, started with `eunoe dev`. The Python SDK's tests use this module too."""

import json
import os
import re
import signal
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import eunoe
from eunoe import types

# Generous, because the machine may be busy. Nothing waits this long unless it fails.
TIMEOUT = 150


def program(name: str) -> Path:
    return Path(os.environ["EUNOE_BINARIES"], name).absolute()


def wait_until(condition: Callable[[], object], what: str) -> None:
    until = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < until, f"timed out waiting until {what}"
        time.sleep(0.05)


class Cluster:
    def __init__(self, root: Path) -> None:
        self.root, self.directory = root, root / ".eunoe"
        self.context = self.directory / "context.toml"
        self.endpoints: dict[int, str] = {}
        self._admin: dict[int, str] = {}
        self._pids: dict[int, int] = {}

    def start(self) -> None:
        [ready] = self.json("dev", "--detach", "--epoch-period", "2", "--timeout", str(TIMEOUT))
        self.endpoints, self._admin, self._pids = (
            dict(zip(ready["ids"], ready[name], strict=True)) for name in ("endpoints", "admin", "pids")
        )

    def run(self, *arguments: str | Path) -> str:
        """Runs `eunoe`, which finds the cluster in its working directory."""
        environment = {**os.environ, "EUNOE_CONTEXT": str(self.context)}
        environment.pop("EUNOE_TOKEN_FILE", None)
        command = [program("eunoe"), *arguments]
        done = subprocess.run(command, cwd=self.root, env=environment, capture_output=True, encoding="utf-8")
        assert done.returncode == 0, f"eunoe {arguments[0]} failed: {done.stderr}"
        return done.stdout

    def json(self, *arguments: str | Path) -> list[Any]:
        return [json.loads(line) for line in self.run(*arguments, "--output", "json").split("\n") if line]

    def token(self, tenant: str, role: str, subject: str | None = None, ttl: int = 3_600) -> str:
        person = ["--subject", subject] if subject else []
        return self.run("dev", "token", "--tenant", tenant, "--role", role, "--ttl", str(ttl), *person).strip()

    def hold(self, tenant: str, subject: str) -> None:
        ground = ["--ground", "legal-claims", "--review", time.strftime("%F", time.gmtime(time.time() + 864_000))]
        self.run("hold", "place", "--tenant", tenant, "--subject", subject, *ground)

    def leader_of(self, conversation_id: str) -> int:
        """Returns the id of the node that leads the conversation's Raft group."""
        with eunoe.Client(eunoe.Context.load(self.context, role="operator")) as operator:
            service, shard = operator.services.cluster, int(conversation_id[:2], 16)
            ranges = service.list_shards(types.ListShardsRequest()).ranges
            group = next(shards.group for shards in ranges if shards.first <= shard <= shards.last)
            return next(it.leader for it in service.get_status(types.GetStatusRequest()).groups if it.id == group)

    def appends_served(self) -> dict[int, int]:
        """Returns the number of AppendMessage calls that clients have made to each node."""
        opener, counts = urllib.request.build_opener(urllib.request.ProxyHandler({})), {}
        for node, address in self._admin.items():
            with opener.open(f"http://{address}/metrics", timeout=TIMEOUT) as response:
                pattern = r'^eunoe_call_duration_seconds_count\{.*/AppendMessage".*\} (\d+)$'
                counts[node] = sum(map(int, re.findall(pattern, response.read().decode(), re.MULTILINE)))
        return counts

    def kill(self, node: int) -> None:
        os.kill(self._pids[node], signal.SIGKILL)


@contextmanager
def running_cluster() -> Iterator[Cluster]:
    with TemporaryDirectory(prefix="eunoe-sdk-") as root:
        cluster = Cluster(Path(root))
        try:
            cluster.start()
            yield cluster
        finally:
            cluster.run("dev", "stop")
