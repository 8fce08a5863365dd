//! What a page or an action answers.

use std::pin::Pin;

use axum::http::StatusCode;
use axum::http::header::CONTENT_DISPOSITION;
use axum::response::{self, IntoResponse as _, Redirect, Response};
use maud::Html;

use crate::problem::Problem;

/// An answer.
pub(crate) enum Reply {
    /// The content of a page.
    Page(Html),
    /// The content of a page, and a title that says more than that of its address.
    Titled(&'static str, Html),
    /// A relative address, at which a reload does not repeat an action.
    Redirect(String),
    /// The name and the content of a download.
    File(String, Vec<u8>),
}

/// A handler that has not started.
pub(crate) type Handler<'a> = Pin<Box<dyn Future<Output = Result<Reply, Problem>> + Send + 'a>>;

pub(crate) fn handler<'a, T: Into<Reply>>(
    answer: impl Future<Output = Result<T, Problem>> + Send + 'a,
) -> Handler<'a> {
    let answer = Box::pin(answer);
    Box::pin(async { answer.await.map(Into::into) })
}

impl From<Html> for Reply {
    fn from(content: Html) -> Self {
        Self::Page(content)
    }
}

impl From<(String, String)> for Reply {
    fn from((name, content): (String, String)) -> Self {
        Self::File(name, content.into_bytes())
    }
}

impl Reply {
    /// Returns the response. `frame` makes a whole page of the content.
    pub(crate) fn response(self, status: StatusCode, frame: impl FnOnce(Html) -> String) -> Response {
        match self {
            Self::Page(content) | Self::Titled(_, content) => {
                (status, response::Html(frame(content))).into_response()
            }
            Self::Redirect(to) => Redirect::to(&to).into_response(),
            Self::File(name, content) => (
                [(CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\""))],
                content,
            )
                .into_response(),
        }
    }
}
