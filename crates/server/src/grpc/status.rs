//! Converts API errors to gRPC statuses. No other module does this.

use std::collections::HashMap;
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::Faults;
use eunoe_cluster::telemetry::metrics;
use eunoe_types::{ErrorCode, Outcome, Retry};
use tonic::{Code, Response, Status};
use tonic_types::ErrorDetails;
use tonic_types::StatusExt as _;

use crate::audit_trail::trace;

const DOMAIN: &str = "eunoe";
/// The response header with the leader's client address, set if another node leads.
pub(crate) const LEADER: &str = "eunoe-leader";

/// What a handler returns: a message, or a message with a leader hint if another node leads.
pub(super) trait Reply<T> {
    fn into_response(self) -> Response<T>;
}

impl<T> Reply<T> for T {
    fn into_response(self) -> Response<T> {
        Response::new(self)
    }
}

impl<T> Reply<T> for (T, Option<String>) {
    fn into_response(self) -> Response<T> {
        let mut response = Response::new(self.0);
        if let Some(Ok(leader)) = self.1.map(|leader| leader.parse()) {
            response.metadata_mut().insert(LEADER, leader);
        }
        response
    }
}

/// Converts a call's result into a response. An error that carries a fault shuts the node down.
pub(super) fn respond<T>(result: ApiResult<impl Reply<T>>, faults: &Faults) -> Result<Response<T>, Status> {
    result
        .map(Reply::into_response)
        .map_err(|error| to_status(&error, faults))
}

/// Converts an error into a status. An error that carries a fault shuts the node down.
pub fn to_status(error: &ApiError, faults: &Faults) -> Status {
    metrics::count_refusal(error.reason);
    trace::note_error(error);
    if let Some(fault) = &error.fault {
        faults.raise(fault);
    }
    // A stock client prints only the message.
    let message = match &error.field {
        Some(field) => format!("{field}: {}", error.message),
        None => error.message.to_string(),
    };
    Status::with_error_details(code(error.code), message, details(error))
}

/// The status for a method that this node does not have. Released clients recognise it by this reason.
pub(super) fn no_such_method() -> Status {
    let metadata = metadata(Outcome::NoEffect, Retry::Never);
    let details = ErrorDetails::with_error_info("UNIMPLEMENTED", DOMAIN, metadata);
    Status::with_error_details(Code::Unimplemented, "no such method", details)
}

/// Like `to_status`, for an error embedded in a response.
pub(super) fn to_rpc_status(error: &ApiError, faults: &Faults) -> tonic_types::Status {
    let status = to_status(error, faults);
    prost::Message::decode(status.details()).unwrap_or_else(|_| tonic_types::Status {
        code: status.code().into(),
        message: status.message().to_owned(),
        details: Vec::new(),
    })
}

fn code(code: ErrorCode) -> Code {
    match code {
        ErrorCode::InvalidArgument => Code::InvalidArgument,
        ErrorCode::Unauthenticated => Code::Unauthenticated,
        ErrorCode::PermissionDenied => Code::PermissionDenied,
        ErrorCode::NotFound => Code::NotFound,
        ErrorCode::AlreadyExists => Code::AlreadyExists,
        ErrorCode::FailedPrecondition => Code::FailedPrecondition,
        ErrorCode::Aborted => Code::Aborted,
        ErrorCode::ResourceExhausted => Code::ResourceExhausted,
        ErrorCode::Unavailable => Code::Unavailable,
        ErrorCode::DeadlineExceeded => Code::DeadlineExceeded,
        ErrorCode::DataLoss => Code::DataLoss,
        ErrorCode::Internal => Code::Internal,
    }
}

fn metadata(outcome: Outcome, retry: Retry) -> HashMap<String, String> {
    let outcome = match outcome {
        Outcome::NoEffect => "no_effect",
        Outcome::Partial => "partial",
        Outcome::Unknown => "unknown",
    };
    let retry = match retry {
        Retry::Never => "never",
        Retry::SameRequestId => "same_request_id",
        Retry::AfterMs(_) => "after",
        Retry::OtherNode => "other_node",
    };
    HashMap::from([("outcome".into(), outcome.into()), ("retry".into(), retry.into())])
}

fn details(error: &ApiError) -> ErrorDetails {
    let metadata = metadata(error.outcome, error.retry);
    let mut details = ErrorDetails::with_error_info(error.reason, DOMAIN, metadata);
    if let Some(field) = &error.field {
        details.add_bad_request_violation(field, error.message.clone());
    }
    match error.retry {
        Retry::AfterMs(ms) => {
            details.set_retry_info(Some(Duration::from_millis(ms)));
        }
        Retry::SameRequestId => {
            details.set_retry_info(Some(Duration::from_millis(50)));
        }
        Retry::Never | Retry::OtherNode => {}
    }
    details
}

#[cfg(test)]
mod tests {
    use eunoe_types::Fault;

    use super::*;

    #[test]
    fn the_message_names_the_field_and_the_violation_does_not_repeat_it() {
        let status = to_status(&ApiError::invalid("purpose", "must be set"), &Faults::default());
        assert_eq!(status.message(), "purpose: must be set");
        let violations = status.get_details_bad_request().unwrap().field_violations;
        assert_eq!(violations[0].description, "must be set");
    }

    #[test]
    fn a_call_that_one_node_cannot_serve_may_be_sent_to_another() {
        let moving = ApiError::new(ErrorCode::Unavailable, "REPLICAS_MOVING", "");
        for (error, retry) in [
            (Fault::broken("a row").into(), "other_node"),
            (moving, "other_node"),
            (ApiError::erased(), "never"),
        ] {
            assert_eq!(details(&error).error_info().unwrap().metadata["retry"], retry);
        }
    }
}
