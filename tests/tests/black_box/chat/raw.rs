//! Calls to the chat service without the SDK, for tests of what a node sends.

use std::fs;

use eunoe_proto::chat::chat_service_client::ChatServiceClient;
use eunoe_tests::cluster::Cluster;
use tonic::codegen::http::Uri;

use crate::security::bad_calls::caller::{Address, Caller, Http, Identity};

/// Connects to one node as the platform.
pub(crate) fn raw_chat(cluster: &Cluster, tenant: &str, node: u64) -> ChatServiceClient<Http> {
    let tls = cluster.dir().join("tls");
    let caller = Caller {
        identity: Some(Identity::of_cluster(&tls, "platform")),
        ..Caller::default()
    };
    let address = Address {
        endpoint: cluster
            .context("platform", tenant, Some(node))
            .endpoints
            .remove(0),
        ca: fs::read(tls.join("ca.pem")).unwrap(),
    };
    ChatServiceClient::with_origin(caller.connect(&address), Uri::from_static("https://localhost"))
}
