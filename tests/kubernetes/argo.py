"""A release that Argo CD syncs from a Git repository, with pruning and with tracking by label."""

import contextlib
import json
import os
import shutil
import subprocess

from commands import background, check, eventually, run
from namespace import Namespace, containers, name_of
from release import NAME, Release

REDIS = "--redis=127.0.0.1:6379"
API = "argoproj.io/v1alpha1"
ANYTHING = {"sourceRepos": ["*"], "destinations": [{"server": "*", "namespace": "*"}]}
ANYTHING["clusterResourceWhitelist"] = [{"group": "*", "kind": "*"}]
SETTINGS = {"application.resourceTrackingMethod": "label"}


class ArgoRelease(Release):
    argo = Namespace("argocd")

    def reset(self):
        super().reset()
        argo, labels = self.argo, {"app.kubernetes.io/part-of": "argocd"}
        argo.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": argo.name}})
        for kind in ("Application", "AppProject"):
            argo.define_kind(*API.split("/"), kind)
        for kind, name, content in [
            ("ConfigMap", "argocd-cm", {"data": SETTINGS}),
            ("Secret", "argocd-secret", {"stringData": {"server.secretkey": "unused"}}),
        ]:
            argo.apply({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": labels}} | content)
        argo.apply({"apiVersion": API, "kind": "AppProject", "metadata": {"name": "default"}, "spec": ANYTHING})

    def storage_values(self):
        """Argo CD renders the chart without reading the cluster."""
        return {"retained": True}

    def commit(self, values):
        """Puts a copy of the chart and the values into a repository, and returns it and the commit."""
        repository = self.directory / "repository"
        shutil.copytree(self.chart, repository / "eunoe", symlinks=True, dirs_exist_ok=True)
        (repository / "eunoe/own.json").write_text(json.dumps(values))
        git = ["git", "-C", repository, "-c", "user.name=test", "-c", "user.email=test@example.invalid"]
        run(*git, "init")
        run(*git, "add", ".")
        run(*git, "commit", "--allow-empty", "--message=Change the values")
        return repository, run(*git, "rev-parse", "HEAD").strip()

    @contextlib.contextmanager
    def running(self):
        """Runs Argo CD's programs in the cluster's network. They keep their state in Kubernetes."""
        environment = os.environ | {
            "PATH": f"{os.environ['EUNOE_HELM_3']}:{os.environ['PATH']}",
            "TMPDIR": str(self.directory),
            "ARGOCD_FAKE_IN_CLUSTER": "true",
            "ARGOCD_GPG_ENABLED": "false",
        }
        controller = [REDIS, "--repo-server=127.0.0.1:8081", "--repo-server-plaintext", "--namespace=argocd"]
        log = self.work / "logs/argocd.log"
        with contextlib.ExitStack() as stack:
            stack.enter_context(background(["redis-server", "--bind", "127.0.0.1", "--save", ""], log))
            for name, options in [
                ("repo-server", [REDIS, "--disable-tls", "--address=127.0.0.1"]),
                ("application-controller", controller),
            ]:
                own = environment | {"ARGOCD_BINARY_NAME": f"argocd-{name}"}
                stack.enter_context(background(["argocd", *options], log, env=own))
            yield

    def try_deploy(self, command, values, *flags):
        """Syncs the application. Helm's command and flags have no meaning here."""
        repository, revision = self.commit(values)
        source = {"repoURL": f"file://{repository}", "path": "eunoe", "targetRevision": revision}
        spec = {
            "project": "default",
            "source": source | {"helm": {"valueFiles": ["own.json"]}},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": self.namespace.name},
        }
        # Without a finalizer, this deletes only the previous result.
        self.argo.kubectl("delete", "application", NAME, "--ignore-not-found")
        application = {"apiVersion": API, "kind": "Application", "metadata": {"name": NAME}, "spec": spec}
        self.argo.create(application | {"operation": {"sync": {"prune": True, "revision": revision}}})

        def status():
            return self.argo.get("application", NAME).get("status", {})

        def outcome():
            state = status().get("operationState", {})
            check("finishedAt" in state, f"the sync has not ended: {state.get('message')}")
            return state

        def check_settled():
            found = [status().get(key, {}).get("status") for key in ("sync", "health")]
            check(found == ["Synced", "Healthy"], f"the application is {found}")

        with self.running():
            state = eventually(outcome, 600)
            if state["phase"] == "Succeeded":
                eventually(check_settled)
        check(f"{NAME}-hooks" not in self.namespace.names("roles"), "the jobs' rights outlive the sync")
        logs = [
            self.namespace.logs(name_of(pod), container["name"])
            for pod in self.namespace.job_pods()
            for container in containers(pod)
        ]
        return subprocess.CompletedProcess([], state["phase"] != "Succeeded", "\n".join(logs), state["message"])
