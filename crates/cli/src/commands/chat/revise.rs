//! `eunoe edit` and `eunoe redact`

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::insert_time;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::types::{
    AttachmentHeader, EditMessageRequest, Message, Participant, RedactMessageRequest, RedactionReason,
    edit_message_request, redact_message_request,
};
use eunoe_client::{Client, input};
use serde_json::{Map, Value, json};

use super::args::{EditArgs, MessageSelector, Reason, RedactArgs};
use super::attach::{attachment_name, upload};
use super::name_of;
use super::show::{content_state, redaction_reason};

/// Replaces the content of a message on behalf of its author.
pub(crate) async fn edit(global: &Global, arguments: EditArgs) -> Result<(), Failure> {
    let client = tenant_client(global).await?;
    let conversation = name_of(arguments.which);
    let message = find(&client, global, &conversation, &arguments.message).await?;
    let author = author(&message)?;
    let mut parts = vec![arguments.people.text(arguments.text)];
    if let Some(path) = &arguments.file {
        let name = attachment_name(path)?;
        let header = AttachmentHeader {
            conversation_id: client
                .get_conversation(conversation.clone(), &global.purpose)
                .await?
                .id,
            request_id: arguments.request_id.clone(),
            author: Some(author.clone()),
            purpose: global.purpose.clone(),
            edited_message_id: message.id.clone(),
            ..Default::default()
        };
        let (id, _) = upload(&client, header, path).await?;
        parts.push(input::attachment(&id, name, arguments.content_type));
    }
    let edited = client
        .edit_message(EditMessageRequest {
            conversation: Some(conversation),
            message: Some(edit_message_request::Message::Seq(message.seq)),
            request_id: arguments.request_id,
            author: Some(author),
            parts,
            drop_about: arguments.people.drop_about,
            purpose: global.purpose.clone(),
            ..Default::default()
        })
        .await?;
    let mut json = result_json(edited.seq, &edited.message_id, edited.replayed);
    json.insert("edit".to_owned(), edited.edit.into());
    json.insert("masked".to_owned(), edited.masked.into());
    json.insert("state".to_owned(), content_state(edited.state()).into());
    insert_time(&mut json, "time_ms", edited.time.as_ref());
    output::result(global.output, &json.into(), || {
        format!(
            "{}  {}  edit {}{}",
            edited.seq,
            edited.message_id,
            edited.edit,
            super::append::masked_note(edited.masked)
        )
    })
}

/// Redacts a message.
pub(crate) async fn redact(global: &Global, arguments: RedactArgs) -> Result<(), Failure> {
    let client = tenant_client(global).await?;
    let reason = match arguments.reason {
        Reason::Withdrawn => RedactionReason::Withdrawn,
        Reason::Sensitive => RedactionReason::Sensitive,
        Reason::Abuse => RedactionReason::Abuse,
        Reason::Other => RedactionReason::Other,
    };
    let message = match (arguments.message.message_id, arguments.message.seq) {
        (Some(id), _) => redact_message_request::Message::MessageId(id),
        (None, seq) => redact_message_request::Message::Seq(seq.unwrap_or_default()),
    };
    let redacted = client
        .redact_message(RedactMessageRequest {
            conversation: Some(name_of(arguments.which)),
            message: Some(message),
            reason: reason.into(),
            purpose: global.purpose.clone(),
            ..Default::default()
        })
        .await?;
    let redaction = redacted.redaction.unwrap_or_default();
    let mut json = result_json(redacted.seq, &redacted.message_id, redacted.replayed);
    json.insert("reason".to_owned(), redaction_reason(&redaction).into());
    insert_time(&mut json, "time_ms", redaction.time.as_ref());
    output::result(global.output, &json.into(), || {
        let before = if redacted.replayed { " earlier" } else { "" };
        format!(
            "{}  {}  redacted{before}; its ciphertext remains in Raft logs, files and backups until it is \
             purged",
            redacted.seq, redacted.message_id
        )
    })
}

fn result_json(seq: u64, id: &str, replayed: bool) -> Map<String, Value> {
    let fields = [
        ("seq", json!(seq)),
        ("message_id", json!(id)),
        ("replayed", json!(replayed)),
    ];
    fields
        .map(|(name, value)| (name.to_owned(), value))
        .into_iter()
        .collect()
}

/// Fetches the current version of the message.
pub(super) async fn find(
    client: &Client,
    global: &Global,
    conversation: &eunoe_client::types::ConversationName,
    which: &MessageSelector,
) -> Result<Message, Failure> {
    let conversation = conversation.clone();
    let purpose = &global.purpose;
    Ok(match (&which.message_id, which.seq) {
        (Some(id), _) => client.get_message_by_id(conversation, id, purpose).await?,
        (None, seq) => {
            let seq = seq.unwrap_or_default();
            client.get_message_by_seq(conversation, seq, purpose).await?
        }
    })
}

fn author(message: &Message) -> Result<Participant, Failure> {
    let author = message.author.clone().filter(|author| !author.subject.is_empty());
    author.ok_or_else(|| {
        Failure::usage("the message cannot be edited because its author was erased or is withheld")
    })
}
