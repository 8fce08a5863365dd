//! Reports how many conversations a command found of a person. With none, the reference is probably wrong, and the
//! command would otherwise look as if it had answered the person's request.

use eunoe_cli_common::output::{self, Output, counted};

/// Warns if no conversation was found.
pub(super) fn warn_if_none(format: Output, conversations: Option<u64>) {
    if conversations == Some(0) {
        let warning = "0 conversations were found under this reference; if the person has chatted, their chats are \
                       stored under another one, which the chat platform knows";
        output::warn(format, warning);
    }
}

/// Describes the number of conversations, which a repeated request does not know.
pub(super) fn text(conversations: Option<u64>) -> String {
    conversations.map_or_else(
        || "the number of conversations is unknown".to_owned(),
        |count| format!("found {}", counted(count, "conversation")),
    )
}
