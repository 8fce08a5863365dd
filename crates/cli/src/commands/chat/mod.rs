//! Commands on conversations and their messages.

pub(crate) mod append;
pub(crate) mod args;
pub(crate) mod attach;
pub(crate) mod conversation;
mod desk;
pub(crate) mod inbox;
pub(crate) mod read;
pub(crate) mod revise;
pub(crate) mod search;
mod show;
pub(crate) mod tail;

use eunoe_cli_common::options::ConversationSelector;
use eunoe_client::input;
use eunoe_client::types::{ConversationName, ParticipantKind};

use args::AuthorRole;

/// Converts the command line's selector to the API's conversation name.
pub(crate) fn name_of(which: ConversationSelector) -> ConversationName {
    match (which.id, which.r#ref) {
        (Some(id), _) => input::by_id(id),
        (None, reference) => input::by_ref(reference.unwrap_or_default()),
    }
}

fn kind_of(writer: AuthorRole) -> ParticipantKind {
    match writer {
        AuthorRole::Visitor => ParticipantKind::Visitor,
        AuthorRole::Agent => ParticipantKind::Agent,
        AuthorRole::Bot => ParticipantKind::Bot,
    }
}
