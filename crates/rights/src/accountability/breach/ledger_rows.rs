//! Reads a tenant's ledger through the index of its day keys, so that other days and other tenants cost nothing.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::RangeInclusive;

use eunoe_chat::ledger::entry::hour;
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Groups;
use eunoe_core::data::{RecordOf, VersionsUnderKey};
use eunoe_core::record::{Collection, RecordName, StoredRecord};
use eunoe_core::{StateView, control};
use eunoe_types::{ConversationId, Day, Fault, Kid, RetentionClass, VirtualShard, limits};

/// Number of entries per batch.
const BATCH: usize = 256;

/// Returns a tenant's day keys, oldest first. Those of all classes count, because the ledger's class can change.
pub(super) fn day_keys(view: &dyn StateView, tenant: Kid) -> Result<Vec<(Day, Kid)>, Fault> {
    let mut found = Vec::new();
    for class in (0..limits::RETENTION_CLASSES_MAX).map(RetentionClass) {
        let mut after = None;
        while let page @ [.., last] =
            &control::buckets(view, tenant, class, after.as_ref(), limits::PAGE_MAX)?[..]
        {
            found.extend(page.iter().map(|key| (key.bucket.day, key.kid)));
            after = Some(*last);
        }
    }
    found.sort_unstable();
    Ok(found)
}

/// A name that precedes the entries of a shard.
fn start_of(shard: VirtualShard) -> RecordName {
    let mut owner = Kid::default();
    owner.0[0] = shard.0;
    RecordName::new(Collection::Access, owner, [])
}

/// The entries under one day key.
struct DayRows {
    kid: Kid,
    /// The name after which the next page starts, unless there is none.
    after: Option<RecordName>,
    /// The rest of the current page, the next one last.
    page: Vec<RecordName>,
}

impl DayRows {
    async fn next(&mut self, groups: &Groups) -> ApiResult<Option<RecordName>> {
        while let Some(after) = self.after.take_if(|_| self.page.is_empty()) {
            let query = || VersionsUnderKey {
                kid: self.kid,
                after: Some(after.clone()),
            };
            let (page, next_shard) = groups.ask_from(after.shard(), query).await?;
            let is_entry = |name: &RecordName| name.collection == Collection::Access;
            let last = page.last().map(|(name, _)| name.clone()).filter(is_entry);
            self.after = last.or(next_shard.map(start_of));
            self.page = page
                .into_iter()
                .rev()
                .map(|(name, _)| name)
                .filter(is_entry)
                .collect();
        }
        Ok(self.page.pop())
    }
}

/// The entries of some hours under some day keys. Those of one owner are adjacent.
pub(super) struct LedgerRows {
    hours: RangeInclusive<u64>,
    /// The days by their next entry.
    days: BTreeMap<RecordName, DayRows>,
    /// The last entry that was passed.
    pub(super) last: Option<RecordName>,
    /// The number of entries that were passed, including those of other hours.
    pub(super) scanned: u64,
}

impl LedgerRows {
    /// Starts after an entry, or before the first.
    pub(super) async fn start(
        groups: &Groups,
        keys: Vec<Kid>,
        hours: RangeInclusive<u64>,
        after: Option<RecordName>,
    ) -> ApiResult<Self> {
        let mut rows = Self {
            hours,
            days: BTreeMap::new(),
            last: None,
            scanned: 0,
        };
        for kid in keys {
            let day = DayRows {
                kid,
                after: after.clone().or_else(|| Some(start_of(VirtualShard(0)))),
                page: Vec::new(),
            };
            rows.advance(groups, day).await?;
            tokio::task::coop::consume_budget().await;
        }
        Ok(rows)
    }

    /// Lists a day under its next entry. An entry that was stored again meanwhile may be under two keys.
    async fn advance(&mut self, groups: &Groups, mut day: DayRows) -> ApiResult<()> {
        while let Some(next) = day.next(groups).await? {
            if let Entry::Vacant(place) = self.days.entry(next) {
                place.insert(day);
                break;
            }
        }
        Ok(())
    }

    /// Returns the next batch, which may be empty, or `None` after the last.
    pub(super) async fn next(
        &mut self,
        groups: &Groups,
    ) -> ApiResult<Option<Vec<(RecordName, StoredRecord)>>> {
        if self.days.is_empty() {
            return Ok(None);
        }
        tokio::task::yield_now().await;
        let mut names = Vec::new();
        for _ in 0..BATCH {
            let Some((name, day)) = self.days.pop_first() else {
                break;
            };
            self.advance(groups, day).await?;
            self.scanned += 1;
            self.last = Some(name.clone());
            names.extend(self.hours.contains(&hour(&name)).then_some(name));
        }
        let mut rows = Vec::new();
        for (group, names) in groups.by_group(names, |name| ConversationId(name.owner.0)) {
            let queries = Vec::from_iter(names.iter().cloned().map(RecordOf));
            let found = names.into_iter().zip(group.ask_all(&queries).await?);
            rows.extend(found.filter_map(|(name, row)| Some((name, row?))));
        }
        Ok(Some(rows))
    }
}
