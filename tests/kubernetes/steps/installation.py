"""Installation and `helm test`."""

from commands import check
from load import create_conversations
from release import NAME, RESOURCES, TENANT


def install(release):
    release.reset()
    values = {
        "image": {"repository": "localhost/eunoe", "tag": "a"},
        "nodes": release.new_nodes(3),
        "clients": [{"name": "shop", "role": "platform", "tenant": TENANT}],
        "resources": RESOURCES,
    }
    release.deploy("install", values, "--wait")
    release.check_serving()
    for node_id in release.ids():
        service = release.namespace.get("service", f"{NAME}-{node_id}")["spec"]
        check(service["clusterIP"] != "None", f"the Service of node {node_id} is headless")
    create_conversations(release)


def helm_test(release):
    release.helm_test()
