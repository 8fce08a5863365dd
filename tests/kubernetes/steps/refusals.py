"""Upgrades that must be refused before they change anything."""

import re

from commands import check, output
from namespace import containers, name_of
from release import SITES

KINDS = "statefulsets,services,secrets,configmaps,persistentvolumeclaims,poddisruptionbudgets,cronjobs"


def snapshot(release):
    """The members, the processes, and all objects except Helm's hooks and release records."""
    found = {"the members": sorted(release.members()), "the pods": release.processes()}
    for item in release.namespace.items(KINDS):
        is_hook = "helm.sh/hook" in item["metadata"].get("annotations", {})
        if not is_hook and item.get("type") != "helm.sh/release.v1":
            found[f"{item['kind']} {name_of(item)}"] = (
                item["metadata"]["uid"],
                item.get("spec"),
                item.get("data"),
            )
    return found


def check_refused(release, values, what, reason):
    """`reason` is a pattern that Helm's error or the log of a failed hook must contain."""
    namespace = release.namespace
    before = snapshot(release)
    earlier = {pod["metadata"]["uid"] for pod in namespace.job_pods()}
    result = release.try_deploy("upgrade", values)
    check(result.returncode != 0, f"helm upgrade accepted {what}")
    messages = result.stderr.splitlines()
    for pod in namespace.job_pods():
        if pod["metadata"]["uid"] not in earlier and pod["status"]["phase"] != "Succeeded":
            messages += [namespace.logs(name_of(pod), container["name"]) for container in containers(pod)]
    explained = re.search(reason, "\n".join(messages), re.IGNORECASE)
    check(explained, f"the refusal of {what} does not match /{reason}/:\n{output(result)}")
    after = snapshot(release)
    changed = sorted(key for key in before | after if before.get(key) != after.get(key))
    check(not changed, f"the refusal of {what} changed {', '.join(changed)}")


def bad_config(release):
    values = release.values()
    values["config"] = values.get("config", "").split("[limits]")[0] + "[limits]\nno_such_limit = 1\n"
    check_refused(release, values, "an unknown configuration key", "no_such_limit")


def other_realm(release):
    check_refused(release, release.values() | {"realm": "ab" * 16}, "another realm", "realm")


def too_few_nodes(release):
    for count in (2, 1):
        values = release.values()
        values["nodes"] = values["nodes"][:count]
        check_refused(release, values, f"going down to {count} of the nodes", "voter|majority|tolerate|three")


def reused_id(release):
    check(release.state["removed"], "no node has been removed yet: run `grow` and `shrink` first")
    values = release.values()
    site = next(site for site in SITES if all(node["site"] != site for node in values["nodes"]))
    values["nodes"].append({"id": release.state["removed"][-1], "site": site})
    check_refused(release, values, "a reused id", r"reus|\bused\b|removed")
