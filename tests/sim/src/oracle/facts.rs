//! What is known about one conversation: its calls by kind, and the message observed at each position.

use std::collections::BTreeMap;

use crate::history::{
    Append, Appended, Call, Chat, Create, Operation, Outcome, Page, Person, Refusal, Request, Row, Seq,
    TailStart, Text, Tick,
};

/// An append call, with its acknowledgement if it got one.
#[derive(Clone, Copy)]
pub(super) struct AppendCall<'h> {
    pub(super) call: &'h Call,
    pub(super) input: &'h Append,
    pub(super) ack: Option<&'h Appended>,
}

/// A page and the call that read it.
#[derive(Clone, Copy)]
pub(super) struct ReadCall<'h> {
    pub(super) call: &'h Call,
    pub(super) page: &'h Page,
}

/// A tail that was accepted.
#[derive(Clone, Copy)]
pub(super) struct TailCall<'h> {
    pub(super) call: &'h Call,
    pub(super) start: TailStart,
}

/// A message returned by a page or a tail.
#[derive(Clone, Copy)]
pub(super) struct Sighting<'h> {
    pub(super) call: &'h Call,
    pub(super) row: &'h Row,
    /// The earliest tick at which it can have been read, as far as the history shows.
    pub(super) started: Tick,
    /// When it arrived.
    pub(super) seen: Tick,
}

impl Sighting<'_> {
    /// The span in which the message was decrypted.
    pub(super) fn during(&self) -> (Tick, Tick) {
        (self.started, self.seen)
    }
}

/// A body under a request id, with all calls that may have appended it.
pub(super) struct Body<'h> {
    pub(super) input: &'h Append,
    pub(super) calls: Vec<AppendCall<'h>>,
}

impl<'h> Body<'h> {
    /// The first call that may have appended it.
    pub(super) fn first(&self) -> Option<&'h Call> {
        let open = self.calls.iter().filter(|append| !append.call.is_refused());
        open.map(|append| append.call).min_by_key(|call| call.started)
    }

    pub(super) fn owners(&self) -> impl Iterator<Item = Person> + use<'_, 'h> {
        std::iter::once(self.input.author).chain(self.input.about.iter().copied())
    }
}

/// The message at a position.
pub(super) struct StoredMessage<'h> {
    pub(super) text: Option<Text>,
    pub(super) time: Option<u64>,
    /// The first call that reported it, and when.
    pub(super) first: (&'h Call, Tick),
}

/// What is known about one conversation.
pub(super) struct Facts<'h> {
    pub(super) chat: Chat,
    pub(super) create: Option<(&'h Create, &'h Call)>,
    pub(super) bodies: BTreeMap<Text, Body<'h>>,
    /// Bodies by request id. There is more than one if a request id was reused.
    pub(super) requests: BTreeMap<Request, Vec<Text>>,
    pub(super) positions: BTreeMap<Seq, StoredMessage<'h>>,
    pub(super) reads: Vec<ReadCall<'h>>,
    pub(super) tails: Vec<TailCall<'h>>,
    pub(super) closes: Vec<&'h Call>,
    pub(super) sightings: Vec<Sighting<'h>>,
    /// All calls for the conversation, whatever their outcome.
    pub(super) calls: Vec<&'h Call>,
}

impl<'h> Facts<'h> {
    pub(super) fn new(chat: Chat) -> Self {
        Self {
            chat,
            create: None,
            bodies: BTreeMap::new(),
            requests: BTreeMap::new(),
            positions: BTreeMap::new(),
            reads: Vec::new(),
            tails: Vec::new(),
            closes: Vec::new(),
            sightings: Vec::new(),
            calls: Vec::new(),
        }
    }

    /// The body at a position, if its text is known.
    pub(super) fn body_at(&self, seq: Seq) -> Option<&Body<'h>> {
        self.bodies.get(&self.positions.get(&seq)?.text?)
    }

    /// Whether a body may be stored at any position: it was not refused because of another body, and no call
    /// with its request id was refused because the conversation was closed. A replica that had stored it
    /// would return neither refusal.
    pub(super) fn may_be_stored(&self, body: &Body<'_>) -> bool {
        let refused = |body: &Body<'_>, refusal| {
            let mut calls = body.calls.iter();
            calls.any(|append| append.call.outcome == Outcome::Refused(refusal))
        };
        let texts = self.requests.get(&body.input.request).into_iter().flatten();
        let mut bodies = texts.filter_map(|text| self.bodies.get(text));
        !refused(body, Refusal::RequestReused) && !bodies.any(|body| refused(body, Refusal::Closed))
    }

    /// Whether a redaction of the message had started by then.
    pub(super) fn may_be_redacted(&self, seq: Seq, by: Tick) -> bool {
        let mut calls = self.calls.iter().filter(|call| !call.is_refused());
        calls.any(|call| call.started <= by && call.operation == Operation::Redact(self.chat, seq))
    }

    /// Whether the acknowledged message may differ from the call's body. The server does not compare a retry
    /// with content that was erased, or changed before the response.
    pub(super) fn may_differ(&self, append: &AppendCall<'_>, ack: &Appended) -> bool {
        let texts = self.requests.get(&append.input.request);
        let by = append.call.answered();
        texts.is_some_and(|texts| texts.len() > 1)
            && ack.replayed
            && (ack.erased || self.may_be_redacted(ack.seq, by) || self.may_be_edited(ack.seq, by))
    }

    /// Whether an edit of the message had started by then.
    pub(super) fn may_be_edited(&self, seq: Seq, by: Tick) -> bool {
        let mut calls = self.calls.iter().filter(|call| !call.is_refused());
        calls.any(|call| {
            call.started <= by && matches!(&call.operation, Operation::Edit(edit) if edit.seq == seq)
        })
    }

    /// Every append call.
    pub(super) fn appends(&self) -> impl Iterator<Item = AppendCall<'h>> + use<'_, 'h> {
        self.bodies.values().flat_map(|body| body.calls.iter().copied())
    }

    /// Every acknowledgement.
    pub(super) fn acks(&self) -> impl Iterator<Item = (AppendCall<'h>, &'h Appended)> + use<'_, 'h> {
        self.appends().filter_map(|append| Some((append, append.ack?)))
    }
}
