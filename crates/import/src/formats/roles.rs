//! Assigns roles and a reference in the formats that may have neither: WhatsApp and CSV.

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::reference::folded;
use eunoe_client::types::{ParticipantKind, Profile};

use crate::chat::Chat;
use crate::settings::Settings;
use crate::warnings::fingerprint;

/// Returns the role of an author in a file without roles, and sets the conversation's profile. Without
/// `--agent`, no author is known to be the one served, so each author owns their own messages.
pub(super) fn of(author: &str, chat: &mut Chat, settings: &Settings) -> ParticipantKind {
    let agents = &settings.options.agents;
    if agents.is_empty() {
        chat.profile = Profile::Peer;
        chat.warn(
            "author",
            "has no role, so the conversation has the profile PEER; --agent names the agents",
        );
    }
    if agents.iter().any(|agent| folded(agent) == folded(author)) {
        ParticipantKind::Agent
    } else {
        ParticipantKind::Visitor
    }
}

/// Returns the reference of a file's only conversation. A later export of it starts with the same message,
/// whereas the file's name may be that of every other export.
pub(super) fn reference(prefix: &str, first_message: &str, settings: &Settings) -> String {
    let derived = || format!("{prefix}/{}", hex(&fingerprint(first_message)));
    settings.options.external_ref.clone().unwrap_or_else(derived)
}
