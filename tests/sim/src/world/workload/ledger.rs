//! The state shared by a simulation's clients: the history, and the objects that they can use in further
//! calls.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_core::control::ErasureState;
use eunoe_rights::erasure::request::ErasureView;
use eunoe_types::{AttachmentId, ConversationId, ErasureId};

use super::names;
use crate::history::rights::Entry;
use crate::history::{
    Append, CallId, Chat, Client, Create, Erasure, ErasureNo, History, Node, Operation, Outcome, Person,
    Request, Row, Seq, Step, TailEnd, TailEvent, Target, Tenant, Text, Tick,
};
use crate::world::net::Net;

/// Microseconds per tick.
pub(crate) const TICK: u64 = 1_000;

/// A conversation that exists.
#[derive(Clone, Debug)]
pub(crate) struct KnownChat {
    /// The request that created it.
    pub(crate) create: Create,
    /// Its id.
    pub(crate) id: ConversationId,
    /// A page token, and the position where that page starts.
    pub(crate) page: Option<(String, Seq)>,
    /// A resume token, the message before it, and when it was issued.
    pub(crate) position: Option<(String, Seq, Tick)>,
    /// The most recently acknowledged message.
    pub(crate) last_message: Option<(Seq, Append)>,
}

/// A file attached to a message.
#[derive(Clone, Debug)]
pub(crate) struct File {
    /// The conversation.
    pub(crate) chat: KnownChat,
    /// The server's id for the file.
    pub(crate) id: AttachmentId,
    /// The message.
    pub(crate) row: Row,
}

/// The state that clients share.
#[derive(Default)]
pub(crate) struct ClientState {
    /// What they observed.
    pub(crate) history: History,
    /// What the clients of the rights workload observed.
    pub(crate) rights: Vec<Entry>,
    /// The calls of the desk workload with their answers, for the trace.
    pub(crate) desk_calls: Vec<String>,
    /// The violations that the clients of the desk workload found.
    pub(crate) desk_violations: Vec<String>,
    /// Conversations that were created.
    pub(crate) chats: BTreeMap<Chat, KnownChat>,
    /// Conversations that expire. Only their creator writes to them.
    pub(crate) expiring: BTreeMap<Chat, KnownChat>,
    /// The files of acknowledged messages.
    pub(crate) files: Vec<File>,
    /// Conversations that are being created. Clients do not erase anything that they need in the meantime.
    pub(crate) creating: BTreeMap<Chat, Create>,
    /// The targets of requested erasures.
    pub(crate) erased: BTreeMap<Target, ErasureNo>,
    erasures: BTreeMap<ErasureNo, (Tenant, ErasureId)>,
    chats_named: u32,
    requests: u32,
}

impl ClientState {
    /// An unused conversation number.
    pub(crate) fn new_chat(&mut self) -> Chat {
        self.chats_named += 1;
        Chat(self.chats_named)
    }

    /// Records a created conversation.
    pub(crate) fn created(&mut self, known: KnownChat) {
        let chats = match known.create.tenant == names::EXPIRING_TENANT {
            true => &mut self.expiring,
            false => &mut self.chats,
        };
        chats.insert(known.create.chat, known);
    }

    /// An unused request id and text.
    pub(crate) fn new_request(&mut self) -> (Request, Text) {
        self.requests += 1;
        (Request(self.requests), Text(self.requests))
    }

    /// A new message from the first person, about no one else.
    pub(crate) fn new_append(&mut self, chat: &KnownChat) -> Append {
        let (request, text) = self.new_request();
        Append {
            chat: chat.create.chat,
            author: Person(0),
            about: Vec::new(),
            request,
            text,
        }
    }

    /// The number for the server's erasure id, assigned on first use.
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

    /// The number of an erasure that clients already know.
    pub(crate) fn known_erasure(&self, id: &ErasureId) -> Option<ErasureNo> {
        let known = self.erasures.iter().find(|(_, (_, known))| known == id);
        known.map(|(number, _)| *number)
    }

    /// The tenant and the server's id of an erasure.
    pub(crate) fn erasure(&self, number: ErasureNo) -> (Tenant, ErasureId) {
        self.erasures[&number]
    }

    /// All erasures.
    pub(crate) fn erasures(&self) -> Vec<ErasureNo> {
        self.erasures.keys().copied().collect()
    }

    /// Converts the server's view of an erasure for the history.
    pub(crate) fn convert_erasure(&mut self, tenant: Tenant, view: &ErasureView) -> Erasure {
        let row = &view.row;
        let (step, rekeyed, destroyed) = match row.state {
            ErasureState::Cancelled { .. } => (Step::Cancelled, None, None),
            ErasureState::Cancelling { .. } => (Step::Cancelling, None, None),
            ErasureState::Requested | ErasureState::Deferred => (Step::Requested, None, None),
            ErasureState::Fenced => (Step::Fenced, None, None),
            ErasureState::Rekeyed { time, .. } => (Step::Rekeyed, Some(time.0), None),
            ErasureState::Destroyed {
                rekeyed, time, full, ..
            } => {
                let step = match full {
                    None => Step::DestroyedByThreshold,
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

/// The clients' shared state, and the clock for its timestamps. Clones share it.
#[derive(Clone)]
pub(crate) struct Ledger {
    net: Net,
    state: Arc<Mutex<ClientState>>,
}

impl Ledger {
    /// Creates an empty ledger.
    pub(crate) fn new(net: Net) -> Self {
        Self {
            net,
            state: Arc::default(),
        }
    }

    /// Locks the shared state.
    pub(crate) fn state(&self) -> MutexGuard<'_, ClientState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The current tick.
    pub(crate) fn now(&self) -> Tick {
        self.net.now() / TICK
    }

    /// Records that a call was sent.
    pub(crate) fn start(&self, client: Client, node: Node, operation: Operation) -> CallId {
        let now = self.now();
        self.state().history.start(now, client, node, operation)
    }

    /// Records a call's outcome.
    pub(crate) fn end(&self, call: CallId, outcome: Outcome) {
        let now = self.now();
        self.state().history.end(call, now, outcome);
    }

    /// Records an event of a tail.
    pub(crate) fn tail_event(&self, call: CallId, event: TailEvent) {
        let now = self.now();
        self.state().history.tail_event(call, now, event);
    }

    /// Records the end of a tail.
    pub(crate) fn tail_end(&self, call: CallId, end: TailEnd) {
        let now = self.now();
        self.state().history.tail_end(call, now, end);
    }
}
