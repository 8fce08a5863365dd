//! The operations of one log entry, and the callers that wait for their replies.

use bytes::Bytes;
use eunoe_core::data;
use eunoe_raft::{MessageStage, Turn};
use eunoe_types::GroupId;
use tokio::time::Instant;

use super::Pending;
use crate::groups::{PROPOSE_TIMEOUT, PROPOSE_TIMEOUT_MIN, SubmitError, proposal};
use crate::telemetry::attribute::Attribute;
use crate::telemetry::metrics;
use crate::telemetry::trace::{self, Stage};

pub(super) struct Command {
    pub(super) bytes: Bytes,
    /// After this, no further attempt starts.
    pub(super) deadline: Instant,
    batch: Vec<Pending>,
    operations: usize,
    started: Instant,
}

impl Command {
    /// Returns `None` for an empty batch.
    pub(super) fn new(batch: Vec<Pending>, turn: &Turn) -> Option<Self> {
        // The first operation has waited longest.
        let oldest = batch.first()?.since;
        if turn.is_in_round() {
            MessageStage::Round.record(oldest.elapsed());
        }
        let operations = Vec::from_iter(batch.iter().flat_map(Pending::operations));
        metrics::values(&metrics::BATCH, operations.len() as f64, &[]);
        let started = Instant::now();
        Some(Self {
            operations: operations.len(),
            bytes: data::encode_command(operations.into_iter()).into(),
            deadline: (oldest + PROPOSE_TIMEOUT).max(started + PROPOSE_TIMEOUT_MIN),
            batch,
            started,
        })
    }

    /// Awaits its proposal. A command serves many calls but appears in at most one trace.
    pub(super) async fn traced<T>(&self, group: GroupId, proposed: impl Future<Output = T>) -> T {
        let span = self.batch.iter().find_map(|pending| pending.span.clone());
        trace::under(span, Stage::Propose, &[Attribute::Group(group)], proposed).await
    }

    /// Sends each caller its reply.
    pub(super) fn answer(self, response: Result<Vec<data::Reply>, SubmitError>) {
        metrics::record_duration(&metrics::PROPOSE, self.started.elapsed(), &[]);
        let mut replies = response.and_then(|replies| match replies.len() == self.operations {
            true => Ok(replies.into_iter()),
            // The command took effect, but its reply is malformed.
            false => Err(SubmitError::Unknown),
        });
        for pending in self.batch {
            let reply = replies.as_mut().map_err(|error| *error).and_then(|replies| {
                let leading = pending.leading.as_ref().and_then(|_| replies.next());
                let rejection = leading.filter(|reply| matches!(reply, data::Reply::Rejected(_)));
                proposal::in_this_group(rejection.or(replies.next()).ok_or(SubmitError::Unknown)?)
            });
            // If the caller has disconnected, the reply is not needed.
            let _gone = pending.reply.send(reply);
        }
    }
}
