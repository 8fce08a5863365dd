//! The SDK sends no private note to the oldest release, which would show it to the visitor.

use eunoe_client::types::ParticipantKind;
use eunoe_client::{Outcome, StreamOptions, input};
use eunoe_tests::cluster::{Cluster, Setup};

use crate::compat::{Cli, OLDEST};
use crate::erasure::{PURPOSE, TENANT};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn a_private_note_is_not_sent_to_the_released_nodes() {
    let cluster = Cluster::start_with(Setup {
        eunoed: OLDEST.program("eunoed"),
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let visitor = input::participant(ParticipantKind::Visitor, "anna");
    let created = client
        .create_conversation(input::support("notes", visitor, PURPOSE))
        .await;
    let agent = input::participant(ParticipantKind::Agent, "carl");
    let mut note = input::text_message(created.unwrap().conversation.id, agent, PURPOSE, "internal");
    note.private = true;
    // Without `EUNOE_OLDEST_RELEASE`, these nodes are current and may store notes.
    if OLDEST.is_this_build() {
        return;
    }

    let mut stream = client.stream_append(StreamOptions::default());
    for error in [
        client.append(note.clone()).await.err(),
        client.append_many(vec![note.clone()]).await.remove(0).err(),
        stream.send(note).await.err(),
    ] {
        let error = error.unwrap();
        assert_eq!(
            (&*error.reason, error.outcome),
            ("UPGRADE_UNDER_WAY", Outcome::NoEffect)
        );
    }
    let [_, new] = Cli::both(OLDEST, &cluster);
    assert_eq!(new.run("read --ref notes").await.len(), 0);
}
