//! Receipts from a cluster whose transparency log must be cosigned by an external witness.

use std::path::Path;
use std::process::Stdio;

use eunoe_client::ErrorCode;
use eunoe_tests::cluster::{Cluster, Setup, programs};
use eunoe_tests::wait::until_true;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use super::{AuditFiles, destroyed, log_key, path, until_another_log_key};
use crate::erasure::{TENANT, URGENT_REKEYS_ONLY, create_chat, erase, reason, subject};
use crate::faults::partition::short_timeout_client;
use crate::faults::rollback::{undo_an_erasure, until_doctor_fails};

/// The nodes need the witness's key, and the witness needs theirs. It starts once with this unrelated log to
/// generate its key.
const OTHER_LOG: &str = "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW";

/// An external witness, running as a real process.
struct Witness {
    key: String,
    address: String,
    process: Child,
}

impl Witness {
    /// Starts a witness for the logs with these keys.
    async fn start(dir: &Path, address: &str, log: &[&str]) -> Self {
        let mut command = Command::new(programs::eunoe());
        command
            .args(["--output", "json", "witness", "--name", "witness.example/w1"])
            .args(["--dir", path(dir), "--listen", address])
            .args(log.iter().flat_map(|key| ["--log", key]))
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        let mut process = command.spawn().unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let ready = lines.next_line().await.unwrap().unwrap();
        let ready: serde_json::Value = serde_json::from_str(&ready).unwrap();
        Self {
            key: ready["key"].as_str().unwrap().to_owned(),
            address: ready["listen"].as_str().unwrap().to_owned(),
            process,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn receipt_is_issued_once_the_required_witness_has_cosigned() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().join("witness");
    let mut witness = Witness::start(&dir, "127.0.0.1:0", &[OTHER_LOG]).await;
    witness.process.kill().await.unwrap();
    let key = &witness.key;
    let address = &witness.address;
    let cluster = Cluster::start_with(Setup {
        arguments: URGENT_REKEYS_ONLY,
        tables: format!("[[audit.witnesses]]\nkey = \"{key}\"\nurl = \"http://{address}\"\n"),
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    for person in ["anna", "bert"] {
        create_chat(&client, person).await;
    }
    let files = AuditFiles::of(&cluster).await;
    let log = log_key(&files.policy);
    let mut witness = Witness::start(&dir, address, &[&log]).await;

    let client = cluster.client_of(1, TENANT).await;
    let erasure = erase(&client, subject("anna", true)).await;
    destroyed(&client, &erasure).await;
    let receipt = files.file("receipt");
    cluster
        .cli(&["erasure", "receipt", &erasure.id, "-o", path(&receipt)])
        .await;
    let (code, printed) = files.verify(&cluster, &receipt, None).await;
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("witness-1"), "{printed}");
    let required = ["--require-witness", "--min-strength", "test"];
    assert_eq!(files.verify_with(&cluster, &receipt, &required).await.0, Some(0));

    // The witness treats a log with a new key as unknown until it is configured with that key. Until then, no
    // receipt satisfies the policy.
    cluster.cli(&["audit", "replace-key"]).await;
    let next = files.file("next-policy");
    until_another_log_key(&cluster, &log, &next).await;
    let erasure = erase(&client, subject("bert", true)).await;
    destroyed(&client, &erasure).await;
    let impatient = short_timeout_client(&cluster, 1).await;
    let refused = impatient.erasures().receipt(&erasure.id).await.unwrap_err();
    assert_eq!(
        (refused.code, reason(&refused)),
        (ErrorCode::Unavailable, "NOT_COSIGNED")
    );
    witness.process.kill().await.unwrap();
    let _witness = Witness::start(&dir, address, &[&log, &log_key(&next)]).await;
    let later = files.file("later");
    until_true("the witness cosigns the log under its new key", async || {
        let (code, _) = online(&cluster, &["erasure", "receipt", &erasure.id, "-o", path(&later)]).await;
        code == Some(0)
    })
    .await;
    cluster.stop().await;
    // Each receipt verifies only against the policy of its time.
    let next = AuditFiles {
        dir: tempfile::tempdir().unwrap(),
        policy: next,
    };
    for (files, receipt, code) in [
        (&files, &receipt, 0),
        (&next, &later, 0),
        (&files, &later, 3),
        (&next, &receipt, 3),
    ] {
        let (exit_code, printed) = files.verify(&cluster, receipt, None).await;
        assert_eq!(exit_code, Some(code), "{printed}");
    }
}

/// Runs a command that may fail against the cluster, and returns its exit code and output.
async fn online(cluster: &Cluster, arguments: &[&str]) -> (Option<i32>, String) {
    let output = cluster.eunoe(arguments).output().await.unwrap();
    let printed = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(printed).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_witness_reveals_a_rolled_back_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().join("witness");
    let mut first = Witness::start(&dir, "127.0.0.1:0", &[OTHER_LOG]).await;
    first.process.kill().await.unwrap();
    let key = &first.key;
    let address = &first.address;
    let mut cluster = Cluster::start_with(Setup {
        nodes: 1,
        tables: format!("[[audit.witnesses]]\nkey = \"{key}\"\nurl = \"http://{address}\"\n"),
        ..Setup::default()
    })
    .await;
    let files = AuditFiles::of(&cluster).await;
    let _witness = Witness::start(&dir, address, &[&log_key(&files.policy)]).await;
    undo_an_erasure(&mut cluster, async |cluster, id| {
        cluster
            .cli(&["erasure", "receipt", id, "-o", path(&files.file("receipt"))])
            .await;
        assert!(!cluster.status_of(1).await.nodes[0].contradicts_witness);
    })
    .await;
    until_doctor_fails(&cluster, "a witness has cosigned a longer or a different").await;
}
