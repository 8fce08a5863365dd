//! Erases visitors whose messages the oldest release did not encrypt under their keys.

use eunoe_client::erasure_types::ErasureState;
use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use eunoe_tests::cluster::{Cluster, Setup, programs};
use eunoe_tests::wait::until;
use serde_json::Value;

use crate::common::tenant::until_upgraded;
use crate::compat::{Cli, Release};
use crate::erasure::{PURPOSE, TENANT};
use crate::operations::upgrade::run_from_now_on;

/// Stores a conversation with a second visitor, and one whose first participant is an agent. Returns the id
/// of the latter.
async fn store(cluster: &Cluster, cli: &Cli) -> String {
    let mut request = input::support(
        "agent-first",
        input::participant(ParticipantKind::Agent, "carl"),
        PURPOSE,
    );
    request
        .participants
        .push(input::participant(ParticipantKind::Visitor, "dora"));
    let client = cluster.client(TENANT).await;
    let id = client.create_conversation(request).await.unwrap().conversation.id;
    for line in [
        "append --ref agent-first --from visitor --text street",
        "append --ref agent-first --from agent --text reply",
        "conversation create --ref two --visitor anna --visitor bert",
        "append --ref two --from visitor --author anna --text first",
        "append --ref two --from visitor --author bert --text card",
        "append --ref two --from visitor --author bert --text pin",
    ] {
        cli.run(line).await;
    }
    id
}

/// Asserts through every node which messages have a text, and returns the last node's messages.
async fn assert_texts(cli: &Cli, which: &str, expected: &[Option<&str>]) -> Vec<Value> {
    let mut messages = Vec::new();
    for node in 1..=3 {
        messages = cli.run(&format!("read {which} --node {node}")).await;
        let texts: Vec<_> = messages.iter().map(|message| message["text"].as_str()).collect();
        assert_eq!(texts, expected, "{which} on node {node}");
    }
    messages
}

pub(super) async fn messages_of_a_visitor_who_is_not_the_principal_are_erased(release: Release) {
    let directory = tempfile::tempdir().unwrap();
    let eunoed = directory.path().join("eunoed");
    run_from_now_on(&eunoed, &release.program("eunoed"));
    let mut cluster = Cluster::start_with(Setup {
        eunoed: eunoed.clone(),
        arguments: &["--epoch-period", "86400", "--lease", "5", "--purge-deadline", "2"],
        ..Setup::default()
    })
    .await;
    // In place of the release, this build uses the visitor's key, which leaves nothing to redact.
    let (redacted, state) = if release.is_this_build() {
        until_upgraded(&cluster).await;
        (0, "ERASED")
    } else {
        (2, "REDACTED")
    };
    let [old, new] = Cli::both(release, &cluster);
    let agent_first = format!("--id {}", store(&cluster, &old).await);
    cluster.stop().await;
    run_from_now_on(&eunoed, &programs::eunoed());
    cluster.start_again().await;
    until_upgraded(&cluster).await;
    assert_texts(&new, "--ref two", &[Some("first"), Some("card"), Some("pin")]).await;
    assert_texts(&new, &agent_first, &[Some("street"), Some("reply")]).await;

    let fenced = new.run("subject erase bert").await.remove(0);
    assert_eq!(fenced["status"], "FENCED");
    assert_texts(&new, "--ref two", &[Some("first"), None, None]).await;
    // This urgent re-key also destroys the second visitor's key.
    new.run("subject erase dora --urgent --wait destroyed").await;
    assert_texts(&new, &agent_first, &[None, None]).await;

    let client = cluster.client(TENANT).await;
    let request = fenced["request"].as_str().unwrap();
    let purged = until("all nodes attest that their files are purged", async || {
        let erasure = client.erasures().get(request).await.unwrap();
        let is_done = erasure.state() == ErasureState::Destroyed && erasure.purge_time.is_some();
        is_done.then_some(erasure)
    })
    .await;
    assert_eq!(purged.redacted_messages, redacted);
    let messages = assert_texts(&new, "--ref two", &[Some("first"), None, None]).await;
    assert_eq!(
        [1, 2].map(|at: usize| messages[at]["state"].as_str()),
        [Some(state); 2]
    );
}
