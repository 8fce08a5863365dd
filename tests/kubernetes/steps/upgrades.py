"""Rolling upgrades."""

from commands import check
from readiness import check_image, rolling_replacement
from steps.backup import with_backups


def change_config(release):
    """Turns backups on, so that the later steps also run with them."""
    values = with_backups(release)
    # The limit varies, so that the configuration also changes when this step is repeated.
    values["config"] += f"\n[limits]\nclient_connections = {1000 + release.state['sent']}\n"
    with rolling_replacement(release):
        release.upgrade(values)
    check(release.operator("status")["backups"], "the nodes do not use the new configuration")


def change_image(release):
    values = release.values()
    values["image"]["tag"] = "b" if values["image"]["tag"] == "a" else "a"
    with rolling_replacement(release):
        release.upgrade(values, "--wait")
    check_image(release, values["image"]["tag"])
