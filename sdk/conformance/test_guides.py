"""Runs the pages that use only the command line and stock tools."""

from collections.abc import Iterator

import pytest

from cluster import Cluster, running_cluster
from test_quickstarts import ROOT, blocks, shell


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with running_cluster() as running:
        yield running


def test_the_grpcurl_commands_print_what_they_show(cluster: Cluster) -> None:
    printed = shell(cluster, "echo ---\n".join(blocks("grpc.md", "sh")))
    assert printed.split("---\n") == blocks("grpc.md", "text")


def test_the_quickstart_verifies_its_own_receipt_where_the_readme_has_left_a_cluster(cluster: Cluster) -> None:
    for name in ("data", "docs"):
        (cluster.root / name).symlink_to(ROOT / name)
    for name in ("ticket.json", "receipt.json"):
        (cluster.root / name).write_text("from the README")
    script = "".join(blocks("quickstart.md", "sh"))
    for shown, run in {
        "make build\n": f"export EUNOE_TENANT=shop TMPDIR={cluster.root}\n",
        "--detach\n": "--detach\ntrap 'eunoe dev stop --dir .eunoe || true' EXIT\n",
        "--from-seq 1": "--from-seq 1 --limit 1",
        '.png"\n': '.png" >attached\n',
        "ATTACHMENT": '"$(cut -c 1-32 attached)"',
        "ERASURE": '"$(eunoe erasure list --tenant acme | grep -oE "[0-9a-f]{32}")"',
    }.items():
        assert script.count(shown) == 1, shown
        script = script.replace(shown, run)
    printed = shell(cluster, script)
    assert 'the ticket identifies the erased data: "visitor/1"' in printed
    [copy] = cluster.root.glob("*/copy.png")
    assert copy.read_bytes() == (ROOT / "docs/images/live-chat.png").read_bytes()
