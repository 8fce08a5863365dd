"""Renders the Helm chart for its tests, without Kubernetes."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import tomllib
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]
from regions import ROOT

Object = dict[str, Any]
REGION = "topology.kubernetes.io/region"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
# Replaces the chart's access to the API server: live objects come from a table, by "KIND/NAME". Its key "api/VERSION"
# stands for an installed API, and "helm" has Helm's version.
LOOKUP = """{{- define "live" }}{{ %s }}{{ end }}
{{- define "eunoe.lookup" -}}
{{ get (include "live" . | fromJson) (printf "%%s/%%s" (index . 0) (index . 2)) | default dict | toJson }}
{{- end }}
{{- define "eunoe.hasApi" -}}
{{ if hasKey (include "live" . | fromJson) (printf "api/%%s" (index . 1)) }}true{{ end }}
{{- end }}
{{- define "eunoe.helmVersion" -}}
{{ (include "live" . | fromJson).helm | default .Capabilities.HelmVersion.Version }}
{{- end }}"""

# Values with which the chart issues the certificates.
ISSUED: Object = {"realm": "", "nodes": [{"id": 1, "site": "de/fra/fra1"}, {"id": 2, "site": "nl/ams/ams1"}]}
# What the chart requires where it cannot read the cluster. A test's own values replace each of these whole.
REQUIRED_VALUES: Object = {"config": "[backup]\n", "storage": {"retained": True}}
BACKUP: Object = {"backup": {"schedule": "0 3 * * *", "drill": True}, "config": "[backup]\n"}


class Refused(Exception):
    pass


class StrictLoader(yaml.SafeLoader):  # type: ignore[misc]
    """Refuses a repeated key, as Kustomize does in Flux."""

    def construct_mapping(self, node: Any, deep: bool = False) -> Any:
        keys = [key.value for key, _ in node.value]
        if len(keys) != len(set(keys)):
            raise ValueError(f"a key is repeated: {keys}")
        return super().construct_mapping(node, deep)


def nodes(*ids: int, site: str = "de/fra/fra1", **more: Any) -> list[Object]:
    return [{"id": number, "site": site, "spkiSha256": f"{number:064}", **more} for number in ids]


def amended(values: Object, **changes: Any) -> Object:
    return values | changes


def helm(*arguments: str, values: Object) -> str:
    result = subprocess.run(
        [str(ROOT / "scripts/tools/helm.sh"), *arguments, "--values", "-"],
        input=json.dumps({"realm": "a" * 32, "nodes": nodes(1, 2, 3), **REQUIRED_VALUES, **values}),
        env={**os.environ, "KUBECONFIG": os.devnull},
        capture_output=True,
        text=True,
        check=False,
    )
    if result.returncode:
        raise Refused(result.stdout + result.stderr)
    return result.stdout


@contextlib.contextmanager
def seeing(live: Object | None, chart: str) -> Iterator[str]:
    """Yields the path of a chart whose lookups return the objects in `live`."""
    with tempfile.TemporaryDirectory() as work:
        if live:
            chart = str(shutil.copytree(ROOT / chart, f"{work}/eunoe"))
            Path(chart, "templates/_lookup.tpl").write_text(LOOKUP % json.dumps(json.dumps(live)))
        yield chart


def render(live: Object | None = None, chart: str = "helm/eunoe", **values: Any) -> Object:
    """Returns the rendered objects by "KIND/NAME". `live` has those that the API server would return."""
    with seeing(live, chart) as path:
        documents = yaml.load_all(helm("template", "chats", path, values=values), StrictLoader)
    return {f"{each['kind']}/{each['metadata']['name']}": each for each in documents if each}


def install_notes(live: Object | None = None, **values: Any) -> str:
    """Returns the notes as one line."""
    with seeing(live, "helm/eunoe") as path:
        printed = helm("install", "chats", path, "--dry-run=client", values=values)
    return " ".join(printed.split("\nNOTES:\n")[1].split())


def pod(objects: Object, name: str = "StatefulSet/chats-1") -> Any:
    return objects[name]["spec"]["template"]["spec"]


def terms(spec: Object) -> list[Object]:
    found = spec["affinity"]["nodeAffinity"][REQUIRED]["nodeSelectorTerms"]
    return [{rule["key"]: rule["values"] for rule in term["matchExpressions"]} for term in found]


def jobs_input(objects: Object) -> Any:
    return json.loads(pod(objects, "Job/chats-finish")["containers"][0]["env"][0]["value"])


def configs(objects: Object, name: str = "ConfigMap/chats") -> list[Object]:
    return [tomllib.loads(text) for file, text in objects[name]["data"].items() if file.endswith(".toml")]


def release(region: str = "europe-west3", **values: Any) -> Object:
    """The live objects of a release whose pods have no node affinity and share a machine in `region`."""
    config = render(**values)["ConfigMap/chats"]
    pods = {f"Pod/chats-{number}-0": {"spec": {"nodeName": "m"}} for number in range(1, 6)}
    return {"ConfigMap/chats": config, "Node/m": {"metadata": {"labels": {REGION: region}}}, **pods}


def storage_class(policy: str | None, is_default: bool = True, year: int = 2026) -> Object:
    metadata = {
        "annotations": {"storageclass.kubernetes.io/is-default-class": str(is_default).lower()},
        "creationTimestamp": f"{year}-01-01T00:00:00Z",
    }
    return {"metadata": metadata} | ({"reclaimPolicy": policy} if policy else {})


def classes(*items: Object) -> Object:
    return {"StorageClass/": {"items": items}}


def bound(*policies: str) -> Object:
    """The claims and volumes of the first nodes."""
    live: Object = {}
    for number, policy in enumerate(policies, 1):
        live[f"PersistentVolumeClaim/data-chats-{number}-0"] = {"spec": {"volumeName": f"v{number}"}}
        live[f"PersistentVolume/v{number}"] = {"spec": {"persistentVolumeReclaimPolicy": policy}}
    return live


class ChartTest(unittest.TestCase):
    def refuses(self, message: str, live: Object | None = None, **values: Any) -> None:
        with self.assertRaisesRegex(Refused, message):
            render(live, **values)
