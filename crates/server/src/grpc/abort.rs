//! A response body that can be aborted while in progress. Otherwise a stream would last as long as its caller
//! wants.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use http_body::{Body as HttpBody, Frame};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Response};

use crate::audit_trail::trace::{self, Trace};

/// Decides whether a frame may be sent.
pub(super) type FrameCheck = Box<dyn Fn() -> Result<(), Status> + Send>;

struct AbortableBody {
    body: Body,
    /// Resolves to the status that aborts the body.
    end: BoxFuture<'static, Status>,
    check: Option<FrameCheck>,
    is_aborted: bool,
    trace: Option<Arc<Trace>>,
}

/// Wraps a response so that it ends with a status as soon as `end` resolves, or `check` refuses a frame.
pub(super) fn until(
    response: Response<Body>,
    end: BoxFuture<'static, Status>,
    check: Option<FrameCheck>,
    trace: Option<Arc<Trace>>,
) -> Response<Body> {
    response.map(|body| {
        let is_aborted = false;
        Body::new(AbortableBody {
            body,
            end,
            check,
            is_aborted,
            trace,
        })
    })
}

impl AbortableBody {
    fn abort(&mut self, status: &Status) -> Result<Frame<Bytes>, Status> {
        self.is_aborted = true;
        let mut trailers = HeaderMap::new();
        status
            .add_header(&mut trailers)
            .map(|()| Frame::trailers(trailers))
    }

    fn next_frame(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.is_aborted {
            return Poll::Ready(None);
        }
        if let Poll::Ready(status) = self.end.poll_unpin(context) {
            return Poll::Ready(Some(self.abort(&status)));
        }
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        // After the frame is built, so that the check knows every change that precedes its content.
        let has_data = matches!(&frame, Some(Ok(frame)) if frame.is_data());
        match self.check.as_ref().filter(|_| has_data).map(|check| check()) {
            Some(Err(status)) => Poll::Ready(Some(self.abort(&status))),
            Some(Ok(())) | None => Poll::Ready(frame),
        }
    }
}

impl HttpBody for AbortableBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(trace::within(self.trace.clone(), || self.next_frame(context)));
        if let Some(trace) = self
            .trace
            .take_if(|_| matches!(&frame, Some(Ok(frame)) if frame.is_trailers()))
        {
            trace.succeed();
        }
        Poll::Ready(frame)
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
        let mut body = until(Response::new(Body::new(IdleBody)), end, None, None).into_body();
        let frame = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).now_or_never()?;
        let trailers = frame.unwrap().unwrap().into_trailers().unwrap();
        Some(Status::from_header_map(&trailers).unwrap().code())
    }

    #[test]
    fn a_refused_frame_is_replaced_by_the_status() {
        for is_refused in [false, true] {
            let check = move || {
                if is_refused {
                    Err(Status::permission_denied("no instrument"))
                } else {
                    Ok(())
                }
            };
            let response = Response::new(Body::new("content".to_owned()));
            let mut body = until(response, pending().boxed(), Some(Box::new(check)), None).into_body();
            let frame = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).now_or_never();
            assert_eq!(frame.flatten().unwrap().unwrap().is_trailers(), is_refused);
        }
    }

    #[test]
    fn aborted_stream_ends_with_the_abort_status() {
        let refused = ready(Status::permission_denied("access revoked")).boxed();
        assert_eq!(last_status(refused), Some(Code::PermissionDenied));
        assert_eq!(last_status(pending().boxed()), None);
    }
}
