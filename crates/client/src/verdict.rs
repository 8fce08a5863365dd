//! Observes whether a node accepted the client's certificate. In TLS 1.3 the client completes the handshake
//! first, so the answer is the first thing that it reads, and the HTTP/2 layer does not pass it on reliably.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use rustls::AlertDescription;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

/// The result of the first read on a channel. Later ones do not count, because the channel may reconnect
/// after a node has received a request.
#[derive(Clone, Default)]
pub(crate) struct Verdict(Arc<OnceLock<Option<AlertDescription>>>);

impl Verdict {
    /// The alert with which the node refused the handshake. It has then read none of the requests.
    pub(crate) fn refusal(&self) -> Option<AlertDescription> {
        *self.0.get()?
    }

    pub(crate) fn observe(self, stream: TlsStream<TcpStream>) -> Observed {
        Observed {
            stream,
            verdict: self,
        }
    }
}

/// A connection that records its verdict.
pub(crate) struct Observed {
    stream: TlsStream<TcpStream>,
    verdict: Verdict,
}

fn alert_in(error: &io::Error) -> Option<AlertDescription> {
    let rustls::Error::AlertReceived(alert) = error.get_ref()?.downcast_ref()? else {
        return None;
    };
    Some(*alert)
}

impl AsyncRead for Observed {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, buf));
        self.verdict.0.get_or_init(|| alert_in(read.as_ref().err()?));
        Poll::Ready(read)
    }
}

impl AsyncWrite for Observed {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
