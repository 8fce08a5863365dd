//! Finds whose data a breach affects, from the ledger or, for a node, from the tenant's keys.

use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_boxed::boxed;
use eunoe_chat::ledger::buffer::HOUR_MS;
use eunoe_chat::ledger::entry::is_change;
use eunoe_chat::page_token::{data_lists, decode_cursor, encode_cursor, list_of};
use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, KeyState};
use eunoe_core::record::{Collection, RecordName};
use eunoe_crypto::KeyKind;
use eunoe_proto::accountability::{AffectedPerson, BreachScope, ListAffectedRequest, ListAffectedResponse};
use eunoe_proto::record::{LedgerEntry, StoredBreach};
use eunoe_types::{Day, Kid, TenantId, TimeMs};

use super::ledger_rows::{LedgerRows, day_keys};
use super::tally::{Extent, Tally};
use crate::accountability::AccountabilityService;

/// Number of rows after which a page of people ends.
const SCAN_MAX: u64 = 50_000;
/// Number of people after which it ends.
const PEOPLE_MAX: usize = 500;
/// Maximum conversations listed for a person.
const CONVERSATIONS_MAX: usize = 16;

/// Returns a breach's period.
fn period(stored: &StoredBreach) -> (u64, u64) {
    stored.breach.as_ref().map_or((0, 0), |breach| {
        let until = breach
            .until_time
            .map_or(u64::MAX, |until| stored_time(Some(until)).0);
        (stored_time(breach.since_time).0, until)
    })
}

/// Whether reads from before the period count. What a recipient got earlier is still with it.
fn keeps_reads(stored: &StoredBreach) -> bool {
    let breach = stored.breach.as_ref();
    breach.is_some_and(|breach| breach.scope() == BreachScope::Recipient)
}

fn is_in_scope(stored: &StoredBreach, entry: &LedgerEntry) -> bool {
    let (since, until) = period(stored);
    let is_reader = stored.breach.as_ref().is_some_and(|breach| match breach.scope() {
        BreachScope::Reader => stored.readers.contains(&entry.reader),
        BreachScope::Role => breach
            .reader
            .as_ref()
            .is_some_and(|reader| reader.role == entry.role),
        BreachScope::Recipient => entry.recipient == breach.recipient,
        BreachScope::Node | BreachScope::Storage | BreachScope::Unspecified => false,
    });
    let is_recent = entry.last_ms >= since || (keeps_reads(stored) && !is_change(entry));
    is_reader && is_recent && entry.first_ms <= until
}

/// Whether an entry shows that changes were already recorded when a breach started. The cluster does not store
/// when it began to record them.
fn is_earlier_change(stored: &StoredBreach, entry: &LedgerEntry) -> bool {
    is_change(entry) && entry.first_ms <= period(stored).0
}

/// Adds an entry to what is listed of its owner.
fn add_entry(person: &mut AffectedPerson, entry: &LedgerEntry) {
    person.changed |= is_change(entry);
    let ids = &mut person.conversation_ids;
    let id = hex::encode(&entry.conversation);
    if let Err(at) = ids.binary_search(&id)
        && !id.is_empty()
        && ids.len() < CONVERSATIONS_MAX
    {
        ids.insert(at, id);
    }
}

impl AccountabilityService {
    /// Starts reading the entries that may be in a breach's scope.
    async fn rows_of(
        &self,
        tenant: Kid,
        breach: &StoredBreach,
        after: Option<RecordName>,
    ) -> ApiResult<LedgerRows> {
        let groups = &self.context.groups;
        let (since, until) = period(breach);
        let first = if keeps_reads(breach) { 0 } else { since };
        // An entry is under the key of the day on which it was stored. That may be much later, or by another clock.
        let is_relevant = |day: Day| day.0 + 1 >= TimeMs(first).day().0;
        let days = groups.control().with_view(|view| day_keys(view, tenant))??;
        let keys = days
            .into_iter()
            .filter(|(day, _)| is_relevant(*day))
            .map(|(_, kid)| kid);
        LedgerRows::start(groups, keys.collect(), first / HOUR_MS..=until / HOUR_MS, after).await
    }

    /// Returns the entries in a breach's scope from the next batch of rows, each with its owner.
    async fn next_in_scope(
        &self,
        rows: &mut LedgerRows,
        tenant: Kid,
        breach: &StoredBreach,
    ) -> ApiResult<Option<Vec<(Kid, LedgerEntry)>>> {
        let Some(batch) = rows.next(&self.context.groups).await? else {
            return Ok(None);
        };
        let mut found = Vec::new();
        for (name, row) in batch {
            if let Some(entry) = self.context.records().open::<LedgerEntry>(name, row)? {
                // The tenant's own reads count searches, and concern no person.
                let is_search = entry.name.owner == tenant && !is_change(&entry.value);
                if !is_search && is_in_scope(breach, &entry.value) {
                    found.push((entry.name.owner, entry.value));
                }
            }
        }
        Ok(Some(found))
    }

    /// Reads the ledger from its first day, until it finds a change from before a breach.
    async fn has_earlier_change(&self, tenant: Kid, breach: &StoredBreach) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let hours = 0..=period(breach).0 / HOUR_MS;
        for (_, kid) in groups.control().with_view(|view| day_keys(view, tenant))?? {
            let mut rows = LedgerRows::start(groups, vec![kid], hours.clone(), None).await?;
            while let Some(batch) = rows.next(groups).await? {
                for (name, row) in batch {
                    let entry = self.context.records().open::<LedgerEntry>(name, row)?;
                    if entry.is_some_and(|entry| is_earlier_change(breach, &entry.value)) {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(false)
    }

    /// Reads the ledger for the reads and changes in a breach's scope.
    pub(super) async fn extent_in_ledger(
        &self,
        tenant: Kid,
        breach: &StoredBreach,
        progress: &AtomicU64,
    ) -> ApiResult<Extent> {
        let mut rows = self.rows_of(tenant, breach, None).await?;
        let mut tally = Tally::default();
        while let Some(batch) = self.next_in_scope(&mut rows, tenant, breach).await? {
            for (owner, entry) in batch {
                tally.add(owner, entry);
            }
            progress.store(rows.scanned, Ordering::Relaxed);
        }
        Ok(tally.finish(self.has_earlier_change(tenant, breach).await?))
    }

    /// Counts all people and conversations of a tenant whose keys still exist.
    pub(super) async fn extent_of_tenant(&self, tenant: Kid, progress: &AtomicU64) -> ApiResult<Extent> {
        let mut extent = Extent {
            has_all_purposes: true,
            ..Extent::default()
        };
        // The children of a tenant are people and conversations, and those of a person are conversations and
        // purpose keys.
        let mut parents = vec![(tenant, None)];
        while let Some((parent, after)) = parents.pop() {
            let control = self.context.groups.control();
            let children = control.with_view(|view| control::children(view, &parent, after.as_ref()))??;
            parents.extend(children.last().map(|(last, _)| (parent, Some(*last))));
            for (kid, _) in children.into_iter().filter(|(_, is_adopted)| !is_adopted) {
                let key = self.context.groups.key_state(&kid)?;
                let kind = key
                    .filter(|key| !matches!(key.state, KeyState::Erased { .. }))
                    .map(|key| key.kind);
                extent.records += u64::from(kind == Some(KeyKind::Conv.tag()));
                if parent == tenant && kind == Some(KeyKind::Subject.tag()) {
                    extent.subjects += 1;
                    parents.push((kid, None));
                }
                progress.fetch_add(1, Ordering::Relaxed);
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(extent)
    }

    /// Returns a page of the people whom a breach affects.
    #[boxed]
    pub async fn list_affected(
        &self,
        tenant: &TenantId,
        request: ListAffectedRequest,
    ) -> ApiResult<ListAffectedResponse> {
        let groups = &self.context.groups;
        let (_, position) = decode_cursor(&request.page_token, |group, position| {
            group < data_lists(groups) && position.len() > size_of::<Kid>()
        })?;
        let read = self.named_breach(tenant, &request.breach_id).await?;
        let mut response = ListAffectedResponse::default();
        match read.value.breach.as_ref().map(|breach| breach.scope()) {
            Some(BreachScope::Node) => {
                let message = "a node has the keys of everyone, so notify all people whose data is stored";
                return Err(ApiError::precondition("AFFECTS_EVERYONE", message));
            }
            Some(BreachScope::Storage) => return Ok(response),
            _ if request.page_token.is_empty() => {
                let flushed = self.ledger.flush_all_ledgers().await?;
                let breach = read.value.breach.clone().unwrap_or_default();
                response.unconfirmed_nodes = flushed.unconfirmed_ids();
                response.gaps = self.gaps_in_period(read.name.owner, &breach, &flushed)?;
            }
            _ => self.context.barrier_of_all().await?,
        }
        let start = position.split_first_chunk::<16>();
        let after = start.map(|(owner, id)| RecordName::new(Collection::Access, Kid(*owner), id));
        let mut rows = self.rows_of(read.name.owner, &read.value, after).await?;
        let mut found = Vec::<(Kid, AffectedPerson)>::new();
        while let Some(batch) = self
            .next_in_scope(&mut rows, read.name.owner, &read.value)
            .await?
        {
            for (owner, entry) in batch {
                // The tenant owns the counts of erasures.
                if owner == read.name.owner {
                    continue;
                }
                if found.last().is_none_or(|(last, _)| *last != owner) {
                    found.push((owner, AffectedPerson::default()));
                }
                if let Some((_, person)) = found.last_mut() {
                    add_entry(person, &entry);
                }
            }
            if let Some(last) = rows
                .last
                .as_ref()
                .filter(|_| found.len() >= PEOPLE_MAX || rows.scanned >= SCAN_MAX)
            {
                // Skip the other entries of a person who is listed, to list each person once.
                let is_listed = found.last().is_some_and(|(kid, _)| *kid == last.owner);
                let id = if is_listed { &[u8::MAX; 8][..] } else { &last.id };
                response.next_page_token =
                    encode_cursor(list_of(groups, last.shard()), &[&last.owner.0, id].concat());
                break;
            }
        }
        for (kid, mut person) in found {
            person.subject = self.ledger.reference_of(kid).await?;
            response.people.push(person);
        }
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use eunoe_chat::wire::timestamp;
    use eunoe_proto::accountability::Breach;
    use eunoe_proto::record::ChangeKind;

    use super::*;

    #[test]
    fn a_recipient_keeps_earlier_reads_but_only_its_changes_in_the_period_count() {
        let stored = StoredBreach {
            breach: Some(Breach {
                scope: BreachScope::Recipient.into(),
                recipient: "crm".into(),
                since_time: Some(timestamp(TimeMs(100))),
                until_time: Some(timestamp(TimeMs(200))),
                ..Breach::default()
            }),
            ..StoredBreach::default()
        };
        for (change, ms, counts, is_earlier) in [
            (ChangeKind::Unspecified, 50, true, false),
            (ChangeKind::Attributes, 50, false, true),
            (ChangeKind::Attributes, 150, true, false),
            (ChangeKind::Attributes, 250, false, false),
        ] {
            let entry = LedgerEntry {
                recipient: "crm".into(),
                change: change.into(),
                first_ms: ms,
                last_ms: ms,
                ..LedgerEntry::default()
            };
            let found = (is_in_scope(&stored, &entry), is_earlier_change(&stored, &entry));
            assert_eq!(found, (counts, is_earlier), "{ms}");
        }
    }
}
