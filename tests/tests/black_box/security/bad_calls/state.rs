//! The cluster state that bad calls must leave unchanged.

use std::collections::BTreeMap;

use bytes::Bytes;
use eunoe_evidence::{TileKind, decode_entries, tiles_between};
use eunoe_proto::chat::{
    ListConversationsRequest, ListConversationsResponse, ListMessagesRequest, ListMessagesResponse,
};
use eunoe_proto::cluster::{GetStatusRequest, GetStatusResponse};
use eunoe_proto::erasure::ListErasuresRequest;
use eunoe_proto::policy::ListRetentionsRequest;
use eunoe_tests::cluster::Cluster;
use prost::Message;
use tonic::Status;

use super::caller::{Address, Caller};
use super::world::World;
use super::{OTHER, PURPOSE, TENANT, chat, cluster, erasure, policy};
use crate::transparency::log::head_of_log;

/// People who exist, and people whom only bad calls name.
const PEOPLE: &[&str] = &[
    "visitor/anna",
    "visitor/bert",
    "visitor/gone",
    "visitor/carl",
    "agent/bo",
    "visitor/unknown",
];

/// Everything that a call could change and a client can see, as reported by every node: conversations with
/// their heads and messages, erasures, retention rules, members and their groups, and the transparency log,
/// which would show a key created by a rejected call. Raft log positions are excluded, because a call that is
/// rejected at apply time still occupies a log entry.
#[derive(PartialEq, Eq)]
pub(super) struct State(BTreeMap<String, Vec<u8>>);

impl State {
    pub(super) async fn read(world: &World) -> Self {
        let platform = world.certified("platform");
        let operator = world.certified("operator");
        let mut state = Self(BTreeMap::new());
        for (node, address) in world.addresses.iter().enumerate() {
            let view = View {
                node: node + 1,
                address,
                platform: &platform,
            };
            for tenant in [TENANT, OTHER, "unknown"] {
                view.conversations(tenant, &mut state.0).await;
                view.records(tenant, &mut state.0).await;
            }
            let status = operator
                .call(address, cluster::GET_STATUS, GetStatusRequest {}.encode_to_vec())
                .await;
            let status = members(GetStatusResponse::decode(single_response(status)).unwrap());
            state.0.insert(format!("node {}: members", node + 1), status);
            let log = entries_of_log(&world.cluster, view.node as u64).await;
            state.0.insert(format!("node {}: log", node + 1), log);
        }
        state
    }

    /// The names of the items that differ.
    pub(super) fn differences(&self, other: &Self) -> Vec<String> {
        let names = self.0.keys().chain(other.0.keys());
        let mut names: Vec<_> = names
            .filter(|name| self.0.get(*name) != other.0.get(*name))
            .cloned()
            .collect();
        names.dedup();
        names
    }

    /// Number of items in the state.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

/// Returns a node's transparency log without the batches of audit events, which record the bad calls.
async fn entries_of_log(cluster: &Cluster, node: u64) -> Vec<u8> {
    let size = head_of_log(cluster, node).await[1].parse().unwrap();
    let mut kept = Vec::new();
    for tile in tiles_between(0, size).filter(|tile| tile.kind() == TileKind::Entries) {
        let (_, bundle) = cluster.admin_get(node, &format!("/log/{tile}")).await;
        let entries = decode_entries(&tile, &bundle).unwrap().into_iter();
        kept.extend(
            entries
                .filter(|entry| !entry.ends_with(br#""t":"eunoe/audit@v1"}"#))
                .flatten(),
        );
    }
    kept
}

fn single_response(result: Result<Vec<Bytes>, Status>) -> Bytes {
    let mut responses = result.unwrap();
    assert_eq!(responses.len(), 1);
    responses.remove(0)
}

struct View<'a> {
    node: usize,
    address: &'a Address,
    platform: &'a Caller,
}

impl View<'_> {
    async fn conversations(&self, tenant: &str, state: &mut BTreeMap<String, Vec<u8>>) {
        for person in PEOPLE {
            let request = ListConversationsRequest {
                tenant: tenant.into(),
                subject: (*person).into(),
                purpose: PURPOSE.into(),
                page_size: 1_000,
                ..ListConversationsRequest::default()
            };
            let result = self
                .platform
                .call(self.address, chat::LIST_CONVERSATIONS, request.encode_to_vec())
                .await;
            let name = format!("node {}: {tenant}: conversations of {person}", self.node);
            let page = match result {
                Ok(mut responses) => ListConversationsResponse::decode(responses.remove(0)).unwrap(),
                Err(status) => {
                    state.insert(name, format!("{:?}", status.code()).into_bytes());
                    continue;
                }
            };
            state.insert(name, page.encode_to_vec());
            for conversation in page.conversations {
                let name = format!("node {}: {tenant}: messages of {}", self.node, conversation.id);
                state.insert(name, self.messages(tenant, conversation.id).await);
            }
        }
    }

    async fn messages(&self, tenant: &str, id: String) -> Vec<u8> {
        let request = ListMessagesRequest {
            tenant: tenant.into(),
            conversation: Some(eunoe_client::input::by_id(id)),
            purpose: PURPOSE.into(),
            page_size: 1_000,
            ..ListMessagesRequest::default()
        };
        let result = self
            .platform
            .call(self.address, chat::LIST_MESSAGES, request.encode_to_vec())
            .await;
        let page = ListMessagesResponse::decode(single_response(result)).unwrap();
        assert!(page.next_page_token.is_empty());
        // The position depends on how far the node has applied the log.
        let page = ListMessagesResponse {
            position: String::new(),
            ..page
        };
        page.encode_to_vec()
    }

    /// Reads the erasures and the retention rules.
    async fn records(&self, tenant: &str, state: &mut BTreeMap<String, Vec<u8>>) {
        let erasures = ListErasuresRequest {
            tenant: tenant.into(),
            page_size: 1_000,
            ..ListErasuresRequest::default()
        };
        let rules = ListRetentionsRequest {
            tenant: tenant.into(),
        };
        for (name, path, request) in [
            ("erasures", erasure::LIST, erasures.encode_to_vec()),
            ("rules", policy::LIST, rules.encode_to_vec()),
        ] {
            let value = match self.platform.call(self.address, path, request).await {
                Ok(mut responses) => responses.remove(0).to_vec(),
                Err(status) => format!("{:?}", status.code()).into_bytes(),
            };
            state.insert(format!("node {}: {tenant}: {name}", self.node), value);
        }
    }
}

/// Reduces a status to the membership, the epoch and the version.
fn members(mut status: GetStatusResponse) -> Vec<u8> {
    status.links.clear();
    for group in &mut status.groups {
        group.term = 0;
        group.last_log = 0;
        group.applied = 0;
        group.snapshot = 0;
        group.purged = 0;
        group.log_bytes = 0;
        group.state_bytes = 0;
        group.leader = None;
    }
    for node in &mut status.nodes {
        node.leader_of.clear();
        node.reachable = false;
        node.lease_left_ms = None;
        node.load = None;
        node.sync_time_us = None;
        node.disk_headroom_bytes = None;
        node.issuer_left_seconds = None;
        node.certificate_left_seconds = None;
    }
    status.log_disk_bytes = 0;
    status.log_syncs = 0;
    status.log_records = 0;
    status.clock = None;
    status.encode_to_vec()
}
