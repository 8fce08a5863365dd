"""Runs every query of the Grafana dashboard against a Prometheus that scrapes `eunoe dev`, all on loopback.

Usage: dashboard.py DIRECTORY, which holds eunoe and eunoed. Fails if a query is invalid or finds no number.
"""

import json
import math
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
import tomllib
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

from regions import ROOT

PROMETHEUS = str(ROOT / "scripts/tools/prometheus.sh")
VARIABLES = {"$job": "eunoe", "$namespace": ".*", "$__rate_interval": "1m"}
TIMEOUT_SECONDS = 90


def queries() -> list[str]:
    dashboard = json.loads((ROOT / "deploy/grafana/eunoe.json").read_text())
    found = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "query":
            found.append(re.sub(r"label_values\((.*), (\w+)\)", r"count by (\2) (\1)", variable["query"]))
    return [re.sub(r"\$\w+", lambda name: VARIABLES[name[0]], query) for query in found]


def has_number(address: str, query: str) -> bool:
    url = f"http://{address}/api/v1/query?{urllib.parse.urlencode({'query': query})}"
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=10) as reply:
            return any(math.isfinite(float(series["value"][1])) for series in json.load(reply)["data"]["result"])
    except urllib.error.HTTPError as error:
        if error.code != 503:
            sys.exit(f"{query}: {error.read().decode()}")
    except OSError:
        pass  # Prometheus is not listening yet.
    return False


def start_prometheus(work: Path) -> tuple[subprocess.Popen[bytes], str]:
    targets = [tomllib.loads(file.read_text())["listen"]["admin"] for file in work.glob(".eunoe/conf/node-*.toml")]
    scrape = {"job_name": "eunoe", "scrape_interval": "1s", "static_configs": [{"targets": targets}]}
    (work / "prometheus.yml").write_text(json.dumps({"scrape_configs": [scrape]}))
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    options = [f"--config.file={work}/prometheus.yml", f"--storage.tsdb.path={work}/tsdb", "--log.level=error"]
    return subprocess.Popen([PROMETHEUS, "prometheus", f"--web.listen-address={address}", *options]), address


def check(programs: Path, work: Path) -> list[str]:
    """Returns the queries that found nothing."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("EUNOE_")}

    def eunoe(command: str, check: bool = True) -> None:
        output: dict[str, Any] = {"stdout": subprocess.DEVNULL, "stderr": None if check else subprocess.DEVNULL}
        subprocess.run([programs / "eunoe", *command.split()], cwd=work, env=environment, check=check, **output)

    prometheus = None
    try:
        eunoe("dev --detach")
        eunoe("conversation create --tenant demo --ref hello --visitor visitor/1")
        prometheus, address = start_prometheus(work)
        waiting, deadline = queries(), time.monotonic() + TIMEOUT_SECONDS
        while waiting and time.monotonic() < deadline and prometheus.poll() is None:
            eunoe("append --tenant demo --ref hello --from visitor --text Hallo")
            eunoe("read --tenant demo --ref hello")
            # A refused call, for the panel of refusals.
            eunoe("read --tenant demo --ref absent", check=False)
            time.sleep(1)
            waiting = [query for query in waiting if not has_number(address, query)]
        return waiting
    finally:
        if prometheus:
            prometheus.terminate()
            prometheus.wait()
        eunoe("dev stop", check=False)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    # Installs Prometheus if necessary, before the time limit starts.
    subprocess.run([PROMETHEUS, "prometheus", "--version"], check=True, stdout=subprocess.DEVNULL)
    with tempfile.TemporaryDirectory() as work:
        empty = check(Path(sys.argv[1]).resolve(), Path(work))
    if empty:
        sys.exit("\n".join(f"no data: {query}" for query in empty))
    print(f"all {len(queries())} queries of the dashboard return data")


if __name__ == "__main__":
    main()
