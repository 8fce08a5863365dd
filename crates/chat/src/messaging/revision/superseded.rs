//! Finds what a redaction takes with it: a message's annotations, or the values that an annotation has replaced. A
//! redacted annotation has no name any more, so the one before it would count again.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{MessageSeq, Viewer};
use eunoe_core::data::{Page, RevisionState};
use eunoe_types::MessageId;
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
    /// Returns the annotations that end with a message, oldest first.
    pub(super) async fn dependents_of(
        &self,
        id: &ConversationId,
        target: &EditTarget,
    ) -> ApiResult<Vec<Seq>> {
        let Some(parent) = target.row.parent.filter(|_| target.row.is_annotation()) else {
            let pages = self.annotations_on(id, target.row.id, target.seq).await?;
            let rows = pages.iter().flat_map(|page| &page.messages);
            let kept = rows.filter(|(_, row)| !matches!(row.revision_state, RevisionState::Redacted { .. }));
            return Ok(kept.map(|(seq, _)| *seq).collect());
        };
        let after = self.context.groups.of(id).ask(MessageSeq(*id, parent.id)).await?;
        let mut values = Vec::new();
        for page in self
            .annotations_on(id, parent.id, after.unwrap_or(Seq(0)))
            .await?
        {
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

    async fn annotations_on(
        &self,
        id: &ConversationId,
        parent: MessageId,
        mut after: Seq,
    ) -> ApiResult<Vec<Page>> {
        let mut pages = Vec::new();
        loop {
            let mut page = scan::messages_after(&self.context.groups, id, Viewer::TENANT, after).await?;
            let Some((last, _)) = page.messages.last() else {
                return Ok(pages);
            };
            after = *last;
            page.retain(usize::MAX, |row| {
                row.is_annotation() && row.parent.is_some_and(|it| it.id == parent)
            });
            if !page.messages.is_empty() {
                pages.push(page);
            }
            tokio::task::coop::consume_budget().await;
        }
    }
}
