"""Losing a volume and growing the volumes."""

from commands import check, eventually
from namespace import name_of
from release import claim_name
from steps.membership import check_claims_kept, check_removed
from steps.refusals import check_refused
from volumes import killed, volume_of, wipe


def lose_volume(release):
    values = release.values()
    lost = values["nodes"].pop()["id"]
    with killed(release, [lost]) as (directory,):
        wipe(directory)
    release.await_refusal_to_start(lost, "eunoed", "data directory is empty")
    values["nodes"] += release.new_nodes(1)
    values["lostNodes"] = [*values.get("lostNodes", []), lost]
    release.upgrade(values)
    eventually(lambda: check_removed(release, [lost]))
    check_claims_kept(release, [lost])


def grow_volumes(release):
    """Only the claims' requests change, because the local volumes have no driver that could resize them."""
    namespace = release.namespace
    spec = volume_of(release, release.ids()[0])["spec"]
    values = release.values()
    current = [spec["capacity"]["storage"], values["storage"].get("size", "0Gi")]
    size = f"{max(int(quantity.removesuffix('Gi')) for quantity in current) + 100}Gi"
    values["storage"]["size"] = size

    namespace.patch("storageclass", [spec["storageClassName"]], {"allowVolumeExpansion": False})
    check_refused(release, values, "growth that the storage class does not allow", "expan|resiz")

    namespace.patch("storageclass", [spec["storageClassName"]], {"allowVolumeExpansion": True})
    # The claims of later nodes request the new size, so the free volumes must offer it.
    free = [
        name_of(item)
        for item in namespace.items("persistentvolumes")
        if item["status"]["phase"] == "Available"
    ]
    namespace.patch("persistentvolume", free, {"spec": {"capacity": {"storage": size}}})
    with release.without_restart():
        release.upgrade(values)
    for node_id in release.ids():
        claim = namespace.get("persistentvolumeclaim", claim_name(node_id))
        requested = claim["spec"]["resources"]["requests"]["storage"]
        check(requested == size, f"the claim of node {node_id} requests {requested}, instead of {size}")
