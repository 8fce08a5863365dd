//! Health probes against a node's admin port.

use std::time::Duration;

use eunoe_cli_common::https;
use ureq::Agent;

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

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
    let url = format!("http://{admin}{path}");
    let agent: Agent = https::agent(Vec::new(), PROBE_TIMEOUT).build().into();
    let is_ok = move || {
        agent
            .get(url)
            .call()
            .is_ok_and(|response| response.status().as_u16() == 200)
    };
    tokio::task::spawn_blocking(is_ok).await.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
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
