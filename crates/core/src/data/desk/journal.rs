//! The journal of messages, which spares a message the rewriting of the activity index (ADR 0064).
//!
//! A command adds one row for each tenant, with the conversations that only got messages. An old entry is folded into
//! the index, unless its conversation has changed again. Queries merge the journal with the index, so they give the
//! answers of an index that is always current.

use std::collections::BTreeMap;

use eunoe_types::{ConversationId, DecodeError, Fault, Kid, TimeMs};

use super::listing::{IndexRow, Listing};
use super::route::{ListedChange, Route, StaffFilter};
use crate::data::query::head;
use crate::encoding::{List, fields, row};
use crate::{ScanRange, ShardRange, StateView, Txn, table};

/// How long an entry stays in the journal, and the most by which a listing's time is behind its conversation's. Longer
/// would spare more rewrites, and make an inbox read more. Replicas of all releases must agree on these numbers.
const LAG_MAX_MS: u64 = 10 * 60_000;
/// The changes of a group after which an entry is folded even earlier. It bounds what a query reads.
const WINDOW: u64 = 65_536;
/// The changes between two folds. Each fold may handle twice as many entries, so that it catches up.
const FOLD_INTERVAL: u64 = 64;
/// Maximum entries of a row.
const ROW_ENTRIES_MAX: usize = 256;
/// The rows that one scan reads.
const SCAN_ROWS: usize = 32;

/// The state of a group's journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::data) struct Journal {
    /// The latest time of any entry so far.
    newest: TimeMs,
    /// The number of the last change before the last fold.
    folded_at: u64,
    /// The number of the last row that was folded. Scans start after it, so that they pass no deleted rows.
    folded: u64,
}

fields! { Journal { newest, folded_at, folded } }

/// A conversation that got messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) id: ConversationId,
    /// Its activity after them.
    pub(super) time: TimeMs,
    /// As in its listing, so that an agent's inbox passes over the entries of others without a lookup.
    pub(super) staff: StaffFilter,
}

fields! { Entry { id, time, staff } }

impl Entry {
    /// Returns the conversation's listing, unless the conversation was purged or has changed since the change `number`.
    pub(super) fn listing_if_last(
        &self,
        view: &dyn StateView,
        number: u64,
    ) -> Result<Option<Listing>, Fault> {
        if head(view, &self.id)?.is_none_or(|head| head.activity() != self.time) {
            return Ok(None);
        }
        Ok(Listing::read(view, &self.id)?.filter(|listing| listing.change < number))
    }
}

/// Returns the latest time that something dated `time` can stand for.
pub(super) fn with_lag(time: TimeMs) -> TimeMs {
    TimeMs(time.0.saturating_add(LAG_MAX_MS))
}

/// The value of a row.
struct Stored {
    /// No entry of this or a later row is more than the lag before this.
    newest_before: TimeMs,
    /// No entry of this or an earlier row is later.
    newest: TimeMs,
    entries: Vec<Entry>,
}

row! { Stored { newest_before, newest, entries: List(ROW_ENTRIES_MAX) } }

/// Consecutive changes of one tenant.
pub(super) struct JournalRow {
    pub(super) tenant: Kid,
    /// The number of the last entry.
    pub(super) last: u64,
    stored: Stored,
}

fn key(tenant: &Kid, last: u64) -> Vec<u8> {
    table::key(table::MESSAGE_JOURNAL, &[tenant.as_bytes(), &last.to_be_bytes()])
}

pub(super) fn order_key(last: u64) -> Vec<u8> {
    table::key(table::JOURNAL_ORDER, &[&last.to_be_bytes()])
}

/// Returns the key of the journal's row that a row of its order names.
pub(super) fn named_by(order_key: &[u8], tenant: &[u8]) -> Vec<u8> {
    table::key(
        table::MESSAGE_JOURNAL,
        &[tenant, order_key.get(1..).unwrap_or_default()],
    )
}

impl JournalRow {
    pub(super) fn decode(key: &[u8], value: &[u8]) -> Result<Self, DecodeError> {
        let parts = key.get(1..).and_then(<[u8]>::split_first_chunk);
        let (tenant, last) = parts.ok_or(DecodeError::Truncated)?;
        let row = Self {
            tenant: Kid(*tenant),
            last: u64::from_be_bytes(last.try_into().map_err(|_| DecodeError::Truncated)?),
            stored: Stored::decode(value)?,
        };
        let is_valid = (1..=row.last).contains(&(row.stored.entries.len() as u64));
        is_valid.then_some(row).ok_or(DecodeError::Range)
    }

    /// No entry of this or an earlier row is later.
    pub(super) fn newest(&self) -> TimeMs {
        self.stored.newest
    }

    /// Its entries with their numbers, the oldest first.
    pub(super) fn entries(&self) -> impl DoubleEndedIterator<Item = (u64, &Entry)> {
        let before = self.last - self.stored.entries.len() as u64;
        let entries = self.stored.entries.iter().enumerate();
        entries.map(move |(at, entry)| (before + 1 + at as u64, entry))
    }
}

fn scan(view: &dyn StateView, from: &[u8], to: &[u8], backward: bool) -> Result<Vec<JournalRow>, Fault> {
    let rows = view.scan(&ScanRange {
        from,
        to,
        backward,
        rows_max: SCAN_ROWS,
        bytes_max: usize::MAX,
    })?;
    rows.iter()
        .map(|(key, value)| Ok(JournalRow::decode(key, value)?))
        .collect()
}

/// Visits a tenant's rows that end after the change `after`, the oldest first, until `visit` returns false.
pub(super) fn visit_after(
    view: &dyn StateView,
    journal: Journal,
    tenant: &Kid,
    after: u64,
    mut visit: impl FnMut(&JournalRow) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    let mut after = after.max(journal.folded);
    loop {
        let rows = scan(
            view,
            &key(tenant, after.saturating_add(1)),
            &key(tenant, u64::MAX),
            false,
        )?;
        for row in &rows {
            if !visit(row)? {
                return Ok(());
            }
            after = row.last;
        }
        if rows.len() < SCAN_ROWS {
            return Ok(());
        }
    }
}

/// Visits a tenant's rows, the newest first, until `visit` returns false. It visits none if all entries are later than
/// `until`.
pub(super) fn visit_backward(
    view: &dyn StateView,
    journal: Journal,
    tenant: &Kid,
    until: TimeMs,
    mut visit: impl FnMut(&JournalRow) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    let oldest = view.scan(&ScanRange {
        from: &key(tenant, journal.folded.saturating_add(1)),
        to: &key(tenant, u64::MAX),
        backward: false,
        rows_max: 1,
        bytes_max: usize::MAX,
    })?;
    let Some((oldest, value)) = oldest.first() else {
        return Ok(());
    };
    if Stored::decode(value)?.newest_before > with_lag(until) {
        return Ok(());
    }
    let mut before = u64::MAX;
    loop {
        let rows = scan(view, oldest, &key(tenant, before), true)?;
        for row in &rows {
            if !visit(row)? {
                return Ok(());
            }
            before = row.last;
        }
        if rows.len() < SCAN_ROWS {
            return Ok(());
        }
    }
}

/// Starts the journal of a complete index.
pub(in crate::data) fn start(txn: &mut Txn<'_>) -> Result<(), Fault> {
    if let Some(mut index) = IndexRow::read(txn)?.filter(|it| it.is_complete && !it.has_journal()) {
        index.journal = Some(Journal {
            newest: TimeMs(0),
            folded_at: index.changes,
            folded: index.changes,
        });
        txn.put(IndexRow::KEY.to_vec(), index.encode());
    }
    Ok(())
}

impl Journal {
    /// Whether messages up to `time` may be journalled. Queries rely on both limits to stop early.
    pub(super) fn accepts(&self, listing: &Listing, time: TimeMs) -> bool {
        time <= with_lag(listing.time) && self.newest <= with_lag(time)
    }

    /// Adds the entries that it accepted in one command, counts them in `changes`, and notes them in `listed`.
    pub(super) fn add(
        &mut self,
        txn: &mut Txn<'_>,
        changes: &mut u64,
        by_tenant: &BTreeMap<Kid, Vec<(Entry, Route)>>,
        listed: &mut Vec<ListedChange>,
    ) {
        let newest_before = self.newest;
        for (tenant, entries) in by_tenant {
            for entries in entries.chunks(ROW_ENTRIES_MAX) {
                for (entry, route) in entries {
                    *changes += 1;
                    self.newest = self.newest.max(entry.time);
                    listed.push(ListedChange {
                        tenant: *tenant,
                        id: entry.id,
                        number: *changes,
                        route: Some(*route),
                    });
                }
                let stored = Stored {
                    newest_before,
                    newest: self.newest,
                    entries: entries.iter().map(|(entry, _)| *entry).collect(),
                };
                txn.put(key(tenant, *changes), stored.encode());
                txn.put(order_key(*changes), tenant.0.to_vec());
            }
        }
    }

    /// Folds old rows into the index, if that is due.
    pub(super) fn fold(&mut self, txn: &mut Txn<'_>, changes: u64, shards: ShardRange) -> Result<(), Fault> {
        let since = changes - self.folded_at;
        if since < FOLD_INTERVAL {
            return Ok(());
        }
        self.folded_at = changes;
        let mut budget = 2 * since;
        while budget > 0 {
            let order = txn.scan_prefix(&[table::JOURNAL_ORDER], Some(&order_key(self.folded)), SCAN_ROWS)?;
            for (order_key, tenant) in &order {
                let key = named_by(order_key, tenant);
                let value = txn
                    .get(&key)?
                    .ok_or_else(|| Fault::broken("a row of the journal is missing"))?;
                let row = JournalRow::decode(&key, &value)?;
                let is_due = changes - row.last >= WINDOW || self.newest > with_lag(row.newest());
                if !is_due || budget == 0 {
                    return Ok(());
                }
                fold_row(txn, &row, shards)?;
                self.folded = row.last;
                budget = budget.saturating_sub(row.stored.entries.len() as u64);
            }
            if order.len() < SCAN_ROWS {
                break;
            }
        }
        Ok(())
    }
}

/// Both halves of a split keep the journal, and each folds the entries of its own shards.
fn fold_row(txn: &mut Txn<'_>, row: &JournalRow, shards: ShardRange) -> Result<(), Fault> {
    for (number, entry) in row.entries().filter(|(_, it)| shards.contains(it.id.shard())) {
        if let Some(mut listing) = entry.listing_if_last(txn, number)? {
            listing.unlist(txn, &entry.id);
            listing.time = entry.time;
            listing.change = number;
            listing.insert(txn, &entry.id);
        }
    }
    txn.delete(key(&row.tenant, row.last));
    txn.delete(order_key(row.last));
    Ok(())
}
