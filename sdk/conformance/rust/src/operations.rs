//! The SDK calls that each operation makes.

use std::time::Duration;

use eunoe_client::desk_types::{InboxFilter, ListInboxRequest, SearchMessagesRequest};
use eunoe_client::erasure_types::{ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::types::export_subject_response::Item;
use eunoe_client::types::{AttachmentHeader, ExportSubjectRequest, Order, ParticipantKind};
use eunoe_client::{Client, MessageQuery, TailEvent, TailStart, input};
use serde_json::{Value, json};

use crate::command::Command;
use crate::output::{Failure, Output, message};

const PURPOSE: &str = "support";
const DESTRUCTION_TIMEOUT: Duration = Duration::from_mins(2);

type Reply = Result<Value, Failure>;

/// Runs any operation except `connect`.
pub(crate) async fn run(client: &Client, command: &Command, output: Output) -> Reply {
    match command.op.as_str() {
        "create" => Box::pin(create(client, command)).await,
        "append" => Box::pin(append(client, command)).await,
        "close" => Box::pin(close(client, command)).await,
        "list" => Box::pin(list(client, command, output)).await,
        "tail" => Box::pin(tail(client, command, output)).await,
        "upload" => Box::pin(upload(client, command)).await,
        "download" => Box::pin(download(client, command)).await,
        "inbox" => Box::pin(inbox(client, command, output)).await,
        "search" => Box::pin(search(client, command, output)).await,
        "export" => Box::pin(export(client, command, output)).await,
        "erase" => Box::pin(erase(client, command)).await,
        "receipt" => Box::pin(receipt(client, command)).await,
        _ => Err("unknown operation".into()),
    }
}

async fn create(client: &Client, command: &Command) -> Reply {
    let visitor = input::participant(ParticipantKind::Visitor, &command.visitor);
    let request = input::support(&command.external_ref, visitor, PURPOSE);
    let created = client.create_conversation(request).await?;
    Ok(json!({ "conversation_id": created.conversation.id, "created": created.created }))
}

async fn append(client: &Client, command: &Command) -> Reply {
    let kind = ParticipantKind::from_str_name(&format!("PARTICIPANT_KIND_{}", command.kind));
    let author = input::participant(kind.ok_or("unknown kind")?, &command.author);
    let mut request = input::text_message(&command.conversation_id, author, PURPOSE, &command.text);
    request.private = command.private;
    request.request_id.clone_from(&command.request_id);
    if !command.attachment_id.is_empty() {
        let part = input::attachment(&command.attachment_id, "file.bin", "application/octet-stream");
        request.parts.push(part);
    }
    let ack = client.append(request).await?;
    Ok(json!({ "seq": ack.seq, "replayed": ack.replayed, "position": ack.position }))
}

async fn close(client: &Client, command: &Command) -> Reply {
    let conversation = input::by_id(&command.conversation_id);
    client.close_conversation(conversation, PURPOSE).await?;
    Ok(json!({}))
}

async fn list(client: &Client, command: &Command, output: Output) -> Reply {
    let mut query = MessageQuery::all(input::by_id(&command.conversation_id), PURPOSE);
    query.page_size = command.page_size;
    if command.backward {
        query.order = Order::Backward;
    }
    let mut pages = client.list_messages(query);
    while let Some(page) = pages.next_page().await? {
        for stored in &page.messages {
            output.item(&message(stored))?;
        }
    }
    Ok(json!({}))
}

async fn tail(client: &Client, command: &Command, output: Output) -> Reply {
    let start = match &command.position {
        Some(position) => TailStart::Position(position.clone()),
        None => TailStart::AfterSeq(command.after_seq),
    };
    let conversation = input::by_id(&command.conversation_id);
    let mut events = client.tail(conversation, PURPOSE, start).await?;
    while let Some(event) = events.next().await {
        let (name, content) = match event? {
            TailEvent::Message(stored) => ("message", Some(message(&stored))),
            TailEvent::Edited(stored) => ("edited", Some(message(&stored))),
            TailEvent::Redacted(stored) => ("redacted", Some(message(&stored))),
            TailEvent::Closed(_) => ("closed", None),
            TailEvent::Typing(_) => ("typing", None),
            TailEvent::Erased => ("erased", None),
            TailEvent::Withheld => ("withheld", None),
        };
        let mut item = json!({ "event": name, "position": events.position() });
        if let Some(content) = content {
            item["message"] = content;
        }
        output.item(&item)?;
    }
    Ok(json!({}))
}

async fn upload(client: &Client, command: &Command) -> Reply {
    let header = AttachmentHeader {
        conversation_id: command.conversation_id.clone(),
        author: Some(input::participant(ParticipantKind::Visitor, &command.author)),
        purpose: PURPOSE.to_owned(),
        ..Default::default()
    };
    let mut file = tokio::fs::File::open(&command.path).await?;
    let id = Box::pin(client.put_attachment(header, &mut file, |_| {})).await?;
    Ok(json!({ "attachment_id": id }))
}

async fn download(client: &Client, command: &Command) -> Reply {
    let conversation = input::by_id(&command.conversation_id);
    let mut chunks = client.get_attachment(conversation, &command.attachment_id, PURPOSE, 0);
    let mut content = Vec::new();
    while let Some(chunk) = chunks.next().await? {
        content.extend_from_slice(&chunk);
    }
    tokio::fs::write(&command.path, content).await?;
    Ok(json!({}))
}

async fn inbox(client: &Client, command: &Command, output: Output) -> Reply {
    let mut request = ListInboxRequest {
        filter: Some(InboxFilter {
            purpose: PURPOSE.to_owned(),
            ..Default::default()
        }),
        page_size: command.page_size,
        ..Default::default()
    };
    // This SDK returns the inbox and search results one page per call.
    loop {
        let page = client.list_inbox(request.clone()).await?;
        for entry in page.entries {
            let id = entry.conversation.map(|conversation| conversation.id);
            output.item(&json!({ "conversation_id": id, "preview": entry.preview }))?;
        }
        if page.next_page_token.is_empty() {
            return Ok(json!({}));
        }
        request.page_token = page.next_page_token;
    }
}

async fn search(client: &Client, command: &Command, output: Output) -> Reply {
    let mut request = SearchMessagesRequest {
        query: command.query.clone(),
        purpose: PURPOSE.to_owned(),
        page_size: command.page_size,
        ..Default::default()
    };
    loop {
        let page = client.search_messages(request.clone()).await?;
        for found in page.hits.into_iter().filter_map(|hit| hit.message) {
            output.item(&message(&found))?;
        }
        if page.next_page_token.is_empty() {
            return Ok(json!({}));
        }
        request.page_token = page.next_page_token;
    }
}

async fn export(client: &Client, command: &Command, output: Output) -> Reply {
    let request = ExportSubjectRequest {
        subject: command.subject.clone(),
        ..Default::default()
    };
    let mut items = client.export_subject(request).await?;
    while let Some(response) = items.next().await? {
        if let Some(Item::Message(stored)) = &response.item {
            output.item(&message(stored))?;
        }
    }
    Ok(json!({}))
}

async fn erase(client: &Client, command: &Command) -> Reply {
    let request = RequestErasureRequest {
        target: Some(Target::Subject(command.subject.clone())),
        reason: ErasureReason::SubjectRequest.into(),
        urgent: true,
        ..Default::default()
    };
    let requested = client.erasures().request(request).await?;
    let state = requested.erasure.state().as_str_name();
    Ok(json!({
        "erasure_id": requested.erasure.id,
        "state": state.trim_start_matches("ERASURE_STATE_"),
        "ticket": requested.ticket,
    }))
}

async fn receipt(client: &Client, command: &Command) -> Reply {
    let erasures = client.erasures().with_ticket(&command.ticket);
    let id = &command.erasure_id;
    // After a timeout, the cluster refuses the receipt.
    Box::pin(erasures.wait_for(id, ErasureState::Destroyed, DESTRUCTION_TIMEOUT)).await?;
    let document = erasures.receipt(id).await?;
    Ok(json!({ "receipt": document }))
}
