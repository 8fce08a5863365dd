"""Tests what Argo CD, Flux and a packaged copy need of the Helm chart."""

import shutil
import tempfile
from pathlib import Path

import yaml  # type: ignore[import-untyped]
from regions import ROOT
from rendering import ISSUED, ChartTest, Object, pod, render

CHART = ROOT / "helm/eunoe"
ARGO = "argocd.argoproj.io"


class GitOps(ChartTest):
    def test_the_chart_is_self_contained(self) -> None:
        self.assertEqual([path for path in CHART.rglob("*") if path.is_symlink()], [])
        values: Object = {"prometheus": {"enabled": True}, "grafana": {"enabled": True}}
        for name in ("dashboard.json", "eunoe.rules.yml"):
            with tempfile.TemporaryDirectory() as work:
                copy = shutil.copytree(CHART, Path(work, "eunoe"), symlinks=True)
                (copy / "files" / name).unlink()
                self.refuses(f"the chart lacks files/{name}", chart=str(copy), **values)

    def test_argo_cd_runs_the_last_job_with_the_nodes(self) -> None:
        annotations = {name: each["metadata"].get("annotations") or {} for name, each in render(**ISSUED).items()}
        hooks = {name: each for name, each in annotations.items() if "helm.sh/hook" in each}
        order = {name: (each[f"{ARGO}/hook"], int(each.get(f"{ARGO}/sync-wave", 0))) for name, each in hooks.items()}
        self.assertEqual((order.pop("Job/chats-finish"), order.pop("Pod/chats-test")), (("Sync", 0), ("Skip", 0)))
        self.assertEqual(order, {name: ("PreSync", int(hooks[name]["helm.sh/hook-weight"])) for name in order})
        self.assertEqual(annotations["StatefulSet/chats-1"], {})

    def test_flux_can_keep_helm_from_printing_the_logs_of_jobs(self) -> None:
        def printing(objects: dict[str, Object]) -> set[str]:
            annotations = {name: each["metadata"].get("annotations") or {} for name, each in objects.items()}
            return {name for name, each in annotations.items() if "helm.sh/hook-output-log-policy" in each}

        default = render(**ISSUED)
        self.assertEqual(printing(default), {name for name in default if name.startswith("Job/")})
        self.assertEqual(printing(render(**ISSUED, automation={"printFailedJobLogs": False})), set())

    def test_a_value_that_only_the_jobs_read_changes_an_object(self) -> None:
        before, after = render(**ISSUED), render(**ISSUED, automation={"operatorKeyGeneration": 1})
        self.assertNotEqual(before["ConfigMap/chats"], after["ConfigMap/chats"])
        self.assertEqual(before["StatefulSet/chats-1"], after["StatefulSet/chats-1"])

    def test_the_jobs_require_an_image_of_the_charts_version(self) -> None:
        version = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
        arguments = pod(render(), "Job/chats-prepare")["containers"][0]["args"]
        self.assertEqual(arguments, ["kubernetes", "prepare", f"--required-image-version={version}"])
