"""Tests that the Helm chart takes no risk that the values do not ask for."""

import re
from typing import Any

import yaml  # type: ignore[import-untyped]
from regions import ROOT
from rendering import (
    BACKUP,
    ISSUED,
    ChartTest,
    Object,
    bound,
    classes,
    configs,
    helm,
    install_notes,
    jobs_input,
    nodes,
    pod,
    render,
    storage_class,
)

RETENTION = "EUNOE_VOLUME_RETENTION"
COPIES = "[backup]\nvault_copies = true\n"
RETAINING = classes(storage_class("Retain"))
DELETING = classes(storage_class("Delete"))
VELERO = "backup.velero.io/backup-volumes-excludes"
WITH_VELERO: Object = RETAINING | {"api/velero.io/v1": {}}
UNKNOWN = "policy is unknown: .*storage.retained=true"


def retention(live: Object | None = None, **storage: Any) -> Any:
    (variable,) = pod(render(live, storage=storage))["containers"][0]["env"]
    return variable["value"]


class Manual(ChartTest):
    def test_the_values_of_the_install_page_need_no_switch(self) -> None:
        page = (ROOT / "docs/operations/kubernetes.md").read_text()
        values = yaml.safe_load(re.findall(r"```yaml\n(.*?)```", page, re.DOTALL)[0]) | {"realm": ""}
        live = {"StorageClass/retained": storage_class("Retain", False)}
        objects = render(live, **values)
        self.assertEqual(pod(objects)["containers"][0]["env"], [{"name": RETENTION, "value": "retained"}])
        for config in configs(objects):
            self.assertEqual({"backup", "no_backup", "recommended", "limits"} & set(config), {"backup"})
        self.assertNotIn("WARNING", install_notes(live, **values))


class Retention(ChartTest):
    def test_a_new_volume_has_the_policy_of_its_class(self) -> None:
        self.assertEqual(retention(classes({"metadata": {}}, storage_class("Retain"))), "retained")
        deleting = classes(storage_class(None), storage_class("Retain", False, 2027))
        self.refuses("retained=false.*\n.*nodes: 1, 2, 3. .*set storage.className", deleting, storage={})
        self.refuses(UNKNOWN, classes(storage_class("Retain", False)), storage={})
        defaults = [storage_class("Delete", year=2025), storage_class("Retain"), storage_class("Delete", year=2024)]
        self.assertEqual(retention(classes(*defaults)), "retained")
        named = DELETING | {"StorageClass/kept": storage_class("Retain", False)}
        self.assertEqual(retention(named, className="kept"), "retained")
        self.refuses(UNKNOWN, named, storage={"className": "absent"})
        pending = {f"PersistentVolumeClaim/data-chats-{n}-0": {"spec": {"storageClassName": "kept"}} for n in (1, 2, 3)}
        self.assertEqual(retention(named | pending), "retained")

    def test_a_bound_volume_has_its_own_policy(self) -> None:
        patched = DELETING | bound("Retain", "Retain", "Retain")
        self.assertEqual(retention(patched), "retained")
        patch = "kubectl patch persistentvolume v1 v3 --patch .*Retain"
        self.refuses(patch, RETAINING | bound("Delete", "Retain", "Recycle"), storage={})
        self.refuses("nodes: 4. .*create its class again.*this once", patched, nodes=nodes(1, 2, 3, 4), storage={})
        self.refuses("persistentvolume v2 --patch .*\n.*nodes: 3", DELETING | bound("Retain", "Delete"), storage={})
        self.refuses(UNKNOWN, bound("Retain", "Retain"), storage={})

    def test_true_counts_only_if_the_check_has_no_answer(self) -> None:
        self.refuses(UNKNOWN, storage={})
        self.assertEqual(retention(retained=True), "retained")
        self.refuses("persistentvolume v1 --patch", bound("Delete"), storage={"retained": True})
        self.refuses("retained", storage={"retained": "yes"})
        self.refuses("Use storage.retained", extraEnv=[{"name": RETENTION, "value": "retained"}])

    def test_false_accepts_the_risk(self) -> None:
        for live, found in [(None, "deleted"), (DELETING, "deleted"), (RETAINING, "retained")]:
            self.assertEqual(retention(live, retained=False), found)

    def test_without_the_check_the_user_must_answer(self) -> None:
        self.refuses("storage.checkRetention is false.* Set it to true", RETAINING, storage={"checkRetention": False})
        self.assertEqual(retention(bound("Delete"), retained=True, checkRetention=False), "retained")
        self.assertEqual(retention(RETAINING, retained=False, checkRetention=False), "deleted")

    def test_only_the_listed_nodes_count(self) -> None:
        values: Object = {"nodes": [{"id": number, "site": "de/fra/fra1"} for number in (1, 2)], "storage": {}}
        live = bound("Retain", "Retain", "Delete")
        render(live, **values, restore={"retainedVolumes": True})
        render(live, **values, restore={"from": [{"id": 3, "site": "de/muc/muc1"}]})
        render(live, **values, lostNodes=[3], restore={"vaultCopies": True})

    def test_the_notes_say_which_losses_are_final(self) -> None:
        cases = [
            (True, "[backup]", "Deleting the namespace is not final, because the volumes are retained."),
            (False, "[backup]", "WARNING: deleting the namespace is final"),
            (True, COPIES, "Deleting the namespace is not final, because the volumes are retained."),
            (False, COPIES, "is not final if the bucket and the key server are outside it."),
        ]
        for retained, config, sentence in cases:
            notes = install_notes(storage={"retained": retained}, config=config)
            self.assertIn(sentence, notes)
            self.assertIn(f"Losing the volumes of most nodes is {'not ' if config == COPIES else ''}final", notes)

    def test_only_the_setting_itself_promises_copies_of_the_vaults(self) -> None:
        cases = {
            '[limits]\r\n [ backup ] # s3\r\nsite = "a"\r\n\r\n vault_copies=true # on\r\n[backup.s3]': True,
            "[backup]\n# vault_copies = true\n": False,
            "[backup]\nvault_copies = false\n": False,
            "[backup]\n[backup.s3]\nvault_copies = true\n": False,
        }
        for config, copies in cases.items():
            self.assertEqual("most nodes is not final" in install_notes(config=config), copies, config)


def labelled(*labels: str | None) -> Object:
    """Retained volumes with these values of Velero's label."""
    live = bound(*["Retain"] * len(labels))
    for number, label in enumerate(labels, 1):
        if label:
            live[f"PersistentVolume/v{number}"]["metadata"] = {"labels": {"velero.io/exclude-from-backup": label}}
    return live


class Velero(ChartTest):
    def test_velero_skips_the_data(self) -> None:
        def annotations(objects: Object, name: str = "StatefulSet/chats-1") -> Any:
            return objects[name]["spec"]["template"]["metadata"]["annotations"]

        self.assertEqual(annotations(render()), {VELERO: "data"})
        self.assertEqual(annotations(render(podAnnotations={VELERO: "data"})), {VELERO: "data"})
        own = {"a": "b", VELERO: "cache"}
        objects = render(**ISSUED, **BACKUP, podAnnotations=own, restore={"from": [{"id": 9, "site": "de/muc/muc1"}]})
        for name in ["StatefulSet/chats-2", "Job/chats-9-hand-over-1"]:
            self.assertEqual(annotations(objects, name), {"a": "b", VELERO: "cache,data"})
        self.assertEqual(annotations(objects, "Job/chats-finish"), own)

    def test_a_volume_that_it_would_snapshot_is_refused(self) -> None:
        command = "kubectl label --overwrite persistentvolume v1 v3 velero.io/exclude-from-backup=true\n"
        volumes = labelled(None, "true", "false")
        for retained in (None, True, False):
            self.refuses(command, WITH_VELERO | volumes, storage={"retained": retained})
        self.refuses("v1 --patch .*\n.*persistentvolume v1 velero", WITH_VELERO | bound("Delete"))
        render(volumes)

    def test_the_notes_have_the_command_for_all_volumes_not_seen_with_the_label(self) -> None:
        def command(*ids: int) -> str:
            claims = " ".join(f"data-chats-{number}-0" for number in ids)
            volumes = f"$(kubectl -n default get pvc {claims} --no-headers -o custom-columns=:spec.volumeName)"
            return f"kubectl label --overwrite persistentvolume {volumes} velero.io/exclude-from-backup=true"

        self.assertNotIn("Velero", install_notes(WITH_VELERO))
        self.assertNotIn("Velero", install_notes(RETAINING))
        by_hand = install_notes(RETAINING, storage={"retained": True, "checkRetention": False})
        self.assertIn(f"installs Velero: {command(1, 2, 3)}", by_hand)
        excluded = WITH_VELERO | labelled("true", "true", "true")
        self.assertNotIn("Velero", install_notes(excluded))
        unchecked = install_notes(excluded, storage={"retained": True, "checkRetention": False})
        self.assertIn(f"Run this now: {command(1, 2, 3)}", unchecked)

    def test_the_jobs_may_label_volumes_before_it_is_installed(self) -> None:
        def grants_patch(*options: str, **storage: bool) -> bool:
            rendered = helm("template", "chats", "helm/eunoe", *options, values={"storage": {"retained": True} | storage})
            return "resources: [persistentvolumes], verbs: [patch]" in rendered

        self.assertTrue(grants_patch("--api-versions=velero.io/v1"))
        self.assertFalse(grants_patch("--api-versions=velero.io/v1", checkRetention=False))
        self.assertTrue(grants_patch())


class Backups(ChartTest):
    def test_a_destination_is_required(self) -> None:
        for config in ["", "# [backup]\n", "[backups]\n", "[backup.s3]\n", "no_backup = true\n"]:
            self.refuses(r"Add a \[backup\] table .* or set backup.none=true", config=config)
        self.refuses("no backup", config="", backup=None)
        render(config='[limits]\r\n [ "backup" ] # s3\r\n[backup.s3]')
        self.assertEqual([config.get("no_backup") for config in configs(render())], [None] * 3)

    def test_none_reaches_every_node(self) -> None:
        values: Object = {"config": "[limits]\n", "backup": {"none": True}}
        objects = render(**values)
        for name in ("ConfigMap/chats", "ConfigMap/chats-check"):
            self.assertEqual([config["no_backup"] for config in configs(objects, name)], [True] * 3)
        self.assertIn("is final, because backup.none is set", install_notes(**values))

    def test_none_excludes_backups(self) -> None:
        self.refuses("backup.none is set, but config has", backup={"none": True})
        self.refuses(r"need a \[backup\] table", **ISSUED, config="", backup={"none": True, "schedule": "0 3 * * *"})

    def test_the_notes_promise_no_restore_if_nothing_saves_messages(self) -> None:
        cases = [("0 # off", "", False), ("0\r", "", False), ("0", "@daily", True), ("0x3c", "", True)]
        for interval, schedule, saves in cases:
            notes = install_notes(**ISSUED, config=f"{COPIES}interval_s = {interval}\n", backup={"schedule": schedule})
            self.assertEqual("most nodes is not final" in notes, saves)
            self.assertEqual("no message is backed up" in notes, not saves)


class Tenants(ChartTest):
    def test_a_client_gets_all_tenants_only_by_asking(self) -> None:
        shop, admin = {"name": "shop", "role": "platform"}, {"name": "admin", "role": "operator"}
        self.refuses(r'shop needs a tenant. Give its name, or "\*"', **ISSUED, clients=[shop])
        for operator in (admin, admin | {"tenant": "acme"}):
            self.refuses(r'admin needs tenant: "\*"', **ISSUED, clients=[operator])
        self.refuses("must name one tenant", **ISSUED, console={"enabled": True, "tenant": "*"})
        clients = [shop | {"tenant": "*"}, admin | {"tenant": "*"}]
        self.assertEqual(jobs_input(render(**ISSUED, clients=clients))["clients"], clients)

    def test_a_policy_is_required_unless_the_limits_say_otherwise(self) -> None:
        cases = {
            "": True,
            "[limits]\nrequire_policy = true\n": True,
            "[limits]\n# require_policy = false\n": True,
            "[limits]\n[audit]\nrequire_policy = false\n": True,
            ' [ "limits" ] # own\r\nclient_connections = 9\r\n require_policy=false # for now\r\n': False,
        }
        for tables, is_required in cases.items():
            self.assertIs(jobs_input(render(config=f"[backup]\n{tables}"))["requiresPolicy"], is_required, tables)
        self.assertRegex(install_notes(), "A tenant needs a policy .*eunoe policy init.*docs/dpo/policy.md")
        self.assertNotIn("policy init", install_notes(config="[backup]\n[limits]\nrequire_policy = false\n"))


class OldHelm(ChartTest):
    def test_it_may_render_but_not_run_the_jobs(self) -> None:
        old: Object = {"helm": "v3.18.6"}
        cluster: Object = {"ConfigMap/": {"items": []}}
        self.refuses("use Helm 3.19 or later", old | cluster)
        render(old)
        render(old | cluster, automation={"enabled": False})
        render({"helm": "v3.19"} | cluster)
