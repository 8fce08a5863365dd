//! The task that starts a node's rounds, one at a time.

use std::sync::Arc;
use std::time::Duration;

use eunoe_store::Deferral;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::spacing::{Spacing, Wait};
use super::{Latch, Rounds, Seat, Ticket, Turn, Work, latch};
use crate::StateObserver;
use crate::network::Links;

/// How long a sync or a frame waits for a group that is stuck.
pub(crate) const GATHER_MAX: Duration = Duration::from_millis(10);

/// Defers the syncs of the node's log.
pub(crate) type DeferSyncs = Arc<dyn Fn() -> Deferral + Send + Sync>;

/// Once it is dropped, callers get turns that belong to no round.
pub(crate) struct Scheduler {
    pub(crate) rounds: Rounds,
    pub(crate) links: Links,
    pub(crate) defer_syncs: DeferSyncs,
    pub(crate) observer: Arc<dyn StateObserver>,
}

impl Scheduler {
    pub(crate) async fn run(self) {
        let mut spacing = Spacing::default();
        let mut wait = None;
        loop {
            self.rounds.until_ready(0).await;
            if let Some(Wait { callers, deadline }) = wait
                && Instant::now() < deadline
                && timeout_at(deadline, self.rounds.until_ready(callers))
                    .await
                    .is_err()
            {
                spacing.note_timeout();
            }
            let started = Instant::now();
            let (running, ended) = latch();
            let served = self.start(running).await;
            // A slow group or a distant peer must not hold up the others.
            let overdue = async {
                self.rounds.until_ready(0).await;
                sleep_until(started + self.rounds.0.distance.interval()).await;
            };
            let has_ended = tokio::select! {
                biased;
                _opened = ended => true,
                () = overdue => false,
            };
            wait = spacing
                .after(started, served, self.rounds.agenda().callers)
                .filter(|_| has_ended);
        }
    }

    /// Gives a turn to everything that is due, and returns the number of callers.
    async fn start(&self, running: Latch) -> usize {
        let (proposals, is_shared, served) = {
            let mut agenda = self.rounds.agenda();
            let is_shared = agenda.due.len() > 1;
            let is_proposal = |ticket: &mut Ticket| matches!(ticket.work, Work::Proposal(_));
            let proposals = Vec::from_iter(agenda.due.extract_if(.., is_proposal));
            agenda.started += 1;
            agenda.has_backlog = false;
            (proposals, is_shared, std::mem::take(&mut agenda.callers))
        };
        let is_awaited = |ticket: &Ticket| matches!(ticket.work, Work::Proposal(group) if self.observer.awaits_proposals(group));
        let has_readers = proposals.iter().any(is_awaited);
        let is_shared = is_shared || has_readers;
        let _frames = is_shared.then(|| self.links.hold());
        let sync = (proposals.len() > 1).then(|| (self.defer_syncs)());
        gather(proposals, &running, is_shared).await;
        drop(sync);
        // After the entries are in the log, so that it counts for their delivery.
        if has_readers {
            self.rounds.agenda().call_control_barrier();
        }
        let is_barrier = |ticket: &mut Ticket| matches!(ticket.work, Work::Barrier(_));
        let barriers = Vec::from_iter(self.rounds.agenda().due.extract_if(.., is_barrier));
        gather(barriers, &running, is_shared).await;
        served
    }
}

/// Grants turns. In a shared round, waits until their entries are in the log or their calls are queued.
async fn gather(tickets: Vec<Ticket>, running: &Latch, is_shared: bool) {
    let (placing, placed) = latch();
    for ticket in tickets {
        let _unless_dropped = ticket.turn.send(Turn {
            placing: is_shared.then(|| Arc::clone(&placing)),
            running: Some(Arc::clone(running)),
        });
    }
    drop(placing);
    let _placed_or_stuck = timeout(GATHER_MAX, placed).await;
}

impl Drop for Scheduler {
    fn drop(&mut self) {
        let mut agenda = self.rounds.agenda();
        agenda.is_stopped = true;
        agenda.due.clear();
        agenda.seats.fill_with(|| Seat::Closed);
    }
}
