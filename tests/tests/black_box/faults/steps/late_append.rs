//! E14: a message that is encrypted before a fence and stored after it.

use eunoe_client::types::ContentState;
use eunoe_client::{Outcome, StreamOptions, input};
use eunoe_tests::cluster::instrumented::FailpointAction;
use eunoe_tests::wait::until_true;
use rustix::process::Signal;

use super::FailpointCluster;
use crate::erasure::{
    MESSAGES, PURPOSE, TENANT, create_chat, erase, read_conversation, reason, subject, visitor,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e14_message_encrypted_before_a_fence_and_stored_after_is_unreadable() {
    let stage = FailpointCluster::start(false).await;
    let client = stage.cluster.client(TENANT).await;
    for method in ["unary", "stream"] {
        let (leader, others) = stage.roles().await;
        let slow = others[0];
        let witness = others[1];
        let id = create_chat(&client, method).await;
        let process = stage.cluster.process(slow).clone();
        let slow_client = stage.cluster.client_of(slow, TENANT).await;
        let witness_client = stage.cluster.client_of(witness, TENANT).await;
        // Make sure that the node has every key that it needs.
        assert_eq!(
            read_conversation(&slow_client, &id).await.0.len() as u64,
            MESSAGES
        );
        let armed = stage.arm(slow, "append-sealed", FailpointAction::Stop);
        let message = input::text_message(&id, visitor(method), PURPOSE, "encrypted in time");
        let sending = tokio::spawn(async move {
            if method == "unary" {
                return slow_client.append(message).await;
            }
            let mut stream = slow_client.stream_append(StreamOptions::default());
            stream.send(message).await?.await
        });
        until_true("the message is encrypted", async || {
            armed.is_reached() && process.is_stopped()
        })
        .await;
        erase(&witness_client, subject(method, false)).await;
        assert_eq!(
            read_conversation(&witness_client, &id).await,
            (Vec::new(), MESSAGES)
        );
        process.signal(Signal::CONT);
        let stored = match sending.await.unwrap() {
            Ok(ack) => {
                assert!(
                    ack.state() == ContentState::Erased,
                    "the ack reports the message as readable"
                );
                1..=1
            }
            Err(error) => {
                assert_eq!(reason(&error), "ERASED");
                // If this was a retry after a lost response, the first attempt may be stored already or
                // later.
                0..=u64::from(error.outcome == Outcome::Unknown)
            }
        };
        eprintln!("{method}: {stored:?} messages were stored after the fence");
        for node in [leader, slow, witness] {
            let node_client = stage.cluster.client_of(node, TENANT).await;
            let (texts, erased) = read_conversation(&node_client, &id).await;
            assert_eq!(texts, Vec::<String>::new());
            assert!(
                stored.contains(&(erased - MESSAGES)),
                "unexpected number of erased messages: {erased}"
            );
        }
    }
}
