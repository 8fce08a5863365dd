"""A cluster with a replica table, and with more nodes than it can have voters."""

from commands import check, eventually, output
from readiness import one_unready_at_most
from steps import installation
from steps.membership import check_removed

REPLICAS = {"replicas": {"count": 3, "replaceAfterSeconds": 600}}


def check_spread(release):
    status = release.operator("status")
    replication = status["replication"]
    check(replication["replace_after_s"] == 600, f"the table has the settings {replication}")
    check(not replication["moving_groups"], "groups are still moving")
    stored = [len(node["replica_of"]) for node in status["nodes"] if node["state"] != "REMOVED"]
    check(min(stored) > 0, f"the nodes store {stored} groups")
    check(sum(stored) == 3 * (len(status["groups"]) - 1), f"the nodes store {stored} groups")


def await_spread(release):
    eventually(lambda: check_spread(release), 600)


def install(release):
    installation.install_values(release, installation.first_values(release) | REPLICAS)
    await_spread(release)


def install_eight(release):
    values = installation.first_values(release) | REPLICAS | {"dataGroups": 8}
    release.state["values"] = values
    values = values | {"nodes": values["nodes"] + release.new_nodes(5)}
    installation.install_values(release, values)
    await_spread(release)


def grow(release):
    values = release.values()
    values["nodes"] += release.new_nodes(8 - len(values["nodes"]))
    with one_unready_at_most(release, release.ids()):
        release.upgrade(values)
    await_spread(release)


def resume_removal(release):
    """Removes two voters. The first upgrade gives up, because no node may take the replicas of one."""
    values = release.values()
    leaving = [node["id"] for node in values["nodes"][:2]]
    values["nodes"] = values["nodes"][2:]
    drained = [str(node["id"]) for node in values["nodes"][1:]]
    for node_id in drained:
        release.operator("drain", node_id, "--replicas")
    with one_unready_at_most(release, [node["id"] for node in values["nodes"]]):
        result = release.try_deploy("upgrade", values | {"automation": {"stepTimeoutSeconds": 15}})
        check("Upgrade again with the same values" in output(result), f"no removal was left:\n{output(result)}")
        for node_id in drained:
            release.operator("drain", node_id, "--replicas", "--cancel")
        release.upgrade(values)
    eventually(lambda: check_removed(release, leaving))
    await_spread(release)
