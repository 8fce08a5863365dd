//! The scope of a fence: message parts about a person, lists and open streams. Also covers who may see the
//! erasure.

use eunoe_client::erasure_types::{ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::types::ContentState;
use eunoe_client::{
    Client, ClientError, Context, MessageQuery, MessageStart, StreamOptions, TailEvent, TailStart, Token,
    input,
};
use eunoe_tests::cluster::connect;
use eunoe_tests::wait::WAIT_TIMEOUT;

use crate::cluster::{Cluster, Setup, run, run_with};
use crate::common::erasure::{
    MESSAGES, PURPOSE, TENANT, append_text, assert_intact, create_chat, erase, reason, state, subject,
    visitor, wait_for,
};

/// A DPO client whose token is valid for one tenant only.
async fn dpo_of(cluster: &Cluster, tenant: &str) -> Client {
    by_token(cluster, tenant, "dpo").await
}

async fn by_token(cluster: &Cluster, tenant: &str, role: &str) -> Client {
    let subject = format!("{role}/1");
    let arguments = ["token", "--tenant", tenant, "--role", role, "--subject", &subject];
    let printed = cluster.dev(&arguments).await;
    let token = Token::Text(printed["token"].as_str().unwrap().to_owned());
    let any = cluster.context("platform", tenant, None);
    connect(Context::with_token(any.endpoints, any.ca, token, tenant)).await
}

#[test]
fn tail_is_reset_by_the_fence_of_a_person_that_a_part_is_about() {
    run(async |cluster| {
        let client = cluster.client(TENANT).await;
        let anna = create_chat(&client, "anna").await;
        let carl = create_chat(&client, "carl").await;
        for node in cluster.nodes() {
            let node_client = cluster.client_of(node, TENANT).await;
            let bert = format!("bert-{node}");
            let mut message = input::text_message(&anna, visitor("anna"), PURPOSE, "Bert is ill");
            message.parts[0].about.push(format!("visitor/{bert}"));
            let seq = client.append(message).await.unwrap().seq;
            let mut tails = Vec::new();
            for (id, after) in [(&anna, seq - 1), (&carl, MESSAGES - 1)] {
                let start = TailStart::AfterSeq(after);
                let mut tail = node_client.tail(input::by_id(id), PURPOSE, start).await.unwrap();
                let first = tokio::time::timeout(WAIT_TIMEOUT, tail.next()).await.unwrap();
                assert!(matches!(first.unwrap().unwrap(), TailEvent::Message(_)));
                tails.push(tail);
            }
            erase(&client, subject(&bert, false)).await;
            let next = tokio::time::timeout(WAIT_TIMEOUT, tails[0].next()).await.unwrap();
            assert!(matches!(next.unwrap().unwrap(), TailEvent::Erased));
            // The reset tail resumes after the messages that it has delivered. A new tail from before the message
            // shows it as erased.
            let start = TailStart::AfterSeq(seq - 1);
            let mut again = node_client
                .tail(input::by_id(&anna), PURPOSE, start)
                .await
                .unwrap();
            let first = tokio::time::timeout(WAIT_TIMEOUT, again.next()).await.unwrap();
            match first.unwrap().unwrap() {
                TailEvent::Message(message) => assert!(message.state() == ContentState::Erased),
                TailEvent::Erased
                | TailEvent::Withheld
                | TailEvent::Edited(_)
                | TailEvent::Redacted(_)
                | TailEvent::Closed(_)
                | TailEvent::Typing(_) => panic!("expected a message"),
            }
            append_text(&client, &carl, "carl", "one more").await.unwrap();
            let next = tokio::time::timeout(WAIT_TIMEOUT, tails[1].next()).await.unwrap();
            assert!(
                matches!(next.unwrap().unwrap(), TailEvent::Message(_)),
                "another tail was disturbed"
            );
        }
    });
}

#[test]
fn tail_after_paging_reports_an_erasure_between_the_pages() {
    run_with(Setup::one_node(), async |cluster| {
        let client = cluster.client(TENANT).await;
        let id = create_chat(&client, "anna").await;
        append_text(&client, &id, "bert", "hello").await.unwrap();
        let read = async |from: u64, erased: Option<&str>| {
            let mut query = MessageQuery::all(input::by_id(&id), PURPOSE);
            query.start = MessageStart::Seq(from);
            query.page_size = 5;
            let mut pages = client.list_messages(query);
            let mut last = pages.next_page().await.unwrap().unwrap();
            if let Some(name) = erased {
                erase(&client, subject(name, false)).await;
            }
            while let Some(page) = pages.next_page().await.unwrap() {
                last = page;
            }
            last.position
        };
        let first_after = async |position: String| {
            let start = TailStart::Position(position);
            let mut tail = client.tail(input::by_id(&id), PURPOSE, start).await.unwrap();
            append_text(&client, &id, "anna", "one more").await.unwrap();
            let first = tokio::time::timeout(WAIT_TIMEOUT, tail.next()).await.unwrap();
            first.unwrap().unwrap()
        };
        assert!(matches!(
            first_after(read(1, Some("bert")).await).await,
            TailEvent::Erased
        ));
        // A client that read all pages after the erasure gets only new messages, even if there was nothing left
        // to read.
        let head = MESSAGES + 2;
        for (from, seq) in [(1, head + 1), (head + 2, head + 2)] {
            let TailEvent::Message(message) = first_after(read(from, None).await).await else {
                panic!("expected a message");
            };
            assert_eq!(message.seq, seq);
        }
    });
}

#[test]
fn a_fenced_subject_has_no_conversations_to_list() {
    run_with(Setup::one_node(), async |cluster| {
        let client = cluster.client(TENANT).await;
        let anna = create_chat(&client, "anna").await;
        let bert = create_chat(&client, "bert").await;
        let list = async |name: &str| {
            let mut pages = client.list_conversations(&format!("visitor/{name}"), PURPOSE, 10);
            let page = pages.next_page().await?.unwrap();
            let ids = page.conversations.into_iter().map(|listed| listed.id);
            Ok::<Vec<String>, ClientError>(ids.collect())
        };
        assert_eq!(list("anna").await.unwrap(), [anna]);
        let erasure = erase(&client, subject("anna", false)).await;
        assert_eq!(state(&erasure), "ERASURE_STATE_FENCED");
        assert_eq!(reason(&list("anna").await.err().unwrap()), "NOT_FOUND");
        assert_eq!(list("bert").await.unwrap(), [bert]);
        // As a new subject, the person has only the new conversation.
        let new = create_chat(&client, "anna").await;
        assert_eq!(list("anna").await.unwrap(), [new]);
    });
}

#[test]
fn tenant_erasure_is_hidden_from_others_and_not_blocked_by_open_streams() {
    run_with(Setup::one_node(), async |cluster| {
        let client = cluster.client(TENANT).await;
        let other = cluster.client("other").await;
        let anna = create_chat(&client, "anna").await;
        let kept = create_chat(&other, "anna").await;
        let mut stream = client.stream_append(StreamOptions::default());
        let message = input::text_message(&anna, visitor("anna"), PURPOSE, "in a stream");
        stream.send(message).await.unwrap().await.unwrap();

        let request = RequestErasureRequest {
            target: Some(Target::WholeTenant(true)),
            reason: ErasureReason::ContractEnded.into(),
            request_id: "leaving".into(),
            ..RequestErasureRequest::default()
        };
        let own = dpo_of(cluster, TENANT).await;
        let other_dpo = dpo_of(cluster, "other").await;
        own.erasures().request(request.clone()).await.unwrap();
        // A caller with a certificate may be the same person as a caller with a token, so this is not a second
        // approval.
        let unapproved = client.erasures().request(request.clone()).await.unwrap();
        assert_eq!(state(&unapproved.erasure), "ERASURE_STATE_REQUESTED");
        let erasure = erase(&by_token(cluster, TENANT, "platform").await, request).await;
        assert!(own.erasures().get(&erasure.id).await.is_ok());
        let refused = other_dpo.erasures().get(&erasure.id).await;
        assert_eq!(reason(&refused.err().unwrap()), "NOT_FOUND");

        // The stream stays open throughout.
        erase(&other, subject("anna", true)).await;
        let erasure = wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
        assert_eq!(erasure.keys_left, 0);
        let refused = other_dpo.erasures().get(&erasure.id).await;
        assert_eq!(reason(&refused.err().unwrap()), "NOT_FOUND");
        let message = input::text_message(&anna, visitor("anna"), PURPOSE, "too late");
        assert!(stream.send(message).await.unwrap().await.is_err());
        let bert = create_chat(&other, "bert").await;
        assert_intact(&other, &bert).await;
        assert_ne!(bert, kept);
    });
}
