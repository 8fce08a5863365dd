"""Deleting the namespace, and the two recoveries of docs/operations/kubernetes-recovery.md."""

import re
import socket
import textwrap
from pathlib import Path
from typing import Any

from commands import check, eventually, run
from load import Load, check_writes
from namespace import name_of
from openbao import OpenBao
from release import NAME, REPOSITORY, Release, claim_name
from steps import backup, installation
from volumes import volume_of, wipe

RUNBOOK = REPOSITORY / "docs/operations/kubernetes-recovery.md"
MESSAGE = "Bitte vergessen"
# Continues the table `[backup]`.
TRANSIT_CONFIG = """\
vault_copies = true

[vault]
kind = "transit"
address = "{address}"
site = "fr/par/par9"
ca_file = "/etc/openbao/ca.pem"
token_file = "/etc/openbao/token"
"""


def run_documented(marker: str, **variables: str) -> str:
    """Runs the runbook's one block of commands that contains `marker`, and returns its output."""
    blocks = re.findall(r"^ *```sh\n(.*?)^ *```", RUNBOOK.read_text(), re.MULTILINE | re.DOTALL)
    found = [textwrap.dedent(block) for block in blocks if marker in block]
    check(len(found) == 1, f"{len(found)} blocks of {RUNBOOK.name} contain `{marker}`")
    settings = [f"{name}={value}" for name, value in variables.items()]
    return run("env", *settings, "bash", "-euo", "pipefail", "-c", found[0], timeout=400)


def write(release: Release) -> None:
    load = Load(release)
    load.start()
    try:
        load.await_writes(16)
    finally:
        load.stop()
    check(not load.errors, f"writes failed before the disaster: {load.errors[:5]}")


def check_notes(release: Release, *sentences: str) -> None:
    notes = run("helm", "--namespace", release.namespace.name, "get", "notes", NAME)
    for sentence in sentences:
        check(sentence in notes, f"the notes lack `{sentence}`:\n{notes}")


def check_doctor(release: Release) -> None:
    messages = release.findings("disaster")
    check("The volumes are retained" in messages, f"the check `disaster` omits retention: {messages}")


def check_retention_is_reported(release: Release) -> None:
    check_notes(release, "because the volumes are retained", "Losing the volumes of most nodes is final")
    eventually(lambda: check_doctor(release), 60)
    for node_id in release.ids():
        claim = release.namespace.get("persistentvolumeclaim", claim_name(node_id))
        labels = claim["metadata"].get("labels", {})
        check(labels.get("velero.io/exclude-from-backup") == "true", f"Velero would copy {name_of(claim)}")


def check_erased(release: Release, conversation: str) -> None:
    messages = backup.read(release, conversation)
    check(messages == [("ERASED", None)], f"the erased person's conversation reads as {messages}")


def check_released(namespace: str, volumes: dict[int, str]) -> None:
    listing = run_documented("kubectl get persistentvolumes")
    for node_id, volume in volumes.items():
        row = rf"^{volume} .* Released +{namespace}/{claim_name(node_id)} "
        check(re.search(row, listing, re.MULTILINE), f"the volume {volume} is not released:\n{listing}")


def read_realm(release: Release) -> str:
    image = release.values()["image"]
    printed = run_documented(
        "logs realm",
        namespace=release.namespace.name,
        image=f"{image['repository']}:{image['tag']}",
        claim=claim_name(release.ids()[0]),
    )
    found = re.search(r"of realm ([0-9a-f]{32}) ", printed)
    check(found, f"the pod printed no realm:\n{printed}")
    return found[1]


def recover_from_volumes(release: Release) -> None:
    """With file vaults, and without a backup or a saved Secret."""
    namespace = release.namespace
    values = installation.first_values(release)
    installation.install_values(release, values)
    check_retention_is_reported(release)
    person = "person/retained"
    conversation = release.client("conversation", "create", "--visitor", person)[0]["id"]
    release.client("append", "--id", conversation, "--from=visitor", f"--text={MESSAGE}")
    write(release)
    volumes = {node_id: name_of(volume_of(release, node_id)) for node_id in release.ids()}

    namespace.recreate()
    eventually(lambda: check_released(namespace.name, volumes))
    run_documented("for volume in", namespace=namespace.name, volumes=" ".join(volumes.values()))
    values["realm"] = read_realm(release)
    release.deploy("install", values | {"restore": {"retainedVolumes": True}})
    release.check_serving()
    check_writes(release)
    release.upgrade(values)

    check_retention_is_reported(release)
    check(backup.read(release, conversation) == [("OK", MESSAGE)], "the person's message is unreadable")
    release.client("subject", "erase", person, "--urgent", "--wait=destroyed", "--timeout=240")
    check_erased(release, conversation)


def provide_credentials(release: Release, server: OpenBao) -> None:
    files = {"ca.pem": server.authority.read_text(), "token": server.issue_shared_token()}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "openbao"}, "stringData": files}
    release.namespace.create(secret)


def with_vault_copies(release: Release, server: OpenBao) -> dict[str, Any]:
    values = backup.with_backups(release)
    values["config"] += TRANSIT_CONFIG.format(address=server.address)
    values["extraVolumes"].append({"name": "openbao", "secret": {"secretName": "openbao"}})
    values["extraVolumeMounts"].append({"name": "openbao", "mountPath": "/etc/openbao", "readOnly": True})
    return values


def check_owners(server: OpenBao, node_ids: list[int]) -> None:
    owners = sorted(server.owners())
    check(owners == node_ids, f"nodes {owners} have keys in OpenBao, instead of {node_ids}")


def restore_from_bucket(release: Release) -> None:
    """A directory on this host stands in for the bucket."""
    first_values = installation.first_values(release)
    release.state["values"] = first_values
    # Pods reach the control plane's address, which exists only in the cluster's own network.
    server = OpenBao(release.directory / "openbao", socket.gethostbyname("control"))
    release.servers.enter_context(server.running(release.work / "logs/openbao.log"))
    provide_credentials(release, server)
    installation.install_values(release, with_vault_copies(release, server))
    check_notes(release, "Losing the volumes of most nodes is not final")
    write(release)
    backup.back_up(release)
    erased = release.state.pop("backup")["erased"]
    # The restore takes this data, which still has the erased person's ciphertext, and the newer key trees.
    data_set = max(backup.data_sets(release))
    release.run_cronjob(f"{NAME}-backup")
    old = release.ids()
    check_owners(server, old)
    directories = [Path(volume_of(release, node_id)["spec"]["local"]["path"]) for node_id in old]

    release.namespace.recreate()
    for directory in directories:
        wipe(directory)
    backup.create_shared_volume(release)
    provide_credentials(release, server)
    realm = next((release.directory / "backup").rglob("REALM")).read_text().strip()
    values = release.values() | {"realm": realm, "nodes": release.new_nodes(3), "lostNodes": old}
    release.deploy("install", values | {"restore": {"vaultCopies": True, "data": data_set}})
    release.upgrade(values)
    release.confirm_restore()

    check_writes(release)
    check_erased(release, erased)
    eventually(lambda: check_owners(server, release.ids()))
