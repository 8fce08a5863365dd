//! Finds whose data a breach affects, from the ledger or, for a node, from the tenant's keys.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_core::control::{self, KeyState};
use eunoe_core::record::{Collection, RecordName};
use eunoe_crypto::KeyKind;
use eunoe_proto::accountability::{
    AccessKind, AffectedPerson, BreachScope, ListAffectedRequest, ListAffectedResponse,
};
use eunoe_proto::record::{LedgerEntry, StoredBreach};
use eunoe_types::{Kid, TenantId};

use crate::accountability::AccountabilityService;
use crate::accountability::ledger::buffer::HOUR_MS;
use crate::accountability::ledger::entry::hour;
use crate::accountability::rows::Rows;
use crate::api_error::{ApiError, ApiResult};
use crate::page_token::{decode_cursor, encode_cursor};
use crate::wire::stored_time;

/// Number of rows after which a page of people ends.
const SCAN_MAX: u64 = 50_000;
/// Number of people after which it ends.
const PEOPLE_MAX: usize = 500;
/// Maximum conversations listed for a person.
const CONVERSATIONS_MAX: usize = 16;

/// What a breach affects.
#[derive(Default)]
pub(super) struct Extent {
    pub(super) subjects: u64,
    pub(super) records: u64,
    pub(super) purposes: BTreeSet<String>,
    pub(super) has_all_purposes: bool,
    pub(super) countries: BTreeSet<String>,
    /// The first and the last read, in milliseconds.
    pub(super) reads: Option<(u64, u64)>,
}

/// Returns the period in which a read counts. What a recipient got earlier is still with it.
fn period(stored: &StoredBreach) -> (u64, u64) {
    stored.breach.as_ref().map_or((0, 0), |breach| {
        let since = breach
            .since_time
            .filter(|_| breach.scope() != BreachScope::Recipient);
        let until = breach
            .until_time
            .map_or(u64::MAX, |until| stored_time(Some(until)).0);
        (stored_time(since).0, until)
    })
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
    is_reader && entry.last_ms >= since && entry.first_ms <= until
}

impl AccountabilityService {
    /// Returns the entries in a breach's scope from the next batch of rows, each with its owner.
    async fn next_in_scope(
        &self,
        rows: &mut Rows,
        breach: &StoredBreach,
    ) -> ApiResult<Option<Vec<(Kid, LedgerEntry)>>> {
        let Some(batch) = rows.next(&self.context.groups).await? else {
            return Ok(None);
        };
        let ((since, until), mut found) = (period(breach), Vec::new());
        for (name, row) in batch {
            if (since / HOUR_MS..=until / HOUR_MS).contains(&hour(&name))
                && let Some(entry) = self.context.records().open::<LedgerEntry>(name, row)?
                && is_in_scope(breach, &entry.value)
            {
                found.push((entry.name.owner, entry.value));
            }
        }
        Ok(Some(found))
    }

    /// Scans the ledger for the reads in a breach's scope. Its memory does not grow with the number of people.
    pub(super) async fn extent_of_reads(
        &self,
        tenant: Kid,
        breach: &StoredBreach,
        progress: &AtomicU64,
    ) -> ApiResult<Extent> {
        let (mut rows, mut extent) = (Rows::new(tenant, Collection::Access), Extent::default());
        let (mut person, mut records) = (None, BTreeSet::new());
        while let Some(batch) = self.next_in_scope(&mut rows, breach).await? {
            for (owner, entry) in batch {
                if person.replace(owner) != Some(owner) {
                    extent.subjects += 1;
                    records.clear();
                }
                let are_attributes = matches!(entry.kind(), AccessKind::Attributes | AccessKind::Disclosure);
                let record = (
                    entry.conversation.to_vec(),
                    are_attributes.then_some(entry.purpose),
                );
                extent.records += u64::from(records.insert(record));
                extent.has_all_purposes |= entry.stored_for.is_empty();
                extent.purposes.extend(entry.stored_for);
                extent
                    .countries
                    .extend(Some(entry.country).filter(|code| !code.is_empty()));
                let (first, last) = extent.reads.unwrap_or((entry.first_ms, entry.last_ms));
                extent.reads = Some((first.min(entry.first_ms), last.max(entry.last_ms)));
            }
            progress.store(rows.scanned, Ordering::Relaxed);
        }
        Ok(extent)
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
    pub async fn list_affected(
        &self,
        tenant: &TenantId,
        request: ListAffectedRequest,
    ) -> ApiResult<ListAffectedResponse> {
        let groups = self.context.groups.data().len();
        let (group, position) = decode_cursor(&request.page_token, |group, position| {
            group < groups && position.len() > size_of::<Kid>()
        })?;
        let read = self.named_breach(tenant, &request.breach_id).await?;
        match read.value.breach.as_ref().map(|breach| breach.scope()) {
            Some(BreachScope::Node) => {
                let message = "a node has the keys of everyone, so notify all people whose data is stored";
                return Err(ApiError::precondition("AFFECTS_EVERYONE", message));
            }
            Some(BreachScope::Storage) => return Ok(ListAffectedResponse::default()),
            _ if request.page_token.is_empty() => drop(self.ledger.flush_all_ledgers().await?),
            _ => self.context.barrier_of_all().await?,
        }
        let mut rows = Rows::new(read.name.owner, Collection::Access);
        let start = position.split_first_chunk::<16>();
        rows.after = start.map(|(owner, id)| RecordName::new(Collection::Access, Kid(*owner), id));
        rows.group = group;
        let (mut found, mut response) = (
            Vec::<(Kid, BTreeSet<String>)>::new(),
            ListAffectedResponse::default(),
        );
        while let Some(batch) = self.next_in_scope(&mut rows, &read.value).await? {
            for (owner, entry) in batch {
                if found.last().is_none_or(|(last, _)| *last != owner) {
                    found.push((owner, BTreeSet::new()));
                }
                let open = found.last_mut().filter(|(_, ids)| ids.len() < CONVERSATIONS_MAX);
                if let Some((_, ids)) = open.filter(|_| !entry.conversation.is_empty()) {
                    ids.insert(hex::encode(&entry.conversation));
                }
            }
            if let Some(last) = rows
                .after
                .as_ref()
                .filter(|_| found.len() >= PEOPLE_MAX || rows.scanned >= SCAN_MAX)
            {
                // Skip the other entries of a person who is listed, to list each person once.
                let is_listed = found.last().is_some_and(|(kid, _)| *kid == last.owner);
                let id = if is_listed { &[u8::MAX; 8][..] } else { &last.id };
                response.next_page_token = encode_cursor(rows.group, &[&last.owner.0, id].concat());
                break;
            }
        }
        for (kid, conversations) in found {
            response.people.push(AffectedPerson {
                subject: self.ledger.reference_of(kid).await?,
                conversation_ids: conversations.into_iter().collect(),
            });
        }
        Ok(response)
    }
}
