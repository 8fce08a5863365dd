//! The quickstart of docs/guide/api.md, which shows this file from its first `use` on.
#![allow(clippy::print_stdout)]

use eunoe_client::types::{ParticipantKind, part::Content};
use eunoe_client::{Client, Context, MessageQuery, Pem, input};

#[tokio::main]
async fn main() -> Result<(), eunoe_client::ClientError> {
    let pem = |name: &str| Pem::Path(format!(".eunoe/tls/{name}").into());
    let ca = pem("ca.pem");
    let cert = pem("platform.pem");
    let key = pem("platform.key");
    let endpoints = std::env::args().skip(1);
    let client = Client::connect(Context::new(endpoints, ca, cert, key, "acme")).await?;

    let visitor = input::participant(ParticipantKind::Visitor, "visitor/1");
    let request = input::support("ticket-1", visitor.clone(), "support");
    let id = client.create_conversation(request).await?.conversation.id;
    let message = input::text_message(&id, visitor, "support", "Guten Tag!");
    client.append(message).await?;

    let mut pages = client.list_messages(MessageQuery::all(input::by_id(id), "support"));
    while let Some(page) = pages.next_page().await? {
        for part in page.messages.into_iter().flat_map(|message| message.parts) {
            if let Some(Content::Text(text)) = part.content {
                println!("{text}");
            }
        }
    }
    Ok(())
}
