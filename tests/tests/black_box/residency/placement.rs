//! A node that violates the placement policy does not start, does not join and receives no data. It reports
//! the rule that it violates.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use eunoe_tests::cluster::{Cluster, Setup, programs};
use eunoe_tests::wait::{WAIT_TIMEOUT, until};
use serde_json::Value;
use tokio::process::Command;
use tokio::time::timeout;

use super::distance;
use crate::transparency::receipts::offline;

/// Sites that policy EU27 refuses, each with the expected message.
const REFUSED_SITES: &[(&str, &str)] = &[
    (
        "ch/zrh/zrh1",
        "country CH) is not allowed by placement policy EU27: the country is outside the permitted area (rule COUNTRY_OUTSIDE)",
    ),
    (
        "gb/lon/lon1",
        "country GB) is not allowed by placement policy EU27: the country has been outside the permitted area since 2021-01-01 (rule NO_LONGER)",
    ),
    (
        "us/iad/iad1",
        "country US) is not allowed by placement policy EU27: the country is outside the permitted area (rule COUNTRY_OUTSIDE)",
    ),
    (
        "no/osl/osl1",
        "country NO) is not allowed by placement policy EU27: the country is outside the permitted area (rule COUNTRY_OUTSIDE)",
    ),
    (
        "de/eu-central-2/az1",
        "the cloud region in its name is in CH (rule REGION_ELSEWHERE)",
    ),
];
/// A region name is not a valid site.
const REGION: &str = "eu-central-2";

#[tokio::test(flavor = "multi_thread")]
async fn eu27_policy_refuses_third_countries_and_accepts_eu_territories() {
    let cluster = Cluster::start_with(Setup {
        nodes: 2,
        sites: &["gp/bt/bt1", "ax/mhq/mhq1"],
        ..Setup::default()
    })
    .await;
    let status = cluster.status_of(1).await;
    assert_eq!(status.placement_policy, "EU27");
    let sites: Vec<_> = status.nodes.iter().map(|node| node.site.as_str()).collect();
    assert_eq!(sites, ["gp/bt/bt1", "ax/mhq/mhq1"]);

    let mut id = 3;
    for (site, expected) in REFUSED_SITES {
        assert_does_not_start(&cluster, id, site, expected).await;
        let error = add(&cluster, id).await;
        assert_eq!(error["code"], "FAILED_PRECONDITION", "{error}");
        assert_eq!(
            (&error["reason"], &error["field"]),
            (&"PLACEMENT".into(), &"certificate".into())
        );
        assert!(message(&error).contains(expected), "{error}");
        id += 1;
    }
    assert_does_not_start(&cluster, id, REGION, "site must be <country>/<place>/<facility>").await;
    let error = add(&cluster, id).await;
    assert_eq!(
        (&error["code"], &error["field"]),
        (&"INVALID_ARGUMENT".into(), &"certificate".into())
    );

    let joined = cluster.dev(&["add-node", "--site", "mq/fdf/fdf1"]).await["id"].clone();
    assert_eq!(joined, id + 1);
    let status = cluster.status_of(1).await;
    let ids: Vec<_> = status.nodes.iter().map(|node| node.id).collect();
    assert_eq!(ids, [1, 2, id + 1], "a refused node is a member");

    // The node in Norway.
    assert_wider_local_policy_gets_no_data(&cluster, 6).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn adequacy_policy_accepts_only_the_eea_and_the_decisions_country() {
    const POLICY: &str = "EEA+ADEQUATE(2000/518/EC)";
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        sites: &["no/osl/osl1"],
        policy: POLICY,
        ..Setup::default()
    })
    .await;
    assert_eq!(cluster.status_of(1).await.placement_policy, POLICY);
    let expected = format!("country GB) is not allowed by placement policy {POLICY}");
    assert_does_not_start(&cluster, 2, "gb/lon/lon1", &expected).await;
    let error = add(&cluster, 2).await;
    assert_eq!(error["reason"], "PLACEMENT", "{error}");
    let joined = cluster.dev(&["add-node", "--site", "ch/zrh/zrh1"]).await;
    assert_eq!(joined["id"], 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_german_policy_refuses_a_french_node_and_a_french_bucket() {
    const REFUSAL: &str = "country FR) is not allowed by placement policy ONLY(DE)";
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        sites: &["de/fra/fra1"],
        policy: "ONLY(de)",
        ..Setup::default()
    })
    .await;
    assert_does_not_start(&cluster, 2, "fr/par/par1", REFUSAL).await;
    assert_eq!(add(&cluster, 2).await["reason"], "PLACEMENT");
    let verify = distance::report(&cluster).await;
    let verify = verify.each_ref().map(String::as_str);
    for (countries, expected) in [("at,de", 0), ("at", 3), ("eu", 2)] {
        let (code, printed) = offline(&cluster, &[&verify[..], &["--countries", countries]].concat()).await;
        assert_eq!(code, Some(expected), "{printed}");
    }

    // The cluster's policy counts, also if the node's own file is widened.
    cluster.terminate(1).await;
    let own = fs::read_to_string(config(&cluster, 1)).unwrap();
    let secret = cluster.dir().join("secret");
    fs::write(&secret, "secret").unwrap();
    let bucket = format!(
        "[backup]\nsite = \"fr/par/par1\"\n[backup.s3]\nbucket = \"chats\"\nregion = \"fr-par\"\n\
         endpoint = \"http://127.0.0.1:9\"\naccess_key_id = \"id\"\nsecret_key_file = \"{}\"\n",
        secret.display()
    );
    let path = cluster.dir().join("conf/with-bucket.toml");
    for policy in ["ONLY(de)", "EU27"] {
        fs::write(&path, own.replace("ONLY(de)", policy) + &bucket).unwrap();
        let exited = timeout(WAIT_TIMEOUT, eunoed(&[], &path).output()).await;
        let output = String::from_utf8(exited.unwrap().unwrap().stderr).unwrap();
        assert!(
            output.contains("backup.site") && output.contains(REFUSAL),
            "{output}"
        );
    }
}

/// Asserts that node `id` at `site`, with a valid certificate, exits immediately and logs the cause. The
/// configuration check must fail in the same way.
async fn assert_does_not_start(cluster: &Cluster, id: u64, site: &str, expected: &str) {
    let error = cluster.dev_refused(&["add-node", "--site", site]).await;
    let output = message(&error);
    assert!(
        output.contains(&format!("node {id} ")) && output.contains("exit status: 1"),
        "{error}"
    );
    assert!(output.contains(expected), "{site}: {error}");
    assert!(
        !cluster.node_dir(id).join("node").exists(),
        "the node claimed its data directory"
    );
    let checked = eunoed(&["check-config"], &config(cluster, id))
        .output()
        .await
        .unwrap();
    assert_eq!(checked.status.code(), Some(1), "{site}");
    let output = String::from_utf8_lossy(&checked.stderr).into_owned();
    assert!(output.contains(expected), "{site}: {output}");
}

/// Configures a non-compliant node with the wider EEA policy, and asserts that the other nodes still enforce
/// their own policy.
async fn assert_wider_local_policy_gets_no_data(cluster: &Cluster, id: u64) {
    let path = config(cluster, id);
    let text = fs::read_to_string(&path).unwrap();
    let widened = text.replace("policy = \"EU27\"", "policy = \"EEA\"");
    assert_ne!(widened, text);
    fs::write(&path, &widened).unwrap();
    let mut child = eunoed(&[], &path).stderr(Stdio::null()).spawn().unwrap();

    // The node connects to the others, which validate its certificate.
    until("a node refuses the non-compliant node", async || {
        let logs = [1, 2].map(|node| cluster.log(node));
        let refused = logs.iter().flat_map(|log| log.lines());
        let mut refused = refused
            .filter(|line| line.contains("rejected a node because the placement policy forbids its site"));
        refused.any(|line| line.contains("no/osl/osl1")).then_some(())
    })
    .await;
    assert!(
        child.try_wait().unwrap().is_none(),
        "the node should keep running and wait for a response"
    );
    assert!(
        !cluster.node_dir(id).join("node").exists(),
        "the node claimed its data directory"
    );
    assert!(!cluster.node_dir(id).join("state/group-0").exists());
    child.kill().await.unwrap();
}

/// As an operator, tries to add a node that did not start, using the certificate that it was issued.
async fn add(cluster: &Cluster, id: u64) -> Value {
    let certificate = cluster.dir().join(format!("tls/node-{id}.pem"));
    let certificate = certificate.to_str().unwrap();
    let node = ["--certificate", certificate, "--client", "127.0.0.1:1"];
    let arguments = ["cluster", "add", "--role", "operator", "--peer", "127.0.0.1:2"];
    cluster.cli_refused(&[&arguments[..], &node].concat()).await
}

fn message(error: &Value) -> &str {
    error["message"].as_str().unwrap()
}

fn config(cluster: &Cluster, id: u64) -> PathBuf {
    cluster.dir().join(format!("conf/node-{id}.toml"))
}

fn eunoed(arguments: &[&str], config: &Path) -> Command {
    let mut command = Command::new(programs::eunoed());
    command.args(arguments).arg("--config").arg(config);
    command.stdin(Stdio::null()).stdout(Stdio::null());
    command.stderr(Stdio::piped()).kill_on_drop(true);
    command
}
