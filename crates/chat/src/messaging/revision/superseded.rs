//! Finds the values that an annotation has replaced. A redacted annotation has no name any more, so the one before it
//! would count again.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{MessageSeq, Viewer};
use eunoe_types::{ConversationId, Seq};

use super::target::EditTarget;
use crate::gate::permitted::Permitted;
use crate::messaging::ChatService;
use crate::messaging::threads::Annotator;
use crate::storage::scan;

/// One annotation on a message.
struct Value {
    seq: Seq,
    /// Its author, its name, and whether it is private.
    slot: (Annotator, String, bool),
}

impl ChatService {
    /// Returns the annotations that a message supersedes, oldest first. There are none unless it is a current value.
    pub(super) async fn superseded_by(
        &self,
        id: &ConversationId,
        target: &EditTarget,
    ) -> ApiResult<Vec<Seq>> {
        let Some(parent) = target.row.parent.filter(|_| target.row.is_annotation()) else {
            return Ok(Vec::new());
        };
        let groups = &self.context.groups;
        let mut after = groups
            .of(id)
            .ask(MessageSeq(*id, parent.id))
            .await?
            .unwrap_or(Seq(0));
        let mut values = Vec::new();
        loop {
            let mut page = scan::messages_after(groups, id, Viewer::TENANT, after).await?;
            let Some((last, _)) = page.messages.last() else {
                break;
            };
            after = *last;
            page.retain(usize::MAX, |row| row.parent == Some(parent));
            let authors = Vec::from_iter(page.messages.iter().map(|(_, row)| row.participant));
            let messages = self.cipher.decrypt_page(id, &Permitted::for_write(page.into()))?;
            for (message, author) in messages.into_iter().zip(authors) {
                values.extend(message.annotation().map(|annotation| Value {
                    seq: message.seq,
                    slot: (
                        Annotator::of(&message, author),
                        annotation.name,
                        message.is_private,
                    ),
                }));
            }
            tokio::task::coop::consume_budget().await;
        }
        let Some(own) = values.iter().find(|it| it.seq == target.seq) else {
            return Ok(Vec::new());
        };
        let mut seqs = Vec::from_iter(values.iter().filter(|it| it.slot == own.slot).map(|it| it.seq));
        Ok(match seqs.pop() == Some(target.seq) {
            true => seqs,
            false => Vec::new(),
        })
    }
}
