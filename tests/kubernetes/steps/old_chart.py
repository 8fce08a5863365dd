"""A release that was installed with the chart of c971034 and its own certificates upgrades from 0.1.0."""

import re

from commands import check, output, run
from load import create_conversations
from readiness import check_image, rolling_replacement
from release import NAME, REPOSITORY, RESOURCES, SITES

CONTEXT = """\
endpoints = ["chats-1.{namespace}.svc:7400", "chats-2.{namespace}.svc:7400", "chats-3.{namespace}.svc:7400"]
ca = "ca.pem"
server_name = "eunoe.internal"

[roles.operator]
cert = "operator.pem"
key = "operator.key"

[roles.platform]
cert = "platform.pem"
key = "platform.key"
"""


def documented_preparation(source):
    """The commands of the old manual that create the certificates, Secrets, values.yaml and nodes.yaml."""

    def blocks(page):
        return re.findall(r"^```sh\n(.*?)^```", (source / "docs/operations" / page).read_text(), re.M | re.S)

    authority = next(block for block in blocks("install.md") if "issue() {" in block)
    functions = next(block for block in blocks("install.md") if "certify() {" in block).split("member() {")[0]
    return authority + functions + blocks("kubernetes.md")[0].replace("registry.example/", "localhost/")


def install(release):
    release.reset()
    release.state["program"] = str(release.work / "old/version-8/layer/usr/local/bin/eunoe")
    source, directory, namespace = release.work / "old/source", release.directory, release.namespace.name
    script = (
        f'kubectl() {{ command kubectl --namespace {namespace} "$@"; }}\n{documented_preparation(source)}'
    )
    (directory / "prepare.sh").write_text(script)
    run("bash", "-euo", "pipefail", "prepare.sh", cwd=directory)
    (directory / "context.toml").write_text(CONTEXT.format(namespace=namespace))
    release.state["client"] = release.state["operator"] = str(directory / "context.toml")
    release.state["values"]["nodes"] = [
        {"id": number + 1, "site": site} for number, site in enumerate(SITES[:3])
    ]

    def deploy(command):
        files = ["--values", directory / "values.yaml", "--values", directory / "nodes.yaml"]
        requests = [f"--set=resources.requests.{key}={value}" for key, value in RESOURCES["requests"].items()]
        result = release.helm(command, NAME, source / "deploy/helm/eunoe", *files, *requests)
        check(result.returncode == 0, f"helm {command} failed:\n{output(result)}")

    deploy("install")
    release.await_healthy(300)
    nodes = directory / "nodes.yaml"
    nodes.write_text(nodes.read_text().replace("join: false", "join: true"))
    deploy("upgrade")
    create_conversations(release)


def upgrade(release):
    """The client keeps the old `eunoe`, its certificate and its endpoints."""
    with rolling_replacement(release):
        chart = REPOSITORY / "deploy/helm/eunoe"
        result = release.helm("upgrade", NAME, chart, "--reuse-values", "--set=image.tag=a")
        check(result.returncode == 0, f"helm upgrade failed:\n{output(result)}")
        release.check_serving()
    check_image(release, "a")
    release.helm_test()
