//! Lists a tenant's conversations by their last change.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use eunoe_types::{ConversationId, DecodeError, Fault, Kid, limits};

use super::journal::{self, Journal};
use super::listing::{Listing, change_key};
use super::query::IndexQuery;
use crate::{ScanRange, StateView, table};

/// Asks for a tenant's conversations whose last change has a number above `after`, in the order of those
/// numbers. One with several journalled changes may be listed under an earlier one, and again on a later page.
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

impl IndexQuery for ChangesAfter {
    type Rows = Vec<(u64, ConversationId)>;

    fn read(&self, view: &dyn StateView, journal: Option<Journal>) -> Result<Self::Rows, Fault> {
        let wanted = self.rows.min(limits::PAGE_MAX);
        let rows = view.scan(&ScanRange {
            from: &change_key(&self.tenant, self.after.saturating_add(1)),
            to: &table::after_prefix(&table::key(table::CHANGE, &[self.tenant.as_bytes()])),
            backward: false,
            rows_max: wanted,
            bytes_max: limits::PAGE_BYTES_MAX,
        })?;
        let listed = rows.iter().map(|(key, value)| change(key, value));
        let mut changes = listed.collect::<Result<Vec<_>, _>>()?;
        let Some(journal) = journal else {
            return Ok(changes);
        };
        // The latest number that was found for each conversation.
        let mut journalled = BTreeMap::new();
        // The number under which each is listed, unless it was purged.
        let mut listed_as = BTreeMap::new();
        journal::visit_after(view, journal, &self.tenant, self.after, |row| {
            for (number, entry) in row.entries().filter(|(number, _)| *number > self.after) {
                if changes.partition_point(|(listed, _)| *listed < number) + journalled.len() >= wanted {
                    return Ok(false);
                }
                let listed = match listed_as.entry(entry.id) {
                    Entry::Occupied(known) => *known.get(),
                    Entry::Vacant(unknown) => {
                        *unknown.insert(Listing::read(view, &entry.id)?.map(|it| it.change))
                    }
                };
                if listed.is_some_and(|listed| listed < number) {
                    journalled.insert(entry.id, number);
                }
            }
            Ok(true)
        })?;
        changes.extend(journalled.into_iter().map(|(id, number)| (number, id)));
        changes.sort_unstable();
        changes.truncate(wanted);
        Ok(changes)
    }
}
