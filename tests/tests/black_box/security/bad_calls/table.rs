//! The rows of the bad-call table, and how a row is checked.

use std::fmt;
use std::sync::LazyLock;

use bytes::Bytes;
use eunoe_proto::chat::{
    AppendMessagesResponse, AppendResult, StreamAppendResponse, TailConversationsResponse, append_result,
    subscription_event,
};
use prost::Message;
use prost_reflect::{DescriptorPool, Kind};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::caller::{Address, Caller};

/// The error reason for a field that fails validation.
pub(super) const INVALID: &str = "INVALID_FIELD";

static POOL: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(eunoe_proto::DESCRIPTORS).unwrap());

/// A rejection: code, reason and field. The last two are empty if absent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) code: Code,
    pub(super) reason: String,
    pub(super) field: String,
}

impl Refusal {
    pub(super) fn new(code: Code, reason: &str, field: &str) -> Self {
        Self {
            code,
            reason: reason.to_owned(),
            field: field.to_owned(),
        }
    }

    /// The rejection of one message or subscription of a call.
    fn of_item(error: tonic_types::Status) -> Self {
        let details = error.encode_to_vec().into();
        Self::of(&Status::with_details(
            Code::from(error.code),
            error.message,
            details,
        ))
    }

    fn of(status: &Status) -> Self {
        let details = status.get_error_details();
        let info = details.error_info();
        assert!(
            info.is_none_or(|info| info.domain == "eunoe" && info.metadata.contains_key("outcome")),
            "{status:?}"
        );
        let violations = details.bad_request().map(|bad| bad.field_violations.as_slice());
        let field = violations
            .and_then(|all| all.first())
            .map(|first| first.field.as_str());
        assert!(
            field.is_none_or(|field| status.message().starts_with(&format!("{field}: "))),
            "{status:?}"
        );
        Self::new(
            status.code(),
            info.map_or("", |info| &info.reason),
            field.unwrap_or_default(),
        )
    }
}

/// The [`Refusal`] that a row expects, in a form that can be a constant.
#[derive(Clone, Copy)]
pub(super) struct Expected<'a> {
    code: Code,
    reason: &'a str,
    field: &'a str,
}

pub(super) const fn rejection<'a>(code: Code, reason: &'a str, field: &'a str) -> Expected<'a> {
    Expected { code, reason, field }
}

/// A bad call and its expected rejection.
pub(super) struct Row {
    pub(super) name: String,
    pub(super) caller: Caller,
    pub(super) path: &'static str,
    pub(super) message: Vec<u8>,
    pub(super) expected: Refusal,
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (_, method) = self.path.rsplit_once('/').unwrap();
        write!(f, "{method}, {}", self.name)
    }
}

impl Row {
    /// Makes the call. Returns a message if the response is not the expected rejection.
    pub(super) async fn mismatch(&self, to: &Address) -> Option<String> {
        let got = match self.caller.call(to, self.path, self.message.clone()).await {
            Ok(responses) => refusal_in(self.path, &responses),
            Err(status) if self.omits_allowed_values(&status) => {
                return Some(format!("{self}: {:?} lists no values", status.message()));
            }
            Err(status) => Some(Refusal::of(&status)),
        };
        match got {
            Some(got) if got == self.expected => None,
            Some(got) => Some(format!("{self}: {got:?}, not {:?}", self.expected)),
            None => Some(format!("{self}: accepted, not {:?}", self.expected)),
        }
    }

    /// Whether the invalid field is an enum, and the error names none of its values.
    fn omits_allowed_values(&self, status: &Status) -> bool {
        let request = || {
            let (service, method) = self.path[1..].split_once('/')?;
            let service = POOL.get_service_by_name(service)?;
            service
                .methods()
                .find(|it| it.name() == method)
                .map(|it| Kind::Message(it.input()))
        };
        let kind = self.expected.field.split('.').fold(request(), |kind, step| {
            let name = step.split('[').next()?;
            Some(kind?.as_message()?.get_field_by_name(name)?.kind())
        });
        let Some(Kind::Enum(values)) = kind.filter(|_| self.expected.reason == INVALID) else {
            return false;
        };
        !values
            .values()
            .any(|value| status.message().contains(value.name()))
    }
}

/// The rejection of the last message, for methods that return one result per message.
pub(super) fn refusal_in(path: &str, responses: &[Bytes]) -> Option<Refusal> {
    let last = responses.last()?.clone();
    if path.ends_with("/TailConversations") {
        let event = TailConversationsResponse::decode(last).unwrap().events.pop()?;
        return match event.outcome? {
            subscription_event::Outcome::Tail(_) => None,
            subscription_event::Outcome::Error(error) => Some(Refusal::of_item(error)),
        };
    }
    let result: Option<AppendResult> = if path.ends_with("/AppendMessages") {
        AppendMessagesResponse::decode(last).unwrap().results.pop()
    } else if path.ends_with("/StreamAppend") {
        StreamAppendResponse::decode(last).unwrap().result
    } else {
        None
    };
    match result?.result? {
        append_result::Result::Ack(_) => None,
        append_result::Result::Error(error) => Some(Refusal::of_item(error)),
    }
}

/// Collects the rows of one caller.
pub(super) struct Rows {
    pub(super) caller: Caller,
    rows: Vec<Row>,
}

impl Rows {
    pub(super) fn of(caller: Caller) -> Self {
        Self {
            caller,
            rows: Vec::new(),
        }
    }

    /// Adds a call that must be rejected.
    pub(super) fn refused(
        &mut self,
        name: &str,
        path: &'static str,
        message: &impl Message,
        expected: Expected<'_>,
    ) {
        self.bytes(name, path, message.encode_to_vec(), expected);
    }

    /// Adds a call with an invalid field.
    pub(super) fn invalid(&mut self, name: &str, path: &'static str, message: &impl Message, field: &str) {
        self.refused(
            name,
            path,
            message,
            rejection(Code::InvalidArgument, INVALID, field),
        );
    }

    /// Adds a call that names something nonexistent.
    pub(super) fn absent(&mut self, name: &str, path: &'static str, message: &impl Message, field: &str) {
        self.refused(name, path, message, rejection(Code::NotFound, "NOT_FOUND", field));
    }

    /// Adds a call with raw bytes, which need not be a valid message.
    pub(super) fn bytes(&mut self, name: &str, path: &'static str, message: Vec<u8>, expected: Expected<'_>) {
        self.rows.push(Row {
            name: name.to_owned(),
            caller: self.caller.clone(),
            path,
            message,
            expected: Refusal::new(expected.code, expected.reason, expected.field),
        });
    }

    pub(super) fn finish(self) -> Vec<Row> {
        self.rows
    }
}
