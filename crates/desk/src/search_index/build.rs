//! Builds the search index in the background, newest conversations first.

use std::sync::Arc;
use std::time::Duration;

use eunoe_chat::attribute_ids::identifying_ids;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::node_error::NodeError;
use eunoe_keyring::as_scan;
use eunoe_search::{Followed, Kind, SearchIndex, TenantIndex};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout_at};

use super::answer::follow;
use super::{Indexer, Replica};

/// The time between rounds that no search has asked for. A conversation is read once for all its messages in between.
const INTERVAL: Duration = Duration::from_mins(1);
/// The intervals after which tables that gave up entries may grow again, if a quarter of the memory is free.
const GROWTH_INTERVALS: u32 = 60;
/// The shortest pause between two turns.
const PAUSE_MIN: Duration = Duration::from_millis(5);
/// The pause after a turn that failed.
const RETRY: Duration = Duration::from_secs(1);
/// The work of one turn on one table and group. A term costs 1.
const TURN: usize = 65_536;
/// The cost of a block, for its keys and rows.
const BLOCK_COST: usize = 100;
/// The cost of a step that extends a table, and the work after which other tasks run.
const EXTEND_COST: usize = 1_000;

/// Returns the task. It does not keep the service alive.
pub(crate) fn run(indexer: &Arc<Indexer>) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let wanted = Arc::clone(&indexer.wanted);
    let stopping = indexer.context.stopping.clone();
    let indexer = Arc::downgrade(indexer);
    let turns = async move {
        let mut due = Instant::now() + INTERVAL;
        let mut intervals = 0;
        let mut has_more = false;
        loop {
            if !has_more {
                let _wanted_or_due = timeout_at(due, wanted.notified()).await;
            }
            let Some(indexer) = indexer.upgrade() else {
                return Ok(());
            };
            let started = Instant::now();
            if started >= due {
                due = started + INTERVAL;
                intervals = (intervals + 1) % GROWTH_INTERVALS;
                indexer.with_index(|index| {
                    index.count_minute();
                    if intervals == 0 && index.bytes() < indexer.bytes_max / 4 * 3 {
                        index.allow_growth();
                    }
                });
            }
            // Half of the time is left to other work.
            let pause;
            (has_more, pause) = match as_scan(Box::pin(indexer.turn())).await {
                Ok(has_more) => (has_more, started.elapsed().max(PAUSE_MIN)),
                Err(error) => {
                    tracing::debug!(
                        reason = error.reason,
                        "the search index was not extended; retrying"
                    );
                    error.fault.map_or(Ok(()), Err)?;
                    (true, RETRY)
                }
            };
            indexer.with_index(|index| {
                index.trim(indexer.bytes_max);
                index.set_building(has_more);
            });
            drop(indexer);
            sleep(pause).await;
        }
    };
    async move { stopping.run_until_cancelled(turns).await.unwrap_or(Ok(())) }
}

impl Indexer {
    fn with_index<T>(&self, read: impl FnOnce(&SearchIndex) -> T) -> Option<T> {
        self.context.keys.unsealed().ok()?.search_index().map(read)
    }

    /// Works on every table in every group, and returns whether work remains.
    async fn turn(&self) -> ApiResult<bool> {
        let tables = self.with_index(SearchIndex::tables).unwrap_or_default();
        let mut has_more = Ok(false);
        for group in self
            .context
            .groups
            .data()
            .into_iter()
            .filter(|_| !tables.is_empty())
        {
            let turn = async {
                let replica = self.own_replica(group.id(), group.shards()).await?;
                let mut has_more = false;
                for table in &tables {
                    match &replica {
                        Some(replica) => has_more |= self.work(replica, table).await?,
                        None => table.write().clear(group.shards()),
                    }
                }
                Ok::<_, ApiError>(has_more)
            };
            // A group without a quorum does not stop the others.
            match turn.await {
                Err(error) if error.fault.is_some() => return Err(error),
                own => has_more = has_more.and_then(|others| Ok(others | own?)),
            }
        }
        has_more
    }

    /// Returns whether work remains.
    async fn work(&self, replica: &Replica, table: &Arc<TenantIndex>) -> ApiResult<bool> {
        if table.kind == Kind::People {
            let ids = identifying_ids(&*self.gate.rules(table.tenant)?);
            table.write().select_attributes(ids);
        } else if let unfinished @ (Followed::Some | Followed::Nothing) = follow(replica, table).await? {
            return Ok(unfinished == Followed::Some);
        }
        let mut spent = 0;
        let mut yielded = 0;
        while spent < TURN {
            match self.step(replica, table)? {
                Some(cost) => spent += cost,
                None => return Ok(false),
            }
            if spent - yielded >= EXTEND_COST {
                yielded = spent;
                yield_now().await;
            }
        }
        Ok(true)
    }

    /// Builds the newest missing block, or else lists more. Returns the cost, or `None` if nothing is left.
    fn step(&self, replica: &Replica, table: &Arc<TenantIndex>) -> ApiResult<Option<usize>> {
        let keys = self.context.keys.unsealed()?;
        let tenant = table.tenant;
        let shards = replica.shards;
        // The lock is held until the block is stored, so an erasure or a change that is noted later finds it.
        let mut locked = table.write();
        let Some(index) = keys.search_index().filter(|index| index.has(table)) else {
            return Ok(None);
        };
        if index.epoch() != keys.epoch() {
            return Ok(Some(TURN));
        }
        let reinstatements = keys.reinstatements();
        locked.note_reinstatements(reinstatements);
        let Some(pending) = locked.pending(shards) else {
            if !locked.may_extend(shards) {
                return Ok(None);
            }
            replica.read(|view| match table.kind {
                Kind::Conversations => Ok(locked.extend_conversations(view, tenant, shards)?),
                Kind::People => Ok(locked.extend_people(view, tenant, shards)?),
            })?;
            return Ok(Some(EXTEND_COST));
        };
        let mut contents = index.contents();
        let exists = replica.read(|view| match table.kind {
            Kind::Conversations => self.add_conversation(view, pending, &mut contents),
            Kind::People => self.add_person(view, tenant, pending.owner, locked.attributes(), &mut contents),
        })?;
        let cost = BLOCK_COST + contents.terms();
        let block = contents.into_block(tenant, pending.owner, |kid| keys.is_fenced(kid));
        // Otherwise a key may have been fenced for the decryption, and no longer for the check.
        if Arc::ptr_eq(&keys, &self.context.keys.unsealed()?) && keys.reinstatements() == reinstatements {
            match exists {
                true => locked.fill(pending, block),
                false => locked.remove(&pending.owner),
            }
        }
        Ok(Some(cost))
    }
}
