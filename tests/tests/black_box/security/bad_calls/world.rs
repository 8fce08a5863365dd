//! A cluster with data that bad calls could corrupt.

use std::fs;
use std::path::PathBuf;

use eunoe_client::erasure_types::{ErasureReason, RequestErasureRequest, Target};
use eunoe_client::types::{MessageInput, Participant, ParticipantKind};
use eunoe_client::{Client, input};
use eunoe_tests::cluster::{Cluster, Setup};
use tempfile::TempDir;

use super::caller::{Address, Caller, Identity};
use super::issuer::Issuer;
use super::{OTHER, PURPOSE, TENANT, revisions};
use crate::common::certificates::{authority, issue};

/// The limits that the tests exceed. The default for connections depends on the machine's memory.
const LIMITS: &str = "tenant_messages_per_second = 100\nclient_connections_per_address = 1024";

/// The cluster and the ids of its test data.
pub(super) struct World {
    pub(super) cluster: Cluster,
    pub(super) issuer: Issuer,
    pub(super) addresses: Vec<Address>,
    pub(super) realm: String,
    /// Anna's conversation, with Bo as her agent and three messages.
    pub(super) open: String,
    /// Bert's closed conversation, with two messages, of which the first is redacted.
    pub(super) closed: String,
    /// The conversation of `visitor/gone`, who is erased.
    pub(super) erased: String,
    /// Carl's conversation, which belongs to another tenant.
    pub(super) foreign: String,
    /// The erasure of `visitor/gone`.
    pub(super) erasure: String,
    _keys: TempDir,
}

pub(super) fn visitor(name: &str) -> Participant {
    input::participant(ParticipantKind::Visitor, format!("visitor/{name}"))
}

/// A valid message from the conversation's principal, identified by its number.
pub(super) fn message(conversation: &str, name: &str, number: u64) -> MessageInput {
    MessageInput {
        request_id: format!("message-{number}"),
        ..input::text_message(
            conversation,
            visitor(name),
            PURPOSE,
            format!("{name} wrote {number}"),
        )
    }
}

async fn create_with_messages(client: &Client, name: &str, messages: u64) -> String {
    let mut new = input::support(format!("case/{name}"), visitor(name), PURPOSE);
    new.participants
        .push(input::participant(ParticipantKind::Agent, "agent/bo"));
    let id = client.create_conversation(new).await.unwrap().conversation.id;
    for number in 1..=messages {
        client.append(message(&id, name, number)).await.unwrap();
    }
    id
}

impl World {
    pub(super) async fn start() -> Self {
        let keys = tempfile::tempdir().unwrap();
        let (issuer, tables) = Issuer::publish(&keys.path().join("jwks.json"));
        let cluster = Cluster::start_with(Setup {
            limits: LIMITS,
            tables,
            // With this period only an urgent erasure starts a re-key, so the erasure's state does not
            // change.
            arguments: &["--epoch-period", "86400"],
            ..Setup::default()
        })
        .await;
        let client = cluster.client(TENANT).await;
        let open = create_with_messages(&client, "anna", 3).await;
        let closed = create_with_messages(&client, "bert", 2).await;
        client
            .close_conversation(input::by_id(&closed), PURPOSE)
            .await
            .unwrap();
        client
            .redact_message(revisions::redact(&closed, 1))
            .await
            .unwrap();
        let erased = create_with_messages(&client, "gone", 1).await;
        let request = RequestErasureRequest {
            target: Some(Target::Subject("visitor/gone".into())),
            reason: ErasureReason::SubjectRequest.into(),
            request_id: "erasure-1".into(),
            ..RequestErasureRequest::default()
        };
        let erasure = client.erasures().request(request).await.unwrap().erasure.id;
        let foreign = create_with_messages(&cluster.client(OTHER).await, "carl", 1).await;
        let ca = fs::read(cluster.dir().join("tls/ca.pem")).unwrap();
        let address = |node| Address {
            endpoint: cluster.context("platform", TENANT, Some(node)).endpoints[0].clone(),
            ca: ca.clone(),
        };
        Self {
            addresses: cluster.nodes().into_iter().map(address).collect(),
            realm: cluster.status_of(1).await.realm,
            cluster,
            issuer,
            open,
            closed,
            erased,
            foreign,
            erasure,
            _keys: keys,
        }
    }

    pub(super) fn tls(&self) -> PathBuf {
        self.cluster.dir().join("tls")
    }

    /// A caller with the cluster's certificate for a role, valid for all tenants.
    pub(super) fn certified(&self, role: &str) -> Caller {
        Caller {
            identity: Some(Identity::of_cluster(&self.tls(), role)),
            ..Caller::default()
        }
    }

    /// A caller with a certificate that names `path` in this realm.
    pub(super) fn named(&self, path: &str) -> Caller {
        let uri = format!("spiffe://{}/{path}", self.realm);
        Caller {
            identity: Some(issue(&authority(&self.tls()), &uri, 4096)),
            ..Caller::default()
        }
    }

    /// A caller with a token and no certificate.
    pub(super) fn bearer(token: &str) -> Caller {
        Caller {
            authorization: Some(format!("Bearer {token}")),
            ..Caller::default()
        }
    }
}
