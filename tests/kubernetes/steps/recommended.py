"""An install with `recommended: true`, as in docs/operations/kubernetes.md."""

from commands import check, eventually
from load import create_conversations
from release import Release
from steps import backup, installation


def check_spare(release: Release) -> None:
    states = sorted(node["state"] for node in release.members().values())
    check(states == ["LEARNER", "VOTER", "VOTER", "VOTER"], f"the nodes are {states}")


def check_replica_table(release: Release) -> None:
    replication = release.operator("status")["replication"]
    check(replication and replication["replicas"] == 3, f"the replica table is {replication}")


def install(release: Release) -> None:
    release.state["values"] = installation.first_values(release)
    values = backup.with_destination(release) | {"recommended": True}
    values["nodes"] += release.new_nodes(1)
    release.deploy("install", values, "--wait")
    eventually(lambda: check_replica_table(release))
    release.check_serving()
    check_spare(release)
    release.apply_policy()
    create_conversations(release)
    release.helm_test()
