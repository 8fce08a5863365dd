"""Runs the steps under a load of writes. scripts/kubernetes/test.sh starts this in the cluster's network."""

import argparse
import dataclasses
import sys
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from argo import ArgoRelease
from commands import Failure, check
from load import Load, check_writes
from release import Release
from steps import (
    backup,
    cert_manager,
    certificates,
    console,
    defaults,
    disaster,
    disruptions,
    installation,
    membership,
    recommended,
    refusals,
    released_chart,
    replicas,
    residency,
    storage,
    upgrades,
)


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    run: Callable[[Release], None]
    namespace: str = "eunoe"
    # The step creates the release, so the load starts after it.
    installs: bool = False
    # No write may fail during a planned step.
    planned: bool = True


STEPS = [
    Step("repair-install", installation.repair_install, installs=True),
    Step("rollback", installation.roll_back),
    Step("reinstall", installation.reinstall, planned=False),
    Step("install", installation.install, installs=True),
    Step("helm-test", installation.helm_test),
    Step("delete-pod", disruptions.delete_pod),
    Step("bad-config", refusals.bad_config),
    Step("other-realm", refusals.other_realm),
    Step("too-few-nodes", refusals.too_few_nodes),
    Step("change-config", upgrades.change_config),
    Step("grow", membership.grow),
    Step("shrink", membership.shrink),
    Step("reused-id", refusals.reused_id),
    Step("renew", certificates.renew),
    Step("change-key", certificates.change_key),
    Step("revoke-node", certificates.revoke_node, planned=False),
    Step("change-client-key", certificates.change_client_key),
    Step("revoke-operator", certificates.revoke_operator),
    Step("console", console.run_console),
    # After the key change, so that it also shows that a node restarts with its new key.
    Step("change-image", upgrades.change_image),
    Step("two-drains", disruptions.two_drains),
    Step("outside-eu-pending", residency.stays_pending),
    Step("outside-eu-refused", residency.refuses_to_start),
    Step("lost-volume", storage.lose_volume, planned=False),
    Step("grow-volumes", storage.grow_volumes),
    Step("backup", backup.back_up),
    Step("restore", backup.restore, planned=False),
    Step("second-backup", backup.back_up),
    Step("restore-spread", backup.restore_spread, planned=False),
    Step("namespace-retained", disaster.recover_from_volumes, "retained", installs=True),
    Step("namespace-bucket", disaster.restore_from_bucket, "bucket", installs=True),
    Step("defaults-install", defaults.install, "defaults", installs=True),
    Step("defaults-velero", defaults.exclude_from_velero, "defaults"),
    Step("defaults-doctor", defaults.pass_doctor, "defaults"),
    Step("defaults-policy", defaults.require_policy, "policy", installs=True),
    Step("recommended", recommended.install, "recommended", installs=True),
    Step("replicas-install", replicas.install, "replicas", installs=True),
    Step("replicas-grow", replicas.grow, "replicas"),
    Step("replicas-change-image", upgrades.change_image, "replicas"),
    Step("replicas-resume-removal", replicas.resume_removal, "replicas"),
    Step("eight-install", replicas.install_eight, "replicas", installs=True),
    Step("argo-install", installation.install, "argo", installs=True),
    Step("argo-bad-config", refusals.bad_config, "argo"),
    Step("argo-grow", membership.grow, "argo"),
    Step("argo-shrink", membership.shrink, "argo"),
    Step("argo-lost-volume", storage.lose_volume, "argo", planned=False),
    Step("argo-grow-volumes", storage.grow_volumes, "argo"),
    Step("argo-backup", backup.back_up, "argo"),
    Step("argo-restore", backup.restore, "argo", planned=False),
    Step("issuer-install", cert_manager.install, "issuer", installs=True),
    Step("issuer-change-keys", cert_manager.change_keys, "issuer"),
    Step("issuer-replace-authority", cert_manager.replace_authority, "issuer"),
    Step("released-install", released_chart.install, "released", installs=True),
    Step("released-upgrade", released_chart.upgrade, "released"),
]


def run_under_load(step, release, load):
    try:
        if step.installs:
            step.run(release)
            load.start()
        else:
            check("client" in release.state, f"nothing is installed in the namespace {step.namespace}")
            load.start()
            step.run(release)
        load.await_writes(10 if step.installs else 3)
    finally:
        load.stop()
        release.save()
    check_writes(release)
    check(not (step.planned and load.errors), "writes failed during a planned step")


def run_step(step, release):
    """Prints the step's result, and returns whether it passed."""
    print(f"{time.strftime('%H:%M:%S')} {step.name}")
    load, started, problem = Load(release), time.monotonic(), None
    try:
        with release.servers:
            run_under_load(step, release, load)
    except Failure as failure:
        problem = str(failure)
    except Exception:  # noqa: BLE001 - The step is reported as failed, with its traceback.
        problem = traceback.format_exc()
    print(
        f"    {'FAILED' if problem else 'passed'} in {time.monotonic() - started:.0f} s; writes: "
        f"{load.acknowledged} acknowledged, {len(load.errors)} failed, slowest {load.slowest:.1f} s"
    )
    if problem:
        try:
            pods = release.namespace.report()
        except Failure as failure:
            pods = str(failure)
        report = "\n".join([problem, *load.errors[:5], pods])
        (release.work / "logs" / f"{step.name}.txt").write_text(report + "\n")
        print(f"{report}\n--- end of the report on {step.name}: {problem.strip().splitlines()[0]}")
    return not problem


def run_steps(steps, work, stop_at_failure):
    """Returns the names of the failed steps. A step that cannot run because of an earlier one also fails."""
    namespaces = {step.namespace for step in steps}
    releases = {name: (ArgoRelease if name == "argo" else Release)(work, name) for name in namespaces}
    failed, broken = [], set()
    for position, step in enumerate(steps):
        release = releases[step.namespace]
        if (stop_at_failure and failed) or (step.namespace in broken and not step.installs):
            print(f"{step.name} did not run, because of an earlier failure")
            failed.append(step.name)
        elif run_step(step, release):
            broken.discard(step.namespace)
        else:
            failed.append(step.name)
            if stop_at_failure or step.installs or "client" not in release.state or not release.is_healthy():
                broken.add(step.namespace)
        (work / "result").write_text(f"{position + 1 - len(failed)} passed, {len(failed)} failed\n")
    return failed


def main():
    by_name = {step.name: step for step in STEPS}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--work", type=Path, help="the directory for state, logs and the result")
    parser.add_argument("--list", action="store_true", help="print the steps instead of running them")
    parser.add_argument("--stop-at-failure", action="store_true")
    parser.add_argument("steps", nargs="*", metavar="STEP")
    arguments = parser.parse_args()
    for name in arguments.steps:
        if name not in by_name:
            parser.error(f"there is no step {name}; the steps are {', '.join(by_name)}")
    steps = [by_name[name] for name in arguments.steps] or STEPS
    if arguments.list:
        print("\n".join(step.name for step in steps))
        return 0
    if not arguments.work:
        parser.error("--work is required")
    started = time.monotonic()
    failed = run_steps(steps, arguments.work, arguments.stop_at_failure)
    print(f"the steps took {time.monotonic() - started:.0f} s")
    if failed:
        print(f"failed: {', '.join(failed)}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
