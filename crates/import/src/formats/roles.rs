//! Assigns roles, an owner and a reference in the formats that may lack them: WhatsApp and CSV.

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::reference::folded;
use eunoe_client::input;
use eunoe_client::types::{ParticipantKind, Profile};

use crate::chat::{Chat, is_visitor};
use crate::place::{Malformed, malformed};
use crate::settings::Settings;
use crate::warnings::fingerprint;

/// From this similarity on, a name may be a misspelling of another.
const SIMILARITY_MIN: f64 = 0.7;

/// What a whole file shows about the authors that `--agent` and `--visitor` name.
#[derive(Default)]
pub(crate) struct Authors {
    has_agent: bool,
    first_visitor: Option<String>,
    has_several_visitors: bool,
    has_named_visitor: bool,
}

impl Authors {
    pub(crate) fn add(&mut self, chat: &Chat, settings: &Settings) {
        for who in chat
            .turns
            .iter()
            .filter(|_| chat.lacks_roles)
            .map(|turn| &turn.author)
        {
            self.has_agent |= who.kind() == ParticipantKind::Agent;
            if is_visitor(who) {
                let first = self.first_visitor.get_or_insert_with(|| who.subject.clone());
                self.has_several_visitors |= *first != who.subject;
                self.has_named_visitor |= is_among(&who.subject, &settings.options.visitors);
            }
        }
    }

    /// Refuses options that would make an agent a visitor. A customer who got no answer is the only author.
    pub(crate) fn check(&self, settings: &Settings) -> Result<(), Failure> {
        let options = &settings.options;
        let Some(first) = self
            .first_visitor
            .as_deref()
            .filter(|_| !options.agents.is_empty())
        else {
            return Ok(());
        };
        let may_be_agent =
            !self.has_named_visitor && options.agents.iter().any(|agent| resembles(agent, first));
        if !self.has_agent && (self.has_several_visitors || may_be_agent) {
            return Err(Failure::usage(
                "--agent names no author: spell the name as the file does, or omit --agent so that all authors own \
                 their own messages",
            ));
        }
        if !options.visitors.is_empty() && !self.has_named_visitor {
            return Err(Failure::usage(
                "--visitor names no author who is not an agent: spell the name as the file does",
            ));
        }
        Ok(())
    }
}

/// Replaces the spaces and hyphens that keep a phone number on one line with those that people type.
pub(crate) fn typed(name: &str) -> String {
    name.replace(['\u{a0}', '\u{202f}'], " ")
        .replace(['\u{2010}', '\u{2011}'], "-")
}

/// Returns whether one of the names of an option is this author's.
pub(super) fn is_among(author: &str, names: &[String]) -> bool {
    names
        .iter()
        .any(|name| folded(&typed(name)) == folded(&typed(author)))
}

fn resembles(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|name| folded(name).replace(|c: char| !c.is_alphanumeric(), ""));
    one.contains(&other)
        || other.contains(&one)
        || strsim::normalized_damerau_levenshtein(&one, &other) >= SIMILARITY_MIN
}

/// Makes the author who is served the owner of a support conversation without roles. The agents' messages are
/// erased only with the owner, so a doubt is an error.
pub(crate) fn settle_owner(chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    if !chat.lacks_roles || chat.profile != Profile::Support {
        return Ok(());
    }
    let visitors = Vec::from_iter(chat.people().into_iter().filter(|who| is_visitor(who)));
    let named = &settings.options.visitors;
    let owner = match visitors.as_slice() {
        [] => {
            chat.warn(
                "author",
                "is an agent in every message, so the owner is derived from the conversation's reference",
            );
            return Ok(());
        }
        [only] => Some(only),
        several => named.iter().find_map(|name| {
            let name = std::slice::from_ref(name);
            several.iter().find(|who| is_among(&who.subject, name))
        }),
    };
    let owner = owner.ok_or_else(|| {
        let problem = format!(
            "--agent leaves {} authors who could own the conversation: name the other agents with --agent, or the \
             customer with --visitor",
            visitors.len()
        );
        malformed("author", problem)
    })?;
    chat.participants = vec![input::participant(
        ParticipantKind::Visitor,
        owner.subject.clone(),
    )];
    Ok(())
}

/// Returns the role of an author in a file without roles, and sets the conversation's profile. Without
/// `--agent`, no author is known to be the one served, so each author owns their own messages.
pub(super) fn of(author: &str, chat: &mut Chat, settings: &Settings) -> ParticipantKind {
    let agents = &settings.options.agents;
    chat.lacks_roles = true;
    if agents.is_empty() {
        chat.profile = Profile::Peer;
        chat.warn(
            "author",
            "has no role, so the conversation has the profile PEER; --agent names the agents",
        );
    }
    if is_among(author, agents) {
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
