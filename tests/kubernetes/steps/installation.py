"""Installation and `helm test`."""

from commands import check, output
from load import create_conversations
from readiness import rolling_replacement
from release import NAME, RESOURCES, TENANT


def first_values(release):
    release.reset()
    return {
        "image": {"repository": "localhost/eunoe", "tag": "a"},
        "nodes": release.new_nodes(3),
        "clients": [
            {"name": "shop", "role": "platform", "tenant": TENANT},
            {"name": "dpo", "role": "dpo", "tenant": TENANT},
        ],
        "storage": release.storage_values(),
        "backup": {"none": True},
        "resources": RESOURCES,
    }


def install(release):
    install_values(release, first_values(release))


def install_values(release, values):
    release.deploy("install", values, "--wait")
    release.check_serving()
    for node_id in release.ids():
        service = release.namespace.get("service", f"{NAME}-{node_id}")["spec"]
        check(service["clusterIP"] != "None", f"the Service of node {node_id} is headless")
    release.apply_policy()
    create_conversations(release)


def helm_test(release):
    release.helm_test()


def repair_install(release):
    """Two nodes compete for one machine. The upgrade drops one, for which the others are still waiting."""
    values = first_values(release)
    crowded = values | {"automation": {"stepTimeoutSeconds": 15}}
    crowded["nodes"] = [*values["nodes"], {"id": release.new_id(), "site": values["nodes"][0]["site"]}]
    result = release.try_deploy("install", crowded)
    check("its pod does not run" in output(result), f"helm install did not name the cause:\n{output(result)}")
    release.upgrade(values)
    release.apply_policy()
    create_conversations(release)


def roll_back(release):
    before = release.values()
    release.upgrade(before | {"podAnnotations": {"restart": "1"}})
    with rolling_replacement(release):
        result = release.helm("rollback", NAME)
        check(result.returncode == 0, f"helm rollback failed:\n{output(result)}")
        release.state["values"] = before
        release.check_serving()


def reinstall(release):
    def uninstall():
        result = release.helm("uninstall", NAME, "--wait", "--cascade=foreground")
        check(result.returncode == 0, f"helm uninstall failed:\n{output(result)}")

    uninstall()
    result = release.try_deploy("install", release.values() | {"dataGroups": 8})
    check("dataGroups cannot change" in output(result), f"another dataGroups passed:\n{output(result)}")
    uninstall()
    release.deploy("install", release.values(), "--wait")
    release.check_serving()
