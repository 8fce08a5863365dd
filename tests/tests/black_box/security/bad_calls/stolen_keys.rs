//! Checks the statements in docs/design/threat-model.md about an attacker who has a voter's certificate and
//! its key, possibly also its signing key, and can reach the other nodes' peer listeners.

use std::fs;

use bytes::Bytes;
use eunoe_core::control::{AttestDestroyed, Command, HOLDS_NONE, Process, Reply};
use eunoe_core::data::{self, Operation};
use eunoe_crypto::{HandOver, SecretBytes, SecretKey};
use eunoe_evidence::{Attester, Statement};
use eunoe_proto::peer::peer_service_client::PeerServiceClient;
use eunoe_proto::peer::propose_response::Outcome;
use eunoe_proto::peer::{ProposeRequest, RaftCallRequest, ReleaseRootRequest};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::scan::files_below;
use eunoe_tests::wait::{until, until_true};
use eunoe_types::{BootId, ConversationId, Encoder, GroupId, NodeId, TimeMs, VaultClass};
use eunoe_vault::Slot;
use tonic::codegen::http::Uri;
use tonic::{Code, Status};

use super::caller::{Address, Caller, Http, Identity};
use crate::erasure::{TENANT, URGENT_REKEYS_ONLY, append_text, create_chat, reason, start};
use crate::faults::steps::list;
use crate::security::forensics::kid;
use crate::transparency::receipts::{file_contains, path};

/// The node whose keys are stolen.
const NODE: u64 = 3;
const OTHERS: [u64; 2] = [1, 2];
/// The boot id of the attacker's process, which the real node never had.
const ATTACKER_BOOT: BootId = BootId([0xb7; 16]);
/// The kind of a heartbeat among the Raft calls.
const HEARTBEAT: u32 = 3;
/// A term higher than any that an election reaches.
pub(super) const TERM: u64 = 1 << 20;

/// Connects to the peer listener of `node`.
pub(super) fn peer_client(cluster: &Cluster, caller: &Caller, node: u64) -> PeerServiceClient<Http> {
    let address = Address {
        endpoint: format!("https://{}", cluster.peer_listener(node)),
        ca: fs::read(cluster.dir().join("tls/ca.pem")).unwrap(),
    };
    PeerServiceClient::with_origin(caller.connect(&address), Uri::from_static("https://localhost"))
}

/// A heartbeat claiming that `leader` leads `group`, in a term that had no election.
pub(super) fn claim(group: u32, leader: u64) -> RaftCallRequest {
    let mut heartbeat = Encoder::new();
    // The encoding version and a committed vote, then no previous entry, no committed entry and no entries to
    // append.
    heartbeat.u8(1).varint(TERM).varint(leader).fixed(&[1, 0, 0, 0]);
    RaftCallRequest {
        group,
        kind: HEARTBEAT,
        body: heartbeat.finish().into(),
    }
}

struct Attacker<'a> {
    cluster: &'a Cluster,
    realm: [u8; 16],
    caller: Caller,
    signing: Attester,
}

impl<'a> Attacker<'a> {
    async fn of(cluster: &'a Cluster) -> Self {
        let signing = fs::read(cluster.data_dir(NODE).join("signing.key")).unwrap();
        let signing = SecretKey::derive("eunoe node attestation v1", &signing);
        let certified = Identity::of_cluster(&cluster.dir().join("tls"), &format!("node-{NODE}"));
        Self {
            cluster,
            realm: kid(&cluster.status_of(1).await.realm).0,
            caller: Caller {
                identity: Some(certified),
                ..Caller::default()
            },
            signing: Attester::from_seed(signing.expose()),
        }
    }

    fn connect(&self, node: u64) -> PeerServiceClient<Http> {
        peer_client(self.cluster, &self.caller, node)
    }

    async fn propose(&self, node: u64, group: GroupId, command: &[u8]) -> Outcome {
        let request = ProposeRequest {
            group: group.0,
            command: Bytes::copy_from_slice(command),
        };
        let response = self.connect(node).propose(request).await.unwrap();
        response.into_inner().outcome.unwrap()
    }

    /// Proposes a command to the other nodes until the group's leader executes it.
    async fn execute(&self, group: GroupId, command: &[u8]) -> Bytes {
        until("a leader executes the attacker's command", async || {
            for node in OTHERS {
                if let Outcome::Reply(reply) = self.propose(node, group, command).await {
                    return Some(reply);
                }
            }
            None
        })
        .await
    }

    /// Requests the whole root from a node, for the attacker's own process.
    async fn request_root(&self, node: u64, root: Slot, signs: bool) -> Result<SecretBytes, Status> {
        let keys = HandOver::generate().unwrap();
        let payload = [&node.to_be_bytes()[..], &keys.public()].concat();
        let signature = self.signing.sign(Statement::HandOver, &self.realm, &payload);
        let request = ReleaseRootRequest {
            deferred_share: Default::default(),
            epoch: root.epoch,
            attempt: root.attempt,
            boot_id: Bytes::copy_from_slice(ATTACKER_BOOT.as_bytes()),
            public_key: Bytes::copy_from_slice(&keys.public()),
            whole: true,
            signature: Bytes::copy_from_slice(if signs { &signature[..] } else { &[] }),
        };
        let released = self.connect(node).release_root(request).await?;
        Ok(keys.open(&released.into_inner().part).unwrap())
    }

    async fn assert_refused(&self, node: u64, root: Slot, signs: bool) {
        let refused = self.request_root(node, root, signs).await.err();
        let refused = refused.expect("the attacker was given the root");
        assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
    }

    /// Sends a node a heartbeat claiming that `leader` leads a data group.
    async fn claim_leadership(&self, node: u64, leader: u64) -> Result<Bytes, Status> {
        let response = self.connect(node).raft_call(claim(1, leader)).await?;
        Ok(response.into_inner().body)
    }

    /// Whether the transparency log contains the attacker's boot id.
    async fn is_in_log(&self) -> bool {
        let log = tempfile::tempdir().unwrap();
        self.cluster.cli(&["audit", "fetch", path(log.path())]).await;
        let mut files = files_below(log.path()).into_iter();
        files.any(|file| file_contains(&file, ATTACKER_BOOT.as_bytes()))
    }
}

/// A command that grants the root to the attacker's process as a process of `node`.
fn grant(node: u64, epoch: u64) -> Vec<u8> {
    let process = Process {
        node: NodeId(node),
        boot: ATTACKER_BOOT,
        lease_ms: 5_000,
    };
    Command::GrantRoot { process, epoch }.encode()
}

/// A command that attests that `node` has permanently destroyed all its shares.
fn retired(node: u64) -> Vec<u8> {
    let payload = AttestDestroyed {
        node: NodeId(node),
        boot: ATTACKER_BOOT,
        epoch: HOLDS_NONE,
        time: TimeMs(0),
        vault: VaultClass::Hsm,
        signature: [0; 64],
    };
    Command::AttestDestroyed(payload).encode()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn stolen_certificate_acts_only_as_its_node_and_gets_no_root_while_it_runs() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    for node in OTHERS {
        cluster.until_newest_version(node).await;
    }
    let root = until("a vault has one share", async || {
        let shares = list(&cluster.data_dir(1).join("vault"));
        (shares.len() == 1).then(|| shares[0])
    })
    .await;
    let attacker = Attacker::of(&cluster).await;

    for payload in [grant(1, root.epoch), grant(2, root.epoch), retired(2)] {
        for node in OTHERS {
            let outcome = attacker.propose(node, GroupId::CONTROL, &payload).await;
            // If a node accepted the command, it would execute it or name the leader.
            assert!(
                matches!(outcome, Outcome::NotLeader(0)),
                "node {node} accepted the command"
            );
        }
    }
    // A node that applied an undecodable command would stop, and would stop again after each restart.
    for group in [GroupId::CONTROL, GroupId(1), GroupId(2)] {
        for node in OTHERS {
            let outcome = attacker.propose(node, group, &[0xff; 9]).await;
            assert!(
                matches!(outcome, Outcome::NotLeader(0)),
                "node {node} accepted the command"
            );
        }
    }
    for (node, leader) in [(1, 1), (1, 2), (2, 1), (2, 2)] {
        let refused = attacker.claim_leadership(node, leader).await.unwrap_err();
        assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
    }
    assert!(!attacker.is_in_log().await, "a rejected command had an effect");

    // The attacker can propose in the name of the compromised node, but gets no root while that node is
    // running.
    let named = attacker.execute(GroupId::CONTROL, &grant(NODE, root.epoch)).await;
    assert!(Reply::decode(&named) == Ok(Reply::Done));
    until_true("the transparency log names the attacker's process", async || {
        attacker.is_in_log().await
    })
    .await;
    for node in OTHERS {
        attacker.assert_refused(node, root, false).await;
        attacker.assert_refused(node, root, true).await;
    }

    // Positive control: once the node is down, only the signing key distinguishes it from the attacker.
    cluster.kill(NODE).await;
    attacker.assert_refused(1, root, false).await;
    assert!(cluster.log(1).contains("may be compromised"));
    until("the attacker is given the root", async || {
        attacker.request_root(1, root, true).await.ok()
    })
    .await;

    // The attacker can propose whatever any node can: here it closes a conversation and seals the cluster.
    close(&attacker, &anna).await;
    let refused = append_text(&client, &anna, "anna", "who closed this?")
        .await
        .unwrap_err();
    assert_eq!(reason(&refused), "CONVERSATION_CLOSED");
    let sealed = attacker
        .execute(GroupId::CONTROL, &Command::Seal(true).encode())
        .await;
    assert!(Reply::decode(&sealed) == Ok(Reply::Done));
    // Worse, the compromised node is a voter, so the attacker can claim leadership without an election.
    let accepted = attacker.claim_leadership(1, NODE).await.unwrap();
    assert_eq!(accepted[..], [1, 0, 0]);
}

async fn close(attacker: &Attacker<'_>, conversation: &str) {
    let id = ConversationId(kid(conversation).0);
    let close = data::encode_operation(&Operation::Close {
        conversation: id,
        time: TimeMs(0),
    });
    let close = data::encode_command([&close[..]].into_iter());
    let groups = attacker.cluster.status_of(1).await.groups.len();
    let group = id.shard().group(u32::try_from(groups - 1).unwrap());
    attacker.execute(group, &close).await;
}
