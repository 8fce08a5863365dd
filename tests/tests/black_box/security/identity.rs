//! What callers who are identified only by a token can access.

use eunoe_client::erasure_types::{Erasure, ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::types::{Participant, ParticipantKind};
use eunoe_client::{Client, ClientError, Context, ErrorCode, MessageQuery, Token, Waited, input};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::wait::WAIT_TIMEOUT;

const TENANT: &str = "demo";
const PURPOSE: &str = "support";

fn visitor(name: &str) -> Participant {
    input::participant(ParticipantKind::Visitor, format!("visitor/{name}"))
}

/// A client with a token from the cluster's issuer and no certificate.
async fn person(cluster: &Cluster, role: &str, subject: &str) -> Client {
    let arguments = ["--tenant", TENANT, "--role", role, "--subject", subject];
    let printed = cluster.dev(&[["token"].as_slice(), &arguments].concat()).await;
    let token = Token::Text(printed["token"].as_str().unwrap().to_owned());
    let any = cluster.context("platform", TENANT, None);
    connect(Context::with_token(any.endpoints, any.ca, token, TENANT)).await
}

/// Creates a conversation between a visitor and an agent, with one message, and returns its id.
async fn create_chat(platform: &Client, name: &str, agent: &str) -> String {
    let mut request = input::support(name, visitor(name), PURPOSE);
    let agent = input::participant(ParticipantKind::Agent, agent);
    request.participants.push(agent);
    let created = platform.create_conversation(request).await.unwrap();
    let id = created.conversation.id;
    let message = input::text_message(&id, visitor(name), PURPOSE, "Guten Tag!");
    platform.append(message).await.unwrap();
    id
}

/// The number of messages that a client can read in a conversation.
async fn read(client: &Client, id: &str) -> Result<usize, ClientError> {
    let mut pages = client.list_messages(MessageQuery::all(input::by_id(id), PURPOSE));
    let mut count = 0;
    while let Some(page) = pages.next_page().await? {
        count += page.messages.len();
    }
    Ok(count)
}

async fn erase(client: &Client, name: &str) -> Result<Erasure, ClientError> {
    let request = RequestErasureRequest {
        target: Some(Target::Subject(format!("visitor/{name}"))),
        reason: ErasureReason::SubjectRequest.into(),
        ..RequestErasureRequest::default()
    };
    let requested = client.erasures().request(request).await?;
    Ok(requested.erasure)
}

async fn one_node() -> Cluster {
    Cluster::start_with(Setup {
        nodes: 1,
        ..Setup::default()
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn subject_can_erase_and_see_only_their_own_erasure() {
    let cluster = one_node().await;
    let platform = cluster.client(TENANT).await;
    for name in ["anna", "bert", "carl"] {
        create_chat(&platform, name, "agent/tom").await;
    }
    let of_carl = erase(&platform, "carl").await.unwrap().id;
    let anna = person(&cluster, "subject", "visitor/anna").await;
    let bert = person(&cluster, "subject", "visitor/bert").await;

    let refused = erase(&bert, "anna").await.err().unwrap();
    assert_eq!(
        (refused.code, refused.reason.as_ref()),
        (ErrorCode::PermissionDenied, "SUBJECT")
    );
    let of_anna = erase(&anna, "anna").await.unwrap().id;

    let unlisted = anna.erasures().list(100).next_page().await.err().unwrap();
    assert_eq!(
        (unlisted.code, unlisted.reason.as_ref()),
        (ErrorCode::PermissionDenied, "ROLE")
    );
    assert_eq!(anna.erasures().get(&of_anna).await.unwrap().id, of_anna);
    // Another person's erasure is indistinguishable from a nonexistent one.
    let not_found = anna.erasures().get(&"0".repeat(32)).await.err().unwrap();
    assert_eq!(not_found.code, ErrorCode::NotFound);
    for (client, id) in [(&bert, &of_anna), (&anna, &of_carl)] {
        assert_eq!(client.erasures().get(id).await.err().unwrap(), not_found);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn requester_is_erased_with_the_key_and_the_ticket_still_gives_access() {
    let cluster = one_node().await;
    let platform = cluster.client(TENANT).await;
    create_chat(&platform, "anna", "agent/tom").await;
    let anna = person(&cluster, "subject", "visitor/anna").await;
    let request = RequestErasureRequest {
        target: Some(Target::Subject("visitor/anna".into())),
        reason: ErasureReason::SubjectRequest.into(),
        request_id: "mine".into(),
        urgent: true,
        ..RequestErasureRequest::default()
    };
    let requested = anna.erasures().request(request).await.unwrap();
    let id = requested.erasure.id;
    let ticket = requested.ticket.unwrap();
    let mine = || anna.erasures().with_ticket(ticket.clone());
    let waited = mine().wait_for(&id, ErasureState::Destroyed, WAIT_TIMEOUT).await;
    assert!(matches!(waited, Ok(Waited::Reached(_))));
    // Nothing remains that a name could be matched against, so even the cluster cannot identify the
    // requester.
    let forgotten = anna.erasures().get(&id).await.err().unwrap();
    assert_eq!(forgotten.code, ErrorCode::NotFound);
    assert!(mine().get(&id).await.unwrap().state() == ErasureState::Destroyed);
    let other = mine().get(&"0".repeat(32)).await.err().unwrap();
    assert_eq!(other.code, ErrorCode::NotFound);
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_needs_a_token_and_reads_only_their_own_conversations() {
    let cluster = one_node().await;
    let platform = cluster.client(TENANT).await;
    let with_tom = create_chat(&platform, "anna", "agent/tom").await;
    let with_ute = create_chat(&platform, "bert", "agent/ute").await;
    let tom = person(&cluster, "agent", "agent/tom").await;
    let anna = person(&cluster, "subject", "visitor/anna").await;
    let not_found = read(&tom, &"0".repeat(32)).await.unwrap_err();
    assert_eq!(not_found.code, ErrorCode::NotFound);
    for reader in [&tom, &anna] {
        assert_eq!(read(reader, &with_tom).await.unwrap(), 1);
        assert_eq!(read(reader, &with_ute).await.unwrap_err(), not_found);
    }
    let certificate = connect(cluster.context("agent", TENANT, None)).await;
    let refused = read(&certificate, &with_tom).await.unwrap_err();
    assert_eq!(
        (refused.code, refused.reason.as_ref()),
        (ErrorCode::PermissionDenied, "SUBJECT")
    );
}
