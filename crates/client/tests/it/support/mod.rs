//! An in-process mock cluster with real TLS and gRPC, one shared message list and injected faults.

pub(crate) mod erasure;
pub(crate) mod feed;
mod service;
mod tls;

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use eunoe_client::types::{Ack, Message, MessageInput, ParticipantKind};
use eunoe_client::{Client, Context, Timeouts, input};
use eunoe_proto::chat::chat_service_server::ChatServiceServer;
use eunoe_proto::erasure::erasure_service_server::ErasureServiceServer;
use futures::StreamExt as _;
use rustls::pki_types::CertificateDer;
use tonic::service::InterceptorLayer;
use tonic::{Code, Request, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

pub(crate) use tls::Authority;

/// Represents a withheld event in [`State::tails`]. A tail whose last event it is ends with POLICY_CHANGED.
pub(crate) const WITHHELD: u64 = u64::MAX;

/// The fault to inject for the next message.
#[derive(Clone)]
pub(crate) enum Fault {
    /// Reject the message with this status, without storing it.
    Refuse(Status),
    /// Store the message, then respond with this status.
    StoreThenFail(Status),
    /// Store the message, then end the stream with a transport error.
    StoreThenBreak,
    /// Store the message, then never respond if the call is unary.
    StoreThenHang,
    /// No fault.
    None,
}

/// The state that all mock nodes share.
#[derive(Default)]
pub(crate) struct State {
    pub(crate) stored: Mutex<Vec<MessageInput>>,
    /// Request ids in order of arrival, each with the number of the call or stream that carried it.
    pub(crate) received: Mutex<Vec<(usize, String)>>,
    pub(crate) faults: Mutex<VecDeque<Fault>>,
    pub(crate) calls: Mutex<usize>,
    /// Number of successful handshakes across all nodes.
    pub(crate) connections: Mutex<usize>,
    /// For each successive tail, the sequence numbers that it sends before it fails. 0 represents an erased
    /// event.
    pub(crate) tails: Mutex<VecDeque<Vec<u64>>>,
    pub(crate) tail_starts: Mutex<Vec<String>>,
    pub(crate) feeds: feed::Feeds,
    pub(crate) deadlines: Mutex<Vec<bool>>,
    /// The leader's address. The other nodes return it as a hint, and the leader returns none.
    pub(crate) leader: Mutex<Option<String>>,
    /// The nodes that served an append or a page, in order.
    pub(crate) served_by: Mutex<Vec<String>>,
    /// The caller of each call and stream, including rejected ones.
    pub(crate) callers: Mutex<Vec<Caller>>,
    /// The only accepted authorization header. If unset, every caller is accepted.
    pub(crate) authorization: Mutex<Option<String>>,
}

/// The credentials that a request presented.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Caller {
    pub(crate) certificate: Option<CertificateDer<'static>>,
    pub(crate) authorization: Option<String>,
}

impl State {
    /// Records the caller, and rejects the request if its token is not the accepted one.
    fn admit(&self, request: Request<()>) -> Result<Request<()>, Status> {
        let certificate = request.extensions().get::<Option<CertificateDer<'static>>>();
        let caller = Caller {
            certificate: certificate.unwrap().clone(),
            authorization: request
                .metadata()
                .get("authorization")
                .map(|value| value.to_str().unwrap().to_owned()),
        };
        self.callers.lock().unwrap().push(caller.clone());
        let accepted = self.authorization.lock().unwrap();
        if accepted.is_some() && *accepted != caller.authorization {
            return Err(status(Code::Unauthenticated, "TOKEN_EXPIRED", "no_effect", None));
        }
        Ok(request)
    }

    pub(crate) fn authorizations(&self) -> Vec<Option<String>> {
        let callers = self.callers.lock().unwrap();
        callers
            .iter()
            .map(|caller| caller.authorization.clone())
            .collect()
    }

    pub(crate) fn fault(&self, fault: Fault) {
        self.faults.lock().unwrap().push_back(fault);
    }

    /// Handles a message that arrived on the call or stream numbered `call`.
    pub(crate) fn handle_message(&self, call: usize, message: MessageInput) -> Result<Ack, (Status, bool)> {
        self.received
            .lock()
            .unwrap()
            .push((call, message.request_id.clone()));
        let fault = self.faults.lock().unwrap().pop_front().unwrap_or(Fault::None);
        match fault {
            Fault::Refuse(status) => Err((status, false)),
            // `Chat::append_message` withholds the response.
            Fault::None | Fault::StoreThenHang => Ok(self.store(message)),
            Fault::StoreThenFail(status) => {
                self.store(message);
                Err((status, false))
            }
            Fault::StoreThenBreak => {
                self.store(message);
                Err((Status::unavailable("broken"), true))
            }
        }
    }

    fn store(&self, message: MessageInput) -> Ack {
        let mut stored = self.stored.lock().unwrap();
        let earlier = stored
            .iter()
            .position(|other| other.request_id == message.request_id);
        let index = earlier.unwrap_or(stored.len());
        if earlier.is_none() {
            stored.push(message);
        }
        Ack {
            seq: index as u64 + 1,
            replayed: earlier.is_some(),
            ..Default::default()
        }
    }

    pub(crate) fn next_call(&self) -> usize {
        let mut calls = self.calls.lock().unwrap();
        *calls += 1;
        *calls
    }

    pub(crate) fn stored_texts(&self) -> Vec<String> {
        self.stored
            .lock()
            .unwrap()
            .iter()
            .map(|message| text_of(&message.parts[0]))
            .collect()
    }

    pub(crate) fn received_ids(&self) -> Vec<String> {
        self.received
            .lock()
            .unwrap()
            .iter()
            .map(|(_, id)| id.clone())
            .collect()
    }
}

pub(crate) fn text_of(part: &eunoe_client::types::Part) -> String {
    match &part.content {
        Some(eunoe_client::types::part::Content::Text(text)) => text.clone(),
        _ => panic!("the part is not text"),
    }
}

pub(crate) fn message_with_seq(seq: u64) -> Message {
    Message {
        seq,
        parts: vec![input::text(format!("text {seq}"))],
        ..Default::default()
    }
}

/// Creates a status in the format that Eunoe's nodes use.
pub(crate) fn status(code: Code, reason: &str, outcome: &str, retry_after: Option<Duration>) -> Status {
    let metadata = HashMap::from([("outcome".to_owned(), outcome.to_owned())]);
    let mut details = ErrorDetails::with_error_info(reason, "eunoe", metadata);
    details.set_retry_info(retry_after);
    Status::with_error_details(code, "message from the node", details)
}

pub(crate) fn message(conversation: &str, text: &str) -> MessageInput {
    let author = input::participant(ParticipantKind::Visitor, "visitor/1");
    input::text_message(conversation, author, "support", text)
}

/// The running mock nodes, with their endpoints and CA.
pub(crate) struct Cluster {
    pub(crate) state: Arc<State>,
    pub(crate) erasure_script: Arc<erasure::ErasureScript>,
    pub(crate) authority: Authority,
    pub(crate) endpoints: Vec<String>,
}

impl Cluster {
    pub(crate) async fn start(nodes: usize) -> Self {
        let state = Arc::new(State::default());
        let authority = Authority::new();
        let erasure_script = Arc::new(erasure::ErasureScript::default());
        let mut endpoints = Vec::new();
        for _ in 0..nodes {
            let (address, incoming) = authority.listen().await;
            let service = ChatServiceServer::new(service::Chat {
                state: Arc::clone(&state),
                address: address.clone(),
            });
            let erasures = ErasureServiceServer::new(erasure::Erasures(Arc::clone(&erasure_script)));
            let gate = Arc::clone(&state);
            let counted = Arc::clone(&state);
            let incoming = incoming.inspect(move |_| *counted.connections.lock().unwrap() += 1);
            tokio::spawn(
                tonic::transport::Server::builder()
                    .layer(InterceptorLayer::new(move |request| gate.admit(request)))
                    .add_service(service)
                    .add_service(erasures)
                    .serve_with_incoming(incoming),
            );
            endpoints.push(address);
        }
        Self {
            state,
            erasure_script,
            authority,
            endpoints,
        }
    }

    pub(crate) fn context(&self) -> Context {
        let mut context = self.authority.context(&self.endpoints);
        context.timeouts = Timeouts {
            call: Duration::from_secs(20),
            ..Timeouts::default()
        };
        context
    }

    pub(crate) async fn client(&self) -> Client {
        Client::connect(self.context()).await.unwrap()
    }
}
