//! SDK clients with the certificates that `eunoe dev` wrote.

use std::path::{Path, PathBuf};

use eunoe_client::cluster_types::GetStatusResponse;
use eunoe_client::{Client, Context, Pem};
use eunoe_core::CLUSTER_VERSION;

use super::files;
use crate::wait::until_true;

/// Calls a cluster in any role, whether its nodes are processes or simulated.
pub struct Clients {
    dir: PathBuf,
}

impl Clients {
    /// Uses the context in a directory of `eunoe dev`.
    pub fn new(dir: PathBuf) -> Self {
        Self { dir }
    }

    /// Builds an SDK context for a role and a tenant. `node` restricts it to one node.
    ///
    /// # Panics
    ///
    /// If the cluster has no such role or node.
    pub fn context(&self, role: &str, tenant: &str, node: Option<u64>) -> Context {
        let file = files::context(&self.dir);
        let endpoints = match node {
            None => file.endpoints,
            Some(id) => {
                let found = file.nodes.into_iter().find(|node| node.id == id);
                vec![found.expect("the context has this node").endpoint]
            }
        };
        let identity = &file.roles[role];
        let pem = |path: &Path| Pem::Path(self.dir.join(path));
        let mut context = Context::new(
            endpoints,
            pem(&file.ca),
            pem(&identity.cert),
            pem(&identity.key),
            tenant,
        );
        context.server_name = file.server_name;
        context.timeouts.call = crate::wait::WAIT_TIMEOUT;
        context
    }

    /// A tenant's client for all nodes.
    pub async fn client(&self, tenant: &str) -> Client {
        connect(self.context("platform", tenant, None)).await
    }

    /// A tenant's client for one node.
    pub async fn client_of(&self, node: u64, tenant: &str) -> Client {
        connect(self.context("platform", tenant, Some(node))).await
    }

    /// An operator client for one node.
    pub async fn operator_of(&self, node: u64) -> Client {
        connect(self.context("operator", "", Some(node))).await
    }

    /// The cluster status as one node reports it.
    ///
    /// # Panics
    ///
    /// If the request fails.
    pub async fn status_of(&self, node: u64) -> GetStatusResponse {
        let operator = self.operator_of(node).await;
        operator.cluster().status().await.expect("get the node's status")
    }

    /// Waits until a node reports the newest cluster version.
    pub async fn until_newest_version(&self, node: u64) {
        until_true("the cluster version is the newest", async || {
            self.status_of(node).await.cluster_version == CLUSTER_VERSION
        })
        .await;
    }
}

/// Connects a client.
///
/// # Panics
///
/// If no node can be reached.
pub async fn connect(mut context: Context) -> Client {
    // The client retries until this timeout, and a node may still be starting.
    context.timeouts.connect = crate::wait::WAIT_TIMEOUT;
    Client::connect(context).await.expect("a node can be reached")
}
