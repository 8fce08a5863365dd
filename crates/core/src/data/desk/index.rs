//! Maintains the activity index. A group has none until an operation starts to build it, so a cluster without
//! a desk pays one lookup per command.

use std::collections::BTreeMap;

use eunoe_types::{ConversationId, Fault, Kid};

use super::listing::{IndexRow, Listing, change_key};
use super::row::DeskRow;
use crate::data::purge_row::erased_marker_key;
use crate::data::query::{conversation, conversation_heads, head, participants};
use crate::data::row::{HeadRow, ParticipantKind};
use crate::{ShardRange, Txn};

/// Number of existing conversations that one operation lists.
const BUILD_STEP: usize = 256;
/// Maximum agents, other than the assignee, under whom a conversation is listed: those who joined last.
const AGENTS_MAX: usize = 32;

/// The conversations that a command changed, each with whether more than its messages may have changed.
pub(in crate::data) type Changed = BTreeMap<ConversationId, bool>;

/// Lists the next batch of existing conversations of the group's shards.
pub(in crate::data) fn build(txn: &mut Txn<'_>, shards: ShardRange) -> Result<(), Fault> {
    let mut index = txn.decoded(&IndexRow::KEY, IndexRow::decode)?.unwrap_or_default();
    if index.is_complete {
        return Ok(());
    }
    let batch = conversation_heads(txn, index.after.as_ref(), BUILD_STEP)?;
    for (id, _) in &batch {
        if shards.contains(id.shard()) && !txn.contains(&Listing::key(id))? {
            relist(txn, &mut index, id, true)?;
        }
    }
    index.is_complete = batch.len() < BUILD_STEP;
    index.after = batch.last().map(|(id, _)| *id).filter(|_| !index.is_complete);
    txn.put(IndexRow::KEY.to_vec(), index.encode());
    Ok(())
}

/// Moves the conversations that a command changed, if the group has an index.
pub(in crate::data) fn update(txn: &mut Txn<'_>, changed: &Changed) -> Result<(), Fault> {
    if changed.is_empty() {
        return Ok(());
    }
    let Some(mut index) = txn.decoded(&IndexRow::KEY, IndexRow::decode)? else {
        return Ok(());
    };
    for (id, is_thorough) in changed {
        relist(txn, &mut index, id, *is_thorough)?;
    }
    txn.put(IndexRow::KEY.to_vec(), index.encode());
    Ok(())
}

/// Removes a conversation from the index, and returns where it was.
fn take(txn: &mut Txn<'_>, id: &ConversationId) -> Result<Option<Listing>, Fault> {
    let old = txn.decoded(&Listing::key(id), Listing::decode)?;
    if let Some(old) = &old {
        old.activity_keys(id).for_each(|key| txn.delete(key));
        txn.delete(change_key(&old.tenant, old.change));
    }
    Ok(old)
}

/// Removes an erased conversation from the index.
pub(in crate::data) fn remove(txn: &mut Txn<'_>, id: &ConversationId) -> Result<(), Fault> {
    if take(txn, id)?.is_some() {
        txn.delete(Listing::key(id));
    }
    Ok(())
}

fn relist(
    txn: &mut Txn<'_>,
    index: &mut IndexRow,
    id: &ConversationId,
    is_thorough: bool,
) -> Result<(), Fault> {
    let missing = || Fault::broken("a changed conversation is missing");
    let head = head(txn, id)?.ok_or_else(missing)?;
    let mut listing = match take(txn, id)? {
        Some(old) if !is_thorough && old.participants == head.participants => old,
        None if txn.contains(&erased_marker_key(&id.kid()))? => return Ok(()),
        Some(_) | None => {
            let row = conversation(txn, id)?.ok_or_else(missing)?;
            Listing {
                tenant: row.tenant,
                agents: agents(txn, id, &head)?,
                participants: head.participants,
                created: row.created,
                time: head.activity(),
                change: 0,
            }
        }
    };
    index.changes += 1;
    listing.time = head.activity();
    listing.change = index.changes;
    for key in listing.activity_keys(id) {
        txn.put(key, listing.created.0.to_be_bytes().to_vec());
    }
    txn.put(change_key(&listing.tenant, listing.change), id.0.to_vec());
    txn.put(Listing::key(id), listing.encode());
    Ok(())
}

fn agents(txn: &Txn<'_>, id: &ConversationId, head: &HeadRow) -> Result<Vec<Kid>, Fault> {
    let desk = DeskRow::read(txn, id)?;
    let mut agents = Vec::new();
    for (number, row) in (0..head.participants).zip(participants(txn, id)?).rev() {
        let is_active = row.kind == ParticipantKind::Agent && !desk.removed.contains(&number);
        if desk.assignee == Some(number) || (is_active && agents.len() < AGENTS_MAX) {
            agents.push(row.kid);
        }
    }
    Ok(agents)
}
