//! Request and outcome types of peer calls.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::control::Process;
use eunoe_crypto::{DeferredShare, SecretBytes};
use eunoe_raft::{Removal, TransportError};
use eunoe_types::{BootId, GroupId, NodeId, Outcome, TimeMs};
use eunoe_vault::{Slot, VaultClass};

use crate::identity::candidate::CertificateRejection;
use crate::identity::peer::IdentityError;
use crate::identity::trust::Trust;

/// The outcome of a proposal.
///
/// Its `Debug` output contains neither the command nor the reply.
#[derive(Clone, PartialEq, Eq)]
pub enum ProposeOutcome {
    /// The proposal was applied. Holds the reply in the core crate's encoding.
    Reply(Bytes),
    /// No effect: the node does not lead the group. Holds the leader, if the node knows it.
    NotLeader(Option<NodeId>),
    /// No effect: the leader is at capacity.
    Overloaded,
    /// No effect: the proposal was never sent. If a handler returns this, the caller sees `NotLeader`.
    Unreachable,
    /// The proposal may have taken effect, or may do so later.
    Unknown,
}

impl ProposeOutcome {
    pub(super) fn reply(self) -> Option<Bytes> {
        let Self::Reply(reply) = self else { return None };
        Some(reply)
    }
}

impl ProposeOutcome {
    /// Whether the proposal is known to have had no effect. `None` for a reply, since the proposal was
    /// applied.
    pub fn outcome(&self) -> Option<Outcome> {
        match self {
            ProposeOutcome::Reply(_) => None,
            ProposeOutcome::NotLeader(_) | ProposeOutcome::Overloaded | ProposeOutcome::Unreachable => {
                Some(Outcome::NoEffect)
            }
            ProposeOutcome::Unknown => Some(Outcome::Unknown),
        }
    }
}

impl std::fmt::Debug for ProposeOutcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            ProposeOutcome::Reply(reply) => write!(f, "Reply({} bytes)", reply.len()),
            ProposeOutcome::NotLeader(leader) => write!(f, "NotLeader({leader:?})"),
            ProposeOutcome::Overloaded => f.write_str("Overloaded"),
            ProposeOutcome::Unreachable => f.write_str("Unreachable"),
            ProposeOutcome::Unknown => f.write_str("Unknown"),
        }
    }
}

/// A change of a group's members or leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupChange {
    /// Add this node as a learner.
    AddLearner {
        /// Its id.
        id: NodeId,
        /// Its address and key.
        node: eunoe_raft::Node,
    },
    /// Wait until this learner has caught up, then make it a voter.
    Promote(NodeId),
    /// Remove this node.
    Remove(Removal),
    /// Check whether this node could be removed now, without changing anything.
    MayRemove(Removal),
    /// Transfer leadership to this node.
    TransferLeader(NodeId),
}

/// Why a group's leader refused a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeRefusal {
    /// No majority of the remaining voters is responding.
    #[error("no majority of the remaining voters is responding")]
    NoMajority,
    /// The group tolerates a voter failure now, and would not after the change.
    #[error("the remaining voters could not tolerate a failure")]
    NoSpare,
    /// The node to be promoted is not responding.
    #[error("the node is not responding to the group's leader")]
    Unresponsive,
    /// The node is the last voter.
    #[error("it is the last voter")]
    LastVoter,
    /// The group already has the maximum number of voters.
    #[error("the group already has the maximum number of voters")]
    TooManyVoters,
    /// Another change is in progress, or its outcome is still pending.
    #[error("another membership change is in progress")]
    InProgress,
    /// The group's membership is not what the change requires.
    #[error("the group's membership is not what the change requires")]
    Members,
}

/// The outcome of a [`GroupChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeOutcome {
    /// The change was made.
    Done,
    /// No effect: the node does not lead the group. Holds the leader, if the node knows it.
    NotLeader(Option<NodeId>),
    /// No effect: the group's leader refused the change.
    Refused(ChangeRefusal),
    /// No effect: the request was never sent. If a handler returns this, the caller sees `NotLeader`.
    Unreachable,
    /// The change may have been made, or may be made later.
    Unknown,
}

/// What a node requests from a peer in order to get a root into memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RootPart {
    /// The share in the peer's vault.
    Share,
    /// The share of a peer that was away when the root was generated. It decrypts this deferred share.
    Deferred(DeferredShare),
    /// The current root from the peer's memory: the last resort when too few vaults are reachable.
    Whole,
}

/// The root material that is sent to a node.
#[derive(Debug)]
pub struct RootMaterial {
    /// Identifies the root.
    pub slot: Slot,
    /// The root for the node's memory, as encoded by `RootKey::encode`. `None` during realm bootstrap.
    pub root: Option<SecretBytes>,
    /// The share for the node's vault, as encoded by `RootShare::encode`. `None` if the node is not a share
    /// holder.
    pub share: Option<SecretBytes>,
}

/// Permission to use keys, timed from the moment it was requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantedLease {
    /// The duration of the lease.
    pub ttl_ms: u64,
    /// The control group entry that must be applied before any key is used under this lease.
    pub control_index: u64,
}

/// Why a node refuses to release a share, accept one, or grant a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RefusedGrant {
    /// The node does not have the requested material, or may not use keys itself.
    #[error("the node is itself sealed, or does not hold that share")]
    Sealed,
    /// The requesting node is not admitted or has left the control group, or its current process has no
    /// grant.
    #[error("the requesting node is not admitted, or has no grant for this")]
    NotAdmitted,
    /// A temporary failure. The caller may retry.
    #[error("the request cannot be completed right now")]
    NotRecorded,
}

/// Why a node did not get a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GrantError {
    /// The peer refused.
    #[error(transparent)]
    Refused(#[from] RefusedGrant),
    /// There was no response, or it was invalid.
    #[error(transparent)]
    Transport(#[from] TransportError),
}

/// Why a node does not approve the certificate of a joining node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApprovalRefusal {
    /// The placement policy does not allow the site.
    #[error("the placement policy does not allow the site that the certificate names")]
    SiteNotAllowed,
    /// The certificate does not chain to a trusted authority.
    #[error("the certificate does not chain to an authority that the node trusts")]
    NotTrusted,
    /// The certificate has expired or is not valid yet.
    #[error("the certificate is not currently valid according to the node's clock")]
    Expired,
    /// The certificate does not identify a node of this realm.
    #[error("the certificate does not identify a node of this realm")]
    OtherRealm,
    /// The certificate's validity period is too long.
    #[error("the certificate is valid for longer than the node's `tls.certificate_days_max` allows")]
    TooLong,
    /// The node could not record its approval in the log.
    #[error("the node could not record its approval right now")]
    NotRecorded,
    /// The node did not respond.
    #[error("the node is not responding")]
    Unresponsive,
}

impl From<CertificateRejection> for ApprovalRefusal {
    fn from(rejection: CertificateRejection) -> Self {
        match rejection {
            CertificateRejection::Identity(IdentityError::TooLong) => Self::TooLong,
            CertificateRejection::Identity(_) => Self::OtherRealm,
            CertificateRejection::Expired => Self::Expired,
            CertificateRejection::NotTrusted => Self::NotTrusted,
        }
    }
}

/// The cluster's time as one node keeps it on its monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockReport {
    /// The number of confirmations of the time that the node has applied.
    pub confirmations: u64,
    /// The confirmed time.
    pub confirmed: TimeMs,
    /// The date that it gives to new data, if a majority of the clocks agreed on it.
    pub settled: Option<TimeMs>,
}

/// A node's links, by the node that they lead to. A broken link has no round trip.
pub type Links = BTreeMap<NodeId, Option<Duration>>;

/// The state that a node reports about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerState {
    /// The id that it reports, which matches the id in its certificate.
    pub node: NodeId,
    /// Whether it holds the root.
    pub unsealed: bool,
    /// Groups that have a log or state on the node.
    pub initialised_groups: Vec<GroupId>,
    /// Whether it knows that the realm has been bootstrapped.
    pub genesis: bool,
    /// Whether it is transferring its leaderships and accepting no new ones.
    pub draining: bool,
    /// The voters to which its link works.
    pub reaches: Vec<NodeId>,
    /// Its links to all voters.
    pub links: Links,
    /// How long its disk takes to store a log entry.
    pub sync_time: Duration,
    /// The groups that it does not want back yet, because it lately could not lead them well.
    pub resting: Vec<GroupId>,
    /// Whether the requesting node is a voter or has received the root before.
    pub knows_requester: bool,
    /// Whether its id is bound to its current disk and its groups are running.
    pub started: bool,
    /// Identifies the current run of its process.
    pub boot: BootId,
    /// The time remaining on its key lease, in milliseconds.
    pub lease_left_ms: u64,
    /// Whether its vault holds a share of the current root. `None` until it has checked.
    pub holds_share: Option<bool>,
    /// Whether its vault did not respond to the last check or has lost its file. It then cannot store or
    /// destroy shares.
    pub vault_unresponsive: bool,
    /// Whether the node's backup destination lacks the last export of the key trees.
    pub lacks_last_export: bool,
    /// Why it cannot use that destination.
    pub backup_failure: Option<String>,
    /// Whether it backs the cluster up at an interval when it leads.
    pub schedules_backups: bool,
    /// The groups that the node leads although no majority responds to it.
    pub without_quorum: Vec<GroupId>,
    /// How reliably its vault erases.
    pub vault: VaultClass,
    /// The authorities that it depends on.
    pub trust: Option<Trust>,
    /// A hash of the settings that decide which clients it accepts.
    pub grants_sha256: Option<[u8; 32]>,
    /// Its wall-clock time.
    pub time: TimeMs,
    /// The cluster's time as it keeps it. `None` until it has read the clocks.
    pub clock: Option<ClockReport>,
    /// The maximum duration of its leases, in milliseconds.
    pub lease_ms: u64,
    /// The newest cluster version that its release can run.
    pub version: u32,
    /// Its recent load. `None` unless it serves clients.
    pub load: Option<Load>,
    /// Whether its disk is too full for another replica.
    pub disk_is_full: bool,
    /// The free bytes of its disk beyond the reserve, if it keeps one.
    pub disk_headroom: Option<u64>,
    /// Whether its backup destination has an epoch that the cluster lacks.
    pub is_behind_destination: bool,
    /// Whether a witness has cosigned a transparency log that the cluster's does not extend.
    pub contradicts_witness: bool,
}

/// A node's recent load, which only operators read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Load(pub eunoe_proto::cluster::NodeLoad);

impl std::fmt::Debug for Load {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Load({} calls)", self.0.calls)
    }
}

impl PeerState {
    /// The node's current process, as the log identifies it in root grants.
    pub fn process(&self) -> Process {
        Process {
            node: self.node,
            boot: self.boot,
            lease_ms: self.lease_ms,
        }
    }
}

/// A command for a data group, and one for the control group that must follow it.
pub struct OrderedCommands {
    /// The data group.
    pub group: GroupId,
    /// Its command.
    pub data: Bytes,
    /// It is proposed only once the data group has accepted every operation.
    pub control: Bytes,
}

/// The replies to [`OrderedCommands`], if the data group has accepted every operation.
pub struct OrderedReplies {
    /// The data group's.
    pub data: Bytes,
    /// The control group's. Without one, its command may or may not take effect.
    pub control: Option<Bytes>,
}
