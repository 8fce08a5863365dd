"""Python and TypeScript offer the same operations and fields, with the same meaning."""

import itertools
import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import Cluster, running_cluster
from driver import Driver
from parity_python import PythonSdk
from parity_scenarios import ANNA, BRAKED, OPEN, SCENARIOS, Json, Step

ROOT = Path(__file__).resolve().parents[2]
# Released names that the other SDK lacks. Python's `method` is part of TypeScript's `consent`.
PYTHON_ONLY = {"close", "end", "method"}
TENANTS = (f"parity-{number}" for number in itertools.count())


def snake_case(name: str) -> str:
    return re.sub(r"[A-Z]", lambda letter: f"_{letter[0].lower()}", name)


def camel_case(name: str) -> str:
    return re.sub(r"_([a-z])", lambda letter: letter[1].upper(), name)


def renamed(value: Any, rename: Callable[[str], str]) -> Any:
    if isinstance(value, dict):
        return {rename(key): renamed(item, rename) for key, item in value.items()}
    return [renamed(item, rename) for item in value] if isinstance(value, list) else value


class TypeScriptSdk:
    def __init__(self, cluster: Cluster, tenant: str) -> None:
        script = ROOT / "sdk/typescript/build/conformance/parity.js"
        self._driver = Driver("typescript", ["node", script, cluster.context, tenant])

    def perform(self, op: str, arguments: Json) -> Any:
        reply = self._driver.send(camel_case(op), arguments=renamed(arguments, camel_case)).ok()
        return renamed(reply.get("result"), snake_case)

    def disconnect(self) -> None:
        self._driver.stop()


Sdk = PythonSdk | TypeScriptSdk


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with running_cluster() as running:
        yield running


def connected(cluster: Cluster, tenants: list[str]) -> Iterator[list[Sdk]]:
    sdks: list[Sdk] = [PythonSdk(cluster, tenants[0]), TypeScriptSdk(cluster, tenants[1])]
    yield sdks
    for sdk in sdks:
        sdk.disconnect()


@pytest.fixture
def apart(cluster: Cluster) -> Iterator[list[Sdk]]:
    """Each SDK with a tenant of its own."""
    tenants = [next(TENANTS), next(TENANTS)]
    for tenant in tenants:
        cluster.run("policy", "apply", ROOT / "data/sample-policy.toml", "--tenant", tenant)
    yield from connected(cluster, tenants)


@pytest.fixture
def together(cluster: Cluster) -> Iterator[list[Sdk]]:
    """Both SDKs with one tenant, which does not exist yet."""
    yield from connected(cluster, [next(TENANTS)] * 2)


def assert_includes(actual: Any, expected: Any, step: Step) -> None:
    if isinstance(expected, dict):
        for key, item in expected.items():
            assert key in actual, f"{step.op}: no {key} in {actual}"
            assert_includes(actual[key], item, step)
    elif isinstance(expected, list):
        assert len(actual) == len(expected), f"{step.op}: {actual}"
        for pair in zip(actual, expected, strict=True):
            assert_includes(*pair, step)
    else:
        assert actual == expected, step.op


def comparable(value: Any) -> Any:
    """Drops empty values, and what each SDK has released in a form of its own."""
    if isinstance(value, list):
        return [comparable(item) for item in value]
    if not isinstance(value, dict):
        return value
    own = {"author"}
    if "erasure_id" in value:
        own.add("id")
    if value.get("code") == "INVALID_ARGUMENT":
        own.add("reason")
    varying = {"time", "edit_time", "hold_end_time", "ticket"}
    return {key: "…" if key in varying else comparable(item) for key, item in value.items() if item and key not in own}


def run(sdk: Sdk, steps: list[Step]) -> Any:
    """Checks each step, and returns the results with numbers in the place of ids."""
    ids: dict[str, str] = {}

    def resolved(value: Any) -> Any:
        return json.loads(re.sub(r"\$(\w+)", lambda name: ids[name[1]], json.dumps(value)))

    results = []
    for step in steps:
        result = sdk.perform(step.op, resolved(step.arguments))
        if step.expect is None:
            assert not (isinstance(result, dict) and "error" in result), f"{step.op}: {result}"
        else:
            assert_includes(result, resolved(step.expect), step)
        if step.name:
            ids[step.name] = result["id"]
        results.append(result)
    numbers: dict[str, str] = {}
    text = json.dumps(comparable(results), sort_keys=True)
    return json.loads(re.sub(r"\b[0-9a-f]{32}\b", lambda id: numbers.setdefault(id[0], f"id {len(numbers)}"), text))


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_a_scenario_has_the_same_results(apart: list[Sdk], scenario: str) -> None:
    python, typescript = (run(sdk, SCENARIOS[scenario]) for sdk in apart)
    assert python == typescript


def test_both_report_a_braked_erasure(cluster: Cluster) -> None:
    tenants = [next(TENANTS), next(TENANTS)]
    for tenant in tenants:
        cluster.run("policy", "apply", ROOT / "data/sample-policy.toml", "--tenant", tenant)
        cluster.run("cluster", "set-erasure-brake", "--per-hour", "0", "--for-tenant", tenant)
    for sdks in connected(cluster, tenants):
        python, typescript = (run(sdk, BRAKED) for sdk in sdks)
        assert python == typescript and "hold_end_time" in python[-1]


def test_both_have_the_same_operations_and_a_scenario_uses_each(together: list[Sdk]) -> None:
    python, typescript = (run(sdk, [OPEN, Step("members")])[1] for sdk in together)
    for kind in ("conversation", "options"):
        assert set(python[kind]) - PYTHON_ONLY == set(map(snake_case, typescript[kind]))
    used = {step.op for steps in SCENARIOS.values() for step in steps}
    assert set(python["conversation"]) - PYTHON_ONLY <= used


@pytest.mark.parametrize("naming", [{"current": True}, {"name": "Drachen 🪁"}, {"ref": "ticket-1"}])
def test_both_open_the_same_conversation(together: list[Sdk], naming: Json) -> None:
    python, typescript = (
        sdk.perform("conversation", {"purpose": "support", "author": ANNA, **naming}) for sdk in together
    )
    assert python["id"] == typescript["id"]


def test_each_visitor_has_their_own_names(together: list[Sdk]) -> None:
    for sdk in together:
        anna, ben = (
            sdk.perform("conversation", {"purpose": "support", "author": author, "name": "help"})
            for author in (ANNA, {**ANNA, "subject": "visitor/ben"})
        )
        assert anna["id"] != ben["id"]
