//! Groups a history into per-conversation facts.

use std::collections::BTreeMap;

use super::facts::{AppendCall, Body, Facts, ReadCall, Sighting, StoredMessage, TailCall};
use super::{Kind, Violation};
use crate::history::{Call, Chat, Content, History, Operation, Reply, Seq, TailEvent, Text, Tick};

/// The facts for every conversation. Inconsistent records are reported as violations.
pub(super) fn by_chat<'h>(history: &'h History, found: &mut Vec<Violation>) -> BTreeMap<Chat, Facts<'h>> {
    let mut chats = BTreeMap::new();
    for call in history.calls() {
        let Some(chat) = chat_of(&call.operation) else {
            continue;
        };
        let facts = chats.entry(chat).or_insert_with(|| Facts::new(chat));
        facts.calls.push(call);
        if !reply_fits(call) {
            let what = "a reply belongs to another operation, or has no tick";
            found.push(Violation::new(Kind::Recording, what, &[call]));
            continue;
        }
        record_call(facts, call, found);
    }
    for facts in chats.values_mut() {
        sightings(facts);
        positions(facts, found);
    }
    chats
}

fn chat_of(operation: &Operation) -> Option<Chat> {
    match operation {
        Operation::Create(new) => Some(new.chat),
        Operation::Append(append) => Some(append.chat),
        Operation::Edit(edit) => Some(edit.chat),
        Operation::Close(chat)
        | Operation::Redact(chat, _)
        | Operation::Upload(chat)
        | Operation::Download(chat, _)
        | Operation::Read(chat)
        | Operation::Tail { chat, .. } => Some(*chat),
        Operation::Erase(_) | Operation::Cancel(_) | Operation::GetErasure(_) | Operation::Expire(_) => None,
    }
}

fn reply_fits(call: &Call) -> bool {
    let Some(reply) = call.reply() else { return true };
    call.ended.is_some_and(|tick| tick >= call.started)
        && matches!(
            (&call.operation, reply),
            (Operation::Create(_), Reply::Created)
                | (Operation::Close(_), Reply::Closed)
                | (Operation::Append(_), Reply::Appended(_))
                | (Operation::Edit(_), Reply::Edited(_))
                | (Operation::Redact(..), Reply::Redacted)
                | (Operation::Upload(_), Reply::Uploaded)
                | (Operation::Download(..), Reply::Downloaded(_))
                | (Operation::Read(_), Reply::Page(_))
                | (Operation::Tail { .. }, Reply::Tailing)
        )
}

fn record_call<'h>(facts: &mut Facts<'h>, call: &'h Call, found: &mut Vec<Violation>) {
    match (&call.operation, call.reply()) {
        (Operation::Create(new), _) if !call.is_refused() => {
            // A retry counts as the same call when determining when the conversation existed.
            let earlier = facts
                .create
                .filter(|(_, known)| known.answered() <= call.answered());
            facts.create = earlier.or(Some((new, call)));
        }
        (Operation::Append(input), reply) => {
            let ack = match reply {
                Some(Reply::Appended(ack)) => Some(ack),
                Some(_) | None => None,
            };
            record_append(facts, AppendCall { call, input, ack }, found);
        }
        (Operation::Read(_), Some(Reply::Page(page))) => facts.reads.push(ReadCall { call, page }),
        // Downloading a message's file counts as a sighting of the message.
        (Operation::Download(..), Some(Reply::Downloaded(row))) => facts.sightings.push(Sighting {
            call,
            row,
            started: call.started,
            seen: call.answered(),
        }),
        (Operation::Tail { start, .. }, Some(_)) => facts.tails.push(TailCall { call, start: *start }),
        (Operation::Close(_), _) if !call.is_refused() => facts.closes.push(call),
        (
            Operation::Create(_)
            | Operation::Close(_)
            | Operation::Edit(_)
            | Operation::Redact(..)
            | Operation::Upload(_)
            | Operation::Download(..)
            | Operation::Read(_)
            | Operation::Tail { .. }
            | Operation::Erase(_)
            | Operation::Cancel(_)
            | Operation::GetErasure(_)
            | Operation::Expire(_),
            _,
        ) => {}
    }
}

fn record_append<'h>(facts: &mut Facts<'h>, append: AppendCall<'h>, found: &mut Vec<Violation>) {
    let body = facts.bodies.entry(append.input.text).or_insert_with(|| Body {
        input: append.input,
        calls: Vec::new(),
    });
    if body.input != append.input {
        let what = format!("{} is used by two bodies", append.input.text);
        let calls = [body.calls[0].call, append.call];
        found.push(Violation::new(Kind::Recording, what, &calls));
        return;
    }
    body.calls.push(append);
    let texts = facts.requests.entry(append.input.request).or_default();
    if !texts.contains(&append.input.text) {
        texts.push(append.input.text);
    }
}

fn sightings(facts: &mut Facts<'_>) {
    for read in &facts.reads {
        let call = read.call;
        let started = read.call.started;
        let seen = read.call.answered();
        facts.sightings.extend(read.page.rows.iter().map(|row| Sighting {
            call,
            row,
            started,
            seen,
        }));
    }
    for tail in &facts.tails {
        for (seen, event) in &tail.call.tail.events {
            let (TailEvent::Message(row) | TailEvent::Changed(row)) = event else {
                continue;
            };
            // A message cannot have been read before its append started.
            let body = row.content.text().and_then(|text| facts.bodies.get(&text));
            let written = body.and_then(Body::first).map_or(0, |call| call.started);
            facts.sightings.push(Sighting {
                call: tail.call,
                row,
                started: tail.call.started.max(written),
                seen: *seen,
            });
        }
    }
}

/// What one response reported about a position.
struct Observation<'h> {
    seq: Seq,
    text: Option<Text>,
    /// `None` for a placeholder, which may have the time of its erased conversation's last message.
    time: Option<u64>,
    call: &'h Call,
    at: Tick,
}

fn positions<'h>(facts: &mut Facts<'h>, found: &mut Vec<Violation>) {
    let acks = facts.acks().map(|(append, ack)| Observation {
        seq: ack.seq,
        text: (!facts.may_differ(&append, ack)).then_some(append.input.text),
        time: Some(ack.time),
        call: append.call,
        at: append.call.answered(),
    });
    let rows = facts.sightings.iter().map(|sighting| Observation {
        seq: sighting.row.seq,
        text: sighting.row.content.text(),
        time: (sighting.row.content != Content::Erased || sighting.row.author.is_some())
            .then_some(sighting.row.time),
        call: sighting.call,
        at: sighting.seen,
    });
    let observations: Vec<Observation<'h>> = acks.chain(rows).collect();
    let mut positions: BTreeMap<Seq, StoredMessage<'h>> = BTreeMap::new();
    for observation in observations {
        let message = positions.entry(observation.seq).or_insert(StoredMessage {
            text: None,
            time: None,
            first: (observation.call, observation.at),
        });
        let differs = match (message.text, observation.text) {
            (Some(known), Some(other)) => known != other,
            (None, _) | (_, None) => false,
        };
        if differs
            || message
                .time
                .zip(observation.time)
                .is_some_and(|(known, other)| known != other)
        {
            let what = format!("position {} of {}", observation.seq, facts.chat);
            let calls = [message.first.0, observation.call];
            found.push(Violation::new(Kind::PositionConflict, what, &calls));
        }
        message.text = message.text.or(observation.text);
        message.time = message.time.or(observation.time);
        if observation.at < message.first.1 {
            message.first = (observation.call, observation.at);
        }
    }
    facts.positions = positions;
}
