"""Tests the Helm chart's value `recommended`."""

from rendering import ChartTest, Object, amended, configs, jobs_input, nodes, render

NODES = [{"id": number, "site": "de/fra/fra1"} for number in (1, 2, 3)]
RECOMMENDED: Object = {"recommended": True, "nodes": NODES}


class Recommended(ChartTest):
    def test_it_is_off_by_default(self) -> None:
        objects = render(nodes=nodes(1))
        for off in (False, None):
            self.assertEqual(render(nodes=nodes(1), recommended=off), objects)
        self.assertNotIn("recommended", str(objects))
        # The hash of an empty configuration. Another one would restart the nodes of existing releases.
        empty = render(config="", backup={"none": True})["StatefulSet/chats-1"]
        self.assertEqual(empty["spec"]["template"]["metadata"]["labels"]["eunoe/config"], "e3b0c44298fc1c14")
        self.refuses("recommended", **amended(RECOMMENDED, recommended="true"))

    def test_every_node_gets_the_key(self) -> None:
        objects = render(**RECOMMENDED, dataGroups=8)
        for name in ("ConfigMap/chats", "ConfigMap/chats-check"):
            self.assertEqual([config["recommended"] for config in configs(objects, name)], [True] * 3)

    def test_a_change_outdates_the_pods(self) -> None:
        on, off = (render(**amended(RECOMMENDED, recommended=value))["StatefulSet/chats-1"] for value in (True, False))
        self.assertNotEqual(on["spec"]["template"], off["spec"]["template"])

    def test_the_jobs_get_it_and_the_replicas_as_given(self) -> None:
        for replicas in ({}, {"count": 3, "replaceAfterSeconds": 60}):
            on, off = (render(**amended(RECOMMENDED, recommended=value), replicas=replicas) for value in (True, False))
            self.assertEqual(jobs_input(on), jobs_input(off) | {"recommended": True})

    def test_without_automation_all_nodes_bootstrap(self) -> None:
        objects = render(**amended(RECOMMENDED, nodes=nodes(1, 2, 3, 4)), automation={"enabled": False})
        found = [(config["recommended"], config["join"], len(config["members"])) for config in configs(objects)]
        self.assertEqual(found, [(True, False, 4)] * 4)

    def test_it_needs_three_nodes_except_in_a_recovery(self) -> None:
        two = amended(RECOMMENDED, nodes=NODES[:2])
        self.refuses("at least 3 entries in nodes.* there are 2. Add", **two)
        render(**two, restore={"retainedVolumes": True})

    def test_it_needs_nothing_else(self) -> None:
        render(**RECOMMENDED, config="", backup={"none": True}, storage={"retained": False})
