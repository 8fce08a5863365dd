//! Rounds: the proposals and read barriers of all groups on a node start together, so that they share one sync
//! and one frame to each peer (ADR 0032). No guarantee depends on them.

mod distance;
mod queue;
mod scheduler;
mod spacing;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_types::GroupId;
use tokio::sync::{Notify, oneshot};

use distance::Distance;
pub use queue::{RoundReceiver, RoundSender};
pub(crate) use scheduler::{DeferSyncs, GATHER_MAX, Scheduler};

/// A latch opens when its last clone is dropped.
pub(crate) type Latch = Arc<oneshot::Sender<()>>;

/// Returns a latch, and the future that completes when it opens.
pub(crate) fn latch() -> (Latch, oneshot::Receiver<()>) {
    let (closed, opened) = oneshot::channel();
    (Arc::new(closed), opened)
}

/// A part in a round, which lasts until this is dropped. The default belongs to no round.
#[derive(Default)]
pub struct Turn {
    /// The round's sync and frames wait for this.
    placing: Option<Latch>,
    /// The next round waits for this.
    running: Option<Latch>,
}

impl Turn {
    /// Leaves the round. Do so before waiting for another node's round, which may be waiting for this one.
    pub fn leave(&mut self) {
        *self = Self::default();
    }

    /// Whether it belongs to a round.
    pub fn is_in_round(&self) -> bool {
        self.running.is_some()
    }

    /// Returns the latch to drop once the entry is in the log, or the calls are queued.
    pub(crate) fn placing(&mut self) -> Option<Latch> {
        self.placing.take()
    }
}

/// What a turn is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    Proposal(GroupId),
    Barrier(GroupId),
}

/// The handle through which a node's groups join its rounds. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Rounds(Arc<Shared>);

#[derive(Default)]
struct Shared {
    agenda: Mutex<Agenda>,
    /// Notified when what the scheduler waits for has happened.
    wake: Notify,
    distance: Distance,
}

/// What waits for the next round.
#[derive(Default)]
struct Agenda {
    due: Vec<Ticket>,
    /// One for each queue.
    seats: Vec<Seat>,
    /// The callers that arrived since the last round started.
    callers: usize,
    /// The scheduler is woken once this many have arrived.
    awaited_callers: Option<usize>,
    /// Whether a queue has more than one turn can take.
    has_backlog: bool,
    is_stopped: bool,
    started: u64,
}

struct Ticket {
    work: Work,
    turn: oneshot::Sender<Turn>,
}

enum Seat {
    /// The queue is empty, and its receiver waits.
    Idle(Ticket),
    /// Its receiver has a turn, or is due for one.
    Busy,
    /// Its sender is dropped.
    Closed,
}

impl Agenda {
    fn is_ready(&self, callers: usize) -> bool {
        !self.due.is_empty() && (self.has_backlog || self.callers >= callers)
    }

    fn call_control_barrier(&mut self) {
        let is_control = |seat: &Seat| matches!(seat, Seat::Idle(ticket) if ticket.work == Work::Barrier(GroupId::CONTROL));
        if let Some(seat) = self.seats.iter().position(is_control) {
            self.call_seat(seat);
        }
    }

    /// Makes a queue's receiver due, if it is idle.
    fn call_seat(&mut self, seat: usize) {
        match std::mem::replace(&mut self.seats[seat], Seat::Busy) {
            Seat::Idle(ticket) => self.due.push(ticket),
            other @ (Seat::Busy | Seat::Closed) => self.seats[seat] = other,
        }
    }
}

impl Rounds {
    /// Waits for a turn in the next round.
    pub(crate) async fn join(&self, work: Work) -> Turn {
        let (turn, granted) = oneshot::channel();
        self.change(|agenda| {
            agenda.callers += 1;
            agenda
                .due
                .extend((!agenda.is_stopped).then_some(Ticket { work, turn }));
        });
        granted.await.unwrap_or_default()
    }

    /// Records how long a majority took to confirm a read position.
    pub(crate) fn note_confirmation(&self, took: Duration) {
        self.0.distance.note(took);
    }

    /// The number of rounds so far.
    pub(crate) fn started(&self) -> u64 {
        self.agenda().started
    }

    fn change(&self, change: impl FnOnce(&mut Agenda)) {
        let mut agenda = self.agenda();
        change(&mut agenda);
        if agenda
            .awaited_callers
            .is_some_and(|callers| agenda.is_ready(callers))
        {
            agenda.awaited_callers = None;
            drop(agenda);
            self.0.wake.notify_one();
        }
    }

    /// Waits until a turn is due and this many callers have arrived, or a queue has a backlog.
    async fn until_ready(&self, callers: usize) {
        loop {
            {
                let mut agenda = self.agenda();
                agenda.awaited_callers = (!agenda.is_ready(callers)).then_some(callers);
                if agenda.awaited_callers.is_none() {
                    return;
                }
            }
            self.0.wake.notified().await;
        }
    }

    fn agenda(&self) -> MutexGuard<'_, Agenda> {
        // No code panics while holding the lock.
        self.0.agenda.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
