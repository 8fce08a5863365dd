//! A node outside the placement policy does not start, does not join and gets no byte; it says which rule stopped it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use eunoe_tests::cluster::{Cluster, Setup, programs};
use eunoe_tests::wait::until;
use serde_json::Value;
use tokio::process::Command;

/// Sites that policy EU27 refuses, and what is said of each.
const OUTSIDE: &[(&str, &str)] = &[
    (
        "ch/zrh/zrh1",
        "country CH) is not allowed by placement policy EU27: the country is outside (rule COUNTRY_OUTSIDE)",
    ),
    (
        "gb/lon/lon1",
        "country GB) is not allowed by placement policy EU27: the country is outside since 2021-01-01 (rule NO_LONGER)",
    ),
    (
        "us/iad/iad1",
        "country US) is not allowed by placement policy EU27: the country is outside (rule COUNTRY_OUTSIDE)",
    ),
    (
        "no/osl/osl1",
        "country NO) is not allowed by placement policy EU27: the country is outside (rule COUNTRY_OUTSIDE)",
    ),
    (
        "de/eu-central-2/az1",
        "the region that it names is in CH (rule REGION_ELSEWHERE)",
    ),
];
/// A region's name is no site.
const REGION: &str = "eu-central-2";

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_eu27_refuses_what_is_outside_and_takes_its_territories() {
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
    for (site, expected) in OUTSIDE {
        does_not_start(&cluster, id, site, expected).await;
        let error = add(&cluster, id).await;
        assert_eq!(error["code"], "FAILED_PRECONDITION", "{error}");
        assert_eq!(
            (&error["reason"], &error["field"]),
            (&"PLACEMENT".into(), &"certificate".into())
        );
        assert!(message(&error).contains(expected), "{error}");
        id += 1;
    }
    does_not_start(&cluster, id, REGION, "site must be <country>/<place>/<facility>").await;
    let error = add(&cluster, id).await;
    assert_eq!(
        (&error["code"], &error["field"]),
        (&"INVALID_ARGUMENT".into(), &"certificate".into())
    );

    let joined = cluster.dev(&["add-node", "--site", "mq/fdf/fdf1"]).await["id"].clone();
    assert_eq!(joined, id + 1);
    let status = cluster.status_of(1).await;
    let ids: Vec<_> = status.nodes.iter().map(|node| node.id).collect();
    assert_eq!(ids, [1, 2, id + 1], "of those refused none is known");

    // The one in Norway.
    who_allows_itself_more_gets_no_byte(&cluster, 6).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_cluster_by_an_adequacy_decision_takes_the_eea_and_its_country_alone() {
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
    does_not_start(&cluster, 2, "gb/lon/lon1", &expected).await;
    let error = add(&cluster, 2).await;
    assert_eq!(error["reason"], "PLACEMENT", "{error}");
    let joined = cluster.dev(&["add-node", "--site", "ch/zrh/zrh1"]).await;
    assert_eq!(joined["id"], 3);
}

/// A node `id` at `site`, with a good certificate, ends at once and says why; so does the check of its configuration.
async fn does_not_start(cluster: &Cluster, id: u64, site: &str, expected: &str) {
    let error = cluster.dev_refused(&["add-node", "--site", site]).await;
    let said = message(&error);
    assert!(
        said.contains(&format!("node {id} ")) && said.contains("exit status: 1"),
        "{error}"
    );
    assert!(said.contains(expected), "{site}: {error}");
    assert!(
        !cluster.node_dir(id).join("node").exists(),
        "its disk is not claimed"
    );
    let checked = eunoed(&["check-config"], &config(cluster, id))
        .output()
        .await
        .unwrap();
    assert_eq!(checked.status.code(), Some(1), "{site}");
    let said = String::from_utf8_lossy(&checked.stderr).into_owned();
    assert!(said.contains(expected), "{site}: {said}");
}

/// A node that would be refused says itself that all of the EEA will do. The others go by their own policy.
async fn who_allows_itself_more_gets_no_byte(cluster: &Cluster, id: u64) {
    let path = config(cluster, id);
    let text = fs::read_to_string(&path).unwrap();
    let bold = text.replace("policy = \"EU27\"", "policy = \"EEA\"");
    assert_ne!(bold, text);
    fs::write(&path, &bold).unwrap();
    let mut child = eunoed(&[], &path).stderr(Stdio::null()).spawn().unwrap();

    // It calls the others, and they look at its certificate.
    until("a node refuses the one that is outside", async || {
        let logs = [1, 2].map(|node| cluster.log(node));
        let refused = logs.iter().flat_map(|log| log.lines());
        let mut refused = refused.filter(|line| line.contains("refused for where it stands"));
        refused.any(|line| line.contains("no/osl/osl1")).then_some(())
    })
    .await;
    assert!(
        child.try_wait().unwrap().is_none(),
        "it runs, and waits for an answer"
    );
    assert!(
        !cluster.node_dir(id).join("node").exists(),
        "its disk is not claimed"
    );
    assert!(!cluster.node_dir(id).join("state/group-0").exists());
    child.kill().await.unwrap();
}

/// Has an operator add a node that did not start, with the certificate that it was given.
async fn add(cluster: &Cluster, id: u64) -> Value {
    let certificate = cluster.dir().join(format!("tls/node-{id}.pem"));
    let certificate = certificate.to_str().unwrap();
    let node = ["--certificate", certificate, "--client", "127.0.0.1:1"];
    let order = ["cluster", "add", "--role", "operator", "--peer", "127.0.0.1:2"];
    cluster.cli_refused(&[&order[..], &node].concat()).await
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
