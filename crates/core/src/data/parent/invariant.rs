//! The invariant of the index of replies and annotations.

use eunoe_types::{ConversationId, Seq};

use super::row::{ChildEntry, Parent};
use crate::StateView;
use crate::data::message_ids;
use crate::data::row::{HeadRow, MessageRow};
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, related_row, row_exists};

/// Returns the entry that a message must have.
fn entry_of(
    view: &dyn StateView,
    conversation: ConversationId,
    child: Seq,
    parent: Parent,
) -> Result<Option<ChildEntry>, Unchecked> {
    let Some(head) = related_row(view, &HeadRow::key(&conversation), HeadRow::decode)? else {
        return Ok(None);
    };
    let found = message_ids::find::<Unchecked>(view, &conversation, &head, &parent.id)?;
    Ok(found.filter(|seq| *seq < child).map(|seq| ChildEntry {
        conversation,
        parent: seq,
        kind: parent.kind,
        child,
    }))
}

/// Checks that a message is listed under its parent.
pub(in crate::data) fn check_child(
    pass: &mut Pass,
    view: &dyn StateView,
    conversation: ConversationId,
    child: Seq,
    parent: Parent,
) -> Result<(), Unchecked> {
    let entry = entry_of(view, conversation, child, parent)?;
    let is_listed = entry.map_or(Ok(false), |entry| row_exists(view, &entry.key()))?;
    pass.expect(is_listed, Rule::ChildrenListed);
    Ok(())
}

/// Checks that an entry is the one of its message.
pub(in crate::data) fn check_entry(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
) -> Result<(), Unchecked> {
    let ChildEntry {
        conversation, child, ..
    } = ChildEntry::read(key)?;
    let row = related_row(view, &MessageRow::key(&conversation, child), MessageRow::decode)?;
    let own = match row.and_then(|row| row.parent) {
        Some(parent) => entry_of(view, conversation, child, parent)?,
        None => None,
    };
    pass.expect(own.is_some_and(|own| own.key() == key), Rule::ChildrenListed);
    Ok(())
}
