"""An install as in docs/operations/kubernetes.md, which is safe without a switch."""

import json
import re
import socket
from pathlib import Path

from commands import attempt, background, check, eventually, output, run
from load import create_conversations
from release import Release, claim_name
from steps import backup, disaster, installation
from steps.refusals import check_refused

VELERO_LABEL = "velero.io/exclude-from-backup"


def check_brake(release: Release) -> None:
    messages = release.findings("brake")
    check(messages.startswith("Beyond 100 an hour"), f"the default brake is not set: {messages}")


def check_policy_is_required(release: Release) -> None:
    result = attempt(*release.client_command("conversation", "create", "--visitor", "visitor/early"))
    refused = result.returncode != 0 and "POLICY_REQUIRED" in output(result)
    check(refused, f"a tenant without a policy was not refused:\n{output(result)}")


def install(release: Release) -> None:
    """The default storage class retains its volumes, which the chart must find out by itself."""
    release.state["values"] = installation.first_values(release)
    release.deploy("install", backup.with_destination(release), "--wait")
    release.check_serving()
    eventually(lambda: check_brake(release))
    check_policy_is_required(release)
    release.apply_policy()
    create_conversations(release)


def key_of_witness(log: Path) -> str:
    lines = [line for line in log.read_text().splitlines(keepends=True) if line.endswith("}\n")]
    check(lines, f"the witness has not started:\n{log.read_text()}")
    return json.loads(lines[0])["key"]


def check_strict_doctor(release: Release) -> None:
    result = release.doctor("--strict")
    check(result.returncode == 0, f"the doctor is not satisfied:\n{output(result)}")


def pass_doctor(release: Release) -> None:
    program, log = release.state["program"], release.work / "logs/witness.log"
    policy = run(program, "audit", "policy", "--context", release.state["operator"], "--role=operator")
    log_key = re.search(r"^log (\S+)", policy, re.MULTILINE)[1]
    # Pods reach the control plane's address, which exists only in the cluster's own network.
    address = f"{socket.gethostbyname('control')}:7480"
    options = ["--dir", release.directory / "witness", "--name=witness.example/w1", "--listen", address]
    log.write_text("")
    with background([program, "--output=json", "witness", *options, "--log", log_key], log):
        key = eventually(lambda: key_of_witness(log), 30)
        witness = f'[[audit.witnesses]]\nkey = "{key}"\nurl = "http://{address}"\n'
        release.upgrade(release.values() | {"config": backup.CONFIG + witness})
        eventually(lambda: check_strict_doctor(release), 240)


def volume_of(release: Release, node_id: int) -> str:
    return release.namespace.kubectl("get", "pvc", claim_name(node_id), "--output=jsonpath={.spec.volumeName}")


def check_volumes_are_labelled(release: Release) -> None:
    for node_id in release.ids():
        volume = release.namespace.kubectl("get", "persistentvolume", volume_of(release, node_id), "--output=json")
        labels = json.loads(volume)["metadata"].get("labels", {})
        check(labels.get(VELERO_LABEL) == "true", f"Velero would snapshot the volume of node {node_id}")


def exclude_from_velero(release: Release) -> None:
    """The chart knows Velero by its API."""
    namespace = release.namespace
    check_volumes_are_labelled(release)
    namespace.kubectl("label", "persistentvolume", volume_of(release, min(release.ids())), f"{VELERO_LABEL}-")
    namespace.define_kind("velero.io", "v1", "Backup")
    try:
        check_refused(release, release.values(), "volumes that Velero would snapshot", "Velero can snapshot")
        claims = " ".join(claim_name(node_id) for node_id in release.ids())
        disaster.run_documented("kubectl label", namespace=namespace.name, claims=claims)
        with release.without_restart():
            release.upgrade(release.values())
        values = release.values()
        release.upgrade(values | {"nodes": values["nodes"] + release.new_nodes(1)})
        check_volumes_are_labelled(release)
    finally:
        namespace.kubectl("delete", "crd", "backups.velero.io")


def require_policy(release: Release) -> None:
    """The first job names a tenant that the new nodes would refuse."""
    release.state["values"] = installation.first_values(release)
    strict = backup.with_destination(release)
    release.deploy("install", strict | {"config": backup.CONFIG + "[limits]\nrequire_policy = false\n"}, "--wait")
    release.check_serving()
    create_conversations(release)
    check_refused(release, strict, "a tenant without a policy", "have no processing policy")
    release.apply_policy()
    release.upgrade(strict)
