//! A response body that can be aborted while in progress. Otherwise a stream would last as long as its caller
//! wants.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use http_body::{Body as HttpBody, Frame};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Response};

struct AbortableBody {
    body: Body,
    /// Resolves to the status that aborts the body.
    end: BoxFuture<'static, Status>,
    is_aborted: bool,
}

/// Wraps a response so that it ends with a status as soon as `end` resolves.
pub(super) fn until(response: Response<Body>, end: BoxFuture<'static, Status>) -> Response<Body> {
    response.map(|body| {
        let is_aborted = false;
        Body::new(AbortableBody {
            body,
            end,
            is_aborted,
        })
    })
}

impl HttpBody for AbortableBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.is_aborted {
            return Poll::Ready(None);
        }
        if let Poll::Ready(status) = self.end.poll_unpin(context) {
            self.is_aborted = true;
            let mut trailers = HeaderMap::new();
            let added = status.add_header(&mut trailers);
            return Poll::Ready(Some(added.map(|()| Frame::trailers(trailers))));
        }
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.is_aborted || self.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, poll_fn, ready};

    use tonic::Code;

    use super::*;

    /// A body that never yields a frame.
    struct IdleBody;

    impl HttpBody for IdleBody {
        type Data = Bytes;
        type Error = Status;

        fn poll_frame(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
            Poll::Pending
        }
    }

    /// Returns the status that the stream ends with, or `None` while it continues.
    fn last_status(end: BoxFuture<'static, Status>) -> Option<Code> {
        let mut body = until(Response::new(Body::new(IdleBody)), end).into_body();
        let frame = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).now_or_never()?;
        let trailers = frame.unwrap().unwrap().into_trailers().unwrap();
        Some(Status::from_header_map(&trailers).unwrap().code())
    }

    #[test]
    fn aborted_stream_ends_with_the_abort_status() {
        let refused = ready(Status::permission_denied("access revoked")).boxed();
        assert_eq!(last_status(refused), Some(Code::PermissionDenied));
        assert_eq!(last_status(pending().boxed()), None);
    }
}
