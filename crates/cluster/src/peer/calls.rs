//! The non-Raft calls that a node makes to its peers.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::Row;
use eunoe_crypto::SecretBytes;
use eunoe_raft::TransportError;
use eunoe_types::{BootId, ConversationId, GroupId, NodeId};
use eunoe_vault::Slot;

use super::handler::TransferSigner;
use super::outcome::{
    ApprovalRefusal, ChangeOutcome, GrantError, GrantedLease, GroupChange, OrderedCommands, OrderedReplies,
    PeerState, ProposeOutcome, RootMaterial, RootPart,
};
use super::plain::PlainCalls;
use super::replica::ReplicaCalls;

/// A transport-independent handle for calling peers. Clones share the connections.
pub type Peers = Arc<dyn PeerCalls>;

/// Calls to peers. The other end is a [`PeerHandler`](super::handler::PeerHandler).
///
/// ### To ensure correctness
///
/// - A call reaches the admitted node that it addresses, or no node.
/// - Every call completes, either with a response or with an error soon after its timeout.
/// - A no-effect outcome is returned only if the call was never sent, or the peer reported that it had no
///   effect.
#[async_trait::async_trait]
pub trait PeerCalls: PlainCalls + ReplicaCalls {
    /// Forwards an encrypted command to `to`, the presumed leader of `group`. Completes within `deadline`.
    async fn propose(&self, to: NodeId, group: GroupId, command: Bytes, deadline: Duration)
    -> ProposeOutcome;

    /// Forwards two commands to `to`, the presumed leader of both their groups. After `None`, each may or may not take
    /// effect. Completes within `deadline`.
    async fn propose_in_order(
        &self,
        to: NodeId,
        commands: OrderedCommands,
        deadline: Duration,
    ) -> Option<OrderedReplies>;

    /// Requests a group change from `to`, the presumed leader of `group`. Completes within `deadline`.
    async fn change_group(
        &self,
        to: NodeId,
        group: GroupId,
        change: GroupChange,
        deadline: Duration,
    ) -> ChangeOutcome;

    /// Requests a part of a root from `from` for this node's current process, and signs the request.
    /// Completes within `timeout`.
    async fn release_root(
        &self,
        from: NodeId,
        part: RootPart,
        slot: Slot,
        boot_id: BootId,
        signer: &dyn TransferSigner,
        timeout: Duration,
    ) -> Result<SecretBytes, GrantError>;

    /// Sends `to` a root for its memory, a share for its vault, or both, provided that it signs the transfer
    /// keys. Returns `Ok` once the share is durable there.
    async fn install_root(
        &self,
        to: NodeId,
        material: RootMaterial,
        signatures: &dyn TransferSigner,
    ) -> Result<(), TransportError>;

    /// Requests a lease from `to`, the presumed leader of the control group. Completes within `timeout`.
    async fn renew_lease(&self, to: NodeId, timeout: Duration) -> Result<GrantedLease, TransportError>;

    /// Relays a typing notice to the tails on `to`.
    async fn relay_typing(
        &self,
        to: NodeId,
        conversation: ConversationId,
        participant: u32,
        active: bool,
    ) -> Result<(), TransportError>;

    /// Fetches the state of `to`.
    async fn ping(&self, to: NodeId) -> Result<PeerState, TransportError>;

    /// Whether `to` answers a call on a new connection, for which both nodes check the other's certificate.
    async fn connects(&self, to: NodeId) -> bool;

    /// Whether `node`, which may be this one, presents its key at `address`.
    async fn answers_at(&self, node: NodeId, address: &str) -> bool;

    /// Measures the round-trip time to `to`. The response echoes a fresh nonce, so it cannot have been sent
    /// before the request.
    async fn round_trip(&self, to: NodeId) -> Result<Duration, TransportError>;

    /// Measures how long `to` takes to prove that it stores these control group rows, which this node also
    /// has.
    async fn prove_possession(&self, to: NodeId, rows: Vec<Row>) -> Result<Duration, TransportError>;

    /// Asks `to` to validate the certificate of a joining node. Returns `Ok` once the log holds its signed
    /// approval.
    async fn approve_node(
        &self,
        to: NodeId,
        certificate: &str,
        timeout: Duration,
    ) -> Result<(), ApprovalRefusal>;

    /// Makes `to`, which has left the control group, destroy all its roots. Returns `Ok` once the log records
    /// that it holds none.
    async fn retire(&self, to: NodeId) -> Result<(), TransportError>;

    /// Makes `to` transfer its leaderships, and returns the groups that it still leads.
    async fn drain(&self, to: NodeId) -> Result<Vec<GroupId>, TransportError>;
}
