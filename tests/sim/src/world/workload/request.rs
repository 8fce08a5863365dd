//! Client calls. Each crosses the network to one node's services and is recorded in the history.

use std::time::Duration;

use eunoe_chat::call::caller;
use eunoe_chat::messaging::{
    Ack, ConversationName, MessageInput, MessagePage, PageRequest, PageStart, TailRequest,
    TailStart as Start, WantedNotices,
};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_node::services::Services;
use eunoe_raft::TransportError;
use eunoe_types::AttachmentId;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, StreamExt as _};

use super::ledger::{KnownChat, Ledger};
use super::names;
use crate::history::{
    Append, Appended, CallId, Chat, Client, Content, Create, Node, Operation, Outcome, Page, Refusal, Reply,
    TailEnd, TailEvent, TailStart,
};
use crate::world::calls::{Route, boxed, call, open, ready};
use crate::world::coverage::Event;
use crate::world::net::{CLIENTS, Host, Net, Process};

/// A client's timeout for a call.
pub(super) const TIMEOUT: Duration = Duration::from_secs(8);
/// Number of messages per page.
const PAGE: usize = 20;

/// Makes and records the calls of one client.
#[derive(Clone)]
pub(crate) struct Caller {
    /// The client's number.
    pub(crate) client: Client,
    /// The network.
    pub(crate) net: Net,
    /// The state shared by all clients.
    pub(crate) ledger: Ledger,
}

/// Maps an API error to an outcome in the history.
pub(super) fn error_outcome(error: &ApiError) -> Outcome {
    if error.outcome == eunoe_types::Outcome::Unknown {
        return Outcome::Unknown;
    }
    if error.reason == "NOT_FOUND" && error.field.as_deref() == Some("parts") {
        // The server drops an upload that has waited for its message for a day of confirmed time.
        return Outcome::Refused(Refusal::Unavailable);
    }
    Outcome::Refused(match error.reason {
        "ERASED" => Refusal::Erased,
        "NOT_FOUND" | "ATTACHMENT_GONE" => Refusal::NotFound,
        "CONVERSATION_CLOSED" => Refusal::Closed,
        "MESSAGE_REDACTED" => Refusal::Redacted,
        "REQUEST_ID_REUSED" => Refusal::RequestReused,
        "TOO_LATE" => Refusal::TooLate,
        "CANCELLED" => Refusal::Cancelled,
        _ => Refusal::Unavailable,
    })
}

impl Caller {
    pub(crate) fn route(node: Node) -> Route {
        Route {
            from: CLIENTS,
            to: Host(u64::from(node.0)),
        }
    }

    /// Maps a failed call to an outcome in the history.
    pub(crate) fn outcome<T>(&self, result: &Result<Option<ApiResult<T>>, TransportError>) -> Outcome {
        match result {
            Ok(Some(Ok(_))) => unreachable!("the caller handles successful replies"),
            Ok(Some(Err(error))) => {
                if error.reason == "NODE_SEALED" {
                    self.net.count(Event::WithoutKeys);
                }
                error_outcome(error)
            }
            // No node is serving there, so the call was never accepted.
            Ok(None)
            | Err(TransportError::Unreachable | TransportError::Refused | TransportError::Removed) => {
                Outcome::Refused(Refusal::Unavailable)
            }
            Err(TransportError::Broken | TransportError::Timeout) => Outcome::Unknown,
        }
    }

    /// Calls a node's services. Returns `None` if the node is not serving.
    pub(crate) async fn call_services<T, F>(
        &self,
        node: Node,
        serve: F,
    ) -> Result<Option<ApiResult<T>>, TransportError>
    where
        T: Send + 'static,
        F: FnOnce(Services) -> BoxFuture<'static, ApiResult<T>> + Send + 'static,
    {
        let serve = move |process: &Process| match process.services() {
            Some(services) => {
                let serving = serve(services);
                boxed(async move { Some(serving.await) })
            }
            None => ready(None),
        };
        call(&self.net, Self::route(node), TIMEOUT, serve).await
    }

    /// Creates a conversation.
    pub(crate) async fn create(&self, node: Node, create: Create) -> Outcome {
        let call = self
            .ledger
            .start(self.client, node, Operation::Create(create.clone()));
        let tenant = names::tenant(create.tenant);
        let new = names::conversation(&create);
        let result = self
            .call_services(node, move |services| {
                boxed(async move {
                    services
                        .chat
                        .create_conversation(&tenant, &caller::Caller::PLATFORM, new)
                        .await
                })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok((view, _)))) => {
                let known = KnownChat {
                    id: view.id,
                    create,
                    page: None,
                    position: None,
                    last_message: None,
                };
                self.ledger.state().created(known);
                Outcome::Ok(Reply::Created)
            }
            other => self.outcome(other),
        };
        self.ledger.end(call, outcome.clone());
        outcome
    }

    /// Closes a conversation.
    pub(crate) async fn close(&self, node: Node, chat: &KnownChat) -> Outcome {
        let call = self
            .ledger
            .start(self.client, node, Operation::Close(chat.create.chat));
        let tenant = names::tenant(chat.create.tenant);
        let name = ConversationName::Id(chat.id);
        let result = self
            .call_services(node, move |services| {
                boxed(async move {
                    services
                        .chat
                        .close_conversation(&tenant, &caller::Caller::PLATFORM, &name, names::PURPOSE, None)
                        .await
                })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok(_))) => Outcome::Ok(Reply::Closed),
            other => self.outcome(other),
        };
        self.ledger.end(call, outcome.clone());
        outcome
    }

    /// Appends a message, optionally with a file that was uploaded for it.
    pub(crate) async fn append(
        &self,
        node: Node,
        chat: &KnownChat,
        append: Append,
        file: Option<AttachmentId>,
    ) -> Outcome {
        let call = self
            .ledger
            .start(self.client, node, Operation::Append(append.clone()));
        let message = MessageInput {
            time: None,
            is_private: false,
            masked: 0,
            parent: None,
            conversation: chat.id,
            request_id: Some(names::request(append.request)),
            author: names::person(append.author),
            parts: std::iter::once(names::part(append.text, &append.about))
                .chain(file.map(|id| names::attached(id, &append.about)))
                .collect(),
            purpose: names::PURPOSE.into(),
        };
        let tenant = names::tenant(chat.create.tenant);
        let result = self
            .call_services(node, move |services| {
                boxed(async move { services.chat.append(&tenant, message).await })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok(ack))) => Outcome::Ok(Reply::Appended(self.appended(&append, ack))),
            other => self.outcome(other),
        };
        self.ledger.end(call, outcome.clone());
        outcome
    }

    fn appended(&self, append: &Append, ack: &Ack) -> Appended {
        if ack.replayed {
            self.net.count(Event::Replay);
        }
        let now = self.ledger.now();
        if let Some(known) = self.ledger.state().chats.get_mut(&append.chat) {
            known.position = Some((ack.position.encode(), ack.seq.0, now));
            known.last_message = Some((ack.seq.0, append.clone()));
        }
        Appended {
            seq: ack.seq.0,
            time: ack.time.0,
            replayed: ack.replayed,
            erased: ack.erased,
        }
    }

    /// Reads a page.
    pub(crate) async fn read(
        &self,
        node: Node,
        chat: &KnownChat,
        start: PageStart,
        backward: bool,
    ) -> Outcome {
        let from = match &start {
            PageStart::Seq(seq) => seq.0.max(1),
            PageStart::Token(_) => chat.page.as_ref().map_or(1, |(_, from)| *from),
            PageStart::End | PageStart::Time(_) => 1,
        };
        let call = self
            .ledger
            .start(self.client, node, Operation::Read(chat.create.chat));
        let tenant = names::tenant(chat.create.tenant);
        let name = ConversationName::Id(chat.id);
        let request = PageRequest {
            only: Vec::new(),
            view: None,
            backward,
            start,
            size: PAGE,
        };
        let result = self
            .call_services(node, move |services| {
                boxed(async move {
                    services
                        .chat
                        .messages(&tenant, &caller::Caller::PLATFORM, &name, names::PURPOSE, request)
                        .await
                })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok(page))) => Outcome::Ok(Reply::Page(self.page(chat.create.chat, page, from, backward))),
            other => self.outcome(other),
        };
        self.ledger.end(call, outcome.clone());
        outcome
    }

    fn page(&self, chat: Chat, page: &MessagePage, from: u64, backward: bool) -> Page {
        let mut rows: Vec<_> = page.messages.iter().map(names::row).collect();
        if backward {
            rows.reverse();
        }
        if rows.iter().any(|row| row.content == Content::Erased) {
            self.net.count(Event::ErasedShown);
        }
        let last = rows.last().map(|row| row.seq);
        if let (Some(token), Some(last), false) = (&page.next, last, backward)
            && let Some(known) = self.ledger.state().chats.get_mut(&chat)
        {
            known.page = Some((token.clone(), last + 1));
        }
        Page {
            from: rows.first().map_or(from, |row| row.seq),
            rows,
            end: backward || page.next.is_none(),
        }
    }

    /// Follows a conversation until `events` events have arrived or `limit` has elapsed.
    pub(crate) async fn tail(
        &self,
        node: Node,
        chat: &KnownChat,
        start: TailStart,
        events: usize,
        limit: Duration,
    ) {
        let operation = Operation::Tail {
            chat: chat.create.chat,
            start,
        };
        let call_id = self.ledger.start(self.client, node, operation);
        let tenant = names::tenant(chat.create.tenant);
        let name = ConversationName::Id(chat.id);
        let start = match (start, &chat.position) {
            (TailStart::Now, _) => Start::Now,
            (TailStart::After(seq), _) => Start::After(eunoe_types::Seq(seq)),
            (TailStart::Position { .. }, Some((token, ..))) => Start::Position(token.clone()),
            (TailStart::Position { seq, .. }, None) => Start::After(eunoe_types::Seq(seq)),
        };
        let serve = move |process: &Process, _: BoxStream<'static, ()>| {
            let services = process.services();
            boxed(async move {
                let services = services.ok_or(Outcome::Refused(Refusal::Unavailable))?;
                let request = TailRequest {
                    name,
                    purpose: names::PURPOSE.to_owned(),
                    start,
                    wanted: WantedNotices::default(),
                };
                let opened = services
                    .chat
                    .tail(&tenant, &caller::Caller::PLATFORM, request)
                    .await;
                opened.map_err(|error| error_outcome(&error))
            })
        };
        let nothing = futures::stream::pending().boxed();
        let opened = open(&self.net, Self::route(node), TIMEOUT, nothing, serve).await;
        let mut stream = match opened {
            Ok(Ok(stream)) => stream,
            Ok(Err(outcome)) => return self.ledger.end(call_id, outcome),
            Err(_) => {
                let outcome = Outcome::Refused(Refusal::Unavailable);
                return self.ledger.end(call_id, outcome);
            }
        };
        self.ledger.end(call_id, Outcome::Ok(Reply::Tailing));
        let following = async {
            let mut left = events;
            while left > 0 {
                match stream.next().await {
                    Some(Ok(Ok((event, position)))) => {
                        if self.record_event(call_id, chat.create.chat, event, position) {
                            left -= 1;
                        }
                    }
                    Some(Ok(Err(error))) => return self.tail_failed(&error),
                    Some(Err(_)) => return TailEnd::Broken,
                    None => return TailEnd::Completed,
                }
            }
            TailEnd::Abandoned
        };
        let end = tokio::time::timeout(limit, following).await;
        self.ledger.tail_end(call_id, end.unwrap_or(TailEnd::Abandoned));
    }

    fn tail_failed(&self, error: &ApiError) -> TailEnd {
        if error.reason == "ERASED_MEANWHILE" {
            self.net.count(Event::TailReset);
            return TailEnd::Reset;
        }
        TailEnd::Broken
    }

    /// Records an event. Returns false for those that are ignored, because they claim nothing about stored data.
    fn record_event(
        &self,
        call: CallId,
        chat: Chat,
        event: eunoe_chat::messaging::TailEvent,
        position: eunoe_chat::messaging::Position,
    ) -> bool {
        use eunoe_chat::messaging::TailEvent as NodeTailEvent;
        let event = match event {
            NodeTailEvent::Message(message) => TailEvent::Message(names::row(&message)),
            // Nothing is withheld in these tenants, so the oracle rejects this unless an erasure explains it.
            NodeTailEvent::Erased | NodeTailEvent::Withheld => TailEvent::Erased,
            NodeTailEvent::Closed(_) => TailEvent::Closed,
            NodeTailEvent::Edited(message) | NodeTailEvent::Redacted(message) => {
                self.net.count(Event::ChangeReported);
                TailEvent::Changed(names::row(&message))
            }
            NodeTailEvent::Typing(..)
            | NodeTailEvent::Draft(..)
            | NodeTailEvent::ReadMarker(..)
            | NodeTailEvent::Reinstated
            | NodeTailEvent::Heartbeat => return false,
        };
        self.ledger.tail_event(call, event);
        let now = self.ledger.now();
        if let Some(known) = self.ledger.state().chats.get_mut(&chat) {
            known.position = Some((position.encode(), position.seq.0, now));
        }
        true
    }
}
