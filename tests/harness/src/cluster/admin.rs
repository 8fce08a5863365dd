//! Requests to the nodes' admin listeners.

use std::sync::LazyLock;

use ureq::Agent;

use super::{Cluster, files};
use crate::wait::WAIT_TIMEOUT;

static AGENT: LazyLock<Agent> = LazyLock::new(|| {
    Agent::config_builder()
        .proxy(None)
        .max_redirects(0)
        .http_status_as_error(false)
        .timeout_global(Some(WAIT_TIMEOUT))
        // An idle connection would count among a node's open files, and would break when the node restarts.
        .max_idle_connections(0)
        .build()
        .new_agent()
});

impl Cluster {
    /// Fetches a node's Prometheus metrics.
    ///
    /// # Panics
    ///
    /// If the node does not serve them.
    pub async fn metrics(&self, node: u64) -> String {
        let (status, body) = self.probe(node, "/metrics").await;
        assert_eq!(status, 200, "{body}");
        body
    }

    /// Returns whether a node reports that it is ready, and the response body.
    ///
    /// # Panics
    ///
    /// If the node does not respond.
    pub async fn readiness(&self, node: u64) -> (bool, String) {
        let (status, body) = self.probe(node, "/readyz").await;
        (status == 200, body)
    }

    /// Like [`Self::admin_get`], with the body as text.
    async fn probe(&self, node: u64, path: &str) -> (u16, String) {
        let (status, body) = self.admin_get(node, path).await;
        (status, String::from_utf8(body).expect("the response is UTF-8"))
    }

    /// Sends a GET request to a node's admin listener and returns the response's status and body.
    ///
    /// # Panics
    ///
    /// If the node does not respond.
    pub async fn admin_get(&self, node: u64, path: &str) -> (u16, Vec<u8>) {
        let response = self.try_admin_get(node, path).await;
        response.expect("the admin listener responds")
    }

    /// Like [`Self::admin_get`], but returns an error if the node does not respond.
    ///
    /// # Panics
    ///
    /// If the cluster has no such node.
    pub async fn try_admin_get(&self, node: u64, path: &str) -> Result<(u16, Vec<u8>), ureq::Error> {
        let url = format!("http://{}{path}", files::admin_address(&self.dir(), node));
        let response = tokio::task::spawn_blocking(move || get(&url)).await;
        response.expect("the request does not panic")
    }
}

fn get(url: &str) -> Result<(u16, Vec<u8>), ureq::Error> {
    let mut response = AGENT.get(url).call()?;
    let body = response.body_mut().read_to_vec()?;
    Ok((response.status().as_u16(), body))
}
