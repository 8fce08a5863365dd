//! Calls that edit or redact a message.

use eunoe_chat::call::caller;
use eunoe_chat::messaging::{ConversationName, EditInput, MessageRef};
use eunoe_core::data::RedactionReason;

use super::ledger::KnownChat;
use super::names;
use super::request::Caller;
use crate::history::{Edit, Edited, Node, Operation, Outcome, Reply, Seq};
use crate::world::calls::boxed;
use crate::world::coverage::Event;

impl Caller {
    /// Replaces a message's content.
    pub(crate) async fn edit(&self, node: Node, chat: &KnownChat, edit: Edit) -> Outcome {
        let call = self
            .ledger
            .start(self.client, node, Operation::Edit(edit.clone()));
        let input = EditInput {
            request_id: Some(names::request(edit.request)),
            author: names::person(edit.author),
            parts: vec![names::part(edit.text, &edit.about)],
            drops_about: true,
            expected_edits: None,
        };
        let tenant = names::tenant(chat.create.tenant);
        let name = ConversationName::Id(chat.id);
        let message = MessageRef::Seq(eunoe_types::Seq(edit.seq));
        let result = self
            .call_services(node, move |services| {
                boxed(async move {
                    services
                        .chat
                        .edit(
                            &tenant,
                            &caller::Caller::PLATFORM,
                            &name,
                            &message,
                            names::PURPOSE,
                            &input,
                        )
                        .await
                })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok(edited))) => {
                self.net.count(Event::Edited);
                Outcome::Ok(Reply::Edited(Edited {
                    number: edited.number,
                    replayed: edited.replayed,
                }))
            }
            other => self.outcome(other),
        };
        self.ledger.end(call, outcome.clone());
        outcome
    }

    /// Removes a message's content.
    pub(crate) async fn redact(&self, node: Node, chat: &KnownChat, seq: Seq) -> Outcome {
        let call = self
            .ledger
            .start(self.client, node, Operation::Redact(chat.create.chat, seq));
        let tenant = names::tenant(chat.create.tenant);
        let name = ConversationName::Id(chat.id);
        let message = MessageRef::Seq(eunoe_types::Seq(seq));
        let result = self
            .call_services(node, move |services| {
                boxed(async move {
                    let reason = RedactionReason::Withdrawn;
                    services
                        .chat
                        .redact(
                            &tenant,
                            &caller::Caller::PLATFORM,
                            &name,
                            &message,
                            names::PURPOSE,
                            reason,
                        )
                        .await
                })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok(_))) => {
                self.net.count(Event::Redacted);
                Outcome::Ok(Reply::Redacted)
            }
            other => self.outcome(other),
        };
        self.ledger.end(call, outcome.clone());
        outcome
    }
}
