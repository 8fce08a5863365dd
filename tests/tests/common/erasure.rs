//! Creates, reads and erases conversations with the SDK.

use eunoe_client::erasure_types::{
    Erasure, ErasureGrade, ErasureReason, ErasureState, RequestErasureRequest, Target,
};
use eunoe_client::types::{ContentState, Participant, ParticipantKind, part};
use eunoe_client::{Client, ClientError, MessageQuery, Waited, input};
use eunoe_tests::wait::{WAIT_TIMEOUT, until, until_true};

pub(crate) const TENANT: &str = "demo";
pub(crate) const PURPOSE: &str = "support";
pub(crate) const MESSAGES: u64 = 12;
/// Arguments with which only an urgent erasure starts a re-key.
pub(crate) const URGENT_REKEYS_ONLY: &[&str] = &["--epoch-period", "86400"];
/// The same, with the shortest lease.
pub(crate) const SHORT_LEASE: &[&str] = &["--epoch-period", "86400", "--lease", "5"];

pub(crate) fn visitor(name: &str) -> Participant {
    input::participant(ParticipantKind::Visitor, format!("visitor/{name}"))
}

/// Creates a conversation with [`MESSAGES`] messages and returns its id.
pub(crate) async fn create_chat(client: &Client, name: &str) -> String {
    let request = input::support(name, visitor(name), PURPOSE);
    let id = client.create_conversation(request).await.unwrap().conversation.id;
    for number in 0..MESSAGES {
        append_text(client, &id, name, &format!("{name} wrote {number}"))
            .await
            .unwrap();
    }
    id
}

pub(crate) async fn append_text(
    client: &Client,
    id: &str,
    name: &str,
    text: &str,
) -> Result<u64, ClientError> {
    let message = input::text_message(id, visitor(name), PURPOSE, text);
    Ok(client.append(message).await?.seq)
}

pub(crate) fn subject(name: &str, urgent: bool) -> RequestErasureRequest {
    RequestErasureRequest {
        target: Some(Target::Subject(format!("visitor/{name}"))),
        reason: ErasureReason::SubjectRequest.into(),
        urgent,
        ..RequestErasureRequest::default()
    }
}

pub(crate) async fn erase(client: &Client, request: RequestErasureRequest) -> Erasure {
    let requested = client.erasures().request(request).await.unwrap();
    assert!(requested.erasure.state() >= ErasureState::Fenced);
    requested.erasure
}

/// Reads a conversation. Returns the readable texts and the number of erased messages.
pub(crate) async fn read_conversation(client: &Client, id: &str) -> (Vec<String>, u64) {
    let mut pages = client.list_messages(MessageQuery::all(input::by_id(id), PURPOSE));
    let mut texts = Vec::new();
    let mut erased = 0;
    while let Some(page) = pages.next_page().await.unwrap() {
        for message in page.messages {
            match message.state() {
                ContentState::Erased => {
                    assert!(message.parts.iter().all(|part| part.content.is_none()));
                    erased += 1;
                }
                ContentState::Ok => {
                    texts.extend(message.parts.into_iter().filter_map(|part| match part.content {
                        Some(part::Content::Text(text)) => Some(text),
                        Some(_) | None => None,
                    }))
                }
                ContentState::Unspecified
                | ContentState::PartlyErased
                | ContentState::Redacted
                | ContentState::Withheld => {
                    panic!("a message with one owner is either readable or erased")
                }
            }
        }
    }
    (texts, erased)
}

pub(crate) async fn assert_erased(client: &Client, id: &str) {
    assert_eq!(read_conversation(client, id).await, (Vec::new(), MESSAGES));
}

pub(crate) async fn assert_intact(client: &Client, id: &str) {
    let (texts, erased) = read_conversation(client, id).await;
    assert_eq!((texts.len() as u64, erased), (MESSAGES, 0));
}

pub(crate) fn reason(error: &ClientError) -> &str {
    &error.reason
}

pub(crate) fn state(erasure: &Erasure) -> &'static str {
    erasure.state().as_str_name()
}

pub(crate) async fn wait_for(client: &Client, id: &str, state: ErasureState) -> Erasure {
    match client.erasures().wait_for(id, state, WAIT_TIMEOUT).await.unwrap() {
        Waited::Reached(erasure) => erasure,
        Waited::Cancelled(_) => panic!("the erasure was cancelled"),
        Waited::TimeOver(_) => panic!("the erasure did not reach {}", state.as_str_name()),
    }
}

/// Returns an erasure's current state, and asserts that no receipt is issued before it is DESTROYED.
pub(crate) async fn poll_erasure(client: &Client, id: &str) -> Erasure {
    let before = client.erasures().get(id).await.unwrap();
    if before.state() >= ErasureState::Destroyed {
        return before;
    }
    let receipt = client.erasures().receipt(id).await;
    let after = client.erasures().get(id).await.unwrap();
    if after.state() < ErasureState::Destroyed {
        assert_eq!(
            reason(&receipt.unwrap_err()),
            "NOT_DESTROYED",
            "{}",
            state(&after)
        );
    }
    after
}

/// Waits until an erasure is DESTROYED, requesting a receipt on every poll. Also returns how many polls found
/// it only REKEYED, and so without a receipt.
pub(crate) async fn until_destroyed(client: &Client, id: &str) -> (Erasure, u32) {
    let mut rekeyed = 0;
    let erasure = until("the erasure is destroyed", async || {
        let erasure = poll_erasure(client, id).await;
        rekeyed += u32::from(erasure.state() == ErasureState::Rekeyed);
        (erasure.state() >= ErasureState::Destroyed).then_some(erasure)
    })
    .await;
    (erasure, rekeyed)
}

/// Waits until every node is accounted for, by its own attestation or by decommissioning evidence, so that
/// none can hold anything that was erased.
pub(crate) async fn until_no_node_missing(client: &Client, id: &str) -> Erasure {
    until("the erasure is destroyed and no node is missing", async || {
        let erasure = client.erasures().get(id).await.unwrap();
        let is_complete = erasure.state() == ErasureState::Destroyed && erasure.missing_nodes.is_empty();
        is_complete.then_some(erasure)
    })
    .await
}

/// Waits until every node has attested that it holds nothing of what was erased.
pub(crate) async fn until_full_grade(client: &Client, id: &str) {
    until_true("all nodes attest the destruction", async || {
        let erasure = client.erasures().get(id).await.unwrap();
        erasure.grade() == ErasureGrade::Full && erasure.missing_nodes.is_empty()
    })
    .await;
}
