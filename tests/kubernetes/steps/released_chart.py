"""A release that was installed with the chart, programs and default tag of the last version upgrades with its data."""

from commands import check
from readiness import check_image, rolling_replacement
from release import CHART, NAME
from steps import installation
from steps.refusals import check_refused
from steps.replicas import REPLICAS, await_spread


def install(release):
    """scripts/kubernetes/test.sh has unpacked the last version."""
    values = installation.first_values(release)
    del values["image"]["tag"]
    directory = release.work / "last-release"
    release.state["program"] = str(directory / "layer/usr/local/bin/eunoe")
    release.state["earlier"] = (directory / "version").read_text().strip()
    release.chart = directory / "helm/eunoe"
    try:
        installation.install_values(release, values)
    finally:
        release.chart = CHART
    check_image(release, release.state["earlier"])


def upgrade(release):
    """Also turns the replica table on, for which all pods must be replaced first."""
    values = release.values()
    earlier = release.state["earlier"]
    cached = values | {"image": values["image"] | {"tag": earlier}}
    check_refused(release, cached, "the old image", f"but the image has version {earlier}")
    with rolling_replacement(release):
        release.deploy("upgrade", values | REPLICAS)
        release.state["program"] = "eunoe"
        release.check_serving()
    check_image(release, release.operator("status")["program_version"])
    await_spread(release)
    for item in release.namespace.items("secrets,configmaps,persistentvolumeclaims"):
        metadata = item["metadata"]
        labels = metadata.get("labels", {})
        if labels.get("app.kubernetes.io/instance") == NAME and "app.kubernetes.io/managed-by" not in labels:
            options = metadata.get("annotations", {}).get("argocd.argoproj.io/sync-options", "")
            check("Prune=false" in options, f"Argo CD would prune the {item['kind']} {metadata['name']}")
    release.helm_test()
