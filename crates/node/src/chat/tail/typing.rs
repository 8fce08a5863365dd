//! Typing notices are relayed to the tails on all nodes. They are never stored, and delivery is best effort.

use std::sync::Arc;

use eunoe_core::control;
use eunoe_core::data::{self, DeskOf, Query as _};
use eunoe_types::{ConversationId, Fault, TenantId};

use crate::api_error::{ApiError, ApiResult};
use crate::chat::cache::conversation_not_found;
use crate::chat::{Edge, Person, Reader, TypingNotice};

impl Edge {
    /// Notifies a conversation's tails that a participant is typing or has stopped. To a caller who is not a
    /// participant, the conversation appears not to exist.
    pub async fn typing(
        &self,
        tenant: &TenantId,
        id: &ConversationId,
        reader: &Reader,
        person: &Person,
        active: bool,
    ) -> ApiResult<()> {
        self.inner.quota.take(tenant, 1)?;
        let tenant = self.known_tenant(tenant).await?;
        self.conversation(&tenant, id, "conversation_id").await?;
        let kid = self.find_subject(&tenant, &person.subject)?;
        let number = match kid {
            Some(kid) => {
                let group = self.inner.groups.of(id);
                let find = || {
                    group.with_view(|view| {
                        let removed = DeskOf(*id).run(view)?.removed;
                        Ok::<_, Fault>(
                            data::participant_number(view, id, &kid)?.filter(|it| !removed.contains(it)),
                        )
                    })
                };
                match find()?? {
                    Some(number) => Some(number),
                    None => {
                        self.barrier_of(group).await?;
                        find()??
                    }
                }
            }
            None => None,
        };
        let participant = number.ok_or_else(|| match reader {
            Reader::Tenant => {
                ApiError::invalid("participant.subject", "must be a participant of the conversation")
            }
            // Return exactly the same error as for a conversation that does not exist.
            Reader::Participant(_) | Reader::Visitor(_) => conversation_not_found("conversation_id"),
        })?;
        self.relay(id, TypingNotice { participant, active })
    }

    fn relay(&self, id: &ConversationId, notice: TypingNotice) -> ApiResult<()> {
        self.inner.hub.typing(id, notice);
        let here = self.inner.groups.control().node_id();
        let nodes = self.inner.groups.control().with_view(control::admitted)??;
        for node in nodes.into_iter().filter(|node| *node != here) {
            // Drop the notice if no permit is available: delivery is best effort.
            let Ok(permit) = Arc::clone(&self.inner.relays).try_acquire_owned() else {
                break;
            };
            let (peers, id) = (self.inner.peers.clone(), *id);
            tokio::spawn(async move {
                let _best_effort = peers
                    .relay_typing(node, id, notice.participant, notice.active)
                    .await;
                drop(permit);
            });
        }
        Ok(())
    }
}
