"""The runner's side of the protocol in README.md."""

import itertools
import json
import subprocess
import threading
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from cluster import TIMEOUT, Cluster, wait_until

Json = dict[str, Any]


class Call:
    """A command that may still be running."""

    def __init__(self, op: str) -> None:
        self.op = op
        self.items: list[Json] = []
        self.last: Json = {}
        self.done = threading.Event()

    def _end(self, kind: str) -> Json:
        assert self.done.wait(TIMEOUT), f"{self.op} did not end"
        assert kind in self.last, f"{self.op}: expected {kind}, got {self.last}"
        return dict(self.last[kind])

    def ok(self) -> Json:
        return self._end("ok")

    def error(self) -> Json:
        return self._end("error")

    def all_items(self) -> list[Json]:
        self.ok()
        return self.items

    def wait_for_items(self, count: int) -> None:
        wait_until(lambda: len(self.items) >= count or self.done.is_set(), f"{self.op} has {count} items")
        assert len(self.items) >= count, f"{self.op} ended after {len(self.items)} items: {self.last}"


class Driver:
    def __init__(self, name: str, command: Sequence[str | Path]) -> None:
        self.name = name
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")
        self._calls: dict[int, Call] = {}
        self._exited = False
        threading.Thread(target=self._read, daemon=True).start()

    def send(self, op: str, **fields: object) -> Call:
        number, call = len(self._calls), Call(op)
        self._calls[number] = call
        assert self._process.stdin and not self._exited, "the driver has exited"
        print(json.dumps({"id": number, "op": op, **fields}), file=self._process.stdin, flush=True)
        return call

    def _read(self) -> None:
        try:
            for line in map(json.loads, self._process.stdout or ()):
                call = self._calls[line["id"]]
                if "item" in line:
                    call.items.append(line["item"])
                else:
                    call.last = line
                    call.done.set()
        finally:
            self._exited = True
            for call in list(self._calls.values()):
                call.last = call.last or {"driver": "exited"}
                call.done.set()

    def stop(self) -> None:
        with suppress(OSError, subprocess.TimeoutExpired):
            if self._process.stdin:
                self._process.stdin.close()
            self._process.wait(10)
        self._process.kill()
        self._process.wait()


class Client:
    """One SDK client in a driver."""

    _numbers = itertools.count()

    def __init__(self, driver: Driver, settings: Json) -> None:
        self._driver, self._name = driver, f"client-{next(self._numbers)}"
        self.connecting = self.send("connect", **settings)

    def send(self, op: str, **fields: object) -> Call:
        return self._driver.send(op, client=self._name, **fields)

    def create(self, visitor: str = "visitor/1") -> str:
        created = self.send("create", external_ref=f"ticket-{next(self._numbers)}", visitor=visitor).ok()
        return str(created["conversation_id"])

    def append(self, conversation_id: str, text: str, **fields: object) -> Call:
        fields = {"author": "visitor/1", "kind": "VISITOR", "private": False, **fields}
        return self.send("append", conversation_id=conversation_id, text=text, **fields)

    def list(self, conversation_id: str, *, page_size: int = 0, backward: bool = False) -> Call:
        return self.send("list", conversation_id=conversation_id, page_size=page_size, backward=backward)


class Session:
    """What one check of one SDK works with. It has a tenant of its own."""

    def __init__(self, cluster: Cluster, driver: Driver, tenant: str) -> None:
        self.cluster, self.tenant, self._driver = cluster, tenant, driver

    def start_client(self, *endpoints: str, token: str = "", role: str = "platform", seconds: int = 120) -> Client:
        tls = self.cluster.directory / "tls"
        identity = {"token": token} if token else {"cert": f"{tls}/{role}.pem", "key": f"{tls}/{role}.key"}
        settings = {
            "endpoints": endpoints or list(self.cluster.endpoints.values()),
            "server_name": "localhost",
            "tenant": self.tenant,
            "ca": f"{tls}/ca.pem",
            "call_timeout_ms": seconds * 1_000,
        }
        return Client(self._driver, {**settings, **identity})

    def connect(self, *endpoints: str, **settings: Any) -> Client:
        client = self.start_client(*endpoints, **settings)
        client.connecting.ok()
        return client

    def cli(self, *arguments: str) -> list[Any]:
        return self.cluster.json(*arguments, "--tenant", self.tenant)

    def stored(self, conversation_id: str) -> list[str]:
        """Returns a conversation's texts, read without the SDK under test."""
        return [message["text"] for message in self.cli("read", "--id", conversation_id)]

    def file(self, name: str) -> Path:
        return self.cluster.root / f"{self.tenant}-{name}"
