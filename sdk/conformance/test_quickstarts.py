"""Runs the Python and Rust quickstarts and the tutorials as the documentation shows them."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import TIMEOUT, Cluster, program, running_cluster

ROOT = Path(__file__).resolve().parents[2]


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with running_cluster() as running:
        yield running


def output(cluster: Cluster, *command: str | Path) -> str:
    return subprocess.check_output(command, cwd=cluster.root, text=True, timeout=2 * TIMEOUT)


def run_python_quickstart(cluster: Cluster) -> None:
    code = (ROOT / "sdk/python/quickstart.py").read_text()
    page = (ROOT / "docs/guide/python.md").read_text()
    assert f"```python\n{code}```" in page
    (cluster.root / "quickstart.py").write_text(code)
    (cluster.root / "python-receipt.json").unlink(missing_ok=True)
    printed = shell(cluster, '"$EUNOE_WHEEL_PYTHON" -I quickstart.py')
    assert printed.startswith("1 Guten Tag!\n") and f"```\n{printed}```" in page
    (cluster.root / "policy").unlink(missing_ok=True)
    cluster.run("audit", "policy", "-o", "policy")
    cluster.run("verify", "receipt", "python-receipt.json", "--policy", "policy", "--min-strength", "test")


def test_the_python_quickstart_runs_twice_from_the_installed_wheel(cluster: Cluster) -> None:
    for _ in range(2):
        run_python_quickstart(cluster)


def test_the_python_quickstart_leaves_the_results_of_the_other_pages_alone(cluster: Cluster) -> None:
    run_readme(cluster)
    page = (ROOT / "docs/guide/quickstart.md").read_text()
    writes = re.findall(r"^eunoe (?:conversation create|append|edit|redact) .*\n", page, re.MULTILINE)
    assert len(writes) == 4
    shell(cluster, "".join(writes))
    read = ("read", "--tenant", "acme", "--ref", "ticket-1")
    before = (cluster.run(*read), (cluster.root / "receipt.json").read_bytes())
    run_python_quickstart(cluster)
    assert (cluster.run(*read), (cluster.root / "receipt.json").read_bytes()) == before
    cluster.run("subject", "erase", "--tenant", "acme", "visitor/1", "--urgent", "--wait", "destroyed")
    run_python_quickstart(cluster)


def test_the_rust_quickstart_runs(cluster: Cluster) -> None:
    source = (ROOT / "sdk/conformance/rust/src/bin/quickstart.rs").read_text()
    code = source[source.index("\nuse ") :]
    assert f"```rust{code}```" in (ROOT / "docs/guide/api.md").read_text()
    assert output(cluster, program("eunoe-quickstart"), *cluster.endpoints.values()) == "Guten Tag!\n"


def blocks(page: str, language: str) -> list[str]:
    text = (ROOT / "docs/guide" / page).read_text()
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def shell(cluster: Cluster, script: str) -> str:
    settings = ["-u", "EUNOE_CONTEXT", "NO_PROXY=*", f"PATH={program('eunoe').parent}:{os.environ['PATH']}"]
    return output(cluster, "env", *settings, "bash", "-euo", "pipefail", "-c", script)


def run_readme(cluster: Cluster) -> str:
    """Compares each command's output with the README's, and returns the last one's."""
    (start,) = blocks("../../README.md", "sh")
    # The fixture has built and started the cluster, and stops it.
    start = re.sub(r"^(make build|eunoe dev) .*\n", "", start, flags=re.MULTILINE)
    (cluster.root / "data").symlink_to(ROOT / "data")
    for step in "".join(blocks("../../README.md", "console")).split("$ ")[1:]:
        command, shown = step.split("\n", 1)
        if command == "eunoe dev stop":
            continue
        fails = "!" if shown.startswith("eunoe: ") else ""
        printed = shell(cluster, f"{start}{fails} {{ {command}; }} 2>&1")
        pattern = ".*".join(re.escape(part) for part in shown.strip().split("…"))
        assert re.search(pattern, printed, re.DOTALL), f"{command} printed:\n{printed}"
    return printed


def test_the_readmes_commands_print_what_it_shows_and_end_with_a_valid_receipt(cluster: Cluster) -> None:
    assert 'the ticket identifies the erased data: "visitor/kiosk-0001"' in run_readme(cluster)


def test_the_curl_tutorial_prints_what_it_shows(cluster: Cluster) -> None:
    # The first block starts a cluster, as the fixture does.
    _, *commands = blocks("curl.md", "sh")
    (cluster.root / "data").symlink_to(ROOT / "data")
    printed = shell(cluster, "echo ---\n".join(commands))
    assert [text.strip() for text in printed.split("---\n")] == [text.strip() for text in blocks("curl.md", "text")]


def test_the_python_tutorial_prints_what_it_shows(cluster: Cluster) -> None:
    page = "python-tutorial.md"
    _, prepare, verify = blocks(page, "sh")
    (cluster.root / "examples").symlink_to(ROOT / "examples")
    (cluster.root / "tutorial.py").write_text('print("---")\n'.join(blocks(page, "python")))
    printed = shell(cluster, f'{prepare}"$EUNOE_WHEEL_PYTHON" -I tutorial.py\necho ---\n{verify}')
    assert printed.split("---\n") == blocks(page, "text")


def test_the_examples_of_the_adapters_print_what_they_show(cluster: Cluster) -> None:
    examples = list(zip(blocks("agents.md", "python"), blocks("agents.md", "text"), strict=True))
    assert len(examples) == 3
    for code, printed in examples:
        (cluster.root / "example.py").write_text(code)
        assert shell(cluster, '"$EUNOE_WHEEL_PYTHON" -I example.py') == printed
