"""A Kubernetes namespace and its pods."""

import json

from commands import attempt, check, output, run


def name_of(item):
    return item["metadata"]["name"]


def is_ready(pod):
    conditions = pod["status"].get("conditions", [])
    ready = any(entry["type"] == "Ready" and entry["status"] == "True" for entry in conditions)
    return ready and "deletionTimestamp" not in pod["metadata"]


def containers(pod):
    """The statuses of a pod's containers, including its init containers."""
    return pod["status"].get("initContainerStatuses", []) + pod["status"].get("containerStatuses", [])


def failed_containers(pod):
    """The names of the containers whose current or previous run ended with an error."""
    return [
        container["name"]
        for container in containers(pod)
        if any(container[key].get("terminated", {}).get("exitCode") for key in ("state", "lastState"))
    ]


class Namespace:
    def __init__(self, name):
        self.name = name

    def recreate(self):
        """Deletes the namespaces of all releases, and creates this one with Pod Security `restricted`."""
        for name in run("kubectl", "get", "namespaces", "--selector=eunoe/test", "--output=name").split():
            old = Namespace(name.removeprefix("namespace/"))
            old.kubectl("delete", name, "--wait=false")
            # Nodes that stop together would wait for each other to take over.
            old.kubectl("delete", "pods", "--all", "--grace-period=1", "--ignore-not-found")
            old.kubectl("delete", name, "--ignore-not-found")
        labels = {"pod-security.kubernetes.io/enforce": "restricted", "eunoe/test": "true"}
        self.create(
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.name, "labels": labels}}
        )

    def kubectl(self, *arguments, **options):
        return run("kubectl", "--namespace", self.name, *arguments, **options)

    def try_kubectl(self, *arguments):
        return attempt("kubectl", "--namespace", self.name, *arguments)

    def create(self, item):
        self.kubectl("create", "--filename=-", stdin=json.dumps(item))

    def apply(self, item):
        self.kubectl("apply", "--filename=-", stdin=json.dumps(item))

    def define_kind(self, group, version, kind, **options):
        """Creates a custom resource that accepts any content."""
        plural = f"{kind.lower()}s"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        served = {"name": version, "served": True, "storage": True, "schema": schema} | options
        names = {"kind": kind, "plural": plural}
        spec = {"group": group, "scope": "Namespaced", "names": names, "versions": [served]}
        header = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
        self.apply(header | {"metadata": {"name": f"{plural}.{group}"}, "spec": spec})
        self.kubectl("wait", "--for=condition=Established", f"crd/{plural}.{group}")

    def patch(self, kind, names, change):
        self.kubectl("patch", kind, *names, "--type=merge", "--patch", json.dumps(change))

    def get(self, kind, name):
        return json.loads(self.kubectl("get", kind, name, "--output=json"))

    def items(self, kinds):
        return json.loads(self.kubectl("get", kinds, "--output=json"))["items"]

    def names(self, kind):
        return {name_of(item) for item in self.items(kind)}

    def logs(self, pod, container, lines=40):
        return output(self.try_kubectl("logs", pod, "--container", container, f"--tail={lines}"))

    def job_pods(self):
        return [pod for pod in self.items("pods") if "job-name" in pod["metadata"].get("labels", {})]

    def report(self):
        """Describes the pods, jobs and warnings, with the logs of all pods. Ready pods get fewer lines."""
        parts = [
            output(self.try_kubectl("get", "pods,jobs,persistentvolumeclaims", "--output=wide")),
            *output(self.try_kubectl("events", "--types=Warning")).splitlines()[-15:],
        ]
        for pod in self.items("pods"):
            for container in containers(pod):
                text = self.logs(name_of(pod), container["name"], 10 if container["ready"] else 40)
                if text:
                    parts.append(f"--- {name_of(pod)}, container {container['name']}\n{text}")
        return "\n".join(parts)

    def machine_of(self, pod):
        machine = self.get("pod", pod)["spec"].get("nodeName")
        check(machine, f"{pod} is not scheduled")
        return machine
