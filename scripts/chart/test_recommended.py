"""Tests the Helm chart's value `recommended`."""

import tomllib
from typing import Any

from rendering import (
    ChartTest,
    Object,
    amended,
    bound,
    classes,
    install_notes,
    jobs_input,
    nodes,
    pod,
    render,
    storage_class,
)

CONFIG = "[backup]\ninterval_s = 60\n"
NODES = [{"id": number, "site": "de/fra/fra1"} for number in (1, 2, 3)]
CHECKED: Object = {"recommended": True, "nodes": NODES, "config": CONFIG}
DECLARED: Object = CHECKED | {"storage": {"retained": True}}
RETAINING = classes(storage_class("Retain"))
DELETING = classes(storage_class("Delete"))


def configs(objects: Object, name: str = "ConfigMap/chats") -> list[Object]:
    return [tomllib.loads(text) for file, text in objects[name]["data"].items() if file.endswith(".toml")]


def retention(objects: Object) -> Any:
    (variable,) = pod(objects)["containers"][0]["env"]
    return variable["value"]


class Recommended(ChartTest):
    def test_it_is_off_by_default(self) -> None:
        objects = render(DELETING, nodes=nodes(1))
        for off in (False, None):
            self.assertEqual(render(DELETING, nodes=nodes(1), recommended=off), objects)
        self.assertNotIn("recommended", str(objects))
        self.assertEqual(retention(objects), "unchecked")
        # The hash of an empty configuration. Another one would restart the nodes of existing releases.
        labels = objects["StatefulSet/chats-1"]["spec"]["template"]["metadata"]["labels"]
        self.assertEqual(labels["eunoe/config"], "e3b0c44298fc1c14")
        self.assertNotIn("policy init", install_notes())
        self.refuses("recommended", **amended(DECLARED, recommended="true"))

    def test_every_node_gets_the_key(self) -> None:
        objects = render(**DECLARED, dataGroups=8)
        for name in ("ConfigMap/chats", "ConfigMap/chats-check"):
            self.assertEqual([config["recommended"] for config in configs(objects, name)], [True] * 3)

    def test_a_change_outdates_the_pods(self) -> None:
        on, off = (render(**amended(DECLARED, recommended=value))["StatefulSet/chats-1"] for value in (True, False))
        self.assertNotEqual(on["spec"]["template"], off["spec"]["template"])

    def test_the_jobs_get_it_and_the_replicas_as_given(self) -> None:
        for replicas in ({}, {"count": 3, "replaceAfterSeconds": 60}):
            on, off = (render(**amended(DECLARED, recommended=value), replicas=replicas) for value in (True, False))
            self.assertEqual(jobs_input(on), jobs_input(off) | {"recommended": True})

    def test_without_automation_all_nodes_bootstrap(self) -> None:
        objects = render(**amended(DECLARED, nodes=nodes(1, 2, 3, 4)), automation={"enabled": False})
        found = [(config["recommended"], config["join"], len(config["members"])) for config in configs(objects)]
        self.assertEqual(found, [(True, False, 4)] * 4)

    def test_the_notes_ask_for_a_policy(self) -> None:
        self.assertRegex(install_notes(**DECLARED), "a tenant needs a policy .*eunoe policy init.*docs/dpo/policy.md")

    def test_it_needs_three_nodes(self) -> None:
        self.refuses("at least 3 entries in nodes.* there are 2. Add", **amended(DECLARED, nodes=NODES[:2]))

    def test_it_needs_continuous_backups(self) -> None:
        render(**amended(DECLARED, config='[limits]\r\n [ "backup" ] # s3\r\n\r\n "interval_s"=60 # on\r\n[backup.s3]'))
        lacking = ["", "[backup]\n", "[backup]\n# interval_s = 60\n", "[backup]\n[backup.s3]\ninterval_s = 60\n"]
        for config in [*lacking, "[telemetry]\ninterval_s = 60\n[backup]\n", "[backup]\nmy_interval_s = 60\n"]:
            self.refuses(r"no \[backup\] table with interval_s. Add", **amended(DECLARED, config=config))

    def test_it_checks_the_retention(self) -> None:
        self.assertEqual(retention(render(RETAINING, **CHECKED)), "retained")
        self.refuses("these nodes: 1, 2, 3. For a first install, set storage.className", DELETING, **CHECKED)
        self.refuses("policy is unknown.*storage.retained=true", **CHECKED)
        self.refuses("policy is unknown", RETAINING, **CHECKED, storage={"className": "absent"})

    def test_the_users_answer_replaces_the_check(self) -> None:
        self.assertEqual(retention(render(DELETING, **DECLARED)), "retained")
        self.refuses("storage.retained is false", RETAINING, **CHECKED, storage={"retained": False})
        both = {"retained": True, "checkRetention": True}
        self.assertEqual(retention(render(**CHECKED, storage=both)), "retained")
        self.refuses("storage.checkRetention=false", DELETING, **CHECKED, storage=both)

    def test_a_refused_upgrade_names_the_volumes_to_patch(self) -> None:
        patch = "kubectl patch persistentvolume v1 v3 --patch .*Retain"
        self.refuses(patch, RETAINING | bound("Delete", "Retain", "Recycle"), **CHECKED)
        patched = DELETING | bound("Retain", "Retain", "Retain")
        render(patched, **CHECKED)
        grown: Object = {"nodes": [*NODES, {"id": 4, "site": "de/fra/fra1"}]}
        self.refuses("these nodes: 4. .*create its class again.*this once", patched, **CHECKED | grown)
        render(patched, **DECLARED | grown)
        mixed = DELETING | bound("Retain", "Delete")
        self.refuses("persistentvolume v2 --patch .*\n.*these nodes: 3", mixed, **CHECKED)

    def test_a_recovery_may_lack_a_volume(self) -> None:
        live = bound("Retain", "Retain")
        render(live, **amended(CHECKED, nodes=NODES[:2]), restore={"retainedVolumes": True})
        replaced: Object = {"nodes": [*NODES[:2], {"id": 4, "site": "de/fra/fra1"}], "lostNodes": [3]}
        render(RETAINING | live, **CHECKED | replaced)

    def test_restores_work(self) -> None:
        render(RETAINING, **CHECKED, lostNodes=[7, 8, 9], restore={"vaultCopies": True})
        # The old nodes' volumes are about to be given up, so their policy does not matter.
        old: Object = {
            "PersistentVolumeClaim/data-chats-9-0": {"spec": {"volumeName": "v9"}},
            "PersistentVolume/v9": {"spec": {"persistentVolumeReclaimPolicy": "Delete"}},
        }
        render(RETAINING | old, **CHECKED, restore={"from": [{"id": 9, "site": "de/muc/muc1"}]})
