//! Requests to the nodes' admin listeners.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::{Cluster, files};

impl Cluster {
    /// Fetches a node's Prometheus metrics.
    ///
    /// # Panics
    ///
    /// If the node does not serve them.
    pub async fn metrics(&self, node: u64) -> String {
        let (head, body) = self.probe(node, "/metrics").await;
        assert!(head.starts_with("HTTP/1.0 200"), "{head}");
        body
    }

    /// Returns whether a node reports that it is ready, and the response body.
    ///
    /// # Panics
    ///
    /// If the node does not respond.
    pub async fn readiness(&self, node: u64) -> (bool, String) {
        let (head, body) = self.probe(node, "/readyz").await;
        (head.starts_with("HTTP/1.0 200"), body)
    }

    /// Like [`Self::admin_get`], with the body as text.
    async fn probe(&self, node: u64, path: &str) -> (String, String) {
        let (head, body) = self.admin_get(node, path).await;
        (head, String::from_utf8(body).expect("the response is UTF-8"))
    }

    /// Sends a GET request to a node's admin listener and returns the response's head and body.
    ///
    /// # Panics
    ///
    /// If the node does not respond.
    pub async fn admin_get(&self, node: u64, path: &str) -> (String, Vec<u8>) {
        let ready = files::ready(&self.dir());
        let mut addresses = ready.ids.iter().zip(&ready.admin);
        let (_, address) = addresses
            .find(|(id, _)| **id == node)
            .expect("the cluster has this node");
        let mut connection = TcpStream::connect(address)
            .await
            .expect("connect to the admin listener");
        let request = format!("GET {path} HTTP/1.0\r\n\r\n");
        let sent = connection.write_all(request.as_bytes()).await;
        sent.expect("send the request");
        let mut response = Vec::new();
        let read = connection.read_to_end(&mut response).await;
        read.expect("read the response");
        let mut windows = response.windows(4);
        let at = windows
            .position(|bytes| bytes == b"\r\n\r\n")
            .expect("the response is HTTP");
        let head = String::from_utf8_lossy(&response[..at]).into_owned();
        (head, response.split_off(at + 4))
    }
}
