"""Checks that at most one node is unready at a time. It uses a watch, because polling can miss a change."""

import contextlib
import json
import subprocess
import tempfile

from commands import check, eventually
from namespace import is_ready, name_of
from release import pod_name


@contextlib.contextmanager
def one_unready_at_most(release, node_ids):
    """The nodes must be ready at the start and at the end."""
    names = {pod_name(node_id) for node_id in node_ids}
    path = f"/api/v1/namespaces/{release.namespace.name}/pods"
    listing = json.loads(release.namespace.kubectl("get", "--raw", path))
    ready = {name_of(pod) for pod in listing["items"] if is_ready(pod)}
    check(names <= ready, f"{sorted(names - ready)} are not ready at the start")
    watch = f"{path}?watch=1&timeoutSeconds=3600&resourceVersion={listing['metadata']['resourceVersion']}"
    with tempfile.NamedTemporaryFile("r", dir=release.directory) as events, open(events.name, "w") as sink:
        with subprocess.Popen(["kubectl", "get", "--raw", watch], stdout=sink) as process:
            try:
                yield
                eventually(lambda: check_complete(release, events, listing, names), 60)
            finally:
                process.terminate()
        for unready in unready_sets(read(events), names):
            check(len(unready) <= 1, f"{sorted(unready)} were unready together")


def read(events):
    events.seek(0)
    parsed = [json.loads(line) for line in events.readlines() if line.endswith("\n")]
    check(all(event["type"] != "ERROR" for event in parsed), "the watch of the pods failed")
    return parsed


def check_complete(release, events, listing, names):
    """The watch has delivered the current version of each pod."""
    pods = listing["items"] + [event["object"] for event in read(events)]
    seen = {name_of(pod): pod["metadata"]["resourceVersion"] for pod in pods}
    for pod in release.pods().values():
        current = name_of(pod) not in names or seen.get(name_of(pod)) == pod["metadata"]["resourceVersion"]
        check(current, f"the watch missed changes of {name_of(pod)}")


def unready_sets(events, names):
    """Yields the names of the unready pods after each event."""
    unready = frozenset()
    for event in events:
        pod = event["object"]
        changed = names & {name_of(pod)}
        unready = unready - changed if event["type"] != "DELETED" and is_ready(pod) else unready | changed
        yield unready


@contextlib.contextmanager
def rolling_replacement(release):
    """Every pod must be replaced, one at a time."""
    before = release.pods()
    with one_unready_at_most(release, before):
        yield
    after = release.pods()
    kept = [key for key, pod in before.items() if after[key]["metadata"]["uid"] == pod["metadata"]["uid"]]
    check(not kept, f"the pods of nodes {kept} were not replaced")


def check_image(release, tag):
    images = {
        container["image"] for pod in release.pods().values() for container in pod["spec"]["containers"]
    }
    check(images == {f"localhost/eunoe:{tag}"}, f"the pods run {sorted(images)}, instead of the tag {tag}")
