//! Stores the buffered reads, each under the keys of its owner and of the day.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, KeyState};
use eunoe_core::record::{RecordName, RecordWrite};
use eunoe_proto::peer::FlushLedgerRequest;
use eunoe_proto::record::LedgerEntry;
use eunoe_types::{Bucket, Fault, GroupId, Kid, NodeId, TenantId};
use futures::future::{FutureExt as _, join_all};
use futures::stream::{FuturesUnordered, StreamExt as _};
use prost::Message as _;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::buffer::{FLUSH_TIMEOUT, HOUR_MS, Key, Tally};
use super::{AccessLedger, Flushed, entry};

/// Interval between flushes. Together with [`SPREAD`], it bounds the accesses that a crash can lose.
const INTERVAL: Duration = Duration::from_secs(4);
/// A flush that no caller waits for takes up to this long. In one piece, thousands of entries would occupy
/// every node for longer than a message may take.
const SPREAD: Duration = Duration::from_secs(1);
/// Longest pause between slices, and so the longest that a spread flush ignores a caller who starts to wait.
const PAUSE_MAX: Duration = Duration::from_millis(20);
/// The pause after a failed flush, during which requests for another one wait.
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// The retention class of the ledger, if the tenant has one with this name.
pub const RETENTION_CLASS: &str = "access-ledger";
/// Number of entries that are encrypted before other tasks get a turn.
const SLICE: usize = 32;

/// Returns the task that flushes until the node stops. Between flushes it does not keep the services alive.
pub(crate) fn run(ledger: &Arc<AccessLedger>) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let weak = Arc::downgrade(ledger);
    let buffer = Arc::clone(&ledger.buffer);
    let stopping = ledger.context.stopping.clone();
    async move {
        loop {
            let due = stopping.run_until_cancelled(tokio::time::timeout(INTERVAL, buffer.wake.notified()));
            let Some(ledger) = due.await.and_then(|_| weak.upgrade()) else {
                return Ok(());
            };
            buffer.close_ended(ledger.hour());
            // A node that stops must not wait for a proposal.
            let update = stopping.run_until_cancelled(Box::pin(ledger.update_runs()));
            let (flushed, updated) = tokio::join!(ledger.flush_over(SPREAD), update);
            drop(ledger);
            if let Err(error) = flushed.and(updated.unwrap_or(Ok(()))) {
                tracing::warn!(
                    reason = error.reason,
                    "failed to store the access ledger; retrying"
                );
                error.fault.map_or(Ok(()), Err)?;
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// What becomes of an entry.
pub(super) enum Plan {
    Write(RecordWrite),
    /// Its owner is erased, or is a purpose key and not a person.
    Discard,
    /// The day's key cannot be used.
    Postpone,
}

/// The day key of each tenant, for one flush.
pub(super) type DayKeys = BTreeMap<Kid, Option<Kid>>;

impl AccessLedger {
    /// Stores this node's buffered reads and all counts. What fails stays in the buffer. Do not cancel it unless the node is
    /// stopping.
    #[boxed]
    pub async fn flush_ledger(&self) -> ApiResult<()> {
        loop {
            let pending = self.buffer.pending();
            let has_more = self.buffer.close_some();
            self.flush_over(Duration::ZERO).await?;
            // Entries of fenced tenants may leave no space for counts.
            if !has_more || (pending > 0 && self.buffer.pending() >= pending) {
                return Ok(());
            }
        }
    }

    fn hour(&self) -> u64 {
        self.now().0 / HOUR_MS
    }

    /// Flushes in slices that are spread over a time, until someone waits.
    async fn flush_over(&self, spread: Duration) -> ApiResult<()> {
        let ledger = &self.buffer;
        let _turn = ledger.turn.lock().await;
        let taken = ledger.take();
        let started = Instant::now();
        let mut is_done = vec![false; taken.len()];
        let mut failure = None;
        let mut days = DayKeys::new();
        let mut writing = FuturesUnordered::new();
        let mut written = Vec::new();
        for (number, slice) in taken.chunks(SLICE).enumerate() {
            let mut batches: BTreeMap<GroupId, (Vec<usize>, Vec<RecordWrite>)> = BTreeMap::new();
            for (at, (key, tally)) in (number * SLICE..).zip(slice) {
                match self.plan(key, tally, &mut days).await {
                    Ok(Plan::Write(write)) => {
                        let batch = batches
                            .entry(self.context.records().group_id(&write.name))
                            .or_default();
                        batch.0.push(at);
                        batch.1.push(write);
                    }
                    Ok(Plan::Discard) => is_done[at] = true,
                    Ok(Plan::Postpone) => {}
                    Err(error) => failure = Some(error),
                }
            }
            let write = async |(entries, writes)| (entries, self.context.records().write_data(writes).await);
            writing.extend(batches.into_values().map(write));
            // Polling submits the new writes.
            while let Some(Some(result)) = writing.next().now_or_never() {
                written.push(result);
            }
            let next = (number + 1) * SLICE;
            let due = started + spread.mul_f64(next as f64 / taken.len() as f64);
            match next >= taken.len() || ledger.is_urgent() || self.context.stopping.is_cancelled() {
                true => tokio::task::yield_now().await,
                false => tokio::time::sleep_until(due.min(Instant::now() + PAUSE_MAX)).await,
            }
        }
        written.extend(writing.collect::<Vec<_>>().await);
        let mut new = Vec::new();
        for (entries, result) in written {
            match result {
                Ok(()) => entries.into_iter().for_each(|at: usize| {
                    is_done[at] = true;
                    let (key, tally) = &taken[at];
                    new.extend((tally.stored == 0).then(|| key.clone()));
                }),
                Err(error) => failure = Some(error),
            }
        }
        self.marker
            .has_flushed
            .fetch_or(!taken.is_empty(), Ordering::Relaxed);
        // The profiles are estimates, so they are not tried again.
        let profiled = self.update_profiles(&new).await;
        ledger.finish(
            taken.into_iter().zip(is_done).collect(),
            failure.is_none(),
            self.hour(),
        );
        failure.map_or(profiled, Err)
    }

    async fn plan(&self, key: &Key, tally: &Tally, days: &mut DayKeys) -> ApiResult<Plan> {
        let Some((name, entry)) = self.record(key, tally)? else {
            return Ok(Plan::Discard);
        };
        let tenant = key.visit.reader.tenant;
        let Some(day) = self.day_key(&key.visit.tenant_id, tenant, days).await? else {
            return Ok(Plan::Postpone);
        };
        let content = Zeroizing::new(entry.encode_to_vec());
        let write = self
            .context
            .records()
            .put_access(name, &[tenant, day], &content)?;
        Ok(Plan::Write(write))
    }

    /// Returns an entry's record. `None` if its owner is erased, or is a purpose key and not a person.
    pub(super) fn record(&self, key: &Key, tally: &Tally) -> ApiResult<Option<(RecordName, LedgerEntry)>> {
        let kid = key.visit.reader.tenant;
        let is_kept = self.context.groups.key_state(&key.owner)?.is_some_and(|row| {
            (row.parent == Some(kid) || key.owner == kid) && !matches!(row.state, KeyState::Erased { .. })
        });
        let tenant = self.context.keys.known_tenant(&key.visit.tenant_id)?;
        Ok(tenant
            .filter(|_| is_kept)
            .map(|tenant| entry::record(&tenant, key, tally)))
    }

    /// Returns the key with which today's entries of a tenant expire. `None` while the tenant is fenced, or if this flush
    /// has already failed to get it.
    pub(super) async fn day_key(
        &self,
        id: &TenantId,
        tenant: Kid,
        days: &mut DayKeys,
    ) -> ApiResult<Option<Kid>> {
        if !days.contains_key(&tenant) && !self.context.keys.is_fenced(&tenant) {
            days.insert(tenant, None);
            days.insert(tenant, Some(Box::pin(self.find_day_key(id)).await?));
        }
        Ok(days.get(&tenant).copied().flatten())
    }

    async fn find_day_key(&self, tenant_id: &TenantId) -> ApiResult<Kid> {
        let tenant = self.context.tenant_despite_move(tenant_id).await?;
        let (class, newest) = self.context.groups.control().with_view(|view| {
            let class = control::retention_class(view, &tenant.key().kid(), RETENTION_CLASS)?;
            Ok::<_, Fault>((class.unwrap_or_default(), control::newest_time(view)?))
        })??;
        // Reads continue while no clock is plausible.
        let day = self.context.groups.clock().date().unwrap_or(newest).day();
        self.context.keys.bucket(&tenant, Bucket { class, day }).await
    }

    /// Makes every node store its reads, and then applies them here. Returns what may still be missing.
    pub async fn flush_all_ledgers(&self) -> ApiResult<Flushed> {
        let control = self.context.groups.control();
        let (mut nodes, recovery_holders) = control.with_view(|view| {
            Ok::<_, Fault>((control::admitted(view)?, control::recovery_holders(view)?))
        })??;
        nodes.retain(|node| !recovery_holders.contains(node));
        let flushes = nodes.into_iter().map(async |node| {
            let is_flushed = match node == control.node_id() {
                true => self.buffer.flushed_with_counts().await,
                false => self.flush_peer(node).await,
            };
            (!is_flushed).then_some(node)
        });
        let unconfirmed = join_all(flushes).await.into_iter().flatten().collect();
        self.context.barrier_of_all().await?;
        Ok(control.with_view(|view| Flushed::read(view, unconfirmed))??)
    }

    /// Makes the other nodes that have served reads store them. A node calls this before it stops, because they may have
    /// no quorum afterwards.
    pub async fn flush_peers(&self) -> ApiResult<()> {
        let control = self.context.groups.control();
        let runs = control.with_view(control::open_runs)??;
        let mut nodes = Vec::from_iter(runs.iter().map(|(run, _)| run.node));
        nodes.retain(|node| *node != control.node_id());
        join_all(nodes.into_iter().map(|node| self.flush_peer(node))).await;
        Ok(())
    }

    /// Returns whether the node has confirmed.
    async fn flush_peer(&self, node: NodeId) -> bool {
        let flushed = self
            .context
            .peers
            .flush_ledger(node, FlushLedgerRequest {}, FLUSH_TIMEOUT);
        flushed.await.is_ok()
    }
}
