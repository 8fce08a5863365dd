//! Queries that list a group's conversations.

use eunoe_types::{ConversationId, Fault, Kid, RetentionClass, Seq, TimeMs, limits};

use super::Query;
use crate::StateView;
use crate::data::desk::row::DeskRow;
use crate::data::purge_row::ClosedConversation;
use crate::data::query;
use crate::data::row::ConversationRow;

/// Asks for the ids of the conversations that a key takes part in or owns parts of, in ascending order.
pub struct ConversationIdsOf {
    /// The key of a subject, a purpose or a day.
    pub kid: Kid,
    /// The last of the previous page.
    pub after: Option<ConversationId>,
    /// Maximum rows.
    pub rows: usize,
}

impl Query for ConversationIdsOf {
    type Answer = Vec<ConversationId>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::conversations_of(
            view,
            &self.kid,
            self.after.as_ref(),
            self.rows.min(limits::PAGE_MAX),
        )
    }
}

/// Like [`ConversationIdsOf`], with the immutable part of each conversation.
pub struct ConversationsOf {
    /// The key of a subject, a purpose or a day.
    pub kid: Kid,
    /// The last of the previous page.
    pub after: Option<ConversationId>,
    /// Maximum rows.
    pub rows: usize,
}

impl Query for ConversationsOf {
    type Answer = Vec<(ConversationId, ConversationRow)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let ids = query::conversations_of(
            view,
            &self.kid,
            self.after.as_ref(),
            self.rows.min(limits::PAGE_MAX),
        )?;
        let with_row = |id| {
            let row = query::conversation(view, &id)?;
            Ok((
                id,
                row.ok_or_else(|| Fault::broken("a key refers to a missing conversation"))?,
            ))
        };
        ids.into_iter().map(with_row).collect()
    }
}

/// Like [`ConversationIdsOf`], with the activity of each conversation.
pub struct ActivityOf {
    /// The key of a subject.
    pub kid: Kid,
    /// The last of the previous page.
    pub after: Option<ConversationId>,
    /// Maximum rows.
    pub rows: usize,
    /// Whether private notes do not count.
    pub hides_notes: bool,
}

impl Query for ActivityOf {
    type Answer = Vec<(TimeMs, ConversationId)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let ids = query::conversations_of(
            view,
            &self.kid,
            self.after.as_ref(),
            self.rows.min(limits::PAGE_MAX),
        )?;
        ids.into_iter()
            .map(|id| Ok((self.time(view, &id)?, id)))
            .collect()
    }
}

impl ActivityOf {
    fn time(&self, view: &dyn StateView, id: &ConversationId) -> Result<TimeMs, Fault> {
        let missing = || Fault::broken("a key refers to a missing conversation");
        let head = query::head(view, id)?.ok_or_else(missing)?;
        match self.hides_notes {
            true => DeskRow::read(view, id)?.public_activity(view, id, head.last_seq),
            false => Ok(head.activity()),
        }
    }
}

/// Asks for all conversations with their last sequence numbers, ordered by id.
pub struct HeadsAfter {
    /// The last of the previous page.
    pub after: Option<ConversationId>,
    /// Maximum rows.
    pub rows: usize,
}

impl Query for HeadsAfter {
    type Answer = Vec<(ConversationId, Seq)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::conversation_heads(view, self.after.as_ref(), self.rows.min(limits::PAGE_MAX))
    }
}

/// Asks for the next tenant and retention class that has closed conversations.
pub struct ClosedClassAfter(pub Option<(Kid, RetentionClass)>);

impl Query for ClosedClassAfter {
    type Answer = Option<(Kid, RetentionClass)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::next_closed_class(view, self.0)
    }
}

/// Asks for closed conversations that are not erased, ordered by closing time.
pub struct ClosedAfter {
    /// The tenant's key and the retention class.
    pub class: (Kid, RetentionClass),
    /// The last of the previous page.
    pub after: Option<ClosedConversation>,
    /// Maximum rows.
    pub rows: usize,
}

impl Query for ClosedAfter {
    type Answer = Vec<ClosedConversation>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let (tenant, class) = self.class;
        query::closed(
            view,
            tenant,
            class,
            self.after.as_ref(),
            self.rows.min(limits::PAGE_MAX),
        )
    }
}
