//! Calls any method, and keeps every byte of its responses, also if it ends with an error.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use eunoe_tests::wait::WAIT_TIMEOUT;
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use prost::Message as _;
use prost_reflect::{DynamicMessage, MessageDescriptor, MethodDescriptor, Value};
use tokio::time::timeout;

use super::person::{Canary, Person};
use super::requests::{self, Form};
use crate::security::bad_calls::caller::{Address, Caller, Http};
use crate::security::bad_calls::issuer::Issuer;
use crate::security::bad_calls::json;

/// How long a stream that has responded is watched for more. Tails never end.
const QUIET: Duration = Duration::from_millis(500);

/// The claims of a token.
pub(super) struct Credential {
    pub(super) tenant: String,
    pub(super) role: &'static str,
    pub(super) name: String,
    pub(super) country: &'static str,
}

impl Credential {
    pub(super) fn new(tenant: &str, role: &'static str, name: &str) -> Self {
        Self {
            tenant: tenant.to_owned(),
            role,
            name: name.to_owned(),
            country: "de",
        }
    }
}

/// The responses of a call, and of those for its further pages.
pub(super) struct Response {
    output: MessageDescriptor,
    pub(super) frames: Vec<Bytes>,
    pub(super) error: Option<String>,
    /// The person's canaries in the frames or the error, apart from those that the request had.
    pub(super) canaries: BTreeSet<Canary>,
}

impl Response {
    /// Returns the first string with this field name in the first frame.
    pub(super) fn text(&self, name: &str) -> String {
        self.frames
            .iter()
            .find_map(|frame| self.text_in(frame, name))
            .unwrap_or_else(|| panic!("no {name} in {}", self.output.name()))
    }

    fn text_in(&self, frame: &Bytes, name: &str) -> Option<String> {
        find(
            &DynamicMessage::decode(self.output.clone(), frame.clone()).unwrap(),
            name,
        )
    }
}

fn find(message: &DynamicMessage, name: &str) -> Option<String> {
    message.fields().find_map(|(field, value)| {
        let value = value.as_list().map_or(Some(value), <[Value]>::first)?;
        let own = value.as_str().filter(|_| field.name() == name).map(str::to_owned);
        own.or_else(|| find(value.as_message()?, name))
    })
}

fn canaries_in(person: &Person<'_>, bytes: &[u8]) -> BTreeSet<Canary> {
    let text = String::from_utf8_lossy(bytes);
    Canary::ALL
        .into_iter()
        .filter(|canary| text.contains(&person.canary(*canary)))
        .collect()
}

/// How calls are encoded.
#[derive(Clone, Copy)]
pub(super) enum Protocol {
    Grpc,
    Json,
}

/// A response message in protobuf, or an error with everything that it contains.
type Frames = BoxStream<'static, Result<Bytes, (String, Bytes)>>;

/// The node under test, and its methods.
pub(super) struct Node {
    connection: Http,
    protocol: Protocol,
    issuer: Issuer,
    methods: Vec<MethodDescriptor>,
    /// How far its clock is ahead.
    pub(super) days_ahead: u32,
}

impl Node {
    pub(super) fn new(
        address: &Address,
        protocol: Protocol,
        issuer: Issuer,
        methods: Vec<MethodDescriptor>,
    ) -> Self {
        Self {
            connection: Caller::default().connect(address),
            protocol,
            issuer,
            methods,
            days_ahead: 0,
        }
    }

    pub(super) fn methods(&self) -> &[MethodDescriptor] {
        &self.methods
    }

    pub(super) fn method(&self, name: &str) -> &MethodDescriptor {
        let found = self.methods.iter().find(|method| method.name() == name);
        found.unwrap_or_else(|| panic!("no method {name}"))
    }

    async fn open(&self, caller: &Caller, method: &MethodDescriptor, messages: &[DynamicMessage]) -> Frames {
        let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        let encoded = messages.iter().map(|message| match self.protocol {
            Protocol::Grpc => Bytes::from(message.encode_to_vec()),
            Protocol::Json => Bytes::from(serde_json::to_vec(message).unwrap()),
        });
        // A feed ends with its requests.
        let is_feed = method.is_client_streaming() && method.is_server_streaming();
        let requests = stream::iter(Vec::from_iter(encoded)).chain(stream::pending().take(is_feed.into()));
        match self.protocol {
            Protocol::Grpc => {
                let opened = caller.open(self.connection.clone(), &path, requests).await;
                let frames = opened.map_or_else(
                    |status| stream::iter([Err(status)]).boxed(),
                    |frames| frames.boxed(),
                );
                let frames = frames.map_err(|status| {
                    let whole = [status.message().as_bytes(), status.details()].concat();
                    (status.message().to_owned(), whole.into())
                });
                frames.boxed()
            }
            Protocol::Json => {
                let response = json::send(&self.connection, caller.post(&path), requests).await;
                let output = method.output();
                let frames = response.into_body().map_ok(move |json| {
                    DynamicMessage::deserialize(output.clone(), json)
                        .unwrap()
                        .encode_to_vec()
                        .into()
                });
                frames
                    .map_err(|error| (error["message"].to_string(), error.to_string().into()))
                    .boxed()
            }
        }
    }

    /// Calls a method about a person, through all its pages. With `awaits_content`, a platform's stream is read
    /// until it has a canary, however long that takes.
    pub(super) async fn call(
        &self,
        person: &Person<'_>,
        method: &MethodDescriptor,
        credential: &Credential,
        form: Form<'_>,
        awaits_content: bool,
    ) -> Response {
        let token = self.issuer.token_in(
            &credential.tenant,
            credential.role,
            &credential.name,
            credential.country,
        );
        let caller = Caller {
            authorization: Some(format!("Bearer {token}")),
            ..Caller::default()
        };
        let mut messages = requests::build(person, method, form);
        let mut response = Response {
            output: method.output(),
            frames: Vec::new(),
            error: None,
            canaries: BTreeSet::new(),
        };
        loop {
            let encoded: Vec<Bytes> = messages.iter().map(|it| it.encode_to_vec().into()).collect();
            let given = canaries_in(person, &encoded.concat());
            let mut frames = self.open(&caller, method, &messages).await;
            let mut limit = WAIT_TIMEOUT;
            while let Ok(Some(frame)) = timeout(limit, frames.next()).await {
                let bytes = match frame {
                    Ok(frame) => {
                        response.frames.push(frame.clone());
                        frame
                    }
                    Err((message, whole)) => {
                        response.error = Some(message);
                        whole
                    }
                };
                response.canaries.extend(&canaries_in(person, &bytes) - &given);
                let is_waiting =
                    awaits_content && credential.role == "platform" && response.canaries.is_empty();
                limit = if is_waiting { WAIT_TIMEOUT } else { QUIET };
            }
            let next = response
                .frames
                .last()
                .and_then(|frame| response.text_in(frame, "next_page_token"));
            match next.filter(|_| response.error.is_none() && !matches!(form, Form::With([("page_size", _)])))
            {
                Some(token) => messages[0].set_field_by_name("page_token", Value::String(token)),
                None => return response,
            }
        }
    }
}
