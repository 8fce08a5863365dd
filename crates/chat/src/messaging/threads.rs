//! Pages of roots or of one thread. Annotations pass the policy check and the ledger like any message, and are then
//! reduced to the current ones. Nothing is stored for that, so a total falls when an annotator is erased.

use std::collections::HashSet;
use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{Children, MessagesFrom, ThreadFrom};
use eunoe_types::{MessageId, Seq};

use super::read::Listed;
use super::{ChatService, page_size};
use crate::cipher::decrypt::{ChildrenView, MessageView};
use crate::gate::permitted_read::PermittedRead;
use crate::ledger::buffer::Visit;

/// Which messages a page has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PageView {
    /// Those without a parent.
    Roots,
    /// The replies to this one.
    RepliesTo(MessageId),
}

/// Identifies an author. A reference that was reused during a cancelled erasure has two numbers.
#[derive(PartialEq, Eq, Hash)]
pub(super) enum Annotator {
    Reference(String),
    Number(u32),
}

impl Annotator {
    pub(super) fn of(message: &MessageView, number: u32) -> Self {
        message
            .author
            .subject
            .clone()
            .ok()
            .map_or(Self::Number(number), Self::Reference)
    }
}

/// Keeps the newest readable annotation of each author, name and privacy, unless it takes the name back. They come
/// newest first and with their authors' numbers, because a reference may be withheld.
fn current(annotations: impl Iterator<Item = (MessageView, u32)>) -> Vec<MessageView> {
    let mut seen = HashSet::new();
    let mut kept = Vec::from_iter(annotations.filter_map(|(message, author)| {
        let annotation = message.annotation()?;
        let is_newest = seen.insert((
            Annotator::of(&message, author),
            message.is_private,
            annotation.name,
        ));
        (is_newest && !annotation.value.is_empty()).then_some(message)
    }));
    kept.reverse();
    kept
}

/// Moves the annotations that follow each listed message into it.
fn fold(children: &[Children], mut all: impl Iterator<Item = (MessageView, u32)>) -> Vec<MessageView> {
    let with_children = |it: &Children| {
        let (message, _) = all.next()?;
        let children = Some(Box::new(ChildrenView {
            replies: it.replies,
            annotations: current(all.by_ref().take(it.annotations)),
            has_more_annotations: it.has_more_annotations,
        }));
        Some(MessageView { children, ..message })
    };
    children.iter().map_while(with_children).collect()
}

impl ChatService {
    /// Reads a page of a view.
    pub(super) async fn list_view(
        &self,
        read: &PermittedRead,
        visit: Option<&Arc<Visit>>,
        page: MessagesFrom,
        view: PageView,
    ) -> ApiResult<Listed> {
        let group = self.context.groups.of(&page.id);
        let backward = page.backward;
        let root = match view {
            PageView::Roots => None,
            PageView::RepliesTo(root) => Some(root),
        };
        let found = group.ask(ThreadFrom { page, root }).await?;
        let found =
            found.ok_or_else(|| ApiError::not_found("replies_to", "no such message in this conversation"))?;
        let authors = Vec::from_iter(found.page.messages.iter().map(|(_, row)| row.participant));
        let served = self.serve_page(read, visit, found.page)?;
        let mut messages = fold(&found.children, served.into_iter().zip(authors));
        let next = page_size::truncate(&mut messages).or(found.next);
        Ok(Listed {
            messages,
            next,
            // The page has accounted for the other messages up to there.
            newest: match backward {
                true => found.range.1,
                false => next.map_or(found.head, |next| Seq(next.0 - 1)),
            },
            head: found.head,
            revisions: found.revisions,
        })
    }
}
