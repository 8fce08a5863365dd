//! Invariants of a desk's rows.

use eunoe_types::{ConversationId, Kid};

use super::activity::activity;
use super::changes::change;
use super::journal::{JournalRow, named_by, order_key, with_lag};
use super::listing::{IndexRow, Listing, change_key};
use super::row::DeskRow;
use crate::data::row::HeadRow;
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};
use crate::{StateView, table};

/// Checks one row of the tables from `DESK` to `CHANGE`, or of the journal.
pub(in crate::data) fn check_row(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let head = |id: &ConversationId| related_row(view, &HeadRow::key(id), HeadRow::decode);
    let listing = |id: &ConversationId| related_row(view, &Listing::key(id), Listing::decode);
    let index = || related_row(view, &IndexRow::KEY, IndexRow::decode);
    match key.first().copied().unwrap_or_default() {
        table::DESK => {
            let desk = DeskRow::decode(value)?;
            let is_in_range = head(&ConversationId(part(key, 0)?))?.is_some_and(|head| {
                desk.notes.last().is_none_or(|seq| *seq <= head.last_seq)
                    && desk
                        .removed
                        .iter()
                        .chain(&desk.assignee)
                        .all(|number| *number < head.participants)
            });
            pass.expect(is_in_range, Rule::NumbersInRange);
        }
        table::INDEX => drop(IndexRow::decode(value)?),
        table::LISTING => {
            let id = ConversationId(part(key, 0)?);
            let row = Listing::decode(value)?;
            let has_journal = index()?.is_some_and(|index| index.has_journal());
            let latest = if has_journal { with_lag(row.time) } else { row.time };
            let mut is_listed = head(&id)?.is_some_and(|head| (row.time..=latest).contains(&head.activity()));
            for key in row
                .activity_keys(&id)
                .chain([change_key(&row.tenant, row.change)])
            {
                is_listed &= row_exists(view, &key)?;
            }
            pass.expect(is_listed, Rule::ActivityListed);
        }
        table::ACTIVITY => {
            let id = activity(key, value)?.1.id;
            let is_current = listing(&id)?.is_some_and(|row| row.activity_keys(&id).any(|own| own == key));
            pass.expect(is_current, Rule::ActivityListed);
        }
        table::CHANGE => {
            let (number, id) = change(key, value)?;
            let tenant = Kid(part(key, 0)?);
            pass.expect(
                listing(&id)?.is_some_and(|row| (row.tenant, row.change) == (tenant, number)),
                Rule::ActivityListed,
            );
        }
        table::MESSAGE_JOURNAL => {
            let row = JournalRow::decode(key, value)?;
            let is_counted = index()?.is_some_and(|index| index.has_journal() && row.last <= index.changes);
            let is_bounded = row.entries().all(|(_, entry)| entry.time <= row.newest());
            let is_ordered = row_exists(view, &order_key(row.last))?;
            pass.expect(is_counted && is_bounded && is_ordered, Rule::ActivityListed);
        }
        table::JOURNAL_ORDER => {
            let key = named_by(key, value);
            pass.expect(row_exists(view, &key)?, Rule::ActivityListed);
        }
        _ => return Err(Unchecked::Malformed),
    }
    Ok(())
}
