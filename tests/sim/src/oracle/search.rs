//! The second checker. It searches for an order of calls in which a single copy of the conversation would
//! have given these responses (Wing and Gong's algorithm with Lowe's memoisation). It shares no code with the
//! pass over positions, and is for small histories.

use std::collections::{BTreeSet, HashSet};

use crate::history::{
    Append, Call, Chat, Content, ErasureNo, History, Operation, Outcome, Page, Refusal, Reply, Request, Seq,
    Target, Text, Tick,
};

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchResult {
    /// Such an order exists.
    Linearizable,
    /// No such order exists.
    NotLinearizable,
    /// There are too many calls or states to decide.
    TooLarge,
}

/// Maximum number of calls in a history.
const MOVES_MAX: usize = 128;

/// A single copy of a conversation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Model {
    messages: Vec<(Request, Text)>,
    closed: bool,
    fenced: bool,
    /// The erasure that fenced it, if known.
    by: Option<ErasureNo>,
    /// Erasures that were cancelled.
    cancelled: BTreeSet<ErasureNo>,
}

/// What a call does to the model, or requires of it.
enum Move<'h> {
    Append(&'h Append, Option<Seq>),
    AppendRefused(&'h Append, Refusal),
    /// The positions in a page. Their readability is checked separately, because keys are in another Raft
    /// group.
    Rows(&'h Page),
    /// A page contains readable content.
    Readable,
    /// A page contains erased content. A fence may take effect between two rows.
    Erased,
    Close,
    /// A fence by an erasure whose number was returned to a client, or by an unknown one.
    Fence(Option<ErasureNo>),
    /// An erasure is cancelled.
    Cancel(ErasureNo),
}

struct TimedMove<'h> {
    started: Tick,
    /// `Tick::MAX` if the outcome is unknown.
    ended: Tick,
    /// Whether it definitely took effect.
    must: bool,
    what: Move<'h>,
}

/// Searches for an order that explains the calls for `chat`: appends, pages, closing, erasures of this
/// conversation (which make all of it unreadable atomically) and their cancellations. Creation, edits, tails,
/// erasure queries and other erasures are ignored. Visits at most `states_max` states.
pub fn explain(history: &History, chat: Chat, states_max: usize) -> SearchResult {
    let numbers = history
        .calls()
        .iter()
        .filter_map(|call| erasure_number(call, chat));
    let erasures: BTreeSet<ErasureNo> = numbers.collect();
    let moves: Vec<TimedMove<'_>> = history
        .calls()
        .iter()
        .flat_map(|call| moves(call, chat, &erasures))
        .collect();
    if moves.len() > MOVES_MAX {
        return SearchResult::TooLarge;
    }
    let fences = erasures.iter().map(|number| fence(&moves, *number)).collect();
    let mut search = Search {
        moves,
        fences,
        visited: HashSet::new(),
        states_max,
    };
    search.run()
}

/// The number of the erasure that a call received in response to a request to erase this conversation.
fn erasure_number(call: &Call, chat: Chat) -> Option<ErasureNo> {
    match (&call.operation, call.reply()) {
        (Operation::Erase(erase), Some(Reply::Erasure(erasure))) if erase.target == Target::Chat(chat) => {
            Some(erasure.id)
        }
        _ => None,
    }
}

/// The first and last tick at which an erasure was definitely in effect.
fn fence(moves: &[TimedMove<'_>], number: ErasureNo) -> (Tick, Tick) {
    let mut since = Tick::MAX;
    let mut until = Tick::MAX;
    for timed in moves {
        if matches!(timed.what, Move::Fence(Some(by)) if by == number) {
            since = since.min(timed.ended);
        }
        if matches!(timed.what, Move::Cancel(cancelled) if cancelled == number) {
            until = until.min(timed.started);
        }
    }
    (since, until)
}

fn moves<'h>(call: &'h Call, chat: Chat, erasures: &BTreeSet<ErasureNo>) -> Vec<TimedMove<'h>> {
    let what = match (&call.operation, &call.outcome) {
        (Operation::Append(append), Outcome::Ok(Reply::Appended(ack))) if append.chat == chat => {
            vec![Move::Append(append, Some(ack.seq))]
        }
        (Operation::Append(append), Outcome::Unknown | Outcome::Pending) if append.chat == chat => {
            vec![Move::Append(append, None)]
        }
        (Operation::Append(append), Outcome::Refused(refusal)) if append.chat == chat => match refusal {
            Refusal::Erased | Refusal::Closed | Refusal::RequestReused => {
                vec![Move::AppendRefused(append, *refusal)]
            }
            Refusal::NotFound
            | Refusal::Redacted
            | Refusal::TooLate
            | Refusal::Cancelled
            | Refusal::Unavailable => vec![],
        },
        (Operation::Read(read), Outcome::Ok(Reply::Page(page))) if *read == chat => {
            let shows = |is: fn(Content) -> bool| page.rows.iter().any(|row| is(row.content));
            let readable = shows(Content::is_readable).then_some(Move::Readable);
            let erased = shows(|shown| shown == Content::Erased).then_some(Move::Erased);
            std::iter::once(Move::Rows(page))
                .chain(readable)
                .chain(erased)
                .collect()
        }
        (Operation::Close(closed), _) if *closed == chat && !call.is_refused() => vec![Move::Close],
        (Operation::Erase(erase), _) if erase.target == Target::Chat(chat) && !call.is_refused() => {
            vec![Move::Fence(erasure_number(call, chat))]
        }
        (Operation::Expire(expired), _) if *expired == chat => vec![Move::Fence(None)],
        (Operation::Cancel(number), _) if erasures.contains(number) && !call.is_refused() => {
            vec![Move::Cancel(*number)]
        }
        _ => vec![],
    };
    let timed = what.into_iter().map(|what| TimedMove {
        started: call.started,
        ended: call.answered(),
        must: matches!(call.outcome, Outcome::Ok(_) | Outcome::Refused(_)),
        what,
    });
    timed.collect()
}

struct Search<'h> {
    moves: Vec<TimedMove<'h>>,
    /// The spans in which the conversation was definitely fenced.
    fences: Vec<(Tick, Tick)>,
    visited: HashSet<(u128, Model)>,
    states_max: usize,
}

impl Search<'_> {
    fn run(&mut self) -> SearchResult {
        let mut stack = vec![(0u128, Model::default())];
        while let Some((done, model)) = stack.pop() {
            if self.is_complete(done) {
                return SearchResult::Linearizable;
            }
            if !self.visited.insert((done, model.clone())) {
                continue;
            }
            if self.visited.len() > self.states_max {
                return SearchResult::TooLarge;
            }
            stack.extend(self.next(done, &model));
        }
        SearchResult::NotLinearizable
    }

    fn remaining(&self, done: u128) -> impl Iterator<Item = (usize, &TimedMove<'_>)> {
        let all = self.moves.iter().enumerate();
        all.filter(move |(at, _)| done & (1 << at) == 0)
    }

    fn is_complete(&self, done: u128) -> bool {
        self.remaining(done).all(|(_, timed)| !timed.must)
    }

    /// The successor states. A move cannot come next if it started after the end of a move that is still
    /// unapplied.
    fn next(&self, done: u128, model: &Model) -> Vec<(u128, Model)> {
        let first_end = self.remaining(done).map(|(_, timed)| timed.ended).min();
        let first_end = first_end.unwrap_or(Tick::MAX);
        let ready = self
            .remaining(done)
            .filter(|(_, timed)| timed.started <= first_end);
        let stepped = ready.filter_map(|(at, timed)| {
            let after = self.step(model, timed)?;
            Some((done | 1 << at, after))
        });
        stepped.collect()
    }

    fn step(&self, model: &Model, timed: &TimedMove<'_>) -> Option<Model> {
        match &timed.what {
            Move::Append(append, seq) => self.append(model, timed, append, *seq),
            Move::AppendRefused(append, refusal) => {
                let known = model
                    .messages
                    .iter()
                    .find(|(request, _)| *request == append.request);
                let right = match refusal {
                    Refusal::Erased => model.fenced,
                    Refusal::Closed => model.closed && known.is_none(),
                    Refusal::RequestReused => known.is_some_and(|(_, text)| *text != append.text),
                    Refusal::NotFound
                    | Refusal::Redacted
                    | Refusal::TooLate
                    | Refusal::Cancelled
                    | Refusal::Unavailable => true,
                };
                right.then(|| model.clone())
            }
            Move::Rows(page) => model.has(page).then(|| model.clone()),
            Move::Readable => (!model.fenced).then(|| model.clone()),
            Move::Erased => model.fenced.then(|| model.clone()),
            Move::Close => Some(Model {
                closed: true,
                ..model.clone()
            }),
            Move::Fence(by) => model.fence(*by),
            Move::Cancel(number) => model.cancel(*number),
        }
    }

    /// Applies an append. A message encrypted before a fence may be stored after it, but an append that
    /// started after the fence's response may not succeed until the erasure is cancelled.
    fn append(
        &self,
        model: &Model,
        timed: &TimedMove<'_>,
        append: &Append,
        seq: Option<Seq>,
    ) -> Option<Model> {
        let mut fences = self.fences.iter();
        let is_refused = fences.any(|(since, until)| *since < timed.started && timed.ended < *until);
        if seq.is_some() && is_refused {
            return None;
        }
        let known = model
            .messages
            .iter()
            .position(|(request, _)| *request == append.request);
        let position = match known {
            Some(at) => (model.messages[at].1 == append.text).then_some(at + 1)?,
            None if model.closed => return None,
            None => model.messages.len() + 1,
        };
        if seq.is_some_and(|seq| seq != position as Seq) {
            return None;
        }
        let mut after = model.clone();
        if known.is_none() {
            after.messages.push((append.request, append.text));
        }
        Some(after)
    }
}

impl Model {
    /// Applies a fence. An erasure is never reported as in effect once it was cancelled.
    fn fence(&self, by: Option<ErasureNo>) -> Option<Self> {
        let is_cancelled = by.is_some_and(|by| self.cancelled.contains(&by));
        (!is_cancelled).then(|| Self {
            fenced: true,
            by: by.or(self.by),
            ..self.clone()
        })
    }

    /// Cancels the erasure that is in effect, or confirms an earlier cancellation.
    fn cancel(&self, number: ErasureNo) -> Option<Self> {
        if self.cancelled.contains(&number) {
            return Some(self.clone());
        }
        let is_current = self.fenced && self.by.is_none_or(|by| by == number);
        is_current.then(|| {
            let mut after = Self {
                fenced: false,
                by: None,
                ..self.clone()
            };
            after.cancelled.insert(number);
            after
        })
    }

    /// Whether the model would return these positions. Erased content matches any text.
    fn has(&self, page: &Page) -> bool {
        let count = self.messages.len() as Seq;
        let from = page.from.max(1);
        let rows_are = (from..).zip(&page.rows).all(|(seq, row)| {
            let stored = usize::try_from(seq - 1).ok().and_then(|at| self.messages.get(at));
            row.seq == seq
                && stored.is_some_and(|(_, text)| row.content.text().is_none_or(|shown| shown == *text))
        });
        let end_is = match (page.end, page.rows.is_empty()) {
            (true, true) => count < from,
            (true, false) => count == page.last(),
            (false, true) => false,
            (false, false) => count > page.last(),
        };
        rows_are && end_is
    }
}
