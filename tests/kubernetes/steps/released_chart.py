"""A release that was installed with the chart, programs and default tag of the last version upgrades with its data."""

from commands import check
from load import create_conversations
from readiness import check_image, rolling_replacement
from release import CHART, NAME, TENANT
from steps import installation
from steps.refusals import check_refused
from steps.replicas import REPLICAS, await_spread


def install(release):
    """scripts/kubernetes/test.sh has unpacked the last version. There is no backup and no policy."""
    values = installation.first_values(release)
    del values["image"]["tag"], values["backup"]
    values["clients"].append({"name": "reports", "role": "auditor"})
    directory = release.work / "last-release"
    release.state["program"] = str(directory / "layer/usr/local/bin/eunoe")
    release.state["earlier"] = (directory / "version").read_text().strip()
    release.chart = directory / "helm/eunoe"
    try:
        release.deploy("install", values, "--wait")
    finally:
        release.chart = CHART
    release.check_serving()
    check_image(release, release.state["earlier"])
    create_conversations(release)


def follow_changelog(release):
    """Returns the new values. Each step that is left out must be named before anything changes."""
    values = release.values()
    check_refused(release, values, "a release without a backup", r"backup\.none=true")
    values["backup"] = {"none": True}
    check_refused(release, values, "a client without a tenant", "reports needs a tenant")
    values["clients"][-1]["tenant"] = "*"
    check_refused(release, values, "a tenant without a policy", f"{TENANT}.*policy|policy.*{TENANT}")
    release.apply_policy()
    return values


def upgrade(release):
    """Also turns the replica table on, for which all pods must be replaced first."""
    values = follow_changelog(release)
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
