//! Lists of conversations and messages that exceed the response size limit.

use eunoe_client::types::{Order, ParticipantKind};
use eunoe_client::{MessageQuery, input};

use crate::cluster::run;
use crate::common::erasure::{PURPOSE, TENANT, append_text, visitor};

/// With this many participants, their encrypted references make up most of a conversation's row.
const PEOPLE: usize = 256;
const CONVERSATIONS: usize = 100;
/// The default receive limit of gRPC clients.
const RESPONSE_BYTES_MAX: usize = 4 << 20;

#[test]
fn size_limited_page_of_conversations_resumes_exactly_where_it_ended() {
    run(async |cluster| {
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
        let mut listed = Vec::new();
        let mut count = 0;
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
    });
}

#[test]
fn pages_of_long_messages_fit_a_default_client_in_both_directions() {
    run(async |cluster| {
        const MESSAGES: u64 = 48;
        let client = cluster.client(TENANT).await;
        let new = input::support("long", visitor("anna"), PURPOSE);
        let id = client.create_conversation(new).await.unwrap().conversation.id;
        let text = "x".repeat(100_000);
        for _ in 0..MESSAGES {
            append_text(&client, &id, "anna", &text).await.unwrap();
        }
        for order in [Order::Forward, Order::Backward] {
            let mut pages = client.list_messages(MessageQuery {
                order,
                ..MessageQuery::all(input::by_id(&id), PURPOSE)
            });
            let mut seqs = Vec::new();
            while let Some(page) = pages.next_page().await.unwrap() {
                let bytes = prost::Message::encoded_len(&page);
                assert!(bytes <= RESPONSE_BYTES_MAX, "{bytes} bytes");
                seqs.extend(page.messages.iter().map(|message| message.seq));
            }
            if order == Order::Backward {
                seqs.reverse();
            }
            assert_eq!(seqs, (1..=MESSAGES).collect::<Vec<_>>());
        }
    });
}
