//! Retention expiry. The control group's leader repeatedly scans for days and closed conversations that have
//! expired under the rules, and proposes their erasure. It acts on stored state, never on a timer, so a crash
//! cannot cause one to be missed. `apply` checks each again against the clocks of several nodes.
//!
//! All nodes scan, so that each can report what is overdue if the leader does nothing.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, BucketKey, Command, Expire, Expired, KeyState};
use eunoe_core::data::{self, ClosedConversation};
use eunoe_crypto::Entropy as _;
use eunoe_raft::GroupHandle;
use eunoe_types::{ErasureId, Fault, Kid, NodeId, RetentionClass, TimeMs, limits};
use tokio::time::sleep;

use crate::context::Shared;
use crate::env::{self, SystemEntropy};
use crate::error::NodeError;
use crate::peer::clocks::Clocks;

/// Interval between rounds. Expiry has a granularity of one day.
const ROUND_PAUSE: Duration = Duration::from_secs(10);
/// Delay after a command, so that a year's data expiring together does not starve other commands.
const STEP_PAUSE: Duration = Duration::from_millis(50);
/// Keys scanned per batch.
const PAGE: usize = limits::EXPIRE_KEYS_MAX;

/// A tenant's retention class.
type Class = (Kid, RetentionClass);

/// An expired key. For a conversation, also its class and the time at which it was closed.
type Over = (Kid, Option<(RetentionClass, TimeMs)>);

/// An index of items by expiry time.
enum Source<'a> {
    /// Buckets, in the control group.
    Buckets(&'a GroupHandle),
    /// Closed conversations, in a data group.
    Closed(&'a GroupHandle),
}

/// An item that eventually expires.
#[derive(Clone, Copy)]
enum Listed {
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
}

/// Scans for as long as the node runs.
pub(crate) async fn retain(shared: Arc<Shared>) -> Result<(), NodeError> {
    loop {
        if shared.has_genesis() {
            let mut round = Round::begin(&shared).await?;
            round.run(&shared).await?;
            shared.set_overdue(round.overdue_ms);
        }
        sleep(ROUND_PAUSE).await;
    }
}

impl Round {
    async fn begin(shared: &Arc<Shared>) -> Result<Self, NodeError> {
        let (control, here) = (shared.groups()?.control().clone(), env::now());
        let mut round = Self {
            clocks: Vec::new(),
            now: here,
            overdue_ms: 0,
        };
        if control.leadership().is_leader {
            let clocks = Clocks::ask(&shared.peers, &control).await?;
            let times = clocks.said.iter().map(|(_, time)| *time).collect();
            // Without enough clocks nothing is proposed, and the overdue time is measured by the local clock.
            if let Some(now) = control::time_passed(times, clocks.nodes) {
                (round.now, round.clocks) = (now, clocks.said);
            }
        }
        Ok(round)
    }

    async fn run(&mut self, shared: &Arc<Shared>) -> Result<(), NodeError> {
        let groups = shared.groups()?;
        let known = groups.control().with_view(control::newest_time)??;
        if known.day() < self.now.day() {
            // Advance the cluster's time first, so that nothing is written to past days, whatever a node's
            // clock reads.
            self.propose(shared, Vec::new()).await?;
        }
        let closed = groups.data().iter().map(Source::Closed);
        for source in [Source::Buckets(groups.control())].into_iter().chain(closed) {
            let mut class = None;
            while let Some(next) = source.next_class(class)? {
                self.end_class(shared, &source, next).await?;
                class = Some(next);
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    /// Proposes the current time and the expired keys. Only the leader has the clock readings for that.
    async fn propose(&self, shared: &Arc<Shared>, keys: Vec<Expired>) -> Result<(), NodeError> {
        if self.clocks.is_empty() {
            return Ok(());
        }
        let clocks = self.clocks.clone();
        let command = Command::Expire(Expire { clocks, keys }).encode();
        // The next round sees the outcome, whatever it is.
        if let Err(error) = shared.groups()?.propose_control(command.into()).await {
            tracing::warn!(%error, "failed to fence expired keys; retrying");
        }
        sleep(STEP_PAUSE).await;
        Ok(())
    }

    /// Erases the expired items of one class, oldest first.
    async fn end_class(
        &mut self,
        shared: &Arc<Shared>,
        source: &Source<'_>,
        class: Class,
    ) -> Result<(), NodeError> {
        let control = shared.groups()?.control().clone();
        let mut after = None;
        loop {
            let page = source.page(class, after.as_ref())?;
            let over = control.with_view(|view| self.over(view, class, &page))??;
            if over.iter().any(Option::is_some) {
                let expired = over.iter().flatten().map(|(target, closed)| {
                    Ok(Expired {
                        id: ErasureId(random_id()?),
                        target: *target,
                        closed: *closed,
                    })
                });
                let keys = expired.collect::<Result<_, Fault>>()?;
                self.propose(shared, keys).await?;
            }
            if page.len() < PAGE || over.len() < page.len() {
                return Ok(());
            }
            after = page.last().copied();
        }
    }

    /// Returns the page's expired items, which form its prefix. An item that is already being erased is
    /// `None`.
    fn over(
        &mut self,
        view: &dyn StateView,
        (tenant, class): Class,
        page: &[Listed],
    ) -> Result<Vec<Option<Over>>, Fault> {
        let periods = control::retention_periods(view, &tenant, class, self.now)?;
        let mut over = Vec::new();
        for listed in page {
            let (target, end, closed) = match listed {
                Listed::Bucket(key) => (key.kid, Some(periods.end_of_day(key.bucket.day)), None),
                Listed::Closed(closed) => {
                    let end = periods.end_of_closed(closed.time);
                    (closed.id.kid(), end, Some((class, closed.time)))
                }
            };
            let Some(end) = end.filter(|end| *end <= self.now) else {
                break;
            };
            let key = control::key_state(view, &target)?;
            let is_in_use = key.is_some_and(|key| key.state == KeyState::Active);
            if is_in_use {
                self.overdue_ms = self.overdue_ms.max(self.now.0 - end.0);
            }
            over.push(is_in_use.then_some((target, closed)));
        }
        Ok(over)
    }
}

impl Source<'_> {
    fn next_class(&self, after: Option<Class>) -> Result<Option<Class>, Fault> {
        match self {
            Self::Buckets(group) => group.with_view(|view| control::next_bucket_class(view, after))?,
            Self::Closed(group) => group.with_view(|view| data::next_closed_class(view, after))?,
        }
    }

    fn page(&self, class: Class, after: Option<&Listed>) -> Result<Vec<Listed>, Fault> {
        match self {
            Self::Buckets(group) => {
                let after = after.and_then(|last| match last {
                    Listed::Bucket(key) => Some(key),
                    Listed::Closed(_) => None,
                });
                let page = group.with_view(|view| control::buckets(view, class, after, PAGE))??;
                Ok(page.into_iter().map(Listed::Bucket).collect())
            }
            Self::Closed(group) => {
                let after = after.and_then(|last| match last {
                    Listed::Closed(closed) => Some(closed),
                    Listed::Bucket(_) => None,
                });
                let page = group.with_view(|view| data::closed(view, class, after, PAGE))??;
                Ok(page.into_iter().map(Listed::Closed).collect())
            }
        }
    }
}

fn random_id() -> Result<[u8; 16], Fault> {
    let mut id = [0; 16];
    let filled = SystemEntropy.fill(&mut id);
    filled.map_err(|_| Fault::broken("the entropy source failed"))?;
    Ok(id)
}
