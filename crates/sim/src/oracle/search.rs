//! The second checker. It searches for an order of calls in which a single copy of the conversation would
//! have given these responses (Wing and Gong's algorithm with Lowe's memoisation). It shares no code with the
//! pass over positions, and is for small histories.

use std::collections::{BTreeSet, HashSet};

use crate::history::{
    Append, Call, Chat, ErasureNo, History, Operation, Outcome, Page, Refusal, Reply, Request, Seq, Shown,
    Target, Text, Tick,
};

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Explained {
    /// Such an order exists.
    Yes,
    /// No such order exists.
    No,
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
    back: BTreeSet<ErasureNo>,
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
    Return(ErasureNo),
}

struct Timed<'h> {
    begun: Tick,
    /// `Tick::MAX` if the outcome is unknown.
    ended: Tick,
    /// Whether it definitely took effect.
    must: bool,
    what: Move<'h>,
}

/// Searches for an order that explains the calls for `chat`: appends, pages, closing, erasures of this
/// conversation (which make all of it unreadable atomically) and their cancellations. Creation, edits, tails,
/// erasure queries and other erasures are ignored. Visits at most `states_max` states.
pub fn explain(history: &History, chat: Chat, states_max: usize) -> Explained {
    let told = history.calls().iter().filter_map(|call| told(call, chat));
    let erasures: BTreeSet<ErasureNo> = told.collect();
    let moves: Vec<Timed<'_>> = history
        .calls()
        .iter()
        .flat_map(|call| moves(call, chat, &erasures))
        .collect();
    if moves.len() > MOVES_MAX {
        return Explained::TooLarge;
    }
    let fences = erasures.iter().map(|number| fence(&moves, *number)).collect();
    let mut search = Search {
        moves,
        fences,
        tried: HashSet::new(),
        states_max,
    };
    search.run()
}

/// The number of the erasure that a call received in response to a request to erase this conversation.
fn told(call: &Call, chat: Chat) -> Option<ErasureNo> {
    match (&call.operation, call.reply()) {
        (Operation::Erase(erase), Some(Reply::Erasure(shown))) if erase.target == Target::Chat(chat) => {
            Some(shown.id)
        }
        _ => None,
    }
}

/// The first and last tick at which an erasure was definitely in effect.
fn fence(moves: &[Timed<'_>], number: ErasureNo) -> (Tick, Tick) {
    let (mut since, mut until) = (Tick::MAX, Tick::MAX);
    for timed in moves {
        if matches!(timed.what, Move::Fence(Some(by)) if by == number) {
            since = since.min(timed.ended);
        }
        if matches!(timed.what, Move::Return(back) if back == number) {
            until = until.min(timed.begun);
        }
    }
    (since, until)
}

fn moves<'h>(call: &'h Call, chat: Chat, erasures: &BTreeSet<ErasureNo>) -> Vec<Timed<'h>> {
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
            | Refusal::TakenBack
            | Refusal::Unavailable => vec![],
        },
        (Operation::Read(read), Outcome::Ok(Reply::Page(page))) if *read == chat => {
            let shows = |is: fn(Shown) -> bool| page.rows.iter().any(|row| is(row.shown));
            let readable = shows(Shown::is_readable).then_some(Move::Readable);
            let erased = shows(|shown| shown == Shown::Erased).then_some(Move::Erased);
            std::iter::once(Move::Rows(page))
                .chain(readable)
                .chain(erased)
                .collect()
        }
        (Operation::Close(closed), _) if *closed == chat && !call.is_refused() => vec![Move::Close],
        (Operation::Erase(erase), _) if erase.target == Target::Chat(chat) && !call.is_refused() => {
            vec![Move::Fence(told(call, chat))]
        }
        (Operation::Expire(over), _) if *over == chat => vec![Move::Fence(None)],
        (Operation::TakeBack(number), _) if erasures.contains(number) && !call.is_refused() => {
            vec![Move::Return(*number)]
        }
        _ => vec![],
    };
    let timed = what.into_iter().map(|what| Timed {
        begun: call.begun,
        ended: call.answered(),
        must: matches!(call.outcome, Outcome::Ok(_) | Outcome::Refused(_)),
        what,
    });
    timed.collect()
}

struct Search<'h> {
    moves: Vec<Timed<'h>>,
    /// The spans in which the conversation was definitely fenced.
    fences: Vec<(Tick, Tick)>,
    tried: HashSet<(u128, Model)>,
    states_max: usize,
}

impl Search<'_> {
    fn run(&mut self) -> Explained {
        let mut waiting = vec![(0u128, Model::default())];
        while let Some((done, model)) = waiting.pop() {
            if self.is_over(done) {
                return Explained::Yes;
            }
            if !self.tried.insert((done, model.clone())) {
                continue;
            }
            if self.tried.len() > self.states_max {
                return Explained::TooLarge;
            }
            waiting.extend(self.next(done, &model));
        }
        Explained::No
    }

    fn left(&self, done: u128) -> impl Iterator<Item = (usize, &Timed<'_>)> {
        let all = self.moves.iter().enumerate();
        all.filter(move |(at, _)| done & (1 << at) == 0)
    }

    fn is_over(&self, done: u128) -> bool {
        self.left(done).all(|(_, timed)| !timed.must)
    }

    /// The successor states. A move cannot come next if it started after the end of a move that is still
    /// unapplied.
    fn next(&self, done: u128, model: &Model) -> Vec<(u128, Model)> {
        let first_end = self.left(done).map(|(_, timed)| timed.ended).min();
        let first_end = first_end.unwrap_or(Tick::MAX);
        let ready = self.left(done).filter(|(_, timed)| timed.begun <= first_end);
        let stepped = ready.filter_map(|(at, timed)| {
            let after = self.step(model, timed)?;
            Some((done | 1 << at, after))
        });
        stepped.collect()
    }

    fn step(&self, model: &Model, timed: &Timed<'_>) -> Option<Model> {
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
                    | Refusal::TakenBack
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
            Move::Return(number) => model.take_back(*number),
        }
    }

    /// Applies an append. A message encrypted before a fence may be stored after it, but an append that
    /// started after the fence's response may not succeed until the erasure is cancelled.
    fn append(&self, model: &Model, timed: &Timed<'_>, append: &Append, seq: Option<Seq>) -> Option<Model> {
        let mut fences = self.fences.iter();
        let is_refused = fences.any(|(since, until)| *since < timed.begun && timed.ended < *until);
        if seq.is_some() && is_refused {
            return None;
        }
        let known = model
            .messages
            .iter()
            .position(|(request, _)| *request == append.request);
        let place = match known {
            Some(at) => (model.messages[at].1 == append.text).then_some(at + 1)?,
            None if model.closed => return None,
            None => model.messages.len() + 1,
        };
        if seq.is_some_and(|seq| seq != place as Seq) {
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
        let is_back = by.is_some_and(|by| self.back.contains(&by));
        (!is_back).then(|| Self {
            fenced: true,
            by: by.or(self.by),
            ..self.clone()
        })
    }

    /// Cancels the erasure that is in effect, or confirms an earlier cancellation.
    fn take_back(&self, number: ErasureNo) -> Option<Self> {
        if self.back.contains(&number) {
            return Some(self.clone());
        }
        let is_it = self.fenced && self.by.is_none_or(|by| by == number);
        is_it.then(|| {
            let mut after = Self {
                fenced: false,
                by: None,
                ..self.clone()
            };
            after.back.insert(number);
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
                && stored.is_some_and(|(_, text)| row.shown.text().is_none_or(|shown| shown == *text))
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
