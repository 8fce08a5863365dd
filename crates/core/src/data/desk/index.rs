//! Maintains the activity index. A group has none until an operation starts to build it, so a cluster without
//! a desk pays one lookup per command.

use std::collections::BTreeMap;

use eunoe_types::{ConversationId, Fault, Kid, TimeMs};

use super::journal::{Entry, Journal};
use super::listing::{IndexRow, Listing};
use super::route::{Listed, ListedChange, Route};
use super::row::DeskRow;
use crate::data::command::Operation;
use crate::data::purge_row::erased_marker_key;
use crate::data::query::{conversation, conversation_heads, head, participants};
use crate::data::row::{HeadRow, ParticipantKind, ParticipantRow};
use crate::{Effect, ShardRange, Txn};

/// Number of existing conversations that one operation lists.
const BUILD_STEP: usize = 256;
/// Maximum agents, other than the assignee, under whom a conversation is listed: those who joined last.
const AGENTS_MAX: usize = 32;

/// What a command changed in a conversation. Each variant includes the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::data) enum Extent {
    /// It only got ordinary messages.
    Appended,
    /// Its messages or its state changed.
    Revised,
    /// Its agents or the time of its creation may have changed.
    Relisted,
}

impl Extent {
    pub(in crate::data) fn of(operation: &Operation<'_>) -> Self {
        let operation = operation.without_version();
        if matches!(operation, Operation::Append(_)) {
            Self::Appended
        } else if matches!(
            operation,
            Operation::AppendWith(..) | Operation::Desk(..) | Operation::Batch(_)
        ) {
            Self::Relisted
        } else {
            Self::Revised
        }
    }
}

/// The conversations that a command changed.
#[derive(Default)]
pub(in crate::data) struct Changed(BTreeMap<ConversationId, (Extent, Option<Activity>)>);

/// What the journal needs of a head.
#[derive(Clone, Copy)]
struct Activity {
    time: TimeMs,
    participants: u32,
}

impl Activity {
    fn of(head: &HeadRow) -> Self {
        Self {
            time: head.activity(),
            participants: head.participants,
        }
    }
}

impl Changed {
    /// Pass the conversation's `head` if the command cannot change it without another note.
    pub(in crate::data) fn note(&mut self, id: ConversationId, extent: Extent, head: Option<&HeadRow>) {
        let known = self.0.entry(id).or_insert((extent, None));
        *known = (extent.max(known.0), head.map(Activity::of));
    }
}

/// Lists the next batch of existing conversations of the group's shards.
pub(in crate::data) fn build(txn: &mut Txn<'_>, shards: ShardRange) -> Result<(), Fault> {
    let mut index = IndexRow::read(txn)?.unwrap_or_default();
    if index.is_complete {
        return Ok(());
    }
    let batch = conversation_heads(txn, index.after.as_ref(), BUILD_STEP)?;
    for (id, _) in &batch {
        if shards.contains(id.shard()) && !txn.contains(&Listing::key(id))? {
            relist(txn, &mut index, id, Extent::Relisted)?;
        }
    }
    index.is_complete = batch.len() < BUILD_STEP;
    index.after = batch.last().map(|(id, _)| *id).filter(|_| !index.is_complete);
    txn.put(IndexRow::KEY.to_vec(), index.encode());
    Ok(())
}

/// Moves or journals the conversations that a command changed, if the group has an index.
pub(in crate::data) fn update(
    txn: &mut Txn<'_>,
    changed: Changed,
    shards: ShardRange,
) -> Result<Option<Effect>, Fault> {
    if changed.0.is_empty() {
        return Ok(None);
    }
    let Some(mut index) = IndexRow::read(txn)? else {
        return Ok(None);
    };
    let before = index.changes;
    let mut changes = Vec::with_capacity(changed.0.len());
    let mut journalled: BTreeMap<Kid, Vec<(Entry, Route)>> = BTreeMap::new();
    for (id, (extent, activity)) in changed.0 {
        if extent == Extent::Appended
            && let Some(journal) = &index.journal
            && let Some((tenant, entry, route)) = journal_entry(txn, journal, id, activity)?
        {
            journalled.entry(tenant).or_default().push((entry, route));
        } else {
            changes.extend(relist(txn, &mut index, &id, extent)?);
        }
    }
    if let Some(journal) = &mut index.journal {
        journal.add(txn, &mut index.changes, &journalled, &mut changes);
        journal.fold(txn, index.changes, shards)?;
    }
    txn.put(IndexRow::KEY.to_vec(), index.encode());
    let numbers = before..index.changes;
    Ok(Some(Effect::Listed(Listed { numbers, changes })))
}

/// Returns the tenant, entry and route for new messages, unless the conversation must be listed again. A new author may be
/// an agent.
fn journal_entry(
    txn: &Txn<'_>,
    journal: &Journal,
    id: ConversationId,
    activity: Option<Activity>,
) -> Result<Option<(Kid, Entry, Route)>, Fault> {
    let Activity { time, participants } = match activity {
        Some(known) => known,
        None => Activity::of(&head(txn, &id)?.ok_or_else(missing)?),
    };
    let listing = Listing::read(txn, &id)?;
    let listing = listing.filter(|it| it.participants == participants && journal.accepts(it, time));
    Ok(listing.and_then(|listing| {
        let route = listing.route?;
        let staff = route.staff;
        Some((listing.tenant, Entry { id, time, staff }, route))
    }))
}

/// Removes an erased conversation from the index.
pub(in crate::data) fn remove(txn: &mut Txn<'_>, id: &ConversationId) -> Result<(), Fault> {
    if let Some(old) = Listing::read(txn, id)? {
        old.unlist(txn, id);
        txn.delete(Listing::key(id));
    }
    Ok(())
}

fn missing() -> Fault {
    Fault::broken("a changed conversation is missing")
}

fn relist(
    txn: &mut Txn<'_>,
    index: &mut IndexRow,
    id: &ConversationId,
    extent: Extent,
) -> Result<Option<ListedChange>, Fault> {
    let head = head(txn, id)?.ok_or_else(missing)?;
    let change = index.changes + 1;
    let is_reusable = |old: &Listing| {
        extent < Extent::Relisted
            && old.participants == head.participants
            && old.route.is_some() == index.has_journal()
    };
    let mut listing = match Listing::read(txn, id)?.inspect(|old| old.unlist(txn, id)) {
        Some(old) if is_reusable(&old) => old,
        None if txn.contains(&erased_marker_key(&id.kid()))? => return Ok(None),
        old => new_listing(txn, id, &head, old, index.has_journal().then_some(change))?,
    };
    if let Some(route) = listing.route.as_mut().filter(|_| extent > Extent::Appended) {
        route.revised = change;
    }
    index.changes = change;
    listing.time = head.activity();
    listing.change = change;
    listing.insert(txn, id);
    Ok(Some(ListedChange {
        tenant: listing.tenant,
        id: *id,
        number: change,
        route: listing.route,
    }))
}

/// It has a route if `revised` is given.
fn new_listing(
    txn: &Txn<'_>,
    id: &ConversationId,
    head: &HeadRow,
    old: Option<Listing>,
    revised: Option<u64>,
) -> Result<Listing, Fault> {
    let row = conversation(txn, id)?.ok_or_else(missing)?;
    let participants = participants(txn, id)?;
    let agents = agents(&DeskRow::read(txn, id)?, head, &participants);
    let staff = participants
        .iter()
        .filter(|it| it.kind != ParticipantKind::Visitor);
    // An assignee may also be the visitor of a ticket, and must hear of a reassignment.
    let assignees = agents.iter().chain(old.iter().flat_map(|old| &old.agents));
    let staff = staff.map(|it| it.kid).chain(assignees.copied());
    let known = old.as_ref().and_then(|old| old.route).map(|route| route.staff);
    let staff = known.unwrap_or_default().with(staff);
    Ok(Listing {
        tenant: row.tenant,
        agents,
        participants: head.participants,
        created: row.created,
        time: head.activity(),
        change: 0,
        route: revised.map(|revised| Route { staff, revised }),
    })
}

fn agents(desk: &DeskRow, head: &HeadRow, participants: &[ParticipantRow]) -> Vec<Kid> {
    let mut agents = Vec::new();
    for (number, row) in (0..head.participants).zip(participants).rev() {
        let is_active = row.kind == ParticipantKind::Agent && !desk.removed.contains(&number);
        if desk.assignee == Some(number) || (is_active && agents.len() < AGENTS_MAX) {
            agents.push(row.kid);
        }
    }
    agents
}
