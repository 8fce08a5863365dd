"""Tests what the Helm chart renders and refuses. scripts/chart/check.sh runs this; it needs no Kubernetes."""

import json
import tomllib
from typing import Any

from regions import ROOT
from rendering import (
    BACKUP,
    ISSUED,
    REGION,
    REQUIRED,
    ChartTest,
    Object,
    amended,
    classes,
    helm,
    install_notes,
    jobs_input,
    nodes,
    pod,
    release,
    render,
    storage_class,
    terms,
)

DUTCH = ["europe-west4", "nl-ams", "westeurope"]
CLIENT: Object = {"name": "a", "role": "dpo", "tenant": "acme"}
CONSOLE: Object = {"enabled": True, "tenant": "acme"}
LARGER: Object = {"size": "1Ti", "retained": True}
COPIES = "[backup]\nvault_copies = true\n"
RETAINED: Object = ISSUED | {"realm": "a" * 32, "restore": {"retainedVolumes": True}}
FROM_BUCKET: Object = ISSUED | {
    "realm": "a" * 32,
    "config": COPIES,
    "lostNodes": [7, 8, 9],
    "restore": {"vaultCopies": True},
}


class Chart(ChartTest):
    def test_the_chart_has_the_alerts_and_the_dashboard(self) -> None:
        values: Object = {"prometheus": {"enabled": True}, "grafana": {"enabled": True}}
        helm("lint", "--strict", "helm/eunoe", values=values)
        objects = render(**values)
        self.assertEqual(len(objects["PrometheusRule/chats"]["spec"]["groups"]), 2)
        dashboard = objects["ConfigMap/chats-dashboard"]["data"]["eunoe.json"]
        self.assertEqual(dashboard, (ROOT / "deploy/grafana/eunoe.json").read_text())

    def test_immutable_fields_stay_as_released(self) -> None:
        objects = render(podLabels={"team": "chat"}, service={"type": "LoadBalancer"})
        spec = objects["StatefulSet/chats-1"]["spec"]
        labels = {"app.kubernetes.io/name": "eunoe", "app.kubernetes.io/instance": "chats", "eunoe/node": "1"}
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "100Gi"}}}
        self.assertEqual(spec["selector"], {"matchLabels": labels})
        self.assertEqual(spec["serviceName"], "chats-1")
        self.assertEqual(spec["volumeClaimTemplates"], [{"metadata": {"name": "data"}, "spec": claim}])
        # Kubernetes keeps an existing value, so a released headless Service is upgraded too.
        self.assertNotIn("clusterIP", objects["Service/chats-1"]["spec"])
        self.assertNotIn("type", objects["Service/chats"]["spec"])
        self.assertEqual([port["port"] for port in objects["Service/chats-external"]["spec"]["ports"]], [7400])

    def test_values_of_an_older_chart_get_the_safe_defaults(self) -> None:
        absent: Object = dict.fromkeys(["residency", "hooks", "service", "serviceAccount", "affinity", "grafana"])
        absent |= dict.fromkeys(["automation", "certManager", "clients", "backup", "restore", "lostNodes"])
        absent |= dict.fromkeys(["replicas", "leaderSite", "console", "identity", "extraEnv", "podAnnotations"])
        absent["recommended"] = None
        absent["storage"] = dict.fromkeys(["checkRetention", "retained"])
        objects = render(release() | classes(storage_class("Retain")), **absent)
        self.assertEqual(pod(objects), pod(render()))
        self.assertIn("Job/chats-1-check", objects)

    def test_a_node_runs_in_the_country_of_its_site(self) -> None:
        objects = render(nodes=nodes(1, site="ie/dub/dub1") + nodes(2, site="nl/ams/ams1"))
        self.assertEqual(terms(pod(objects)), [{REGION: ["eu-west-1", "northeurope"]}])
        self.assertEqual(terms(pod(objects, "StatefulSet/chats-2")), [{REGION: DUTCH}])
        for site in ["us/iad/iad1", "gb/lon/lon1", "ch/zrh/zrh1", "no/osl/osl1", "pt/lis/lis1"]:
            self.refuses(f"no EU region for the site {site}", nodes=nodes(1, site=site))
        self.refuses("selects the region us-east1", nodes=nodes(1, nodeSelector={REGION: "us-east1"}))

    def test_own_regions_and_the_opt_out(self) -> None:
        residency = {"regionLabel": "dc", "extraRegions": {"gr": ["ath"], "de": ["fra"]}}
        self.assertEqual(terms(pod(render(nodes=nodes(1, site="el/ath/a"), residency=residency))), [{"dc": ["ath"]}])
        self.assertEqual(list(pod(render(residency={"enabled": False}))["affinity"]), ["podAntiAffinity"])

    def test_european_clouds(self) -> None:
        sites = {"de": "fsn1 de-txl eu01 DE1", "fr": "fr-par GRA7 cloudgouv-eu-west-1", "be": "belgiumcentral"}
        for country, regions in sites.items():
            allowed = terms(pod(render(nodes=nodes(1, site=f"{country}/a/a"))))[0][REGION]
            self.assertLessEqual(set(regions.split()), set(allowed))
            self.assertFalse({"ash", "UK1", "gb-lhr", "eu-west-2"} & set(allowed))

    def test_a_provider_may_reuse_the_name_of_a_region(self) -> None:
        residency = {"extraRegions": {"fr": ["eu-west-2"], "gb": ["eu-west-1"]}}
        values: Object = {"nodes": nodes(1, site="fr/par/a") + nodes(2, site="ie/dub/a"), "residency": residency}
        objects = render(**values)
        self.assertIn("eu-west-2", terms(pod(objects))[0][REGION])
        self.assertEqual(terms(pod(objects, "StatefulSet/chats-2")), [{REGION: ["northeurope"]}])
        table = json.loads(objects["ConfigMap/chats"]["data"]["regions.json"])["regions"]
        self.assertEqual((table["eu-west-2"], table["eu-west-1"]), ("fr", "gb"))
        notes = helm("install", "chats", "helm/eunoe", "--dry-run=client", values=values)
        self.assertIn("puts eu-west-2 in fr. With other providers it is in gb.", notes)

    def test_an_install_needs_a_fitting_machine(self) -> None:
        def machines(*regions: str) -> Object:
            return {"Node/": {"items": [{"metadata": {"labels": {REGION: name}}} for name in regions]}}

        self.refuses("no machine is in the country.* are: RegionOne, hel1", machines("hel1", "RegionOne"))
        render(machines("hel1", "fsn1"))
        render(machines("RegionOne"), residency={"extraRegions": {"de": ["RegionOne"]}})
        render(machines("hel1"), residency={"enabled": False})

    def test_a_users_scheduling_rules_only_narrow(self) -> None:
        pools = [{"matchExpressions": [{"key": "pool", "operator": "In", "values": [name]}]} for name in "ab"]
        affinity = {
            "nodeAffinity": {REQUIRED: {"nodeSelectorTerms": pools}},
            "podAntiAffinity": {REQUIRED: [{"topologyKey": "rack"}]},
        }
        members = nodes(2) + nodes(1, site="nl/ams/ams1", nodeSelector={"zone": "own"})
        spec = pod(render(nodes=members, affinity=affinity, nodeSelector={"zone": "all", "disk": "ssd"}))
        self.assertEqual(terms(spec), [{"pool": [name], REGION: DUTCH} for name in "ab"])
        self.assertEqual(spec["nodeSelector"], {"zone": "own", "disk": "ssd"})
        apart = [rule["topologyKey"] for rule in spec["affinity"]["podAntiAffinity"][REQUIRED]]
        self.assertEqual(apart, ["rack", "kubernetes.io/hostname"])

    def test_an_upgrade_strands_no_pod(self) -> None:
        live = release(region="")
        self.refuses("node 1 would stay Pending.*kubectl label node m", live)
        render(live, residency={"enabled": False})
        render(live, residency={"checkMachines": False})
        # Pods that were scheduled under the same rule need no check of the machines.
        render(live | {f"Pod/chats-{n}-0": {"spec": {"nodeName": "m", **pod(render())}} for n in (1, 2, 3)})
        pending: Object = release() | {"Pod/chats-2-0": {}}
        self.refuses("node 2 would stay Pending.*there is none", pending | {"Node/": {"items": [live["Node/m"]]}})
        render(pending | {"Node/": {"items": [live["Node/m"], pending["Node/m"]]}})

    def test_the_budget_keeps_a_majority(self) -> None:
        for count, available in [(1, 1), (2, 2), (3, 2), (5, 4)]:
            budget = render(nodes=nodes(*range(1, count + 1)))["PodDisruptionBudget/chats"]["spec"]
            self.assertEqual((budget["minAvailable"], budget.get("maxUnavailable")), (available, None))
        objects = render(podDisruptionBudget={"minAvailable": 0})
        self.assertEqual(objects["PodDisruptionBudget/chats"]["spec"]["minAvailable"], 0)

    def test_invalid_values(self) -> None:
        self.refuses("site", nodes=nodes(1, site="Frankfurt"))
        self.refuses("id 2 is given twice", nodes=nodes(1, 2, 2))
        self.refuses("Never reuse an id", removedNodes=[3])
        self.refuses("the chart sets eunoe/node", podLabels={"eunoe/node": "1"})

    def test_permanent_values(self) -> None:
        self.refuses("realm cannot change", release(), realm="b" * 32)
        self.refuses("dataGroups cannot change: this release has 4", release(), dataGroups=8)
        self.refuses("dataGroups cannot change: this release has 8", release(dataGroups=8))
        render(release(), dataGroups=4)

    def test_dropping_nodes(self) -> None:
        five = release(nodes=nodes(1, 2, 3, 4, 5))
        self.refuses("keeps 3 of 5 nodes.*4, 5", five)
        self.refuses("keeps 1 of 2 nodes", release(nodes=nodes(1, 2)), nodes=nodes(1))
        self.refuses("keeps 1 of 3 nodes", release(), nodes=nodes(1, 4, 5))
        render(five, removedNodes=[4, 5])
        render(release(), nodes=nodes(1, 2))

    def test_the_check_sees_what_the_node_will_see(self) -> None:
        objects = render(
            config="[backup]\n[limits]\nclient_connections = 100\n",
            extraEnv=[{"name": "A", "value": "b"}],
            extraVolumes=[{"name": "keys", "secret": {"secretName": "keys"}}],
            extraVolumeMounts=[{"name": "keys", "mountPath": "/keys"}],
            serviceAccount={"create": True, "annotations": {"role": "backup"}},
            podAnnotations={"a": "b"},
        )
        node, check = pod(objects), pod(objects, "Job/chats-1-check")
        self.assertEqual(objects["ConfigMap/chats-check"]["data"], objects["ConfigMap/chats"]["data"])
        self.assertIn("client_connections = 100", objects["ConfigMap/chats"]["data"]["node-1.toml"])
        self.assertEqual(check["volumes"][0]["projected"]["sources"][0]["configMap"]["name"], "chats-check")
        self.assertEqual((terms(check), check["volumes"][2]), (terms(node), node["volumes"][2]))
        self.assertEqual(check["containers"][0]["env"], node["containers"][0]["env"][:-1])
        self.assertEqual(check["containers"][0]["volumeMounts"], node["containers"][0]["volumeMounts"][:-1])
        self.assertEqual((node["serviceAccountName"], check.get("serviceAccountName")), ("chats", None))
        self.assertEqual(objects["ServiceAccount/chats"]["metadata"]["annotations"], {"role": "backup"})
        for name, label in [("StatefulSet/chats-1", "eunoe"), ("Job/chats-1-check", "eunoe-check")]:
            metadata = objects[name]["spec"]["template"]["metadata"]
            self.assertEqual((metadata["labels"]["app.kubernetes.io/name"], metadata["annotations"]["a"]), (label, "b"))
        self.assertNotIn("Job/chats-1-check", render(hooks={"checkConfig": False}))

    def test_every_pod_is_restricted_and_stays_in_the_nodes_regions(self) -> None:
        objects = render(**ISSUED, **BACKUP, console=CONSOLE, restore={"from": [{"id": 9, "site": "de/muc/muc1"}]})
        specs = [objects["Pod/chats-test"]["spec"]]
        for each in objects.values():
            if each["kind"] in ("StatefulSet", "Deployment", "Job", "CronJob"):
                specs.append(each["spec"].get("jobTemplate", each)["spec"]["template"]["spec"])
        self.assertEqual(len(specs), 12)
        for spec in specs:
            for container in spec["containers"] + spec.get("initContainers", []):
                context = spec["securityContext"] | container["securityContext"]
                self.assertEqual((context["runAsNonRoot"], context["allowPrivilegeEscalation"]), (True, False))
                self.assertEqual(context["seccompProfile"], {"type": "RuntimeDefault"})
                self.assertEqual(context["capabilities"], {"drop": ["ALL"]})
            self.assertTrue({"europe-west3", "europe-west4"} & set(terms(spec)[0][REGION]))

    def test_revoked_keys_reach_the_nodes_without_changing_their_pods(self) -> None:
        keys = ["ab" * 32, "cd" * 32]
        empty, listed = render(**ISSUED), render(**ISSUED, revokedKeys=keys)
        self.assertEqual(empty["StatefulSet/chats-1"], listed["StatefulSet/chats-1"])
        files = listed["ConfigMap/chats"]["data"]
        self.assertEqual(files["revoked"].split("\n"), keys)
        self.assertIn('revoked = "/etc/eunoe-chart/revoked"', files["node-1.toml"])
        self.assertIn("'path': 'revoked'", str(pod(listed)["volumes"]))
        self.assertEqual(empty["ConfigMap/chats"]["data"], files | {"revoked": ""})
        self.assertEqual(render(**ISSUED, revokedKeys=None), empty)

    def test_the_jobs_get_the_values(self) -> None:
        issuer = {"kind": "Issuer", "name": "own"}
        objects = render(**ISSUED, certManager={"issuerRef": issuer}, lostNodes=[7], storage=LARGER)
        given = jobs_input(objects)
        expected = {"nodes": ISSUED["nodes"], "issuerRef": issuer, "lostNodes": [7], "storageSize": "1Ti"}
        self.assertEqual(given, given | expected | {"operatorSecret": "chats-operator"})
        self.assertNotIn("CronJob/chats-renewal", objects)
        self.assertIn("CronJob/chats-renewal", render(**ISSUED))
        self.assertNotIn("realm", objects["ConfigMap/chats"]["data"]["node-1.toml"])

    def test_leader_site(self) -> None:
        nodes = [{"id": 1, "site": "de/fra/fra1"}, {"id": 2, "site": "nl/ams/ams1"}, {"id": 3, "site": "fr/par/par1"}]
        for site in ["nl", "nl/ams", "nl/ams/ams1", ""]:
            self.assertEqual(jobs_input(render(realm="", nodes=nodes, leaderSite=site))["leaderSite"], site)
        self.assertNotIn("leaderSite", jobs_input(render(**ISSUED)))
        self.refuses("no entry of nodes is at that site", realm="", nodes=nodes, leaderSite="nl/am")
        self.refuses("automation.operatorSecret", leaderSite="de")

    def test_replicas(self) -> None:
        nine = [{"id": number, "site": "de/fra/fra1"} for number in range(1, 10)]
        given = jobs_input(render(realm="", nodes=nine, replicas={"count": 3, "failureDomain": "place"}))
        self.assertEqual((given["replicas"]["count"], given["replicas"]["failureDomain"]), (3, "place"))
        self.assertNotIn("replicas", jobs_input(render(**ISSUED)))
        self.refuses("needs at least as many", **ISSUED, replicas={"count": 3})
        self.refuses("automation.operatorSecret", replicas={"count": 3})
        self.refuses("spread needs replicas", **ISSUED, **BACKUP, restore={"from": nine[8:], "spread": True})

    def test_a_trust_bundle_replaces_the_secrets_authority(self) -> None:
        def node(**manager: Any) -> Any:
            return render(**ISSUED, certManager=manager)["StatefulSet/chats-1"]["spec"]["template"]

        trusting = node(issuerRef={"name": "old"}, trustBundle="both")
        config, secret, _ = trusting["spec"]["volumes"][0]["projected"]["sources"]
        self.assertIn({"key": "ca.crt", "path": "ca.crt"}, config["configMap"]["items"])
        self.assertEqual([item["key"] for item in secret["secret"]["items"]], ["tls.crt", "tls.key"])
        self.assertNotEqual(trusting, node(issuerRef={"name": "new"}, trustBundle="both"))
        self.assertNotEqual(trusting, node(issuerRef={"name": "old"}, trustBundle="one"))
        self.refuses("trustBundle", **ISSUED, certManager={"trustBundle": "-----BEGIN EC PRIVATE KEY-----"})

    def test_the_console_has_either_keys_or_a_service(self) -> None:
        def parts(**console: Any) -> tuple[list[str], bool, bool]:
            objects = render(**ISSUED, console=CONSOLE | console)
            context = tomllib.loads(objects["ConfigMap/chats-console"]["data"]["context.toml"])
            has_keys = "tls.key" in str(pod(objects, "Deployment/chats-console")["volumes"])
            self.assertIn("chats-client-console", str(objects["Role/chats-renewal"]["rules"]))
            return sorted(context.get("roles", [])), has_keys, "Service/chats-console" in objects

        self.assertEqual(parts(), (["dpo", "operator"], True, False))
        oidc = {"issuer": "https://id.example", "clientId": "console"}
        self.assertEqual(parts(oidc=oidc, publicUrl="https://privacy.example"), ([], False, True))
        self.refuses("only a console with sign-in", **ISSUED, console=CONSOLE | {"publicUrl": "https://a.example"})
        self.refuses("console.tenant is required", **ISSUED, console={"enabled": True})

    def test_issuers_and_client_authorities_reach_every_node(self) -> None:
        grant = {"roles": ["subject"], "tenants": ["acme"]}
        keys = grant | {"issuer": 'https://shop.example/"<a>', "audience": "eunoe", "token_bytes_max": 4096}

        def values(ca: str = "one\ntwo\n", **more: Any) -> Object:
            identity = {
                "issuers": [keys | {"name": "shop", "jwks": '{"keys": []}'}],
                "clientAuthorities": [grant | {"name": "apps", "ca": ca}],
                "caRoles": ["operator"],
            }
            return ISSUED | {"identity": identity | more}

        objects = render(**values())
        files = objects["ConfigMap/chats"]["data"]
        config = tomllib.loads(files["node-2.toml"])
        self.assertEqual(config["identity"]["issuers"], [keys | {"jwks_file": "/etc/eunoe-chart/issuer-shop.json"}])
        self.assertEqual(config["tls"]["client_authorities"], [grant | {"ca": "/etc/eunoe-chart/authority-apps.pem"}])
        self.assertEqual(config["tls"]["ca_roles"], ["operator"])
        for name, content in [("issuer-shop.json", '{"keys": []}'), ("authority-apps.pem", "one\ntwo\n")]:
            self.assertEqual(files[name], content)
            for owner in ["StatefulSet/chats-1", "Job/chats-1-check"]:
                self.assertIn(name, str(pod(objects, owner)["volumes"]))
        renewed, widened = render(**values("new")), render(**values(caRoles=["operator", "dpo"]))
        self.assertEqual(objects["StatefulSet/chats-1"], renewed["StatefulSet/chats-1"])
        self.assertNotEqual(objects["StatefulSet/chats-1"], widened["StatefulSet/chats-1"])
        self.refuses("caRoles needs operator", **values(caRoles=[]))
        self.refuses("caRoles needs dpo", **values(), console=CONSOLE)
        self.refuses("name a is given twice", **values(issuers=[keys | {"name": "a"}] * 2))
        self.refuses("tenants", **values(clientAuthorities=[{"name": "a", "ca": "one", "roles": ["dpo"]}]))
        self.refuses("clientAuthorities", **values("-----BEGIN PRIVATE KEY-----"))

    def test_only_a_new_configuration_outdates_the_pods(self) -> None:
        def template(**values: Any) -> Any:
            return render(**values)["StatefulSet/chats-1"]["spec"]["template"]

        self.assertEqual(template(), template(nodes=nodes(1, 2, 3, 4, 5), storage=LARGER))
        self.assertNotEqual(template(), template(config="[backup]\n[limits]\n"))

    def test_only_the_init_container_can_read_the_machine(self) -> None:
        def mounts(container: Object) -> list[str]:
            return [mount["name"] for mount in container["volumeMounts"]]

        spec = pod(render())
        self.assertIn("account", mounts(spec["initContainers"][0]))
        self.assertNotIn("account", mounts(spec["containers"][0]))
        self.assertFalse(spec["automountServiceAccountToken"])
        unchecked = render(residency={"checkMachines": False}, storage={"checkRetention": False, "retained": True})
        self.assertEqual([name for name in unchecked if "ClusterRole" in name], [])
        # Pods that still have the flag must not ask either.
        self.assertEqual(json.loads(unchecked["ConfigMap/chats"]["data"]["regions.json"])["regions"], {})

    def test_without_automation_only_the_checks_run(self) -> None:
        objects = render(automation={"enabled": False})
        jobs = [name for name in objects if "Job/" in name or "Role" in name]
        self.assertEqual(jobs, [f"Job/chats-{number}-check" for number in (1, 2, 3)])
        self.assertNotIn("initContainers", pod(objects))

    def test_values_that_contradict_each_other(self) -> None:
        self.refuses("for all nodes or for none", nodes=nodes(3) + ISSUED["nodes"])
        self.refuses("realm is required", realm="")
        self.refuses("need certificates that the chart issues", clients=[CLIENT])
        self.refuses("name a is given twice", **ISSUED, clients=[CLIENT] * 2)
        self.refuses("keyGeneration needs", nodes=nodes(1, keyGeneration=1))
        self.refuses("needs your own certificates", **ISSUED, automation={"enabled": False})
        self.refuses("automation.operatorSecret", **BACKUP)
        self.refuses(r"need a \[backup\] table", **ISSUED, backup=BACKUP["backup"], config="")
        self.refuses("Never reuse an id", **ISSUED, lostNodes=[1])
        render(**BACKUP, automation={"operatorSecret": "own"})


class Recovery(ChartTest):
    def test_retained_volumes_concern_only_the_jobs(self) -> None:
        during = render(**RETAINED)
        after = render(**amended(RETAINED, restore={}))
        self.assertEqual(jobs_input(during), jobs_input(after) | {"retainedVolumes": True})
        self.assertFalse({"retainedVolumes", "restoreVaultCopies"} & set(jobs_input(after)))
        self.assertEqual(during["StatefulSet/chats-1"], after["StatefulSet/chats-1"])
        self.assertEqual(during["ConfigMap/chats"]["data"], after["ConfigMap/chats"]["data"])
        self.assertIn("The recovery is complete. Remove the value `restore`", install_notes(**RETAINED))

    def test_what_retained_volumes_need(self) -> None:
        self.refuses("retainedVolumes needs realm", **amended(RETAINED, realm=""))
        self.refuses("certificates that the chart issues", restore=RETAINED["restore"])
        self.refuses("needs automation", restore=RETAINED["restore"], automation={"enabled": False})
        others: list[Object] = [{"vaultCopies": True}, {"from": [{"id": 6, "site": "de/muc/muc1"}]}]
        for other in others:
            self.refuses("excludes restore.from", **FROM_BUCKET | {"restore": RETAINED["restore"] | other})

    def test_the_first_node_restores_from_the_copies(self) -> None:
        restore = {"vaultCopies": True, "oldVaults": [{"id": 8, "file": "/old/8.toml"}], "data": "set"}
        mount = {"name": "old", "mountPath": "/old"}
        objects = render(**amended(FROM_BUCKET, restore=restore), extraVolumeMounts=[mount])
        configure, restoring = pod(objects)["initContainers"]
        self.assertEqual(configure["args"][-1], "--restore")
        flags = "--unless-started --data=set --use-vault-copies --old-vault=8=/old/8.toml --lost=7 --lost=8 --lost=9"
        self.assertEqual(restoring["args"], ["restore", *flags.split()])
        self.assertIn(mount, restoring["volumeMounts"])
        (other,) = pod(objects, "StatefulSet/chats-2")["initContainers"]
        self.assertNotIn("--restore", other["args"])
        for number, members in [(1, [1]), (2, [1, 2])]:
            config = tomllib.loads(objects["ConfigMap/chats"]["data"][f"node-{number}.toml"])
            self.assertEqual([member["node_id"] for member in config["members"]], members)
        given = jobs_input(objects)
        self.assertEqual((given["restoreVaultCopies"], given["restoreFrom"]), (True, []))
        self.assertEqual([name for name in objects if "hand-over" in name], [])
        self.assertIn("The restore is complete", install_notes(**FROM_BUCKET))

    def test_a_restore_from_old_nodes_uses_no_copies(self) -> None:
        objects = render(**amended(FROM_BUCKET, restore={"from": [{"id": 6, "site": "de/muc/muc1"}]}))
        configure, restoring = pod(objects)["initContainers"]
        self.assertNotIn("--restore", configure["args"])
        self.assertNotIn("--use-vault-copies", restoring["args"])
        self.assertNotIn("restoreVaultCopies", jobs_input(objects))

    def test_what_the_copies_need(self) -> None:
        def restoring(**more: Any) -> Object:
            return FROM_BUCKET | {"restore": {"vaultCopies": True} | more}

        vault = {"id": 7, "file": "/old/7.toml"}
        self.refuses("vaultCopies needs realm", **amended(FROM_BUCKET, realm=""))
        self.refuses("old nodes in lostNodes", **amended(FROM_BUCKET, lostNodes=[]))
        self.refuses("Never reuse an id", **amended(FROM_BUCKET, lostNodes=[1]))
        self.refuses(r"need a \[backup\] table", **amended(FROM_BUCKET, config=""))
        self.refuses("automation.operatorSecret", **amended(FROM_BUCKET, nodes=nodes(1)))
        self.refuses("spread needs replicas", **restoring(spread=True))
        self.refuses("oldVaults needs restore.vaultCopies", **restoring(vaultCopies=False, oldVaults=[vault]))
        self.refuses("id 7 is given twice", **restoring(oldVaults=[vault, vault]))
        self.refuses("id 6 is not in lostNodes", **restoring(oldVaults=[vault | {"id": 6}]))
        self.refuses("file", **restoring(oldVaults=[vault | {"file": "7.toml"}]))
