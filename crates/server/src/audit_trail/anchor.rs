//! Stores a node's events in the control group, which commits the transparency log to them, and deletes old ones.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::env::SystemEntropy;
use eunoe_cluster::groups::Groups;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, AuditCommand, Command, Reply};
use eunoe_crypto::Entropy as _;
use eunoe_proto::record::AuditBatch;
use eunoe_proto::record::audit_spool_entry::Change;
use eunoe_types::{Fault, TimeMs};
use prost::Message as _;
use tokio::time::{Instant, sleep, timeout};

use super::{Trail, json};
use crate::telemetry::is_due;

/// The shortest time between a node's batches, unless more wait than fit in one. A leaf stays forever.
const INTERVAL: Duration = Duration::from_secs(10);

async fn propose(groups: &Groups, command: AuditCommand) -> ApiResult<()> {
    let reply = groups
        .propose_control(Command::Audit(command).encode().into())
        .await?;
    match Reply::decode(&reply).map_err(Fault::from)? {
        Reply::Done => Ok(()),
        Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => {
            Err(ApiError::internal("the control group rejected audit events"))
        }
    }
}

impl Trail {
    /// Writes, anchors and expires events until the node stops.
    pub(crate) async fn run(self: Arc<Self>) -> Result<(), NodeError> {
        let has_events = tokio::sync::Notify::new();
        let write = async {
            loop {
                self.wake.notified().await;
                has_events.notify_one();
                self.sync().await;
            }
        };
        let anchor = async {
            loop {
                let _new_or_due = timeout(INTERVAL, has_events.notified()).await;
                let counted = (!self.spool.is_full()).then(|| self.counters().take_due(Instant::now()));
                counted
                    .into_iter()
                    .flatten()
                    .for_each(|event| self.spool.record(0, Change::Ended(event)));
                let Ok(groups) = self.shared.groups() else {
                    return Ok(());
                };
                let is_idle = !self.spool.has_waiting();
                if let Err(error) = async {
                    self.anchor(&groups).await?;
                    self.expire(&groups).await
                }
                .await
                {
                    error.fault.map_or(Ok(()), Err)?;
                    if is_due("anchor").is_some() {
                        tracing::warn!(reason = error.reason, "failed to anchor audit events; retrying");
                    }
                }
                drop(groups);
                if !is_idle {
                    self.sync().await;
                    sleep(INTERVAL).await;
                    has_events.notify_one();
                }
            }
        };
        tokio::select! {
            ended = anchor => ended,
            ended = write => ended,
        }
    }

    /// Stores all counts, and tries for `limit` to anchor what waits. The rest is left to the next process.
    pub(crate) async fn stop(&self, limit: Duration) {
        let counted = self.counters().take();
        counted
            .into_iter()
            .for_each(|event| self.spool.record(0, Change::Ended(event)));
        if let Ok(groups) = self.shared.groups() {
            let _anchored_or_not = timeout(limit, self.anchor(&groups)).await;
        }
        self.spool.record(0, Change::Stopped(true));
        self.sync().await;
    }

    /// Anchors what waits now, in as many batches as that takes.
    async fn anchor(&self, groups: &Groups) -> ApiResult<()> {
        let _turn = self.turn.lock().await;
        let control = groups.control();
        let node = control.node_id();
        let mut is_due = self.spool.has_waiting();
        while is_due {
            control.read_barrier(BARRIER_TIMEOUT).await?;
            let mut salt = [0; 16];
            SystemEntropy
                .fill(&mut salt)
                .map_err(|_| ApiError::internal("the system has no entropy"))?;
            let (salt, events) = self.spool.batch(salt);
            // Without the file, only a crash right now would anchor them twice.
            self.sync().await;
            let mut batch = AuditBatch {
                node_id: node.0,
                salt,
                events,
                second_version: false,
            };
            let previous = control.with_view(|view| control::audit_head(view, node))??.digest;
            // An earlier release may have stored this batch in the first version, and stopped before it noted that.
            if previous != json::digest(&batch) {
                batch.second_version = true;
                let command = AuditCommand::Append {
                    node,
                    previous,
                    digest: json::digest(&batch),
                    batch: control::AuditBatch {
                        time: groups.clock().start_of_wait(),
                        events: batch.encode_to_vec(),
                    },
                };
                propose(groups, command).await?;
            }
            is_due = self.spool.finish_batch();
        }
        Ok(())
    }

    /// On the leader, deletes the expired batches once the oldest is a day overdue, which keeps those leaves rare.
    async fn expire(&self, groups: &Groups) -> ApiResult<()> {
        let control = groups.control();
        let now = groups.clock().expiry_time();
        let before = TimeMs(
            now.0
                .saturating_sub(TimeMs(0).after_days(self.shared.config.audit.event_days).0),
        );
        let mut overdue_days = 1;
        while control.leadership().is_leader {
            let oldest = control
                .with_view(|view| control::audit_batches(view, 0, 1))??
                .pop();
            if oldest.is_none_or(|(_, batch)| batch.time.after_days(overdue_days) >= before) {
                break;
            }
            propose(groups, AuditCommand::Expire(before)).await?;
            overdue_days = 0;
        }
        Ok(())
    }
}
