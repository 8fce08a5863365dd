//! Health probes against a node's admin port.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const STATUS_OK: &[u8] = b" 200";
/// Length of `HTTP/1.1 200`, the part of the status line that is read.
const STATUS_LINE_BYTES: usize = 12;

/// The kind of health probe.
#[derive(Clone, Copy, Debug)]
pub(super) enum Probe {
    /// The process is running and responding.
    Live,
    /// The node is serving clients.
    Ready,
}

/// Returns whether the probe gets status 200. An unreachable node fails the probe.
pub(super) async fn passes(admin: &str, probe: Probe) -> bool {
    let path = match probe {
        Probe::Live => "/livez",
        Probe::Ready => "/readyz",
    };
    let result = tokio::time::timeout(PROBE_TIMEOUT, get_is_ok(admin, path)).await;
    matches!(result, Ok(Ok(true)))
}

async fn get_is_ok(admin: &str, path: &str) -> std::io::Result<bool> {
    let mut stream = TcpStream::connect(admin).await?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: {admin}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut status_line = [0; STATUS_LINE_BYTES];
    stream.read_exact(&mut status_line).await?;
    Ok(status_line.starts_with(b"HTTP/1.") && status_line.ends_with(STATUS_OK))
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Starts a server that answers one request with `answer`.
    async fn server(answer: &'static str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = [0; 256];
            let read = stream.read(&mut request).await.unwrap();
            assert!(request[..read].starts_with(b"GET /readyz HTTP/1.1\r\n"));
            stream.write_all(answer.as_bytes()).await.unwrap();
        });
        address
    }

    #[tokio::test]
    async fn only_200_passes() {
        let ok = server("HTTP/1.1 200 OK\r\n\r\nok").await;
        assert!(passes(&ok, Probe::Ready).await);
        let starting = server("HTTP/1.1 503 Service Unavailable\r\n\r\n").await;
        assert!(!passes(&starting, Probe::Ready).await);
        let cut = server("HTTP").await;
        assert!(!passes(&cut, Probe::Ready).await);
    }
}
