"""Runs the conformance scenario. Usage: run.py [DRIVER...], with `eunoe` in $EUNOE_BINARIES."""

import itertools
import signal
import sys
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import calls
import faults
from cluster import Cluster, program, running_cluster
from driver import Driver, Session

HERE = Path(__file__).resolve().parent

Check = Callable[[Session], None]


def commands() -> dict[str, list[str | Path]]:
    return {
        "rust": [program("eunoe-conformance")],
        "typescript": ["node", HERE.parent / "typescript/build/conformance/driver.js"],
        "python-sync": [sys.executable, HERE / "python_driver.py", "sync"],
        "python-async": [sys.executable, HERE / "python_driver.py", "async"],
    }


def checks(cluster: Cluster, drivers: int) -> Iterator[tuple[Check, int]]:
    """Yields each check, and the number of drivers that run it concurrently."""
    yield calls.request_ids_deduplicate, drivers
    yield calls.errors_are_typed, drivers
    yield calls.pages_are_complete_and_in_order, drivers
    yield calls.a_visitors_token_reads_no_note_and_no_other_chat, drivers
    # This one counts all appends that the nodes serve.
    yield calls.leader_hints_are_followed_only_to_endpoints, 1
    yield faults.a_lost_ack_is_retried_with_the_same_request_id, drivers
    yield faults.an_unknown_outcome_survives_failed_connections, drivers
    yield faults.an_unknown_outcome_survives_a_rejection, drivers
    yield faults.an_unreachable_endpoint_has_no_effect_and_is_skipped, drivers
    yield faults.a_tail_resumes_after_lost_events, drivers
    yield faults.transfers_resume_after_a_cut, drivers
    yield calls.a_person_is_exported_and_erased_with_a_receipt, drivers
    yield faults.leader_kill(cluster, drivers), drivers


def main(names: list[str]) -> int:
    if unknown := set(names) - commands().keys():
        sys.exit(f"unknown driver {min(unknown)}: choose from {', '.join(commands())}")
    results, tenants = [], itertools.count()
    with ExitStack() as stack:
        drivers = []
        for name in names or commands():
            drivers.append(Driver(name, commands()[name]))
            stack.callback(drivers[-1].stop)
        cluster = stack.enter_context(running_cluster())
        for check, concurrency in checks(cluster, len(drivers)):
            with ThreadPoolExecutor(concurrency) as threads:
                runs = [threads.submit(check, Session(cluster, it, f"tenant-{next(tenants)}")) for it in drivers]
            for driver, run in zip(drivers, runs, strict=True):
                failure = run.exception()
                results.append(failure is None)
                print("FAILED" if failure else "ok    ", f"{driver.name:12}", check.__name__, flush=True)
                if failure:
                    traceback.print_exception(failure, file=sys.stdout)
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    # Unwind, so that the detached nodes are stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sys.exit(main(sys.argv[1:]))
