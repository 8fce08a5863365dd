//! Queries of a desk.

use eunoe_types::{ConversationId, DecodeError, Fault, Kid, TimeMs, limits};

use super::listing::{IndexRow, activity_key, change_key};
use super::row::DeskRow;
use crate::data::queries::Query;
use crate::state_view::decoded;
use crate::{Row, ScanRange, StateView, table};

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
        decoded(view, &IndexRow::KEY, IndexRow::decode)
    }
}

/// A conversation in the activity index. Ordered by activity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Activity {
    /// See [`HeadRow::activity`](crate::data::HeadRow::activity).
    pub time: TimeMs,
    /// Its id.
    pub id: ConversationId,
    /// When it was created. No message is older.
    pub created: TimeMs,
}

/// Asks for the conversations of a tenant or an agent, newest activity first.
pub struct ActivityBefore {
    /// The key of the tenant or agent.
    pub owner: Kid,
    /// The last conversation of the previous page.
    pub before: Option<(TimeMs, ConversationId)>,
    /// Maximum conversations.
    pub rows: usize,
}

fn scan(
    view: &dyn StateView,
    from: &[u8],
    to: &[u8],
    backward: bool,
    rows: usize,
) -> Result<Vec<Row>, Fault> {
    view.scan(&ScanRange {
        from,
        to,
        backward,
        rows_max: rows.min(limits::PAGE_MAX),
        bytes_max: limits::PAGE_BYTES_MAX,
    })
}

/// Parses an activity row into its owner and conversation.
pub(super) fn activity(key: &[u8], value: &[u8]) -> Result<(Kid, Activity), DecodeError> {
    let parts = key.get(1..).and_then(|rest| {
        let (owner, rest) = rest.split_first_chunk()?;
        let (time, id) = rest.split_first_chunk()?;
        let activity = Activity {
            time: TimeMs(u64::from_be_bytes(*time)),
            id: ConversationId(id.try_into().ok()?),
            created: TimeMs(u64::from_be_bytes(value.try_into().ok()?)),
        };
        Some((Kid(*owner), activity))
    });
    parts.ok_or(DecodeError::Truncated)
}

impl Query for ActivityBefore {
    type Answer = Vec<Activity>;

    fn run(&self, view: &dyn StateView) -> Result<Vec<Activity>, Fault> {
        let from = table::key(table::ACTIVITY, &[self.owner.as_bytes()]);
        let to = self.before.map_or_else(
            || table::after_prefix(&from),
            |(time, id)| activity_key(&self.owner, time, &id),
        );
        let rows = scan(view, &from, &to, true, self.rows)?;
        rows.iter()
            .map(|(key, value)| Ok(activity(key, value)?.1))
            .collect()
    }
}

/// Asks for a tenant's conversations whose last change has a number above `after`, in the order of those
/// numbers.
pub struct ChangesAfter {
    /// The tenant's key.
    pub tenant: Kid,
    /// The number of a change in this group.
    pub after: u64,
    /// Maximum conversations.
    pub rows: usize,
}

/// Parses a change row into its number and conversation.
pub(super) fn change(key: &[u8], value: &[u8]) -> Result<(u64, ConversationId), DecodeError> {
    let parts = key.last_chunk().zip(value.try_into().ok());
    parts
        .map(|(number, id)| (u64::from_be_bytes(*number), ConversationId(id)))
        .ok_or(DecodeError::Truncated)
}

impl Query for ChangesAfter {
    type Answer = Vec<(u64, ConversationId)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let from = change_key(&self.tenant, self.after.saturating_add(1));
        let to = table::after_prefix(&table::key(table::CHANGE, &[self.tenant.as_bytes()]));
        let rows = scan(view, &from, &to, false, self.rows)?;
        rows.iter().map(|(key, value)| Ok(change(key, value)?)).collect()
    }
}
