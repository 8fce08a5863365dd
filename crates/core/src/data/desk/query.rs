//! Queries of a desk.

use eunoe_types::{ConversationId, Fault};

use super::journal::Journal;
use super::listing::IndexRow;
use super::row::DeskRow;
use crate::StateView;
use crate::data::queries::Query;

/// Asks for what a desk has added to a conversation.
pub struct DeskOf(pub ConversationId);

impl Query for DeskOf {
    type Answer = DeskRow;

    fn run(&self, view: &dyn StateView) -> Result<DeskRow, Fault> {
        DeskRow::read(view, &self.0)
    }
}

/// Asks for the progress of the group's index. `None` if it has none.
pub struct IndexStatus;

impl Query for IndexStatus {
    type Answer = Option<IndexRow>;

    fn run(&self, view: &dyn StateView) -> Result<Option<IndexRow>, Fault> {
        IndexRow::read(view)
    }
}

/// A query of the index, which also reads the journal if the group has one.
pub(in crate::data) trait IndexQuery {
    type Rows;

    /// Without a journal, it must read exactly the rows that release 0.3.0 reads.
    fn read(&self, view: &dyn StateView, journal: Option<Journal>) -> Result<Self::Rows, Fault>;
}

pub(in crate::data) fn journal(view: &dyn StateView) -> Result<Option<Journal>, Fault> {
    Ok(IndexRow::read(view)?.and_then(|index| index.journal))
}
