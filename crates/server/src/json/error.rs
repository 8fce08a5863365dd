//! Errors in the form of the Connect protocol, with the keys of `ErrorInfo` also at the top level.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use eunoe_cluster::api_error::ApiError;
use eunoe_cluster::health::Faults;
use eunoe_types::ErrorCode;
use http_body_util::Full;
use prost::Message as _;
use serde_json::{Value, json};
use tonic::body::Body;
use tonic::codegen::http::header::{ALLOW, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use tonic::codegen::http::{HeaderValue, Method, Response, StatusCode};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::grpc::to_status;

const TOO_LARGE: &str = "REQUEST_TOO_LARGE";

pub(super) fn malformed(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidArgument, "REQUEST_MALFORMED", message)
}

pub(super) fn too_large(message: &'static str) -> ApiError {
    ApiError::new(ErrorCode::ResourceExhausted, TOO_LARGE, message)
}

/// Converts and counts an error of this layer, which never carries a fault.
pub(super) fn status(error: &ApiError) -> Status {
    to_status(error, &Faults::default())
}

/// Connect's name and HTTP status for a code.
fn name_and_status(code: Code) -> (&'static str, StatusCode) {
    match code {
        Code::InvalidArgument => ("invalid_argument", StatusCode::BAD_REQUEST),
        Code::FailedPrecondition => ("failed_precondition", StatusCode::BAD_REQUEST),
        Code::OutOfRange => ("out_of_range", StatusCode::BAD_REQUEST),
        Code::Cancelled => (
            "canceled",
            StatusCode::from_u16(499).unwrap_or(StatusCode::BAD_REQUEST),
        ),
        Code::Unauthenticated => ("unauthenticated", StatusCode::UNAUTHORIZED),
        Code::PermissionDenied => ("permission_denied", StatusCode::FORBIDDEN),
        Code::NotFound => ("not_found", StatusCode::NOT_FOUND),
        Code::Unimplemented => ("unimplemented", StatusCode::NOT_FOUND),
        Code::AlreadyExists => ("already_exists", StatusCode::CONFLICT),
        Code::Aborted => ("aborted", StatusCode::CONFLICT),
        Code::ResourceExhausted => ("resource_exhausted", StatusCode::TOO_MANY_REQUESTS),
        Code::Unavailable => ("unavailable", StatusCode::SERVICE_UNAVAILABLE),
        Code::DeadlineExceeded => ("deadline_exceeded", StatusCode::GATEWAY_TIMEOUT),
        Code::DataLoss => ("data_loss", StatusCode::INTERNAL_SERVER_ERROR),
        Code::Internal => ("internal", StatusCode::INTERNAL_SERVER_ERROR),
        Code::Ok | Code::Unknown => ("unknown", StatusCode::INTERNAL_SERVER_ERROR),
    }
}

/// Gives a reason to a status of the gRPC library that has none, and names the path of an unknown method.
fn with_reason(bare: &Status) -> Status {
    if bare.code() != Code::Unimplemented {
        return status(&ApiError::internal("the call failed without a reason").after_the_effect());
    }
    let message = "no such method; the path is `/<package.Service>/<Method>`";
    status(&ApiError::new(ErrorCode::NotFound, "NO_SUCH_METHOD", message))
}

pub(super) fn to_json(failure: &Status) -> Value {
    let (code, _) = name_and_status(failure.code());
    let is_unexplained = failure.details().is_empty()
        || failure
            .get_details_error_info()
            .is_some_and(|it| it.reason == "UNIMPLEMENTED");
    let explained = is_unexplained.then(|| with_reason(failure));
    let failure = explained.as_ref().unwrap_or(failure);
    let mut json = json!({"code": code, "message": failure.message()});
    let details = failure.get_error_details();
    if let Some(info) = details.error_info() {
        json["reason"] = json!(info.reason);
        for (key, value) in &info.metadata {
            json[key] = json!(value);
        }
    }
    if let Some(violation) = details.bad_request().and_then(|bad| bad.field_violations.first()) {
        json["field"] = json!(violation.field);
        json["message"] = json!(violation.description);
    }
    let encoded = tonic_types::pb::Status::decode(failure.details()).unwrap_or_default();
    let encoded = encoded.details.iter().map(
        |any| json!({"type": any.type_url.rsplit('/').next(), "value": STANDARD_NO_PAD.encode(&any.value)}),
    );
    json["details"] = encoded.collect();
    json
}

/// The response for a call that failed before it sent a message.
pub(super) fn response(failure: &Status) -> Response<Body> {
    let json = to_json(failure);
    let mut response = Response::new(Body::new(Full::new(format!("{json}\n").into())));
    *response.status_mut() = match json["reason"] == TOO_LARGE {
        true => StatusCode::PAYLOAD_TOO_LARGE,
        false => name_and_status(failure.code()).1,
    };
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if failure.code() == Code::Unauthenticated {
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    if let Some(delay) = failure.get_details_retry_info().and_then(|info| info.retry_delay) {
        headers.insert(RETRY_AFTER, (delay.as_secs_f64().ceil() as u64).into());
    }
    response
}

/// The response for a request that is refused because of its head.
pub(super) fn refused(http_status: StatusCode, failure: &Status) -> Response<Body> {
    let mut response = response(failure);
    *response.status_mut() = http_status;
    if http_status == StatusCode::METHOD_NOT_ALLOWED {
        response
            .headers_mut()
            .insert(ALLOW, HeaderValue::from_static(Method::POST.as_str()));
    }
    response
}

#[cfg(test)]
mod tests {
    use eunoe_types::Retry;

    use super::*;

    #[test]
    fn a_cancelled_call_has_the_status_that_connect_gives_it() {
        assert_eq!(response(&Status::cancelled("")).status(), 499);
    }

    #[test]
    fn an_error_has_its_status_reason_and_delay() {
        let full = status(&ApiError {
            retry: Retry::AfterMs(1_200),
            ..ApiError::new(ErrorCode::ResourceExhausted, "TENANT_QUOTA", "over the quota")
        });
        let json = to_json(&full);
        let response = response(&full);
        assert_eq!(response.status(), StatusCode::TOO_MANY_REQUESTS);
        assert_eq!(response.headers()[RETRY_AFTER], "2");
        for (key, value) in [
            ("code", "resource_exhausted"),
            ("reason", "TENANT_QUOTA"),
            ("retry", "after"),
            ("outcome", "no_effect"),
        ] {
            assert_eq!(json[key], value);
        }
        assert_eq!(json["details"].as_array().unwrap().len(), 2);
    }
}
