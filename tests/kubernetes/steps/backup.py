"""Scheduled backups, and a restore after all nodes have lost their Raft logs and state."""

import os
import shutil

from commands import check, eventually
from release import NAME, Release
from steps.membership import check_removed
from volumes import killed

USER = 65532
CONFIG = '[backup]\nsite = "fr/par/par9"\ndirectory = "/mnt/backup/eunoe"\n'


def create_shared_volume(release):
    namespace = release.namespace
    directory = release.directory / "backup"
    (directory / "eunoe").mkdir(parents=True, exist_ok=True)
    for path in (directory, directory / "eunoe"):
        os.chown(path, USER, USER)
    # A released volume of an earlier installation may still exist, so the name must be unique.
    name = f"backup-{namespace.get('namespace', namespace.name)['metadata']['uid']}"
    size = {"storage": "1Gi"}
    shared = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
    volume = shared | {"capacity": size, "hostPath": {"path": str(directory), "type": "Directory"}}
    claim = shared | {"resources": {"requests": size}, "volumeName": name}
    namespace.create(
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": volume}
    )
    namespace.create(
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backup"}, "spec": claim}
    )
    namespace.kubectl(
        "wait", "--for=jsonpath={.status.phase}=Bound", "persistentvolumeclaim/backup", "--timeout=2m"
    )


def with_destination(release):
    """The release's values, with a backup destination."""
    if "backup" not in release.namespace.names("persistentvolumeclaims"):
        create_shared_volume(release)
    return release.values() | {
        "config": CONFIG,
        "extraVolumes": [{"name": "backup", "persistentVolumeClaim": {"claimName": "backup"}}],
        "extraVolumeMounts": [{"name": "backup", "mountPath": "/mnt/backup"}],
        "backup": {},
    }


def with_backups(release):
    """The same with a CronJob. Only that saves data, so that the steps know what each backup set has."""
    own = {"config": f"{CONFIG}interval_s = 0\n", "backup": {"schedule": "0 3 * * *", "keep": 14}}
    return with_destination(release) | own


def read(release, conversation):
    """Reads by id, because an erasure also destroys the conversation's reference."""
    messages = release.client("read", "--id", conversation)
    return [(message["state"], message.get("text")) for message in messages]


def data_sets(release: Release) -> set[str]:
    sets = release.operator("backups")["sets"]
    return {entry["name"] for entry in sets if entry["kind"] == "data" and entry["complete"]}


def back_up(release):
    """Takes a backup, and then erases a person who is in it."""
    if "schedule" not in release.values()["backup"]:
        release.upgrade(with_backups(release))
    schedule = release.namespace.get("cronjob", f"{NAME}-backup")["spec"]["schedule"]
    check(schedule == release.values()["backup"]["schedule"], f"the CronJob has the schedule {schedule}")
    person = f"person/{release.state['sent']}"
    conversation = release.client("conversation", "create", "--visitor", person)[0]["id"]
    release.client("append", "--id", conversation, "--from=visitor", "--text=Bitte vergessen")

    before, covered = data_sets(release), len(release.state["acknowledged"])
    release.run_cronjob(f"{NAME}-backup")
    check(data_sets(release) - before, "the job created no data backup set")

    check(read(release, conversation) == [("OK", "Bitte vergessen")], "the person's message is unreadable")
    release.client("subject", "erase", person, "--urgent", "--wait=destroyed", "--timeout=240")
    release.state["backup"] = {"covered": covered, "erased": conversation}


def restore(release, **options):
    backup = release.state.pop("backup", None)
    check(backup, "there is no backup: run `backup` first")
    old = release.ids()
    with killed(release, old) as directories:
        for directory in directories:
            data = next(directory.rglob("signing.key")).parent
            shutil.rmtree(data / "log")
            shutil.rmtree(data / "state")
    for node_id in old:
        release.await_refusal_to_start(node_id, "eunoed")
    # A restore loses the writes since the backup. Those that the new nodes acknowledge are checked again.
    del release.state["acknowledged"][backup["covered"] :]

    values = release.values()
    old_nodes, values["nodes"] = values["nodes"], release.new_nodes(3)
    release.deploy("upgrade", values | {"restore": {"from": old_nodes} | options})
    release.upgrade(values)
    eventually(lambda: check_removed(release, old))
    release.confirm_restore()
    messages = read(release, backup["erased"])
    check(messages == [("ERASED", None)], f"the erased person's conversation reads as {messages}")


def restore_spread(release):
    release.state["values"]["replicas"] = {"count": 3}
    restore(release, spread=True)
