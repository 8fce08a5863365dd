//! E14: a message that is encrypted before a fence and stored after it.

use eunoe_client::types::ContentState;
use eunoe_client::{Outcome, StreamOptions, input};
use eunoe_tests::cluster::instrumented::Fate;
use eunoe_tests::wait::until_true;
use rustix::process::Signal;

use super::Stage;
use crate::erasure::{MESSAGES, PURPOSE, TENANT, erase, reason, shown, subject, talk, visitor};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e14_a_message_sealed_before_a_fence_and_stored_after_it_is_erased_or_refused() {
    let stage = Stage::begin(false).await;
    let client = stage.cluster.client(TENANT).await;
    for way in ["unary", "stream"] {
        let (leader, others) = stage.roles().await;
        let (slow, witness) = (others[0], others[1]);
        let id = talk(&client, way).await;
        let process = stage.cluster.process(slow).clone();
        let (of_slow, of_witness) = (
            stage.cluster.client_of(slow, TENANT).await,
            stage.cluster.client_of(witness, TENANT).await,
        );
        // Make sure that the node has every key that it needs.
        assert_eq!(shown(&of_slow, &id).await.0.len() as u64, MESSAGES);
        let armed = stage.arm(slow, "append-sealed", Fate::Stop);
        let message = input::text_message(&id, visitor(way), PURPOSE, "encrypted in time");
        let sending = tokio::spawn(async move {
            if way == "unary" {
                return of_slow.append(message).await;
            }
            let mut stream = of_slow.stream_append(StreamOptions::default());
            stream.send(message).await?.await
        });
        until_true("the message is encrypted", async || {
            armed.is_reached() && process.is_stopped()
        })
        .await;
        erase(&of_witness, subject(way, false)).await;
        assert_eq!(shown(&of_witness, &id).await, (Vec::new(), MESSAGES));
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
        eprintln!("{way}: {stored:?} messages were stored after the fence");
        for node in [leader, slow, witness] {
            let of_node = stage.cluster.client_of(node, TENANT).await;
            let (texts, erased) = shown(&of_node, &id).await;
            assert_eq!(texts, Vec::<String>::new());
            assert!(
                stored.contains(&(erased - MESSAGES)),
                "unexpected number of erased messages: {erased}"
            );
        }
    }
}
