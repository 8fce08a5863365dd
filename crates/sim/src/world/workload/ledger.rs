//! What the clients of a world know together: the history, and what they may ask for next.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_core::control::ErasureState;
use eunoe_node::erasure::request::ErasureView;
use eunoe_types::{AttachmentId, ConversationId, ErasureId};

use super::names;
use crate::history::{
    Append, CallId, Chat, Client, Create, Erasure, ErasureNo, History, Node, Operation, Outcome, Request,
    Row, Seq, Step, TailEnd, TailEvent, Target, Tenant, Text, Tick,
};
use crate::world::net::Net;

/// Microseconds of a tick.
pub(crate) const TICK: u64 = 1_000;

/// A conversation that exists.
#[derive(Clone, Debug)]
pub(crate) struct Known {
    /// What it was created as.
    pub(crate) create: Create,
    /// Its id.
    pub(crate) id: ConversationId,
    /// A token of a page, and where that page begins.
    pub(crate) page: Option<(String, Seq)>,
    /// A resume point: the message before it, and when it was given.
    pub(crate) position: Option<(String, Seq, Tick)>,
    /// A message that was acknowledged last.
    pub(crate) said: Option<(Seq, Append)>,
}

/// A file that a message was sent with.
#[derive(Clone, Debug)]
pub(crate) struct File {
    /// The conversation.
    pub(crate) chat: Known,
    /// What the server calls it.
    pub(crate) id: AttachmentId,
    /// The message.
    pub(crate) row: Row,
}

/// What clients share.
#[derive(Default)]
pub(crate) struct Book {
    /// What they saw.
    pub(crate) history: History,
    /// Conversations that were created.
    pub(crate) chats: BTreeMap<Chat, Known>,
    /// Conversations that end by themselves: only who opened them writes in them.
    pub(crate) brief: BTreeMap<Chat, Known>,
    /// Files of messages that were acknowledged.
    pub(crate) files: Vec<File>,
    /// Conversations that are being created: nobody erases what they need meanwhile.
    pub(crate) creating: BTreeMap<Chat, Create>,
    /// What somebody asked to erase.
    pub(crate) erased: BTreeMap<Target, ErasureNo>,
    erasures: BTreeMap<ErasureNo, (Tenant, ErasureId)>,
    chats_named: u32,
    requests: u32,
}

impl Book {
    /// A name that no conversation had before.
    pub(crate) fn new_chat(&mut self) -> Chat {
        self.chats_named += 1;
        Chat(self.chats_named)
    }

    /// A conversation that is there.
    pub(crate) fn created(&mut self, known: Known) {
        let chats = match known.create.tenant == names::BRIEF {
            true => &mut self.brief,
            false => &mut self.chats,
        };
        chats.insert(known.create.chat, known);
    }

    /// A request id and a text that nobody used before.
    pub(crate) fn new_request(&mut self) -> (Request, Text) {
        self.requests += 1;
        (Request(self.requests), Text(self.requests))
    }

    /// An erasure by the server's id.
    fn number(&mut self, tenant: Tenant, id: ErasureId) -> ErasureNo {
        match self.known_erasure(&id) {
            Some(number) => number,
            None => {
                let number = ErasureNo(u32::try_from(self.erasures.len()).unwrap_or(u32::MAX));
                self.erasures.insert(number, (tenant, id));
                number
            }
        }
    }

    /// The number of an erasure that clients know.
    pub(crate) fn known_erasure(&self, id: &ErasureId) -> Option<ErasureNo> {
        let known = self.erasures.iter().find(|(_, (_, known))| known == id);
        known.map(|(number, _)| *number)
    }

    /// What the server calls an erasure.
    pub(crate) fn erasure(&self, number: ErasureNo) -> (Tenant, ErasureId) {
        self.erasures[&number]
    }

    /// All erasures.
    pub(crate) fn erasures(&self) -> Vec<ErasureNo> {
        self.erasures.keys().copied().collect()
    }

    /// An erasure as it was shown.
    pub(crate) fn shown(&mut self, tenant: Tenant, view: &ErasureView) -> Erasure {
        let row = &view.row;
        let (step, rekeyed, destroyed) = match row.state {
            ErasureState::Cancelled { .. } => (Step::TakenBack, None, None),
            ErasureState::Cancelling { .. } => (Step::Returning, None, None),
            ErasureState::Requested => (Step::Requested, None, None),
            ErasureState::Fenced => (Step::Fenced, None, None),
            ErasureState::Rekeyed { time, .. } => (Step::Rekeyed, Some(time.0), None),
            ErasureState::Destroyed {
                rekeyed, time, full, ..
            } => {
                let step = match full {
                    None => Step::DestroyedByMost,
                    Some(_) => Step::Destroyed,
                };
                (step, Some(rekeyed.0), Some(time.0))
            }
        };
        Erasure {
            id: self.number(tenant, view.id),
            step,
            fenced: (step > Step::Requested).then_some(row.fenced.0.0),
            rekeyed,
            destroyed,
            missing: u32::try_from(view.missing.len()).unwrap_or(u32::MAX),
        }
    }
}

/// The book, and the clock that it is kept by. Clones share it.
#[derive(Clone)]
pub(crate) struct Ledger {
    net: Net,
    book: Arc<Mutex<Book>>,
}

impl Ledger {
    /// An empty book.
    pub(crate) fn new(net: Net) -> Self {
        Self {
            net,
            book: Arc::default(),
        }
    }

    /// The book.
    pub(crate) fn book(&self) -> MutexGuard<'_, Book> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The present tick.
    pub(crate) fn now(&self) -> Tick {
        self.net.now() / TICK
    }

    /// A call is sent.
    pub(crate) fn begin(&self, client: Client, node: Node, operation: Operation) -> CallId {
        let now = self.now();
        self.book().history.begin(now, client, node, operation)
    }

    /// It was answered.
    pub(crate) fn end(&self, call: CallId, outcome: Outcome) {
        let now = self.now();
        self.book().history.end(call, now, outcome);
    }

    /// A tail told something.
    pub(crate) fn tail_event(&self, call: CallId, event: TailEvent) {
        let now = self.now();
        self.book().history.tail_event(call, now, event);
    }

    /// A tail ended.
    pub(crate) fn tail_end(&self, call: CallId, end: TailEnd) {
        let now = self.now();
        self.book().history.tail_end(call, now, end);
    }
}
