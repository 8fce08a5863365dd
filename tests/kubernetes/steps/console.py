"""The console, reached through a forwarded port."""

import urllib.request

from commands import Failure, background, check, eventually
from release import NAME, SITES, TENANT


def fetch(url):
    try:
        with urllib.request.urlopen(url, timeout=30) as response:
            return response.read().decode()
    except OSError as error:
        raise Failure(f"no page of the console: {error}") from None


def run_console(release):
    values, namespace, deployment = release.values(), release.namespace, f"deployment/{NAME}-console"
    with release.without_restart():
        release.upgrade(values | {"console": {"enabled": True, "tenant": TENANT}}, "--wait")
    url = namespace.kubectl("logs", deployment).splitlines()[0]
    forward = ["kubectl", "--namespace", namespace.name, "port-forward", deployment, "7490"]
    with background(forward, release.work / "logs/port-forward.log"):
        # One page needs the operator's certificate, and one the DPO's.
        cluster = eventually(lambda: fetch(f"{url}cluster"), 30)
        check(any(site in cluster for site in SITES), f"the cluster's page names no site:\n{cluster}")
        fetch(f"{url}holds")
    release.upgrade(values)
