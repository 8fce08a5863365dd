//! Conversation lists that exceed the response size limit.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;

use crate::erasure::{PURPOSE, TENANT, URGENT_REKEYS_ONLY, start};

/// With this many participants, their encrypted references make up most of a conversation's row.
const PEOPLE: usize = 256;
const CONVERSATIONS: usize = 100;
/// Maximum size of a response, including names and framing.
const RESPONSE_BYTES_MAX: usize = 5 << 20;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn size_limited_page_of_conversations_resumes_exactly_where_it_ended() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let person = |number: usize| {
        let name = format!("agent/{number:0>120}");
        input::participant(ParticipantKind::Agent, name)
    };
    let visitor = input::participant(ParticipantKind::Visitor, "visitor/1");
    let mut created = Vec::new();
    for number in 0..CONVERSATIONS {
        let mut new = input::support(format!("case-{number}"), visitor.clone(), PURPOSE);
        new.participants.extend((1..PEOPLE).map(person));
        created.push(client.create_conversation(new).await.unwrap().conversation.id);
    }
    created.sort();
    let mut pages = client.list_conversations("visitor/1", PURPOSE, 1_000);
    let (mut listed, mut count) = (Vec::new(), 0);
    while let Some(page) = pages.next_page().await.unwrap() {
        let bytes = prost::Message::encoded_len(&page);
        assert!(bytes <= RESPONSE_BYTES_MAX, "{bytes} bytes");
        listed.extend(page.conversations.into_iter().map(|conversation| conversation.id));
        count += 1;
    }
    assert!(
        count > 1,
        "everything fitted into one page, so the test proves nothing"
    );
    assert_eq!(listed, created);
}
