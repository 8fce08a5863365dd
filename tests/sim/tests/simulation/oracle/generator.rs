//! Generates small valid histories from a single copy of a conversation. They include overlapping calls, lost
//! responses, retries, reused request ids, closing, fences and cancellations.

use eunoe_sim::history::{
    Append, Appended, Client, Content, Erase, ErasureNo, History, Node, Operation, Outcome, Page, Refusal,
    Reply, Request, Row, Step, Target, Text, Tick,
};
use proptest::prelude::*;

use super::builder::{ANNA, CHAT, erasure, row};

#[derive(Clone, Debug)]
pub(crate) enum Action {
    Append { request: u32, body: u32 },
    Read { from: u64, rows: usize },
    Close,
    Fence,
    // Cancels the last fence that was reported to a client.
    Cancel,
}

/// What happens to a call's response.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Delivery {
    Arrives,
    IsLost,
    NeverHappens,
    Unavailable,
}

#[derive(Clone, Debug)]
pub(crate) struct PlannedCall {
    act: Action,
    delivery: Delivery,
    before: Tick,
    after: Tick,
}

fn act() -> impl Strategy<Value = Action> {
    prop_oneof![
        10 => (1u32..6, prop_oneof![5 => Just(0u32), 1 => Just(1)])
            .prop_map(|(request, body)| Action::Append { request, body }),
        8 => (1u64..4, 1usize..6).prop_map(|(from, rows)| Action::Read { from, rows }),
        1 => Just(Action::Close),
        1 => Just(Action::Fence),
    ]
}

/// A plan without cancellations.
pub(crate) fn plan() -> impl Strategy<Value = Vec<PlannedCall>> {
    plan_of(act())
}

/// A plan with more fences, some of which are cancelled.
pub(crate) fn plan_with_cancellations() -> impl Strategy<Value = Vec<PlannedCall>> {
    plan_of(prop_oneof![
        6 => act(),
        2 => Just(Action::Fence),
        2 => Just(Action::Cancel),
    ])
}

fn plan_of(act: impl Strategy<Value = Action>) -> impl Strategy<Value = Vec<PlannedCall>> {
    let delivery = prop_oneof![
        6 => Just(Delivery::Arrives),
        1 => Just(Delivery::IsLost),
        1 => Just(Delivery::NeverHappens),
        1 => Just(Delivery::Unavailable),
    ];
    let planned = (act, delivery, 0u64..30, 0u64..30);
    let planned = planned.prop_map(|(act, delivery, before, after)| PlannedCall {
        act,
        delivery,
        before,
        after,
    });
    prop::collection::vec(planned, 1..11)
}

#[derive(Default)]
struct SingleCopy {
    messages: Vec<(u32, Text)>,
    closed: bool,
    fenced: bool,
    /// When the fence was first reported to a client.
    reported: Option<Tick>,
    /// The number of the last fence.
    fences: u32,
    /// The number of the last fence that was reported to a client.
    known: Option<u32>,
}

/// Executes each planned call at a distinct instant between its request and its response, and returns the
/// history.
pub(crate) fn history(plan: &[PlannedCall]) -> History {
    let mut history = History::default();
    let mut copy = SingleCopy::default();
    for (number, planned) in (0u64..).zip(plan) {
        let at = 100 + 10 * number;
        let started = at - planned.before;
        let ended = at + planned.after;
        let id = history.start(started, Client(0), Node(0), operation(&planned.act, copy.known));
        if planned.delivery == Delivery::Unavailable {
            history.end(id, ended, Outcome::Refused(Refusal::Unavailable));
            continue;
        }
        if planned.delivery == Delivery::NeverHappens {
            continue;
        }
        let outcome = copy.act(
            &planned.act,
            started,
            ended,
            planned.delivery == Delivery::Arrives,
        );
        let reported = if planned.delivery == Delivery::IsLost {
            Outcome::Unknown
        } else {
            outcome
        };
        history.end(id, ended, reported);
    }
    history
}

fn operation(act: &Action, known: Option<u32>) -> Operation {
    match act {
        Action::Append { request, body } => Operation::Append(Append {
            chat: CHAT,
            author: ANNA,
            about: Vec::new(),
            request: Request(*request),
            text: text_of(*request, *body),
        }),
        Action::Read { .. } => Operation::Read(CHAT),
        Action::Close => Operation::Close(CHAT),
        Action::Fence => Operation::Erase(Erase {
            target: Target::Chat(CHAT),
            request: None,
        }),
        Action::Cancel => Operation::Cancel(ErasureNo(known.unwrap_or_default())),
    }
}

fn text_of(request: u32, body: u32) -> Text {
    Text(request * 2 + body)
}

impl SingleCopy {
    fn act(&mut self, act: &Action, started: Tick, ended: Tick, reported: bool) -> Outcome {
        match act {
            Action::Append { request, body } => self.append(*request, text_of(*request, *body), started),
            Action::Read { from, rows } => Outcome::Ok(Reply::Page(self.page(*from, *rows))),
            Action::Close => {
                self.closed = true;
                Outcome::Ok(Reply::Closed)
            }
            Action::Fence => {
                self.fences += u32::from(!self.fenced);
                self.fenced = true;
                if reported {
                    self.reported = Some(self.reported.map_or(ended, |reported| reported.min(ended)));
                    self.known = Some(self.fences);
                }
                Outcome::Ok(Reply::Erasure(erasure(self.fences, Step::Fenced)))
            }
            Action::Cancel => {
                let Some(number) = self.known else {
                    return Outcome::Refused(Refusal::NotFound);
                };
                if number == self.fences {
                    self.fenced = false;
                    self.reported = None;
                }
                Outcome::Ok(Reply::Erasure(erasure(number, Step::Cancelled)))
            }
        }
    }

    fn append(&mut self, request: u32, text: Text, started: Tick) -> Outcome {
        if self.fenced && self.reported.is_some_and(|reported| reported < started) {
            return Outcome::Refused(Refusal::Erased);
        }
        let known = self.messages.iter().position(|(known, _)| *known == request);
        let position = match known {
            Some(at) if self.messages[at].1 == text => at + 1,
            Some(_) => return Outcome::Refused(Refusal::RequestReused),
            None if self.closed => return Outcome::Refused(Refusal::Closed),
            None => {
                self.messages.push((request, text));
                self.messages.len()
            }
        };
        Outcome::Ok(Reply::Appended(Appended {
            seq: position as u64,
            time: 0,
            // This model does not track which call was first. Other tests cover that flag.
            replayed: true,
            erased: false,
        }))
    }

    fn page(&self, from: u64, rows_max: usize) -> Page {
        let shown = |text: &Text| {
            if self.fenced {
                Content::Erased
            } else {
                Content::Text(*text)
            }
        };
        let all = (1u64..).zip(&self.messages);
        let following = all.filter(|(seq, _)| *seq >= from);
        let rows: Vec<Row> = following
            .take(rows_max)
            .map(|(seq, (_, text))| row(seq, shown(text)))
            .collect();
        let last = rows.last().map_or(0, |row| row.seq);
        Page {
            from,
            end: rows.is_empty() || last == self.messages.len() as u64,
            rows,
        }
    }
}
