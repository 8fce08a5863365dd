//! The authority of a running cluster is renewed and replaced while a client appends.

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::time::Duration;

use eunoe_client::types::{Participant, ParticipantKind};
use eunoe_client::{Client, Context, Pem, input};
use eunoe_tests::cluster::connect;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};

use super::setup::{OPERATOR, eunoe, free_ports, install, send, start, succeeds, until_succeeds};

const PLATFORM: &str = "c/clients/platform-acme";
const PURPOSE: &str = "support";

fn visitor() -> Participant {
    input::participant(ParticipantKind::Visitor, "visitor/1")
}

/// A client that rereads the files in `own`.
async fn client(own: &Path, ports: &[u16], timeout: Duration) -> Client {
    let endpoints = ports.iter().map(|port| format!("127.0.0.1:{port}"));
    let [ca, cert, key] = ["ca.pem", "client.pem", "client.key"].map(|name| Pem::Path(own.join(name)));
    let mut context = Context::new(endpoints, ca, cert, key, "acme");
    "eunoe.internal".clone_into(&mut context.server_name);
    context.timeouts.call = timeout;
    connect(context).await
}

/// Runs a stage, and returns the id of its authority.
async fn stage(dir: &Path, name: &str) -> String {
    let done = succeeds(dir, &format!("setup authority {name} c")).await;
    done["authority"].as_str().expect("an id").to_owned()
}

/// Waits until the doctor reports that `nodes` are certified by `issuer` and trust these authorities.
async fn until_reported(dir: &Path, nodes: &str, issuer: &str, trusted: &[&str]) {
    let mut trusted = trusted.to_vec();
    trusted.sort_unstable();
    let start = format!("{nodes}: certified by {issuer} ");
    let end = format!("trusting {}.", trusted.join(" and "));
    until_true(&format!("{start}{end}"), async || {
        let output = eunoe(dir, &format!("{OPERATOR} doctor")).await;
        let findings = String::from_utf8_lossy(&output.stdout);
        findings
            .lines()
            .any(|line| line.contains(&start) && line.contains(&end))
    })
    .await;
}

async fn send_to_all(dir: &Path, name: &str) {
    for id in 1..=3 {
        send(dir, id, &[name]).await;
    }
}

/// Follows docs/operations/certificates.md. `appended` is the number of the last acknowledged message.
async fn renew_and_replace(dir: &Path, ports: &[u16], appended: &Cell<u64>) {
    let until_appended = async || {
        let before = appended.get();
        until_true("appends go on", async || appended.get() > before + 2).await;
    };
    let old = stage(dir, "renew").await;
    send_to_all(dir, "ca.pem").await;
    until_true("every node loads the renewed authority", async || {
        let log = |id: u64| fs::read_to_string(dir.join(format!("etc-{id}/log"))).expect("read the log");
        (1..=3).all(|id| log(id).contains("reloaded changed files"))
    })
    .await;
    until_reported(dir, "All nodes", &old, &[&old]).await;
    until_appended().await;

    let new = stage(dir, "trust").await;
    send_to_all(dir, "ca.pem").await;
    until_reported(dir, "All nodes", &old, &[&old, &new]).await;
    // This client trusts both authorities, but never gets its new certificate.
    let left = dir.join("left");
    fs::create_dir(&left).expect("create a directory");
    for name in ["ca.pem", "client.pem", "client.key"] {
        fs::copy(dir.join(PLATFORM).join(name), left.join(name)).expect("copy a file");
    }

    stage(dir, "reissue").await;
    for id in [1, 2] {
        send(dir, id, &["node.pem"]).await;
    }
    until_reported(dir, "Nodes 1, 2", &new, &[&old, &new]).await;
    until_reported(dir, "Node 3", &old, &[&old, &new]).await;
    until_appended().await;
    send(dir, 3, &["node.pem"]).await;
    until_reported(dir, "All nodes", &new, &[&old, &new]).await;
    let left = client(&left, ports, Duration::from_secs(3)).await;
    let is_served =
        async |client: &Client| client.get_conversation(input::by_ref("t"), PURPOSE).await.is_ok();
    until_true("the old certificate is served", async || is_served(&left).await).await;

    stage(dir, "finish").await;
    send_to_all(dir, "ca.pem").await;
    until_reported(dir, "All nodes", &new, &[&new]).await;
    until_appended().await;
    assert!(!is_served(&left).await, "the old certificate is still served");
    assert!(is_served(&client(&dir.join(PLATFORM), ports, WAIT_TIMEOUT).await).await);
}

#[tokio::test]
async fn the_authority_is_renewed_and_replaced_without_a_failed_append() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let ports = free_ports(31_000);
    let ports = &ports[..3];
    let at = ports.iter().zip(["de/fra/fra1", "nl/ams/ams1", "fr/par/par1"]);
    let at = Vec::from_iter(at.map(|(port, site)| format!("127.0.0.1:{port}={site}")));
    let paths = format!(
        "--config-dir {0}/etc-{{id}} --data-dir {0}/data-{{id}}",
        dir.display()
    );
    succeeds(
        dir,
        &format!("setup cluster c {} --no-backup {paths}", at.join(" ")),
    )
    .await;
    succeeds(dir, "setup client c --role platform --tenant acme").await;
    let mut nodes = Vec::new();
    for id in 1..=3 {
        install(dir, id).await;
        nodes.push(start(dir, id));
    }
    until_succeeds(dir, &format!("{OPERATOR} cluster status")).await;
    super::setup::apply_policy(dir).await;
    let platform = client(&dir.join(PLATFORM), ports, WAIT_TIMEOUT).await;
    let created = platform.create_conversation(input::support("t", visitor(), PURPOSE));
    let conversation = created.await.unwrap().conversation.id;

    let appended = Cell::new(0);
    let is_done = Cell::new(false);
    let append = async {
        while !is_done.get() {
            let message = input::text_message(&conversation, visitor(), PURPOSE, "Hallo");
            let ack = platform.append(message).await.unwrap();
            assert_eq!(ack.seq, appended.get() + 1);
            appended.set(ack.seq);
        }
    };
    let operate = async {
        Box::pin(renew_and_replace(dir, ports, &appended)).await;
        is_done.set(true);
    };
    tokio::join!(Box::pin(append), operate);
    for node in &mut nodes {
        assert!(node.try_wait().unwrap().is_none(), "a node exited");
    }
}
