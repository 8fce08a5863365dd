"""A Helm release of Eunoe, and what the steps remember about it between runs."""

import base64
import contextlib
import copy
import http.client
import json
import re
import shutil
import tempfile
from pathlib import Path

from commands import Failure, attempt, check, eventually, output, run
from namespace import Namespace, containers, failed_containers, is_ready, name_of

REPOSITORY = Path(__file__).resolve().parents[2]
CHART = REPOSITORY / "helm/eunoe"
NAME = "chats"
TENANT = "acme"
# scripts/kubernetes/test.sh starts exactly one machine in the country of each site.
SITES = ["de/fra/fra1", "nl/ams/ams1", "fr/par/par1", "it/mil/mil1", "es/mad/mad1", "be/bru/bru1"]
SITES += ["fi/hel/hel1", "pl/waw/waw1"]
RESOURCES = {"requests": {"cpu": "50m", "memory": "128Mi"}}


def pod_name(node_id):
    return f"{NAME}-{node_id}-0"


def claim_name(node_id):
    return f"data-{pod_name(node_id)}"


def readyz(address):
    connection = http.client.HTTPConnection(address, 7402, timeout=20)
    try:
        connection.request("GET", "/readyz")
        response = connection.getresponse()
        return response.status, response.read().decode().strip()
    except (OSError, http.client.HTTPException) as error:
        return None, str(error)
    finally:
        connection.close()


class Release:
    """`state` is saved after each step, so that a later run can continue with the same cluster.

    values            the values of the last successful install or upgrade
    last_id           the highest node id that was ever planned
    removed           the ids of former members
    earlier           the version that was installed, if it was not this one
    program           the `eunoe` that the client and the operator use
    client, operator  the paths of their context files
    sent              how many writes were attempted
    acknowledged      the numbers of the writes that must be readable
    backup            how many of those the last backup covers, and the conversation erased after it
    """

    def __init__(self, work, namespace):
        self.work = work
        self.chart = CHART
        self.namespace = Namespace(namespace)
        # The programs that a step starts for the nodes. They run until its writes have been checked.
        self.servers = contextlib.ExitStack()
        self.directory = work / "releases" / namespace
        self.state_file = self.directory / "state.json"
        self.state = json.loads(self.state_file.read_text()) if self.state_file.exists() else {}

    def save(self):
        self.directory.mkdir(parents=True, exist_ok=True)
        self.state_file.write_text(json.dumps(self.state))

    def reset(self):
        """Deletes all releases, which would compete for the processors."""
        self.namespace.recreate()
        shutil.rmtree(self.directory.parent, ignore_errors=True)
        self.state = {
            "values": {"nodes": []},
            "last_id": 0,
            "removed": [],
            "program": "eunoe",
            "sent": 0,
            "acknowledged": [],
        }
        self.save()

    def storage_values(self):
        """None are needed, because the default storage class retains its volumes and Helm can see that."""
        return {}

    def values(self):
        return copy.deepcopy(self.state["values"])

    def ids(self):
        return sorted(node["id"] for node in self.state["values"]["nodes"])

    def new_id(self):
        self.state["last_id"] += 1
        return self.state["last_id"]

    def new_nodes(self, count):
        """Entries for `nodes` with unused ids, at sites whose machines are free."""
        used = {node["site"] for node in self.state["values"]["nodes"]}
        free = [site for site in SITES if site not in used]
        check(len(free) >= count, f"{count} free machines are needed, but there are {len(free)}")
        return [{"id": self.new_id(), "site": site} for site in free[:count]]

    def helm(self, *arguments):
        # The process gets longer than Helm, whose timeout applies to each hook separately.
        return attempt("helm", "--namespace", self.namespace.name, "--timeout=10m", *arguments, timeout=1500)

    def try_deploy(self, command, values, *flags):
        path = self.directory / "values.json"
        path.write_text(json.dumps(values, indent=2))
        return self.helm(command, NAME, self.chart, "--values", path, *flags)

    def deploy(self, command, values, *flags):
        """Runs `helm install` or `helm upgrade`, which must succeed."""
        result = self.try_deploy(command, values, *flags)
        check(result.returncode == 0, f"helm {command} failed:\n{output(result)}")
        before = self.ids()
        self.state["values"] = copy.deepcopy(values)
        self.state["removed"] += [node_id for node_id in before if node_id not in self.ids()]
        self.fetch_contexts()

    def upgrade(self, values, *flags):
        self.deploy("upgrade", values, *flags)
        self.check_serving()

    def helm_test(self):
        result = self.helm("test", NAME)
        check(result.returncode == 0, f"helm test failed:\n{output(result)}")
        check(re.search(r"Phase:\s+Succeeded", result.stdout), f"helm test ran no test:\n{output(result)}")

    def secret(self, name):
        data = self.namespace.get("secret", name)["data"]
        return {key: base64.b64decode(value) for key, value in data.items()}

    def copy_context(self, secret):
        """Copies a client's Secret to a new directory, because the load may be reading the old one."""
        directory = Path(tempfile.mkdtemp(prefix=f"{secret}-", dir=self.directory))
        for key, content in self.secret(secret).items():
            (directory / key).touch(mode=0o600)
            (directory / key).write_bytes(content)
        return str(directory / "context.toml")

    def fetch_contexts(self):
        self.state["client"] = self.copy_context(f"{NAME}-client-shop")
        self.state["operator"] = self.copy_context(f"{NAME}-operator")

    def client_command(self, *arguments):
        options = ["--context", self.state["client"], "--tenant", TENANT, "--output=json"]
        return [self.state["program"], *options, *arguments]

    def client(self, *arguments):
        """Runs `eunoe` as the tenant's platform, and returns the objects that it prints."""
        return [json.loads(line) for line in run(*self.client_command(*arguments)).splitlines()]

    def dpo(self, *arguments):
        context = self.copy_context(f"{NAME}-client-dpo")
        return run(self.state["program"], *arguments, "--context", context, "--tenant", TENANT, "--role=dpo")

    def apply_policy(self):
        policy = self.directory / "policy.toml"
        policy.write_text(run(self.state["program"], "policy", "init", "support"))
        self.dpo("policy", "apply", policy)

    def confirm_restore(self):
        """The tenant is blocked until then. After a spread restore, the groups may still be loading."""
        eventually(lambda: self.dpo("policy", "confirm-restore"))

    def doctor(self, *flags):
        options = ["--context", self.state["operator"], "--role=operator", "--output=json"]
        return attempt(self.state["program"], *options, "doctor", *flags)

    def findings(self, name):
        """The messages of one of the doctor's checks, whatever the others find."""
        result = self.doctor()
        findings = [json.loads(line) for line in result.stdout.splitlines()]
        messages = [finding["message"] for finding in findings if finding["check"] == name]
        check(messages, f"the doctor has no check `{name}`:\n{output(result)}")
        return " ".join(messages)

    def operator(self, *arguments, context=None):
        options = ["--context", context or self.state["operator"], "--role=operator", "--output=json"]
        return json.loads(run(self.state["program"], *options, "cluster", *arguments))

    def members(self):
        return {node["id"]: node for node in self.operator("status")["nodes"] if node["state"] != "REMOVED"}

    def pods(self):
        """The pods of all nodes, planned or not, by node id."""
        named = (
            (re.fullmatch(rf"{NAME}-(\d+)-0", name_of(pod)), pod) for pod in self.namespace.items("pods")
        )
        return {int(match[1]): pod for match, pod in named if match}

    def processes(self):
        """For each node, a value that changes when its pod is replaced or a container restarts."""
        return {
            node_id: (pod["metadata"]["uid"], sum(container["restartCount"] for container in containers(pod)))
            for node_id, pod in self.pods().items()
        }

    @contextlib.contextmanager
    def without_restart(self):
        before = self.processes()
        yield
        after = self.processes()
        restarted = [node_id for node_id in before if after.get(node_id) != before[node_id]]
        check(not restarted, f"nodes {restarted} were restarted")

    def check_serving(self):
        """Every planned node serves now. Kubernetes and the other nodes may learn of it a little later."""
        pods = self.pods()
        for node_id in self.ids():
            check(
                node_id in pods and "podIP" in pods[node_id]["status"], f"node {node_id} has no running pod"
            )
            status, text = readyz(pods[node_id]["status"]["podIP"])
            check(status == 200, f"node {node_id} does not serve: {text}")
        self.await_healthy()

    def await_healthy(self, seconds=120):
        eventually(self.check_healthy, seconds)

    def check_healthy(self):
        """Exactly the planned nodes have ready pods and are members, and the voters hold the root key's shares."""
        planned, pods = self.ids(), self.pods()
        check(sorted(pods) == planned, f"nodes {sorted(pods)} have pods, instead of {planned}")
        unready = [node_id for node_id, pod in pods.items() if not is_ready(pod)]
        check(not unready, f"nodes {unready} are not ready")
        status = self.operator("status")
        members = [node["id"] for node in status["nodes"] if node["state"] != "REMOVED"]
        check(members == planned, f"the members are {members}, instead of {planned}")
        voters = [node["id"] for node in status["nodes"] if node["state"] == "VOTER"]
        replicas = self.state["values"].get("replicas", {}).get("count")
        if self.state["values"].get("recommended"):
            wanted = replicas = replicas or 3
        else:
            wanted = min(len(planned), 5 if replicas else 7)
        check(len(voters) == wanted, f"the voters are {voters}, but {wanted} are expected")
        for group in status["groups"]:
            found = sorted(group["voters"])
            if replicas and group["id"]:
                is_complete = len(found) == replicas and found == sorted(group["replicas"])
            else:
                is_complete = found == voters
            check(is_complete, f"group {group['id']} has the voters {found}")
        holders = sorted(status["root"]["holders"])
        check(holders == voters, f"nodes {holders} hold shares of the root key, instead of {voters}")

    def is_healthy(self):
        try:
            self.await_healthy(30)
        except Failure:
            return False
        return True

    def await_refusal_to_start(self, node_id, container, reason=""):
        """Waits until the node's container has exited with an error, and its log contains `reason`."""

        def check_refusal():
            pod = self.pods().get(node_id)
            check(
                pod and container in failed_containers(pod), f"{container} of node {node_id} has not failed"
            )
            check(not is_ready(pod), f"node {node_id} is ready")
            log = self.namespace.logs(pod_name(node_id), container)
            check(reason in log, f"the log of node {node_id} does not contain `{reason}`:\n{log}")

        eventually(check_refusal)

    def run_cronjob(self, name):
        job = f"{name}-manual"
        self.namespace.kubectl("delete", "job", job, "--ignore-not-found")
        self.namespace.kubectl("create", "job", job, f"--from=cronjob/{name}")

        def outcome():
            conditions = self.namespace.get("job", job)["status"].get("conditions", [])
            reached = {entry["type"] for entry in conditions if entry["status"] == "True"}
            check(reached & {"Complete", "Failed"}, f"the job {job} has not finished")
            return reached

        check("Complete" in eventually(outcome, 300), f"the job {job} failed")
