//! Calls to peers over gRPC.

use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::env::SystemEntropy;
use eunoe_cluster::peer::calls::PeerCalls;
use eunoe_cluster::peer::handler::TransferSigner;
use eunoe_cluster::peer::outcome::{
    ApprovalRefusal, ChangeOutcome, GrantError, GrantedLease, GroupChange, OrderedCommands, OrderedReplies,
    PeerState, ProposeOutcome, RootMaterial, RootPart,
};
use eunoe_cluster::peer::plain::PlainCalls;
use eunoe_cluster::telemetry::trace;
use eunoe_core::Row;
use eunoe_crypto::{Entropy as _, HandOver, SecretBytes, possession};
use eunoe_proto::peer as proto;
use eunoe_proto::peer::propose_response::Outcome;
use eunoe_proto::peer::{
    ChangeGroupRequest, DrainRequest, EchoRequest, InstallRootRequest, JudgeNodeRequest, OpenHandOverRequest,
    PingRequest, PossessRequest, ProposeInOrderRequest, ProposeRequest, RelayTypingRequest,
    ReleaseRootRequest, RenewLeaseRequest, RetireRequest,
};
use eunoe_raft::TransportError;
use eunoe_types::{BootId, ConversationId, GroupId, NodeId};
use eunoe_vault::Slot;
use tokio::time::Instant;
use tonic::{Code, Request, Status};

use super::changes::{allows_no_spare, node_id, read_outcome, wire_change};
use super::links::{Link, LinkChannel};
use super::ping::read_state;
use super::transport::within;
use super::{PeerLinks, status};

/// A typing notice that takes longer than this is useless.
const TYPING_TIMEOUT: Duration = Duration::from_secs(1);
/// Each leadership transfer waits for the new leader.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The share is written to a vault, which may be slow.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Allows for in-flight work to finish, the vault to destroy its shares, and a log entry to be written.
const RETIRE_TIMEOUT: Duration = Duration::from_secs(25);
/// A healthy peer responds immediately.
const PING_TIMEOUT: Duration = Duration::from_secs(2);
/// A new connection takes two more round trips.
const CONNECT_AND_PING_TIMEOUT: Duration = Duration::from_secs(4);

/// The gRPC client for peer calls. Clones share the connections.
#[derive(Clone, Debug)]
pub struct PeerClient {
    pub(super) links: PeerLinks,
}

impl PeerClient {
    /// Creates a client that uses these links.
    pub fn new(links: PeerLinks) -> Self {
        Self { links }
    }

    pub(super) fn link(&self, to: NodeId) -> Result<Link, TransportError> {
        self.links.link(to, LinkChannel::Requests)
    }
}

macro_rules! plain_calls {
    ($($(#[$doc:meta])* $call:ident($request:ident) -> $response:ident, else $refusal:literal;)*) => {
        #[tonic::async_trait]
        impl PlainCalls for PeerClient {$(
            async fn $call(
                &self,
                to: NodeId,
                request: proto::$request,
                timeout: Duration,
            ) -> Result<proto::$response, TransportError> {
                let mut link = self.link(to)?;
                let call = link.client.$call(with_timeout(request, timeout));
                Ok(within(timeout, call).await?.into_inner())
            }
        )*}
    };
}

eunoe_cluster::plain_peer_calls!(plain_calls);

#[tonic::async_trait]
impl PeerCalls for PeerClient {
    async fn propose(
        &self,
        to: NodeId,
        group: GroupId,
        command: Bytes,
        deadline: Duration,
    ) -> ProposeOutcome {
        let Ok(mut link) = self.link(to) else {
            return ProposeOutcome::Unreachable;
        };
        let request = with_timeout(
            ProposeRequest {
                group: group.0,
                command,
            },
            deadline,
        );
        match tokio::time::timeout(deadline, link.client.propose(request)).await {
            Ok(Ok(response)) => match response.into_inner().outcome {
                Some(Outcome::Reply(reply)) => ProposeOutcome::Reply(reply),
                Some(Outcome::NotLeader(leader)) => ProposeOutcome::NotLeader(node_id(leader)),
                Some(Outcome::Overloaded(true)) => ProposeOutcome::Overloaded,
                Some(Outcome::Overloaded(false) | Outcome::Unknown(_)) | None => ProposeOutcome::Unknown,
            },
            Ok(Err(status)) if had_no_effect(&status) => ProposeOutcome::Unreachable,
            Ok(Err(_)) | Err(_) => ProposeOutcome::Unknown,
        }
    }

    async fn propose_in_order(
        &self,
        to: NodeId,
        commands: OrderedCommands,
        deadline: Duration,
    ) -> Option<OrderedReplies> {
        let mut link = self.link(to).ok()?;
        let request = ProposeInOrderRequest {
            group: commands.group.0,
            data_command: commands.data,
            control_command: commands.control,
        };
        let call = link.client.propose_in_order(with_timeout(request, deadline));
        let response = tokio::time::timeout(deadline, call)
            .await
            .ok()?
            .ok()?
            .into_inner();
        Some(OrderedReplies {
            data: response.data_reply?,
            control: response.control_reply,
        })
    }

    async fn change_group(
        &self,
        to: NodeId,
        group: GroupId,
        change: GroupChange,
        deadline: Duration,
    ) -> ChangeOutcome {
        let Ok(mut link) = self.link(to) else {
            return ChangeOutcome::Unreachable;
        };
        let message = ChangeGroupRequest {
            group: group.0,
            allow_no_spare: allows_no_spare(&change),
            change: Some(wire_change(change)),
        };
        match tokio::time::timeout(
            deadline,
            link.client.change_group(with_timeout(message, deadline)),
        )
        .await
        {
            Ok(Ok(response)) => read_outcome(&response.into_inner()),
            Ok(Err(status)) if had_no_effect(&status) => ChangeOutcome::Unreachable,
            Ok(Err(status)) if status.code() == Code::Aborted => ChangeOutcome::NotLeader(None),
            Ok(Err(_)) | Err(_) => ChangeOutcome::Unknown,
        }
    }

    async fn release_root(
        &self,
        from: NodeId,
        part: RootPart,
        slot: Slot,
        boot_id: BootId,
        signer: &dyn TransferSigner,
        timeout: Duration,
    ) -> Result<SecretBytes, GrantError> {
        let mut link = self.link(from)?;
        let exchange = HandOver::generate().map_err(|_| TransportError::Refused)?;
        let signature = signer.sign_keys(from, &exchange.public());
        let message = ReleaseRootRequest {
            epoch: slot.epoch,
            attempt: slot.attempt,
            boot_id: Bytes::copy_from_slice(boot_id.as_bytes()),
            public_key: Bytes::copy_from_slice(&exchange.public()),
            whole: part == RootPart::Whole,
            deferred_share: match &part {
                RootPart::Deferred(share) => Bytes::copy_from_slice(share.as_bytes()),
                RootPart::Share | RootPart::Whole => Bytes::new(),
            },
            signature: Bytes::copy_from_slice(&signature),
        };
        let call = link.client.release_root(with_timeout(message, timeout));
        match tokio::time::timeout(timeout, call).await {
            Ok(Ok(response)) => {
                let part = exchange.open(&response.into_inner().part);
                Ok(part.map_err(|_| TransportError::Broken)?)
            }
            Ok(Err(status)) => match status::refused_grant(&status) {
                Some(refused) if !status::was_never_sent(&status) => Err(refused.into()),
                Some(_) | None => Err(status::transport_error(&status).into()),
            },
            Err(_) => Err(TransportError::Timeout.into()),
        }
    }

    async fn install_root(
        &self,
        to: NodeId,
        material: RootMaterial,
        signatures: &dyn TransferSigner,
    ) -> Result<(), TransportError> {
        let mut link = self.link(to)?;
        let opened = within(
            PING_TIMEOUT,
            link.client
                .open_hand_over(with_timeout(OpenHandOverRequest {}, PING_TIMEOUT)),
        );
        let keys = opened.await?.into_inner();
        let signed = [&keys.root_key[..], &keys.share_key[..]].concat();
        if !signatures.are_signed(to, &signed, &keys.signature) {
            return Err(TransportError::Refused);
        }
        let message = InstallRootRequest {
            epoch: material.slot.epoch,
            attempt: material.slot.attempt,
            root: encrypt_to(&keys.root_key, material.root)?,
            share: encrypt_to(&keys.share_key, material.share)?,
        };
        within(
            INSTALL_TIMEOUT,
            link.client.install_root(with_timeout(message, INSTALL_TIMEOUT)),
        )
        .await
        .map(drop)
    }

    async fn renew_lease(&self, to: NodeId, timeout: Duration) -> Result<GrantedLease, TransportError> {
        let mut link = self.link(to)?;
        let call = link
            .client
            .renew_lease(with_timeout(RenewLeaseRequest {}, timeout));
        let reply = within(timeout, call).await?;
        let reply = reply.into_inner();
        Ok(GrantedLease {
            ttl_ms: reply.ttl_ms,
            control_index: reply.control_index,
        })
    }

    async fn relay_typing(
        &self,
        to: NodeId,
        conversation: ConversationId,
        participant: u32,
        active: bool,
    ) -> Result<(), TransportError> {
        let mut link = self.link(to)?;
        if link.entry.suspended {
            return Err(TransportError::Refused);
        }
        let conversation_id = Bytes::copy_from_slice(conversation.as_bytes());
        let message = RelayTypingRequest {
            conversation_id,
            participant,
            active,
        };
        within(
            TYPING_TIMEOUT,
            link.client.relay_typing(with_timeout(message, TYPING_TIMEOUT)),
        )
        .await
        .map(drop)
    }

    async fn ping(&self, to: NodeId) -> Result<PeerState, TransportError> {
        let mut link = self.link(to)?;
        let reply = within(
            PING_TIMEOUT,
            link.client.ping(with_timeout(PingRequest {}, PING_TIMEOUT)),
        )
        .await?;
        read_state(to, reply.into_inner())
    }

    async fn connects(&self, to: NodeId) -> bool {
        let Ok(mut link) = self.links.new_link(to) else {
            return false;
        };
        // A handshake is not enough: in TLS 1.3, it ends for the client before the server has checked its certificate.
        let call = link
            .client
            .ping(with_timeout(PingRequest {}, CONNECT_AND_PING_TIMEOUT));
        within(CONNECT_AND_PING_TIMEOUT, call).await.is_ok()
    }

    async fn answers_at(&self, node: NodeId, address: &str) -> bool {
        self.links.answers_at(node, address).await
    }

    async fn round_trip(&self, to: NodeId) -> Result<Duration, TransportError> {
        let mut link = self.link(to)?;
        let mut nonce = [0; 16];
        SystemEntropy
            .fill(&mut nonce)
            .map_err(|_| TransportError::Refused)?;
        let nonce = Bytes::copy_from_slice(&nonce);
        let request = EchoRequest { nonce: nonce.clone() };
        let request = with_timeout(request, PING_TIMEOUT);
        let sent_at = Instant::now();
        let reply = within(PING_TIMEOUT, link.client.echo(request)).await?;
        let elapsed = sent_at.elapsed();
        let is_valid = reply.into_inner().nonce == nonce;
        is_valid.then_some(elapsed).ok_or(TransportError::Broken)
    }

    async fn prove_possession(&self, to: NodeId, rows: Vec<Row>) -> Result<Duration, TransportError> {
        let mut link = self.link(to)?;
        let mut nonce = [0; 32];
        SystemEntropy
            .fill(&mut nonce)
            .map_err(|_| TransportError::Refused)?;
        let (keys, values): (Vec<Vec<u8>>, Vec<Vec<u8>>) = rows.into_iter().unzip();
        let request = PossessRequest {
            nonce: Bytes::copy_from_slice(&nonce),
            rows: keys.into_iter().map(Bytes::from).collect(),
        };
        let request = with_timeout(request, PING_TIMEOUT);
        let sent_at = Instant::now();
        let reply = within(PING_TIMEOUT, link.client.possess(request)).await?;
        let elapsed = sent_at.elapsed();
        // If the link has reconnected in the meantime, the response is bound to a different connection and
        // the caller retries.
        let binding = link.binding.get().ok_or(TransportError::Broken)?;
        let is_valid = reply.into_inner().mac == possession(binding.secret(), &nonce, &values)[..];
        is_valid.then_some(elapsed).ok_or(TransportError::Broken)
    }

    async fn approve_node(
        &self,
        to: NodeId,
        certificate: &str,
        timeout: Duration,
    ) -> Result<(), ApprovalRefusal> {
        let unresponsive = |_: TransportError| ApprovalRefusal::Unresponsive;
        let mut link = self.link(to).map_err(unresponsive)?;
        let certificate = certificate.to_owned();
        let call = link
            .client
            .judge_node(with_timeout(JudgeNodeRequest { certificate }, timeout));
        let reply = within(timeout, call).await.map_err(unresponsive)?;
        status::read_approval(reply.into_inner().refused)
    }

    async fn retire(&self, to: NodeId) -> Result<(), TransportError> {
        let mut link = self.link(to)?;
        let request = with_timeout(RetireRequest {}, RETIRE_TIMEOUT);
        within(RETIRE_TIMEOUT, link.client.retire(request))
            .await
            .map(drop)
    }

    async fn drain(&self, to: NodeId) -> Result<Vec<GroupId>, TransportError> {
        let mut link = self.link(to)?;
        let reply = within(
            DRAIN_TIMEOUT,
            link.client.drain(with_timeout(DrainRequest {}, DRAIN_TIMEOUT)),
        )
        .await?;
        Ok(reply.into_inner().leader_of.into_iter().map(GroupId).collect())
    }
}

pub(super) fn with_timeout<T>(message: T, timeout: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(timeout);
    if let Some((name, value)) = trace::peer_header() {
        request.metadata_mut().insert(name, value);
    }
    request
}

/// Whether the request was never delivered, or was rejected before the peer could act on it. The caller's
/// identity is checked first, and only that check returns these codes.
fn had_no_effect(status: &Status) -> bool {
    status::was_never_sent(status) || matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated)
}

/// Encrypts the secret, if any, to one of the peer's public keys.
fn encrypt_to(public: &Bytes, secret: Option<SecretBytes>) -> Result<Bytes, TransportError> {
    let Some(secret) = secret else {
        return Ok(Bytes::new());
    };
    let public = public[..].try_into().map_err(|_| TransportError::Broken)?;
    let encrypted = HandOver::seal_to(public, &secret).map_err(|_| TransportError::Broken)?;
    Ok(encrypted.into())
}
