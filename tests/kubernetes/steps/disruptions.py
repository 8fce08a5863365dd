"""Deleting a pod and draining machines."""

from commands import check, output
from readiness import one_unready_at_most
from release import NAME, pod_name

DRAIN = ["drain", "--ignore-daemonsets", "--delete-emptydir-data", "--force"]


def delete_pod(release):
    """Deletes the pod of the control group's leader."""
    leader = next(group["leader"] for group in release.operator("status")["groups"] if group["id"] == 0)
    with one_unready_at_most(release, release.ids()):
        release.namespace.kubectl("delete", "pod", pod_name(leader))
        release.await_healthy()


def two_drains(release):
    """The first pod stays away, because its volume is on the drained machine."""
    namespace = release.namespace
    first, second = release.ids()[:2]
    machines = [namespace.machine_of(pod_name(node_id)) for node_id in (first, second)]
    with one_unready_at_most(release, release.ids()):
        try:
            before = release.processes()
            namespace.kubectl(*DRAIN, machines[0], "--timeout=180s")
            check(release.processes().get(first) != before[first], "the first drain evicted no node")
            test = release.helm("test", NAME, "--timeout=20s")
            check(test.returncode != 0, "helm test passed while a node was away")
            result = namespace.try_kubectl(*DRAIN, machines[1], "--timeout=8s")
            blocked = result.returncode != 0 and "disruption budget" in output(result)
            check(blocked, f"the disruption budget did not block the second drain:\n{output(result)}")
            check(release.processes().get(second) == before[second], "the second drain evicted a node")
        finally:
            namespace.kubectl("uncordon", *machines)
        release.await_healthy()
