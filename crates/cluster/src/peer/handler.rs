//! The non-Raft requests that a node serves for its peers.

use bytes::Bytes;
use eunoe_core::data;
use eunoe_crypto::SecretBytes;
use eunoe_types::{BootId, ConversationId, GroupId, NodeId};
use eunoe_vault::Slot;

use super::outcome::{
    ApprovalRefusal, ChangeOutcome, GrantedLease, GroupChange, OrderedCommands, OrderedReplies, PeerState,
    ProposeOutcome, RefusedGrant, RootMaterial, RootPart,
};
use super::plain::PlainHandler;
use super::replica::ReplicaHandler;

/// Proves that the recipient of root material is the node itself, not an attacker with its certificate. The
/// node signs the public keys that the material is encrypted to, using a key on its disk whose public half is
/// in the log.
pub trait TransferSigner: Send + Sync {
    /// Signs the public keys that `sender` is to encrypt to.
    fn sign_keys(&self, sender: NodeId, keys: &[u8]) -> [u8; 64];

    /// Whether `recipient` signed the keys for this node. Also true while the cluster does not require
    /// signatures. It logs why it refuses one.
    fn are_signed(&self, recipient: NodeId, keys: &[u8], signature: &[u8]) -> bool;
}

/// Serves peer requests. `from` is the admitted node that the connection's certificate authenticated.
///
/// ### To ensure correctness
///
/// - Never return a no-effect outcome once a command may be in a log. A handler that is dropped (the peer
///   disconnected, or its deadline passed) may leave the command there.
#[async_trait::async_trait]
pub trait PeerHandler: TransferSigner + PlainHandler + ReplicaHandler {
    /// Proposes a command to `group`, if this node leads it.
    async fn propose(&self, from: NodeId, group: GroupId, command: Bytes) -> ProposeOutcome;

    /// Proposes a data group's command, and once that is committed without a rejection, the control group's.
    async fn propose_in_order(&self, from: NodeId, commands: OrderedCommands) -> Option<OrderedReplies> {
        let data = self.propose(from, commands.group, commands.data).await.reply()?;
        let replies = data::decode_replies(&data).ok()?;
        if replies
            .iter()
            .any(|reply| matches!(reply, data::Reply::Rejected(_)))
        {
            return None;
        }
        let control = self
            .propose(from, GroupId::CONTROL, commands.control)
            .await
            .reply();
        Some(OrderedReplies { data, control })
    }

    /// Changes the members or the leadership of `group`, if this node leads it.
    async fn change_group(&self, from: NodeId, group: GroupId, change: GroupChange) -> ChangeOutcome;

    /// Releases this node's part of a root to the process `boot_id` of `from`, if the control group's log
    /// grants it to that process.
    async fn release_root(
        &self,
        from: NodeId,
        part: RootPart,
        slot: Slot,
        boot_id: BootId,
    ) -> Result<SecretBytes, RefusedGrant>;

    /// Stores the root material sent by `from`, which must lead the control group. Returns once the share is
    /// durable.
    async fn install_root(&self, from: NodeId, material: RootMaterial) -> Result<(), RefusedGrant>;

    /// Grants `from` a key lease, if this node leads the control group.
    async fn renew_lease(&self, from: NodeId) -> Result<GrantedLease, RefusedGrant>;

    /// Relays a typing notice to the tails on this node. Must not wait for a slow tail.
    async fn relay_typing(&self, conversation: ConversationId, participant: u32, active: bool);

    /// Transfers all of this node's leaderships, and accepts no new ones until it restarts. Returns the
    /// groups that it still leads.
    async fn drain(&self) -> Vec<GroupId>;

    /// Destroys all of this node's roots and accepts no new ones. Returns true once the control group's log
    /// records that. The node must have left the control group, and other nodes must hold the root. `from` is
    /// the first node asked to propose the attestation on its behalf.
    async fn retire(&self, from: NodeId) -> bool;

    /// The values of these control group rows, or `None` if any is missing or is not a row that peers may
    /// request.
    async fn read_rows(&self, rows: &[Bytes]) -> Option<Vec<Vec<u8>>>;

    /// Validates the PEM certificate of a joining node. Returns `Ok` once the log holds this node's signed
    /// approval.
    async fn approve_node(&self, certificate: &str) -> Result<(), ApprovalRefusal>;

    /// This node's state, as reported to `requester`.
    fn state(&self, requester: NodeId) -> PeerState;
}
