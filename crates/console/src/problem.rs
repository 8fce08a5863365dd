//! Why a page or a part of it cannot be shown, in plain words.

use std::time::Duration;

use axum::http::StatusCode;
use eunoe_cli_common::failure::Failure;
use eunoe_client::{ClientError, ErrorCode};
use eunoe_views::findings::FIX_CONNECTION;
use maud::{Html, html};

use crate::widgets::{prose, sentence};

/// How long a page waits for the cluster. It is well below the lifetime of a connection.
const WAIT_MAX: Duration = Duration::from_secs(10);

const MAY_NOT_READ: &str = "This credential may not read this";

/// A failure with advice for the reader.
pub(crate) struct Problem {
    pub(super) status: StatusCode,
    title: &'static str,
    advice: &'static str,
    detail: String,
    /// The cluster's reason, if it refused.
    pub(super) reason: String,
}

impl Problem {
    pub(super) fn new(status: StatusCode, title: &'static str, advice: &'static str, detail: &str) -> Self {
        Self {
            status,
            title,
            advice,
            detail: detail.to_owned(),
            reason: String::new(),
        }
    }

    pub(super) fn not_found(detail: &str) -> Self {
        Self::new(
            StatusCode::NOT_FOUND,
            "Not found",
            "Check the address, or choose a page from the menu.",
            detail,
        )
    }

    pub(super) fn bad_address(detail: &str) -> Self {
        Self {
            status: StatusCode::BAD_REQUEST,
            title: "This address is not valid",
            ..Self::not_found(detail)
        }
    }

    pub(super) fn bad_form(detail: &str) -> Self {
        Self::new(
            StatusCode::BAD_REQUEST,
            "The request is not valid",
            "Go back, and correct the form.",
            detail,
        )
    }

    pub(super) fn not_now(detail: &str) -> Self {
        Self::new(
            StatusCode::CONFLICT,
            "This is not possible now",
            "Go back, and reload the page to see the current state.",
            detail,
        )
    }

    fn unanswered(detail: &str) -> Self {
        Self::new(
            StatusCode::SERVICE_UNAVAILABLE,
            "The cluster does not answer",
            FIX_CONNECTION,
            detail,
        )
    }

    /// Words the problem for a form instead of a page.
    pub(super) fn of_action(self) -> Self {
        match self.status {
            StatusCode::BAD_REQUEST => Self::bad_form(&self.detail),
            StatusCode::FORBIDDEN if self.title == MAY_NOT_READ => Self {
                title: "This credential may not do this",
                ..self
            },
            status if status.is_server_error() => Self {
                advice: "The action may have taken effect. Go back, and reload the page before you repeat it.",
                ..self
            },
            _ => self,
        }
    }

    /// Words the problem as one line.
    pub(super) fn line(&self) -> String {
        format!("{}: {}", self.title, self.detail)
    }

    /// Explains the problem. The detail of a refusal names the roles that may read what is missing.
    pub(super) fn notice(&self) -> Html {
        let has_detail = !self.detail.is_empty() && !self.detail.eq_ignore_ascii_case(self.title);
        html! {
            div.notice.bad[self.status.is_server_error()] {
                p { strong { (self.title) } }
                @if has_detail { p { (sentence(&self.detail)) } }
                p.soft { (prose(self.advice)) }
            }
        }
    }
}

impl From<ClientError> for Problem {
    fn from(error: ClientError) -> Self {
        Failure::from(error).into()
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        let Failure::Client { error, .. } = &failure else {
            let advice = "Start `eunoe console` with a context file, and with `--tenant` for a tenant's pages. \
                          Verifying evidence needs neither.";
            return Self::new(
                StatusCode::FORBIDDEN,
                "The console is not set up for this",
                advice,
                &failure.to_string(),
            );
        };
        Self {
            reason: error.reason.to_string(),

            ..Self::of_error(error)
        }
    }
}

impl Problem {
    fn of_error(error: &ClientError) -> Self {
        let detail = match (&error.field, error.code) {
            (Some(field), ErrorCode::InvalidArgument) => {
                format!("{} {}", field.replace('_', " "), error.message())
            }
            (Some(_) | None, _) => error.message().to_owned(),
        };
        let (status, title, advice) = match error.code {
            ErrorCode::PermissionDenied => (
                StatusCode::FORBIDDEN,
                MAY_NOT_READ,
                "The console has only the rights of the credential that is shown under the menu.",
            ),
            ErrorCode::Unauthenticated => (
                StatusCode::FORBIDDEN,
                "The cluster does not accept this credential",
                "Check that the certificate or token belongs to this cluster and has not expired.",
            ),
            ErrorCode::NotFound => return Self::not_found(&detail),
            ErrorCode::InvalidArgument => (
                StatusCode::BAD_REQUEST,
                "The request is not valid",
                "Check the address and the console's context file.",
            ),
            ErrorCode::FailedPrecondition if error.reason == "NO_POLICY" => (
                StatusCode::CONFLICT,
                "The tenant has no processing policy",
                "Declare its purposes and notices with `eunoe policy apply`.",
            ),
            ErrorCode::FailedPrecondition | ErrorCode::AlreadyExists => return Self::not_now(&detail),
            ErrorCode::Unavailable | ErrorCode::DeadlineExceeded => return Self::unanswered(&detail),
            ErrorCode::Aborted | ErrorCode::ResourceExhausted | ErrorCode::DataLoss | ErrorCode::Internal => {
                (
                    StatusCode::BAD_GATEWAY,
                    "The cluster could not answer",
                    "Reload the page. If this continues, run `eunoe doctor` and read the nodes' logs.",
                )
            }
        };
        Self::new(status, title, advice, &detail)
    }
}

/// Waits a limited time for an answer of the cluster.
pub(super) fn ask<T, E: Into<Problem>>(
    call: impl Future<Output = Result<T, E>>,
) -> impl Future<Output = Result<T, Problem>> {
    // The SDK's futures are large, and a page holds several.
    let call = Box::pin(call);
    async {
        match tokio::time::timeout(WAIT_MAX, call).await {
            Ok(answer) => answer.map_err(Into::into),
            Err(_) => Err(Problem::unanswered(&format!(
                "no answer within {} seconds",
                WAIT_MAX.as_secs()
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_and_an_outage_are_distinguished() {
        let problem = |status: tonic::Status| Problem::from(ClientError::from(status));
        let refused = problem(tonic::Status::permission_denied("no"));
        assert_eq!(refused.status, StatusCode::FORBIDDEN);
        assert!(refused.notice().into_string().contains("may not read"));
        let down = problem(tonic::Status::unavailable("down"));
        assert_eq!(down.status, StatusCode::SERVICE_UNAVAILABLE);
        assert!(down.notice().into_string().contains("does not answer"));
    }
}
