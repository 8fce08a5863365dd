//! The texts that searches compare. The index takes them from here too, so that it cannot miss one.

use eunoe_chat::cipher::decrypt::MessageView;
use eunoe_chat::inventory::{Duty, Lookup, Value};
use eunoe_chat::messaging::{MaybeErased, PartContent};
use eunoe_chat::storage::content::{Naming, json_strings};
use eunoe_proto::record::Details;

fn is_scanned(value: Value) -> bool {
    value.duties().lookup == Duty::By(Lookup::Contains)
}

/// Returns the texts of a message that a person reads: its text parts and the names of its attachments.
pub(crate) fn texts(message: &MessageView) -> impl Iterator<Item = &str> {
    message.parts.iter().filter_map(|part| match &part.content {
        MaybeErased::Ok(PartContent::Text(text) | PartContent::Attachment { name: text, .. }) => {
            Some(text.as_str())
        }
        MaybeErased::Ok(PartContent::Data { .. } | PartContent::Quote(_)) | MaybeErased::Erased => None,
    })
}

/// Calls `found` with each text of a message in which an address is sought, until it returns true.
pub fn any_in_message(message: &MessageView, mut found: impl FnMut(&str) -> bool) -> bool {
    message.parts.iter().any(|part| match &part.content {
        MaybeErased::Ok(content) if content.value().is_some_and(is_scanned) => match content {
            PartContent::Text(text) | PartContent::Attachment { name: text, .. } => found(text),
            PartContent::Data { value, .. } => found(&json_strings(value)),
            PartContent::Quote(_) => false,
        },
        MaybeErased::Ok(_) | MaybeErased::Erased => false,
    })
}

/// Returns the other texts of a conversation in which an address is sought.
pub fn of_details<'a>(naming: &'a Naming, details: &'a Details) -> impl Iterator<Item = &'a str> {
    let Details {
        labels,
        fields,
        title,
        has_only_title: _,
        incarnation: _,
    } = details;
    let fields = fields.iter().flat_map(|(name, value)| [name, value]);
    [
        (Value::Title, &naming.title),
        (Value::Title, title),
        (Value::ExternalRef, &naming.external_ref),
    ]
    .into_iter()
    .chain(labels.iter().map(|it| (Value::Label, it)))
    .chain(fields.map(|it| (Value::Field, it)))
    .filter_map(|(value, text)| is_scanned(value).then_some(text.as_str()))
}
