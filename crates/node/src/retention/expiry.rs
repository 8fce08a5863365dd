//! Retention expiry. The control group's leader repeatedly scans for days and closed conversations that have
//! expired under the rules, and proposes their erasure. It acts on stored state, never on a timer, so a crash
//! cannot cause one to be missed. `apply` checks each again against the clocks of several nodes, which the
//! leader limits to the confirmed time.
//!
//! All nodes scan, so that each can report what is overdue if the leader does nothing.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use eunoe_chat::storage::keeping::{Keeping, Kept};
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::groups::{DataGroup, Groups, QueryError};
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::time_sync::keeper;
use eunoe_core::StateView;
use eunoe_core::control::{self, BucketKey, Command, Expire, KeyState, KeyToExpire};
use eunoe_core::data::{self, ClosedConversation};
use eunoe_raft::GroupHandle;
use eunoe_rights::clearance::{Cause, Clearance, Obstacle};
use eunoe_rights::subjects::RightsService;
use eunoe_types::{ConversationId, Fault, Kid, NodeId, RetentionClass, TimeMs, limits};
use futures::future::try_join_all;
use tokio::time::sleep;

/// Interval between rounds. Expiry has a granularity of one day.
const ROUND_INTERVAL: Duration = Duration::from_secs(10);
/// How old the stored time may get. After a stop of all nodes, only the stored time is confirmed.
const STORE_INTERVAL_MS: u64 = 10 * 60_000;
/// Delay after a command, so that a year's data expiring together does not starve other commands.
const STEP_DELAY: Duration = Duration::from_millis(50);
/// Keys scanned per batch.
const PAGE: usize = limits::EXPIRE_KEYS_MAX;

/// A tenant's retention class.
type Class = (Kid, RetentionClass);

/// An expired key. For a conversation, also its class and the time at which it was closed.
type ExpiredKey = (Kid, Option<(RetentionClass, TimeMs)>);

/// An index of items by expiry time.
enum Source<'a> {
    /// Buckets, in the control group.
    Buckets(&'a GroupHandle),
    /// Closed conversations, in a data group.
    Closed(DataGroup<'a>),
}

/// An item that eventually expires.
#[derive(Clone, Copy)]
enum ExpiringItem {
    Bucket(BucketKey),
    Closed(ClosedConversation),
}

/// The state of one round.
struct Round {
    /// The nodes' clock readings. Empty on a node that is not the leader.
    clocks: Vec<(NodeId, TimeMs)>,
    now: TimeMs,
    /// How long the most overdue key has been waiting for its fence.
    overdue_ms: u64,
    /// Reads statuses, once the node serves calls.
    rights: Option<Arc<RightsService>>,
    /// The expired keys that a restriction keeps, or a hold that has not pinned them.
    kept: BTreeMap<Kid, KeptKey>,
}

/// Why an expired key stays.
struct KeptKey {
    by: Kept,
    /// Whether this node found that as the leader, and so has removed what nothing keeps.
    is_tended: bool,
}

/// Scans for as long as the node runs.
pub(crate) async fn expire_periodically(
    shared: Arc<NodeContext>,
    rights: Arc<OnceLock<Weak<RightsService>>>,
) -> Result<(), NodeError> {
    let mut kept = BTreeMap::new();
    loop {
        if shared.has_genesis() {
            let mut round = Round::start(&shared).await?;
            round.rights = rights.get().and_then(Weak::upgrade);
            round.kept = kept;
            round.run(&shared).await?;
            kept = round.kept;
            shared.set_overdue(round.overdue_ms);
        }
        sleep(ROUND_INTERVAL).await;
    }
}

impl Round {
    async fn start(shared: &Arc<NodeContext>) -> Result<Self, NodeError> {
        let groups = shared.groups()?;
        let mut round = Self {
            clocks: Vec::new(),
            now: groups.clock().expiry_time(),
            overdue_ms: 0,
            rights: None,
            kept: BTreeMap::new(),
        };
        if groups.control().leadership().is_leader {
            let clocks = keeper::read_clocks(&groups, &shared.peers).await?;
            // Without enough clocks nothing is proposed, and only the overdue time is measured.
            if let Some(majority) = clocks.majority_time() {
                let now = groups.clock().limit(majority);
                round.now = now;
                round.clocks = clocks.for_command(|time| time.min(now));
            }
        }
        Ok(round)
    }

    async fn run(&mut self, shared: &Arc<NodeContext>) -> Result<(), NodeError> {
        let groups = shared.groups()?;
        self.kept.retain(|kid, _| groups.is_in_use(*kid).unwrap_or(true));
        let newest_time = groups.control().with_view(control::newest_time)??;
        let is_old = self.now.0.saturating_sub(newest_time.0) >= STORE_INTERVAL_MS;
        if is_old || newest_time.day() < self.now.day() {
            // Advance the cluster's time first, so that nothing is written to past days, whatever a node's
            // clock reads.
            self.propose(shared, Vec::new()).await?;
        }
        let closed = groups.data().into_iter().map(Source::Closed);
        for source in [Source::Buckets(groups.control())].into_iter().chain(closed) {
            match self.expire_source(shared, &source).await {
                // A group that does not answer must not hold up the others.
                Err(NodeError::Remote(error)) => {
                    tracing::warn!(%error, "failed to scan a group for expired conversations; retrying")
                }
                scanned => scanned?,
            }
        }
        Ok(())
    }

    async fn expire_source(
        &mut self,
        shared: &Arc<NodeContext>,
        source: &Source<'_>,
    ) -> Result<(), NodeError> {
        let mut class = None;
        while let Some(next) = source.next_class(class).await? {
            self.expire_class(shared, source, next).await?;
            class = Some(next);
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Proposes the current time and the expired keys. Only the leader has the clock readings for that.
    async fn propose(&self, shared: &Arc<NodeContext>, keys: Vec<KeyToExpire>) -> Result<(), NodeError> {
        if self.clocks.is_empty() {
            return Ok(());
        }
        let clocks = self.clocks.clone();
        let command = Command::Expire(Expire { clocks, keys }).encode();
        // The next round sees the outcome, whatever it is.
        if let Err(error) = shared.groups()?.propose_control(command.into()).await {
            tracing::warn!(%error, "failed to fence expired keys; retrying");
        }
        sleep(STEP_DELAY).await;
        Ok(())
    }

    /// Returns the expired keys that have a clearance. Only the leader gets any.
    async fn clear(
        &mut self,
        groups: &Groups,
        tenant: Kid,
        expired: &[Option<ExpiredKey>],
    ) -> ApiResult<Vec<KeyToExpire>> {
        let mut keys = Vec::new();
        let rights = self.rights.clone();
        let keeping = Keeping {
            groups,
            records: rights.as_ref().map(|it| it.records()),
            tenant,
        };
        let is_leader = !self.clocks.is_empty();
        let mut due = Vec::new();
        for (target, closed) in expired.iter().flatten().copied() {
            let is_settled = match self.kept.get(&target) {
                Some(known) => (known.is_tended || !is_leader) && !keeping.may_be_freed(&known.by)?,
                None => false,
            };
            due.extend((!is_settled).then_some((target, closed)));
        }
        let has_day = due.iter().any(|(_, closed)| closed.is_none());
        if has_day
            && groups
                .control()
                .with_view(|view| control::rights(view, &tenant))??
                .is_some()
        {
            // A restricted person's data may be in any group.
            try_join_all(
                groups
                    .data()
                    .into_iter()
                    .map(|group| group.barrier(BARRIER_TIMEOUT)),
            )
            .await?;
        }
        let mut clearance = Clearance::new(keeping).for_batch();
        for (target, closed) in due {
            let mut kept = keeping.start()?;
            let verdict = match is_leader {
                true => clearance.clear(Cause::Retention, target).await?.map_err(Some),
                false => Err(clearance.obstacle(Cause::Retention, target).await?),
            };
            self.kept.remove(&target);
            let keeper = match verdict {
                Ok(cleared) => {
                    // A node without the root key clears no day of a tenant that has a policy.
                    if let (Some(rights), None) = (&rights, closed) {
                        rights.announce_expiry(tenant, target).await?;
                    }
                    keys.push(cleared.expire(closed)?);
                    continue;
                }
                Err(obstacle) => obstacle.and_then(Obstacle::keeper),
            };
            let Some(keeper) = keeper else { continue };
            kept.note(keeper);
            let tending = rights.as_ref().filter(|_| is_leader);
            if let (Some(rights), Some(_)) = (tending, closed) {
                rights
                    .strip_expired(tenant, ConversationId(target.0), &mut kept)
                    .await?;
            }
            let known = KeptKey {
                by: kept,
                is_tended: tending.is_some(),
            };
            self.kept.insert(target, known);
        }
        Ok(keys)
    }

    /// Erases the expired items of one class, oldest first.
    async fn expire_class(
        &mut self,
        shared: &Arc<NodeContext>,
        source: &Source<'_>,
        class: Class,
    ) -> Result<(), NodeError> {
        let control = shared.groups()?.control().clone();
        let mut after = None;
        loop {
            let page = source.page(class, after.as_ref()).await?;
            let mut expired_keys = control.with_view(|view| self.expired_keys(view, class, &page))??;
            if let Source::Closed(group) = source {
                forget_reopened(*group, &mut expired_keys).await?;
            }
            match Box::pin(self.clear(&*shared.groups()?, class.0, &expired_keys)).await {
                Ok(keys) if keys.is_empty() => {}
                Ok(keys) => self.propose(shared, keys).await?,
                Err(error) => {
                    tracing::warn!(reason = error.reason, "failed to check expired keys; retrying");
                    error.fault.map_or(Ok(()), Err)?;
                }
            }
            if page.len() < PAGE || expired_keys.len() < page.len() {
                return Ok(());
            }
            after = page.last().copied();
        }
    }

    /// Returns the page's expired items, which form its prefix. An item that is already being erased is
    /// `None`.
    fn expired_keys(
        &mut self,
        view: &dyn StateView,
        (tenant, class): Class,
        page: &[ExpiringItem],
    ) -> Result<Vec<Option<ExpiredKey>>, Fault> {
        let periods = control::retention_periods(view, &tenant, class, self.now)?;
        let mut expired_keys = Vec::new();
        for item in page {
            let (target, end, closed) = match item {
                ExpiringItem::Bucket(key) => (key.kid, Some(periods.end_of_day(key.bucket.day)), None),
                ExpiringItem::Closed(closed) => {
                    let end = periods.end_of_closed(closed.time);
                    (closed.id.kid(), end, Some((class, closed.time)))
                }
            };
            let Some(end) = end.filter(|end| *end <= self.now) else {
                break;
            };
            let key = control::key_state(view, &target)?;
            // What a hold or a restriction keeps, or may keep after a restore or a move, is not overdue.
            let is_in_use = key.is_some_and(|key| key.state == KeyState::Active)
                && !control::is_pinned(view, &target)?
                && !control::is_paused(view, &tenant)?;
            if is_in_use && !self.kept.contains_key(&target) {
                self.overdue_ms = self.overdue_ms.max(self.now.0 - end.0);
            }
            expired_keys.push(is_in_use.then_some((target, closed)));
        }
        Ok(expired_keys)
    }
}

/// Drops the conversations that were reopened, which the scan may not have shown. None can
/// be reopened later, because that is refused shortly before the period ends.
async fn forget_reopened(group: DataGroup<'_>, expired: &mut [Option<ExpiredKey>]) -> Result<(), QueryError> {
    if expired.iter().all(Option::is_none) {
        return Ok(());
    }
    if group.barrier(BARRIER_TIMEOUT).await.is_err() {
        expired.fill(None);
    }
    let heads = Vec::from_iter(
        expired
            .iter()
            .flatten()
            .map(|(kid, _)| data::HeadOf(ConversationId(kid.0))),
    );
    let heads = group.ask_all(&heads).await?;
    for (key, head) in expired.iter_mut().filter(|key| key.is_some()).zip(heads) {
        let is_closed_at =
            |time| head.is_some_and(|head| head.state == data::ConversationState::Closed(time));
        *key = key.filter(|(_, closed)| closed.map(|(_, time)| time).is_some_and(is_closed_at));
    }
    Ok(())
}

impl Source<'_> {
    async fn next_class(&self, after: Option<Class>) -> Result<Option<Class>, QueryError> {
        match self {
            Self::Buckets(group) => Ok(group.with_view(|view| control::next_bucket_class(view, after))??),
            Self::Closed(group) => group.ask(data::ClosedClassAfter(after)).await,
        }
    }

    async fn page(
        &self,
        class: Class,
        after: Option<&ExpiringItem>,
    ) -> Result<Vec<ExpiringItem>, QueryError> {
        match self {
            Self::Buckets(group) => {
                let after = after.and_then(|last| match last {
                    ExpiringItem::Bucket(key) => Some(key),
                    ExpiringItem::Closed(_) => None,
                });
                let (tenant, retention) = class;
                let page =
                    group.with_view(|view| control::buckets(view, tenant, retention, after, PAGE))??;
                Ok(page.into_iter().map(ExpiringItem::Bucket).collect())
            }
            Self::Closed(group) => {
                let after = after.and_then(|last| match last {
                    ExpiringItem::Closed(closed) => Some(*closed),
                    ExpiringItem::Bucket(_) => None,
                });
                let page = group
                    .ask(data::ClosedAfter {
                        class,
                        after,
                        rows: PAGE,
                    })
                    .await?;
                Ok(page.into_iter().map(ExpiringItem::Closed).collect())
            }
        }
    }
}
