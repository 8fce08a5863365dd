"""A machine outside the EU must not get a member, whether or not the chart's affinity is on."""

from commands import check, eventually
from release import pod_name
from steps.membership import check_removed

REGION = "us-east1"
# Both upgrades fail by timeout.
SHORT_TIMEOUTS = {"automation": {"stepTimeoutSeconds": 30}, "hooks": {"timeoutSeconds": 90}}


def try_to_add(release, values, entry):
    """Plans a second node in the country of the first one, whose only machine is taken. Returns its id."""
    node_id = release.new_id()
    site = values["nodes"][0]["site"].removesuffix("1") + "2"
    values["nodes"].append({"id": node_id, "site": site} | entry)
    result = release.try_deploy("upgrade", values | SHORT_TIMEOUTS)
    check(result.returncode != 0, f"helm upgrade succeeded, although no machine is free for the site {site}")
    return node_id


def roll_back(release, node_id):
    release.upgrade(release.values())
    eventually(lambda: check_removed(release, [node_id]))


def stays_pending(release):
    node_id = try_to_add(release, release.values(), {})
    pod = release.namespace.get("pod", pod_name(node_id))
    check("nodeName" not in pod["spec"], f"the pod was scheduled on {pod['spec'].get('nodeName')}")
    reasons = [condition.get("reason") for condition in pod["status"].get("conditions", [])]
    check("Unschedulable" in reasons, f"the pod is pending for another reason: {reasons}")
    roll_back(release, node_id)


def refuses_to_start(release):
    values = release.values() | {"residency": {"enabled": False}}
    node_id = try_to_add(release, values, {"nodeSelector": {"topology.kubernetes.io/region": REGION}})

    def check_never_admitted():
        known = [node["id"] for node in release.operator("status")["nodes"]]
        check(node_id not in known, f"node {node_id} in {REGION} became a member")

    release.await_refusal_to_start(node_id, "configure", REGION)
    check_never_admitted()
    roll_back(release, node_id)
    check_never_admitted()
