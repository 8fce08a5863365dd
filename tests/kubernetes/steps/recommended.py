"""An install with `recommended: true`, as in docs/operations/kubernetes.md."""

import json

from commands import attempt, check, eventually, output, run
from load import create_conversations
from release import NAME, TENANT, Release
from steps import backup, installation


def check_spare(release: Release) -> None:
    states = sorted(node["state"] for node in release.members().values())
    check(states == ["LEARNER", "VOTER", "VOTER", "VOTER"], f"the nodes are {states}")


def check_replica_table(release: Release) -> None:
    replication = release.operator("status")["replication"]
    check(replication and replication["replicas"] == 3, f"the replica table is {replication}")


def check_brake(release: Release) -> None:
    """Other checks may fail, so the exit code does not matter."""
    options = ["--context", release.state["operator"], "--role=operator", "--output=json"]
    result = attempt(release.state["program"], *options, "doctor")
    findings = [json.loads(line) for line in result.stdout.splitlines()]
    messages = " ".join(finding["message"] for finding in findings if finding["check"] == "brake")
    check(messages.startswith("Beyond 100 an hour"), f"the default brake is not set:\n{output(result)}")


def check_policy_is_required(release: Release) -> None:
    result = attempt(*release.client_command("conversation", "create", "--visitor", "visitor/early"))
    refused = result.returncode != 0 and "POLICY_REQUIRED" in output(result)
    check(refused, f"a tenant without a policy was not refused:\n{output(result)}")


def apply_policy(release: Release) -> None:
    program, policy = release.state["program"], release.directory / "policy.toml"
    run(program, "policy", "init", "support", "-o", policy)
    context = release.copy_context(f"{NAME}-client-dpo")
    run(program, "policy", "apply", policy, "--context", context, "--tenant", TENANT, "--role=dpo")


def install(release: Release) -> None:
    """The default storage class retains its volumes, which the chart must find out by itself."""
    release.state["values"] = installation.first_values(release)
    values = backup.with_backups(release) | {"recommended": True}
    del values["backup"]
    values["config"] += "interval_s = 60\n"
    values["nodes"] += release.new_nodes(1)
    values["clients"].append({"name": "dpo", "role": "dpo", "tenant": TENANT})
    release.deploy("install", values, "--wait")
    eventually(lambda: check_replica_table(release))
    release.check_serving()
    check_spare(release)
    eventually(lambda: check_brake(release))
    check_policy_is_required(release)
    apply_policy(release)
    create_conversations(release)
    release.helm_test()
