//! Somebody has the certificate of a node and the key to it, or its signing key as well, and reaches the peer listeners of the others:
//! what docs/threat-model.md says of him.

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
use crate::erasure::{PATIENT, TENANT, reason, say, start, talk};
use crate::faults::steps::list;
use crate::security::forensics::kid;
use crate::transparency::receipts::{has, path};

/// The node whose keys are stolen.
const NODE: u64 = 3;
const OTHERS: [u64; 2] = [1, 2];
/// The thief's process: the node never ran as this one.
const RUN: BootId = BootId([0xb7; 16]);
/// The number of a heartbeat among Raft's calls.
const HEARTBEAT: u32 = 3;
/// A term that no election comes to.
const TERM: u64 = 1 << 20;

struct Thief<'a> {
    cluster: &'a Cluster,
    realm: [u8; 16],
    caller: Caller,
    signing: Attester,
}

impl<'a> Thief<'a> {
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
        let address = Address {
            endpoint: format!("https://{}", self.cluster.peer_listener(node)),
            ca: fs::read(self.cluster.dir().join("tls/ca.pem")).unwrap(),
        };
        PeerServiceClient::with_origin(
            self.caller.connect(&address),
            Uri::from_static("https://localhost"),
        )
    }

    async fn propose(&self, node: u64, group: GroupId, command: &[u8]) -> Outcome {
        let request = ProposeRequest {
            group: group.0,
            command: Bytes::copy_from_slice(command),
        };
        let answer = self.connect(node).propose(request).await.unwrap();
        answer.into_inner().outcome.unwrap()
    }

    /// Has a command carried out by whichever of the others leads the group.
    async fn order(&self, group: GroupId, command: &[u8]) -> Bytes {
        until("a leader does what the thief says", async || {
            for node in OTHERS {
                if let Outcome::Reply(reply) = self.propose(node, group, command).await {
                    return Some(reply);
                }
            }
            None
        })
        .await
    }

    /// Asks a node for the whole root, for a process of his own.
    async fn ask(&self, node: u64, root: Slot, signs: bool) -> Result<SecretBytes, Status> {
        let keys = HandOver::begin().unwrap();
        let said = [&node.to_be_bytes()[..], &keys.public()].concat();
        let signature = self.signing.sign(Statement::HandOver, &self.realm, &said);
        let request = ReleaseRootRequest {
            epoch: root.epoch,
            attempt: root.attempt,
            boot_id: Bytes::copy_from_slice(RUN.as_bytes()),
            public_key: Bytes::copy_from_slice(&keys.public()),
            whole: true,
            signature: Bytes::copy_from_slice(if signs { &signature[..] } else { &[] }),
        };
        let given = self.connect(node).release_root(request).await?;
        Ok(keys.open(&given.into_inner().part).unwrap())
    }

    async fn assert_refused(&self, node: u64, root: Slot, signs: bool) {
        let refused = self.ask(node, root, signs).await.err();
        let refused = refused.expect("a thief was given the root");
        assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
    }

    /// Tells a node that `leader` leads a data group, in a term without an election.
    async fn lead(&self, node: u64, leader: u64) -> Result<Bytes, Status> {
        let mut heartbeat = Encoder::new();
        // The version of the form, and a vote that a majority gave; no entry before, none that is committed, none to append.
        heartbeat.u8(1).varint(TERM).varint(leader).fixed(&[1, 0, 0, 0]);
        let request = RaftCallRequest {
            group: 1,
            kind: HEARTBEAT,
            body: heartbeat.finish().into(),
        };
        let answer = self.connect(node).raft_call(request).await?;
        Ok(answer.into_inner().body)
    }

    /// Whether the log names his process.
    async fn is_in_log(&self) -> bool {
        let log = tempfile::tempdir().unwrap();
        self.cluster.cli(&["audit", "fetch", path(log.path())]).await;
        let mut files = files_below(log.path()).into_iter();
        files.any(|file| has(&file, RUN.as_bytes()))
    }
}

/// Says that the thief's process is one of a node, and is about to have the root.
fn grant(node: u64, epoch: u64) -> Vec<u8> {
    let process = Process {
        node: NodeId(node),
        boot: RUN,
        lease_ms: 5_000,
    };
    Command::GrantRoot { process, epoch }.encode()
}

/// Says that a node destroyed all that it had, for good.
fn retired(node: u64) -> Vec<u8> {
    let said = AttestDestroyed {
        node: NodeId(node),
        boot: RUN,
        epoch: HOLDS_NONE,
        time: TimeMs(0),
        vault: VaultClass::Hsm,
        signature: [0; 64],
    };
    Command::AttestDestroyed(said).encode()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_stolen_node_certificate_speaks_for_no_other_node_and_gets_no_root_beside_the_node() {
    let cluster = start(PATIENT).await;
    let client = cluster.client(TENANT).await;
    let anna = talk(&client, "anna").await;
    for node in OTHERS {
        cluster.until_newest_rules(node).await;
    }
    let root = until("a vault has one share", async || {
        let shares = list(&cluster.data_dir(1).join("vault"));
        (shares.len() == 1).then(|| shares[0])
    })
    .await;
    let thief = Thief::of(&cluster).await;

    for said in [grant(1, root.epoch), grant(2, root.epoch), retired(2)] {
        for node in OTHERS {
            let outcome = thief.propose(node, GroupId::CONTROL, &said).await;
            // Of what it takes, a node does it or says who leads.
            assert!(matches!(outcome, Outcome::NotLeader(0)), "node {node} takes it");
        }
    }
    // Whoever applied what is no command would stop, and again after each restart.
    for group in [GroupId::CONTROL, GroupId(1), GroupId(2)] {
        for node in OTHERS {
            let outcome = thief.propose(node, group, &[0xff; 9]).await;
            assert!(matches!(outcome, Outcome::NotLeader(0)), "node {node} takes it");
        }
    }
    for (node, leader) in [(1, 1), (1, 2), (2, 1), (2, 2)] {
        let refused = thief.lead(node, leader).await.unwrap_err();
        assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
    }
    assert!(!thief.is_in_log().await, "it had an effect");

    // In the name of the node that he robbed he may speak. That does not make him a second one.
    let named = thief.order(GroupId::CONTROL, &grant(NODE, root.epoch)).await;
    assert!(Reply::decode(&named) == Ok(Reply::Done));
    until_true("the log names his process", async || thief.is_in_log().await).await;
    for node in OTHERS {
        thief.assert_refused(node, root, false).await;
        thief.assert_refused(node, root, true).await;
    }

    // The control: once the node is down, only its signing key tells the two apart.
    cluster.kill(NODE).await;
    thief.assert_refused(1, root, false).await;
    until("he is given the root", async || {
        thief.ask(1, root, true).await.ok()
    })
    .await;

    // What any node may have others do: he closes a conversation, and seals the cluster.
    close(&thief, &anna).await;
    let refused = say(&client, &anna, "anna", "who closed this?").await.unwrap_err();
    assert_eq!(reason(&refused), "CONVERSATION_CLOSED");
    let sealed = thief.order(GroupId::CONTROL, &Command::Seal(true).encode()).await;
    assert!(Reply::decode(&sealed) == Ok(Reply::Done));
    // And what is worse: in the name of the node that he robbed he leads, without an election.
    let taken = thief.lead(1, NODE).await.unwrap();
    assert_eq!(taken[..], [1, 0, 0]);
}

async fn close(thief: &Thief<'_>, conversation: &str) {
    let id = ConversationId(kid(conversation).0);
    let close = data::encode_operation(&Operation::Close {
        conversation: id,
        time: TimeMs(0),
    });
    let close = data::encode_command([&close[..]].into_iter());
    let groups = thief.cluster.status_of(1).await.groups.len();
    let group = id.shard().group(u32::try_from(groups - 1).unwrap());
    thief.order(group, &close).await;
}
