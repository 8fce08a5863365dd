//! Lists conversations by their last activity.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use eunoe_types::{ConversationId, DecodeError, Fault, Kid, TimeMs, limits};

use super::journal::{self, Journal};
use super::listing::{Listing, activity_key};
use super::query::IndexQuery;
use crate::data::query::head;
use crate::{ScanRange, StateView, table};

/// The heads that a query reads in addition to those that it returns, before it reads the journal instead.
const EXTRA_HEADS_MAX: usize = 256;

/// The time of the last journalled message of each conversation, as far as the journal was read.
type Journalled = BTreeMap<ConversationId, TimeMs>;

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

/// The newest conversations that were found so far.
struct Newest {
    found: BTreeSet<Activity>,
    wanted: usize,
}

impl Newest {
    /// Whether enough were found at this place and after it.
    fn has_enough_from(&self, place: (TimeMs, ConversationId)) -> bool {
        self.found.len() == self.wanted && self.found.first().is_none_or(|it| place <= (it.time, it.id))
    }

    fn add(&mut self, activity: Activity) {
        self.found.insert(activity);
        if self.found.len() > self.wanted {
            self.found.pop_first();
        }
    }
}

impl IndexQuery for ActivityBefore {
    type Rows = Vec<Activity>;

    /// A conversation with journalled messages is listed at an earlier time, and its head has the true one. Usually it
    /// suffices to read the heads of all that may be new enough. If those are many, the journal names the newest.
    fn read(&self, view: &dyn StateView, journal: Option<Journal>) -> Result<Vec<Activity>, Fault> {
        let mut listed = self.listed_before(view, self.before)?;
        let Some(journal) = journal else {
            return Ok(listed);
        };
        let mut newest = Newest {
            found: BTreeSet::new(),
            wanted: self.rows.min(limits::PAGE_MAX),
        };
        let mut journalled: Option<Journalled> = None;
        let mut examined = 0;
        'batches: while let Some(last) = listed.last().map(|it| (it.time, it.id)) {
            for row in &listed {
                examined += 1;
                if examined == newest.wanted + EXTRA_HEADS_MAX {
                    journalled = Some(self.add_journalled(view, journal, &row.id, &mut newest)?);
                }
                let latest = match journalled {
                    Some(_) => row.time,
                    None => journal::with_lag(row.time),
                };
                if newest.has_enough_from((latest, row.id)) {
                    break 'batches;
                }
                if journalled
                    .as_ref()
                    .is_some_and(|it| it.get(&row.id) > Some(&row.time))
                {
                    continue;
                }
                let head =
                    head(view, &row.id)?.ok_or_else(|| Fault::broken("a listed conversation has no head"))?;
                let time = head.activity();
                if self.includes(time, row.id) {
                    newest.add(Activity { time, ..*row });
                }
            }
            if listed.len() < newest.wanted {
                break;
            }
            listed = self.listed_before(view, Some(last))?;
        }
        Ok(newest.found.into_iter().rev().collect())
    }
}

impl ActivityBefore {
    fn includes(&self, time: TimeMs, id: ConversationId) -> bool {
        self.before.is_none_or(|before| (time, id) < before)
    }

    fn listed_before(
        &self,
        view: &dyn StateView,
        before: Option<(TimeMs, ConversationId)>,
    ) -> Result<Vec<Activity>, Fault> {
        let from = table::key(table::ACTIVITY, &[self.owner.as_bytes()]);
        let to = before.map_or_else(
            || table::after_prefix(&from),
            |(time, id)| activity_key(&self.owner, time, &id),
        );
        let rows = view.scan(&ScanRange {
            from: &from,
            to: &to,
            backward: true,
            rows_max: self.rows.min(limits::PAGE_MAX),
            bytes_max: limits::PAGE_BYTES_MAX,
        })?;
        rows.iter()
            .map(|(key, value)| Ok(activity(key, value)?.1))
            .collect()
    }

    /// Adds the owner's newest conversations with journalled messages. `any` is one of the owner's.
    fn add_journalled(
        &self,
        view: &dyn StateView,
        journal: Journal,
        any: &ConversationId,
        newest: &mut Newest,
    ) -> Result<Journalled, Fault> {
        let listing = Listing::read(view, any)?;
        let tenant = listing
            .ok_or_else(|| Fault::broken("a listed conversation has no listing"))?
            .tenant;
        let agent = Some(self.owner).filter(|owner| *owner != tenant);
        let until = self.before.map_or(TimeMs(u64::MAX), |(time, _)| time);
        let mut seen = Journalled::new();
        journal::visit_backward(view, journal, &tenant, until, |row| {
            if newest.has_enough_from((row.newest(), ConversationId([u8::MAX; 16]))) {
                return Ok(false);
            }
            let own = row
                .entries()
                .filter(|(_, it)| agent.is_none_or(|agent| it.staff.may_contain(&agent)));
            for (number, entry) in own.rev() {
                let Entry::Vacant(unseen) = seen.entry(entry.id) else {
                    continue;
                };
                unseen.insert(entry.time);
                if self.includes(entry.time, entry.id)
                    && !newest.has_enough_from((entry.time, entry.id))
                    && let Some(listing) = entry.listing_if_last(view, number)?
                    && agent.is_none_or(|agent| listing.agents.contains(&agent))
                {
                    newest.add(Activity {
                        time: entry.time,
                        id: entry.id,
                        created: listing.created,
                    });
                }
            }
            Ok(true)
        })?;
        Ok(seen)
    }
}
