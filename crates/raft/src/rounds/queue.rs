//! A queue of callers whose receiver takes them once in a round.

use eunoe_types::GroupId;
use tokio::sync::mpsc::error::{SendError, TrySendError};
use tokio::sync::{mpsc, oneshot};

use super::{Rounds, Seat, Ticket, Turn, Work};

/// A queue's place in the rounds.
#[derive(Clone)]
struct Place {
    rounds: Rounds,
    seat: usize,
    work: Work,
}

/// Queues callers for the next round.
pub struct RoundSender<T> {
    callers: mpsc::Sender<T>,
    /// `None` for a queue that takes no part in rounds.
    place: Option<Place>,
}

/// Takes the queued callers.
pub struct RoundReceiver<T> {
    callers: mpsc::Receiver<T>,
    place: Option<Place>,
}

impl Rounds {
    /// Creates a queue with space for `capacity` callers.
    pub(crate) fn queue<T>(&self, work: Work, capacity: usize) -> (RoundSender<T>, RoundReceiver<T>) {
        let mut agenda = self.agenda();
        let place = Place {
            rounds: self.clone(),
            seat: agenda.seats.len(),
            work,
        };
        agenda.seats.push(Seat::Busy);
        pair(Some(place), capacity)
    }
}

fn pair<T>(place: Option<Place>, capacity: usize) -> (RoundSender<T>, RoundReceiver<T>) {
    let (sender, callers) = mpsc::channel(capacity);
    (
        RoundSender {
            callers: sender,
            place: place.clone(),
        },
        RoundReceiver { callers, place },
    )
}

impl<T> RoundSender<T> {
    /// Creates a queue that takes no part in rounds, for large work that would delay them.
    pub fn outside_rounds(capacity: usize) -> (Self, RoundReceiver<T>) {
        pair(None, capacity)
    }

    /// Queues a caller, waiting for space.
    pub async fn send(&self, caller: T) -> Result<(), SendError<T>> {
        self.callers.send(caller).await.map(|()| self.announce())
    }

    /// Queues a caller if there is space.
    pub fn try_send(&self, caller: T) -> Result<(), TrySendError<T>> {
        self.callers.try_send(caller).map(|()| self.announce())
    }

    fn announce(&self) {
        let Some(Place { rounds, seat, work }) = &self.place else {
            return;
        };
        rounds.change(|agenda| {
            // One reader may pass the barriers of many groups, and nearly always passes the control group's.
            let counts = matches!(work, Work::Proposal(_) | Work::Barrier(GroupId::CONTROL));
            agenda.callers += usize::from(counts);
            agenda.call_seat(*seat);
        });
    }
}

impl<T> Drop for RoundSender<T> {
    fn drop(&mut self) {
        if let Some(place) = &self.place {
            place.rounds.agenda().seats[place.seat] = Seat::Closed;
        }
    }
}

impl<T> RoundReceiver<T> {
    /// Ends the `previous` turn, waits for the next, and fills `ready` up to `max` callers. Callers left in `ready`
    /// get a turn without delay. Returns `None` once the sender is dropped and all callers are served.
    pub async fn collect(&mut self, previous: Turn, ready: &mut Vec<T>, max: usize) -> Option<Turn> {
        let granted = self
            .place
            .as_ref()
            .map(|place| place.request(&self.callers, !ready.is_empty(), max));
        // Only now, or the next round could start without this queue.
        drop(previous);
        let turn = match granted {
            Some(granted) => granted.await.ok(),
            None => None,
        };
        if turn.is_none() && ready.is_empty() {
            ready.push(self.callers.recv().await?);
        }
        let space = max.saturating_sub(ready.len());
        ready.extend(std::iter::from_fn(|| self.callers.try_recv().ok()).take(space));
        Some(turn.unwrap_or_default())
    }
}

impl Place {
    /// Returns the next turn in which the queue has callers. It fails if the sender or the scheduler is gone.
    fn request<T>(
        &self,
        callers: &mpsc::Receiver<T>,
        has_leftovers: bool,
        max: usize,
    ) -> oneshot::Receiver<Turn> {
        let (turn, granted) = oneshot::channel();
        self.rounds.change(|agenda| {
            let seat = &mut agenda.seats[self.seat];
            let ticket = Ticket {
                work: self.work,
                turn,
            };
            if agenda.is_stopped || matches!(seat, Seat::Closed) {
                return;
            }
            *seat = Seat::Idle(ticket);
            // Under the lock, so that a later caller finds the seat idle.
            if has_leftovers || !callers.is_empty() {
                agenda.has_backlog |= has_leftovers || callers.len() >= max;
                agenda.call_seat(self.seat);
            }
        });
        granted
    }
}
