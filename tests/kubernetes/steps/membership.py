"""Adding and removing nodes."""

from commands import check, eventually
from readiness import one_unready_at_most
from release import NAME, claim_name


def check_removed(release, node_ids):
    for kind in ("statefulsets", "services"):
        left = release.namespace.names(kind) & {f"{NAME}-{node_id}" for node_id in node_ids}
        check(not left, f"the {kind} {sorted(left)} still exist")


def check_claims_kept(release, node_ids):
    missing = {claim_name(node_id) for node_id in node_ids} - release.namespace.names(
        "persistentvolumeclaims"
    )
    check(not missing, f"the claims {sorted(missing)} were deleted")


def grow(release):
    values = release.values()
    check(len(values["nodes"]) == 3, "this step needs three nodes")
    values["nodes"] += release.new_nodes(2)
    with one_unready_at_most(release, release.ids()):
        release.upgrade(values)


def shrink(release):
    """Removes one node that bootstrapped the cluster and one that joined it."""
    values = release.values()
    check(len(values["nodes"]) == 5, "this step needs five nodes: run `grow` first")
    leaving = [node["id"] for node in values["nodes"][1::2]]
    values["nodes"] = values["nodes"][::2]
    with one_unready_at_most(release, [node["id"] for node in values["nodes"]]):
        release.upgrade(values)
    eventually(lambda: check_removed(release, leaving))
    check_claims_kept(release, leaving)
