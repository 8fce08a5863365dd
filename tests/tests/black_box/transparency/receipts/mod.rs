//! Receipts of real erasures, verified offline.

mod damage;
mod witnesses;

use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_client::erasure_types::{Erasure, ErasureState, RequestErasureRequest, Target};
use eunoe_client::{Client, ErrorCode};
use eunoe_core::{Changes, StateView as _};
use eunoe_store::{RocksOptions, RocksStates, StateEngine as _, StateFactory as _};
use eunoe_tests::cluster::{Cluster, keys};

use eunoe_tests::scan::{Needles, files_below};
use eunoe_tests::wait::until_true;
use eunoe_types::GroupId;
use tempfile::TempDir;

use crate::erasure::{
    TENANT, URGENT_REKEYS_ONLY, create_chat, erase, reason, start, subject, until_destroyed, wait_for,
};

/// The files that an auditor and a requester keep.
pub(crate) struct AuditFiles {
    dir: TempDir,
    policy: PathBuf,
}

impl AuditFiles {
    pub(crate) async fn of(cluster: &Cluster) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let policy = dir.path().join("policy");
        // The policy lists a node once that node has registered its keys.
        until_true("the policy names all nodes", async || {
            cluster.cli(&["audit", "policy", "-o", path(&policy)]).await;
            let text = fs::read_to_string(&policy).unwrap();
            let named = |node: &u64| text.contains(&format!("witness node-{node} "));
            cluster.nodes().iter().all(named)
        })
        .await;
        Self { dir, policy }
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Runs `eunoe verify receipt` and returns its exit code and output.
    pub(crate) async fn verify(
        &self,
        cluster: &Cluster,
        receipt: &Path,
        ticket: Option<&Path>,
    ) -> (Option<i32>, String) {
        let mut with = vec!["--min-strength", "test"];
        with.extend(ticket.into_iter().flat_map(|ticket| ["--ticket", path(ticket)]));
        self.verify_with(cluster, receipt, &with).await
    }

    async fn verify_with(&self, cluster: &Cluster, receipt: &Path, with: &[&str]) -> (Option<i32>, String) {
        let command = ["verify", "receipt", path(receipt), "--policy", path(&self.policy)];
        offline(cluster, &[&command[..], with].concat()).await
    }
}

/// Runs a command without access to a cluster and returns its exit code and output.
pub(crate) async fn offline(cluster: &Cluster, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = cluster.eunoe(arguments);
    command.env("EUNOE_CONTEXT", "/nonexistent");
    let output = command.output().await.unwrap();
    let printed = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(printed).unwrap())
}

/// The transparency log's signing key in a policy file.
pub(crate) fn log_key(policy: &Path) -> String {
    let policy = fs::read_to_string(policy).unwrap();
    let line = policy.lines().next().unwrap();
    line.strip_prefix("log ").unwrap().to_owned()
}

/// Waits until the cluster's policy has a log key other than `before`, and leaves that policy in the file
/// `policy`.
pub(crate) async fn until_another_log_key(cluster: &Cluster, before: &str, policy: &Path) {
    until_true("the transparency log has a new key", async || {
        cluster.cli(&["audit", "policy", "-o", path(policy)]).await;
        log_key(policy) != before
    })
    .await;
}

pub(crate) fn path(path: &Path) -> &str {
    path.to_str().unwrap()
}

async fn destroyed(client: &Client, erasure: &Erasure) {
    wait_for(client, &erasure.id, ErasureState::Destroyed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn receipts_of_a_person_a_conversation_and_a_tenant_outlive_the_cluster() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    for person in ["anna", "bert"] {
        create_chat(&client, person).await;
    }
    let files = AuditFiles::of(&cluster).await;
    // No receipt is issued before DESTROYED, whichever earlier state the erasure has reached.
    let held = erase(&client, subject("bert", false)).await;
    let refused = client.erasures().receipt(&held.id).await.unwrap_err();
    assert_eq!(
        (refused.code, reason(&refused)),
        (ErrorCode::FailedPrecondition, "NOT_DESTROYED")
    );

    let ticket = files.file("anna.ticket");
    let nonce = files.file("anna.nonce");
    let erase_anna = [
        "--tenant",
        TENANT,
        "subject",
        "erase",
        "visitor/anna",
        "--urgent",
        "--wait",
        "destroyed",
    ];
    let output = cluster
        .cli(
            &[
                &erase_anna[..],
                &["--ticket", path(&ticket), "--nonce", path(&nonce)],
            ]
            .concat(),
        )
        .await;
    let anna = output[0]["request"].as_str().unwrap().to_owned();
    let mut receipts = Vec::new();
    for node in cluster.nodes() {
        let receipt = files.file(&format!("anna-{node}.eunoe-receipt"));
        let node = node.to_string();
        cluster
            .cli(&["--node", &node, "erasure", "receipt", &anna, "-o", path(&receipt)])
            .await;
        receipts.push((receipt, "SUBJECT"));
    }
    let target = Target::ConversationId(create_chat(&client, "carl").await);
    let conversation = RequestErasureRequest {
        target: Some(target),
        ..subject("", true)
    };
    let conversation = erase(&client, conversation).await;
    let tenant = erase_tenant(&cluster).await;
    for (erasure, kind) in [(&conversation.id, "CONV"), (&tenant, "TENANT")] {
        wait_for(&client, erasure, ErasureState::Destroyed).await;
        let receipt = files.file(kind);
        cluster
            .cli(&["erasure", "receipt", erasure, "-o", path(&receipt)])
            .await;
        receipts.push((receipt, kind));
    }
    destroyed(&client, &held).await;
    cluster.stop().await;
    // The receipts contain no names.
    let names = Needles::new(&["visitor/anna", "anna wrote"]);
    for (receipt, _) in &receipts {
        assert!(names.find_in(receipt, &fs::read(receipt).unwrap()).is_empty());
    }

    assert_receipts_verify(&cluster, &files, &receipts, &ticket, &nonce).await;
    assert_manual_verification_passes(&files, &receipts[0].0, &ticket, &nonce);
}

/// Runs the commands of the auditor's guide verbatim on this cluster's files.
fn assert_manual_verification_passes(files: &AuditFiles, receipt: &Path, ticket: &Path, nonce: &Path) {
    let dir = files.file("by-hand");
    fs::create_dir(&dir).unwrap();
    for (name, file) in [
        ("r", receipt),
        ("policy", &files.policy),
        ("ticket", ticket),
        ("nonce", nonce),
    ] {
        fs::copy(file, dir.join(name)).unwrap();
    }
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/by-hand.sh");
    let checked = std::process::Command::new(script).arg(&dir).output().unwrap();
    let output = [checked.stdout, checked.stderr].concat();
    let output = String::from_utf8_lossy(&output);
    assert!(
        checked.status.success() && output.contains("\"destroyed_before\""),
        "{output}"
    );
}

/// Asserts that all receipts verify, and that the ticket and the nonce belong to the first.
async fn assert_receipts_verify(
    cluster: &Cluster,
    files: &AuditFiles,
    receipts: &[(PathBuf, &str)],
    ticket: &Path,
    nonce: &Path,
) {
    for (receipt, kind) in receipts {
        let (code, output) = files.verify(cluster, receipt, None).await;
        assert_eq!(code, Some(0), "{kind}: {output}");
        assert!(output.contains(kind), "{output}");
    }
    for (option, clause) in [
        (&[][..], "strength"),
        (&["--min-strength", "file"], "strength"),
        (&["--min-strength", "test", "--require-witness"], "witness"),
    ] {
        let (code, output) = files.verify_with(cluster, &receipts[0].0, option).await;
        assert!(
            code == Some(3)
                && output.contains(&format!("\"clause\":\"{clause}\""))
                && !output.contains("\"valid\":true"),
            "{output}"
        );
    }
    // The ticket proves whom the erasure was about. It does not match another erasure's receipt.
    let (code, output) = files.verify(cluster, &receipts[0].0, Some(ticket)).await;
    assert_eq!(code, Some(0), "{output}");
    let (code, output) = files.verify(cluster, &receipts[3].0, Some(ticket)).await;
    assert_eq!(code, Some(3), "{output}");
    assert!(output.contains("V6"), "{output}");
    // A requester who lost the ticket can still prove the request with the nonce.
    let with_nonce = ["--min-strength", "test", "--nonce", path(nonce)];
    let (code, output) = files.verify_with(cluster, &receipts[0].0, &with_nonce).await;
    assert!(code == Some(0) && output.contains("\"claimed\":true"), "{output}");
    let (code, output) = files.verify_with(cluster, &receipts[3].0, &with_nonce).await;
    assert!(code == Some(3) && output.contains("V6"), "{output}");
}

/// Erases the tenant, which requires two requesters.
async fn erase_tenant(cluster: &Cluster) -> String {
    let request = [
        "--tenant",
        TENANT,
        "tenant",
        "erase",
        "--urgent",
        "--request-id",
        "all",
    ];
    cluster.cli(&[&request[..], &["--role", "dpo"]].concat()).await;
    let output = cluster
        .cli(&[&request[..], &["--role", "platform"]].concat())
        .await;
    output[0]["request"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn receipt_has_grade_threshold_until_the_stopped_node_attests() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client_of(1, TENANT).await;
    create_chat(&client, "anna").await;
    let files = AuditFiles::of(&cluster).await;
    cluster.kill(3).await;
    let erasure = erase(&client, subject("anna", true)).await;
    // The erasure stays REKEYED while the others cannot rule out that node 3 has the old root in memory.
    let (_, refused) = until_destroyed(&client, &erasure.id).await;
    assert!(refused > 0, "the erasure was never observed as REKEYED");
    let receipt = files.file("receipt");
    let fetch = ["--node", "1", "erasure", "receipt", &erasure.id, "-o"];
    cluster.cli(&[&fetch[..], &[path(&receipt)]].concat()).await;
    let (code, output) = files.verify(&cluster, &receipt, None).await;
    assert_eq!(code, Some(0), "{output}");
    assert!(output.contains("threshold"), "{output}");

    cluster.restart(&[3]).await;
    crate::erasure::until_full_grade(&client, &erasure.id).await;
    let full = files.file("full");
    cluster
        .cli(&["erasure", "receipt", &erasure.id, "-o", path(&full)])
        .await;
    let (code, output) = files.verify(&cluster, &full, None).await;
    assert_eq!(code, Some(0), "{output}");
    assert!(output.contains("full"), "{output}");
    cluster.stop().await;
}

/// One entry of a node's transparency log is changed on disk, so its tree differs. The leaked root is
/// reconstructed from the other nodes' vaults.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn diverged_node_signs_nothing_and_p6_leaked_root_disproves_destruction() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    create_chat(&client, "anna").await;
    let files = AuditFiles::of(&cluster).await;
    cluster.stop().await;
    change_an_entry(&cluster, 3);
    let leaked_root = files.file("root");
    let nodes = [1, 2].map(|node| cluster.node_dir(node));
    fs::write(&leaked_root, keys::root(&[&nodes[0], &nodes[1]])).unwrap();
    cluster.start_again().await;
    let log = files.file("log");
    let disproof_args = |against: &'static str, evidence: &Path| {
        let all = [
            "audit",
            "disprove",
            path(&leaked_root),
            "--policy",
            path(&files.policy),
        ];
        let all = [&all[..], &[against, path(evidence)]].concat();
        all.into_iter().map(str::to_owned).collect::<Vec<_>>()
    };
    // No entry claims yet that this root is destroyed.
    cluster.cli(&["--node", "1", "audit", "fetch", path(&log)]).await;
    let (code, output) = offline(&cluster, &texts(&disproof_args("--log", &log))).await;
    assert!(
        code == Some(3) && output.contains("no entry claims that it is destroyed"),
        "{output}"
    );

    let client = cluster.client_of(1, TENANT).await;
    let erasure = erase(&client, subject("anna", true)).await;
    destroyed(&client, &erasure).await;
    let receipt = files.file("receipt");
    let fetch = ["--node", "1", "erasure", "receipt", &erasure.id, "-o"];
    cluster.cli(&[&fetch[..], &[path(&receipt)]].concat()).await;
    let (code, output) = files.verify(&cluster, &receipt, None).await;
    assert_eq!(code, Some(0), "{output}");
    let output: serde_json::Value = serde_json::from_str(&output).unwrap();
    assert_eq!(output["cosigners"], serde_json::json!(["node-1", "node-2"]));
    let missed = r#"eunoe_log_cosignatures_missed_total{node="3""#;
    assert!(
        cluster.metrics(1).await.contains(missed),
        "the metric does not name node 3"
    );

    cluster.cli(&["--node", "1", "audit", "fetch", path(&log)]).await;
    cluster.stop().await;
    for arguments in [disproof_args("--receipt", &receipt), disproof_args("--log", &log)] {
        let (code, output) = offline(&cluster, &texts(&arguments)).await;
        assert_eq!(code, Some(0), "{output}");
        assert!(
            output.contains("\"surfaced\":\"root\"") && output.contains("eunoe/genesis@v1"),
            "{output}"
        );
    }
}

fn texts(arguments: &[String]) -> Vec<&str> {
    arguments.iter().map(String::as_str).collect()
}

/// Changes a byte of the transparency log's first entry in a stopped node's state.
fn change_an_entry(cluster: &Cluster, node: u64) {
    const FIRST: [u8; 9] = [0x27, 0, 0, 0, 0, 0, 0, 0, 0];
    let states = RocksStates::new(&cluster.node_dir(node).join("state"), &RocksOptions::default()).unwrap();
    let state = states.open(GroupId::CONTROL).unwrap();
    let mut entry = state.view().get(&FIRST).unwrap().unwrap();
    let last = entry.len() - 3;
    entry[last] ^= 1;
    let applied = state.applied().unwrap().unwrap();
    state
        .commit(Changes::from([(FIRST.to_vec(), Some(entry))]), &applied)
        .unwrap();
    state.flush().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn p5_no_file_links_to_an_erased_person_and_p7_ticket_is_not_reissued() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    create_chat(&client, "anna").await;
    let request = RequestErasureRequest {
        request_id: "anna's".to_owned(),
        ..subject("anna", true)
    };
    let requested = client.erasures().request(request.clone()).await.unwrap();
    let ticket: serde_json::Value = serde_json::from_str(&requested.ticket.unwrap()).unwrap();
    destroyed(&client, &requested.erasure).await;
    let again = client.erasures().request(request).await.unwrap();
    assert_eq!((again.ticket, again.created), (None, false));

    let log = tempfile::tempdir().unwrap();
    cluster.cli(&["audit", "fetch", path(log.path())]).await;
    cluster.stop().await;
    let decoded = |field: &str| STANDARD.decode(ticket[field].as_str().unwrap()).unwrap();
    let kid = decoded("kid");
    let blind = decoded("blind");
    assert_eq!((kid.len(), blind.len()), (16, 32));
    // The key's random id is not in the transparency log in any encoding. The blind, which would open its
    // commitment, is in no file.
    let of_log = files_below(log.path());
    let of_nodes = cluster
        .nodes()
        .into_iter()
        .flat_map(|node| files_below(&cluster.node_dir(node)));
    let all: Vec<_> = of_log.iter().cloned().chain(of_nodes).collect();
    assert!(!of_log.is_empty() && all.len() > of_log.len());
    for file in &of_log {
        assert!(!file_contains(file, &kid), "{} names a key", file.display());
    }
    for file in &all {
        assert!(
            !file_contains(file, &blind),
            "{} contains the blind",
            file.display()
        );
    }
    let names = Needles::new(&["visitor/anna", "anna wrote"]);
    let dirs = cluster.nodes().into_iter().map(|node| cluster.node_dir(node));
    for dir in dirs.chain([log.path().to_owned()]) {
        assert!(names.find_below(&dir).0.is_empty());
    }
}

/// Whether a file contains these bytes, either raw or encoded as hex or base64.
pub(crate) fn file_contains(file: &Path, bytes: &[u8]) -> bool {
    let content = fs::read(file).unwrap();
    let encodings = [
        bytes.to_vec(),
        hex::encode(bytes).into_bytes(),
        STANDARD.encode(bytes).into_bytes(),
    ];
    let mut encodings = encodings.iter();
    encodings.any(|encoding| content.windows(encoding.len()).any(|window| window == encoding))
}
