"""Direct access to the nodes' volumes, which are directories on this host."""

import contextlib
import shutil
from pathlib import Path

from release import claim_name, pod_name


def volume_of(release, node_id):
    claim = release.namespace.get("persistentvolumeclaim", claim_name(node_id))
    return release.namespace.get("persistentvolume", claim["spec"]["volumeName"])


def wipe(directory: Path) -> None:
    for entry in directory.iterdir():
        if entry.is_dir():
            shutil.rmtree(entry)
        else:
            entry.unlink()


@contextlib.contextmanager
def killed(release, node_ids):
    """Kills the nodes and yields the directories of their volumes. The pods start again afterwards.

    Cordoning keeps the new pods pending without a change to any object that Helm manages.
    """
    namespace = release.namespace
    pods = [pod_name(node_id) for node_id in node_ids]
    machines = [namespace.machine_of(pod) for pod in pods]
    directories = [Path(volume_of(release, node_id)["spec"]["local"]["path"]) for node_id in node_ids]
    namespace.kubectl("cordon", *machines)
    try:
        namespace.kubectl("delete", "pod", *pods, "--grace-period=1")
        yield directories
    finally:
        namespace.kubectl("uncordon", *machines)
