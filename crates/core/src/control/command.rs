//! Commands of the control group. They never contain a root, a share, a key or a reference in plaintext.

use eunoe_types::{DecodeError, Encoder, ErasureId, NodeId, Realm, TimeMs, limits};

use super::audit::command::AuditCommand;
use super::backup::archive::RecordArchive;
use super::backup::sets::{RecordBackup, StartIncarnation};
use super::backup::vault_copies::ReportVaultCopy;
use super::custody::attestation::{
    AttestDestroyed, LeaseExpired, RegisterKeys, VaultRolledBack, VerifyEpoch,
};
use super::custody::row::{Process, RootCommitments, Sharing};
use super::custody::share_keys::ShareKeys;
use super::erasure::brake::BrakeCommand;
use super::erasure::command::{CancelErasure, RequestErasure};
use super::erasure::epoch_command::{Decommission, EpochChunk, ShareEpoch, StartEpoch, SwitchEpoch};
use super::erasure::purge::AttestPurged;
use super::keys::command::{NewKey, Page};
use super::ledger::command::LedgerCommand;
use super::membership::addresses::AddressCommand;
use super::membership::approval::NodeApproval;
use super::membership::leaders::LeaderCommand;
use super::membership::removal::RemovalCommand;
use super::membership::revocation::RevocationCommand;
use super::membership::tls_key::KeyCommand;
use super::replicas::command::ReplicaCommand;
use super::residency::distance_limit::LimitDistance;
use super::residency::documents::RecordDocument;
use super::residency::egress::EgressCommand;
use super::residency::entries::Declare;
use super::residency::latency::{RecordSite, RoundTrips};
use super::residency::suspension::{Readmit, Suspend};
use super::retention::{ConfirmTime, Expire, PutRetention};
use super::rights::command::RightsCommand;
use super::row::{NodeRow, PageName};
use crate::FORMAT;
use crate::encoding::{Field, List, decode_whole, fields, variants};
use crate::placement::Policy;

/// Maximum number of pages in one command.
const PAGES_MAX: usize = 1_024;

/// A command of the control group.
#[derive(Clone, Debug, PartialEq)]
pub enum Command<'a> {
    /// Stages interior pages of the key trees for a genesis.
    StagePages {
        /// The genesis attempt that the pages belong to.
        attempt: u64,
        /// The pages.
        pages: Vec<Page<'a>>,
    },
    /// Bootstraps the realm. Succeeds only once.
    Genesis(Genesis),
    /// Creates keys that do not exist yet. Each key has its own outcome.
    CreateKeys {
        /// Time on the proposer's clock.
        time: TimeMs,
        /// The keys.
        keys: Vec<NewKey<'a>>,
    },
    /// Admits a node. Its id must be unused, the placement policy must allow its site, and a majority of the
    /// nodes must have approved its certificate.
    AdmitNode {
        /// Time on the proposer's clock.
        time: TimeMs,
        /// The node.
        node: NodeRow,
    },
    /// Like [`AdmitNode`](Self::AdmitNode), for a recovery holder: a node that stores only root shares.
    AdmitRecovery {
        /// Time on the proposer's clock.
        time: TimeMs,
        /// The node.
        node: NodeRow,
    },
    /// Marks a node as leaving before its removal. It gets no share of new roots.
    MarkLeaving(NodeId),
    /// Starts a removal that any node can complete, or withdraws one.
    Removal(RemovalCommand),
    /// Removes a node permanently.
    RemoveNode(NodeId),
    /// Changes a node's addresses, or records those in its configuration.
    Addresses(AddressCommand),
    /// Changes a node's TLS key.
    TlsKey(KeyCommand),
    /// Revokes a TLS key or a subject's tokens.
    Revocation(RevocationCommand),
    /// Records that a process is about to receive the root. Committed before the root is sent.
    GrantRoot {
        /// The process.
        process: Process,
        /// The root's epoch.
        epoch: u64,
    },
    /// Raises the cluster version, which enables that version's commands.
    RaiseVersion(u32),
    /// Fences a key, or records the first request of a two-person erasure.
    RequestErasure(RequestErasure),
    /// Fences the next batch of a fenced key's descendants, or reinstates the next batch of a cancelled
    /// erasure's keys.
    ExpandErasure(ErasureId),
    /// Starts a re-key attempt and aborts any earlier one.
    StartEpoch(StartEpoch),
    /// Stages part of the attempt's output.
    EpochChunk(EpochChunk<'a>),
    /// Makes the attempt's root the current one.
    SwitchEpoch(SwitchEpoch),
    /// Aborts the attempt.
    AbortEpoch {
        /// The attempt to abort.
        attempt: u32,
    },
    /// A node attests that it destroyed all roots older than an epoch.
    AttestDestroyed(AttestDestroyed),
    /// Deletes a batch of rows of replaced leaf pages.
    Sweep,
    /// Cancels an erasure none of whose keys is erased yet.
    CancelErasure(CancelErasure),
    /// Records the commitments to the attempt's root and the holders that store shares of it.
    ShareEpoch(ShareEpoch),
    /// Records the share keys of the attempt's root, and which of its holders are absent.
    RecordShareKeys(ShareKeys),
    /// A node attests that it verified the attempt.
    VerifyEpoch(VerifyEpoch),
    /// The leader attests that the lease of a process has expired.
    LeaseExpired(LeaseExpired),
    /// Treats a removed node's shares and memory as destroyed, based on evidence.
    Decommission(Decommission),
    /// A node attests that a destroyed share reappeared in its vault.
    VaultRolledBack(VaultRolledBack),
    /// Seals the cluster, so that no node may hold a root, or unseals it.
    Seal(bool),
    /// A node registers the public keys that verify its signatures.
    RegisterKeys(RegisterKeys),
    /// Records that a backup set is complete and durable.
    RecordBackup(RecordBackup),
    /// Records that the log up to an entry is durable outside the cluster.
    RecordArchive(RecordArchive),
    /// A node reports whether its configuration has a backup destination. If it has, backups are enabled.
    ReportDestination(NodeId, bool),
    /// A node offers a copy of its vault for the backups, or declines to.
    ReportVaultCopy(ReportVaultCopy),
    /// Disables backups, provided that no admitted node has a destination.
    DisableBackups,
    /// Starts a new incarnation from restored data, before any Raft log exists.
    StartIncarnation(StartIncarnation),
    /// Sets the retention periods of a class.
    PutRetention(PutRetention<'a>),
    /// Fences expired keys.
    Expire(Expire),
    /// Sets the stored time to that of the majority's clocks, even if it is earlier.
    ConfirmTime(ConfirmTime),
    /// A node attests how many erased keys its files are purged of, in round 0.
    AttestPurged(AttestPurged),
    /// Like [`AttestPurged`](Self::AttestPurged), in the given round.
    AttestPurgedInRound(u64, AttestPurged),
    /// Starts a new round of purge attestations, because this node may have sent unpurged files to others.
    StartPurgeRound(NodeId),
    /// Marks these erasures as unpurged again, because older data was restored. Applied before any Raft log
    /// exists.
    ResetPurged(Vec<ErasureId>),
    /// Records an operator's request to rotate the root of this epoch.
    RotateRoot(u64),
    /// Makes the next re-key replace the transparency log's signing key.
    ReplaceLogKey,
    /// Suspends a node whose location is in doubt. It gets no data or keys.
    Suspend(Suspend),
    /// Ends a suspension.
    Readmit(Readmit),
    /// Appends a residency summary, which covers the locations of nodes and of copies of the data, to the
    /// transparency log.
    SummariseResidency(TimeMs),
    /// Records the jurisdictions that a node is subject to, in addition to its site.
    Declare(Declare),
    /// Records the coordinates of a site.
    RecordSite(RecordSite),
    /// A node attests its round-trip times to other nodes.
    AttestRoundTrips(RoundTrips),
    /// Records egress from the cluster and its legal basis.
    Egress(EgressCommand),
    /// Sets the limit on a node's distance from the majority of the other nodes.
    LimitDistance(LimitDistance),
    /// Records the hash of a document about a node's location.
    RecordDocument(RecordDocument),
    /// A node approves the certificate of a joining node.
    ApproveNode(NodeApproval),
    /// Writes a tenant's records, or places or releases a legal hold.
    Rights(RightsCommand),
    /// Changes which nodes store the data groups.
    Replicas(ReplicaCommand),
    /// Records what the access ledger may lack.
    Ledger(LedgerCommand),
    /// Stores or deletes audit events.
    Audit(AuditCommand),
    /// Records where an operator wants the leaders.
    Leaders(LeaderCommand),
    /// Sets the brake on mass erasure, or requests or releases erasures under it.
    Brake(BrakeCommand),
}

variants! {
    Command<'a> {
        1 => StagePages { attempt, pages: List(PAGES_MAX) },
        2 => Genesis(genesis),
        3 => CreateKeys { time, keys: List(limits::COMMAND_OPERATIONS_MAX) },
        4 => AdmitNode { time, node },
        5 => RemoveNode(node),
        6 => GrantRoot { process, epoch },
        7 => RaiseVersion(version),
        8 => RequestErasure(request),
        9 => ExpandErasure(id),
        10 => StartEpoch(start),
        11 => EpochChunk(chunk),
        12 => SwitchEpoch(switch),
        13 => AbortEpoch { attempt },
        14 => AttestDestroyed(attestation),
        15 => Sweep,
        17 => MarkLeaving(node),
        20 => ShareEpoch(share),
        21 => VerifyEpoch(attestation),
        22 => LeaseExpired(attestation),
        23 => Decommission(evidence),
        24 => VaultRolledBack(attestation),
        25 => Seal(is_sealed),
        26 => RegisterKeys(keys),
        27 => RecordShareKeys(keys),
        30 => PutRetention(rule),
        31 => Expire(keys),
        32 => AttestPurged(attestation),
        40 => RecordBackup(backup),
        41 => StartIncarnation(start),
        42 => ResetPurged(erasures: List(limits::EPOCH_ERASURES_MAX)),
        43 => AdmitRecovery { time, node },
        44 => RecordArchive(archive),
        50 => ReplaceLogKey,
        60 => RotateRoot(epoch),
        70 => Suspend(suspension),
        71 => Readmit(readmission),
        72 => SummariseResidency(time),
        73 => Declare(claims),
        74 => RecordSite(site),
        75 => AttestRoundTrips(attestation),
        76 => Egress(command),
        77 => LimitDistance(limit),
        78 => RecordDocument(document),
        79 => ApproveNode(approval),
        80 => Addresses(command),
        81 => TlsKey(command),
        84 => ConfirmTime(clocks),
        90 => ReportDestination(node, has_destination),
        91 => DisableBackups,
        92 => AttestPurgedInRound(round, attestation),
        93 => StartPurgeRound(node),
        94 => ReportVaultCopy(report),
        100 => Rights(command),
        110 => Revocation(command),
        115 => Removal(command),
        120 => Replicas(command),
        130 => Ledger(command),
        131 => Audit(command),
        140 => Leaders(command),
        141 => Brake(command),
        // It has two tags.
        else CancelErasure(CancelErasure),
    }
}

impl<'a> Command<'a> {
    /// Encodes the command.
    pub fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(512);
        self.put(e.u8(FORMAT));
        e.finish()
    }

    /// Decodes a command.
    pub fn decode(bytes: &'a [u8]) -> Result<Self, DecodeError> {
        decode_whole(bytes)
    }
}

/// The command that bootstraps a realm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Genesis {
    /// Identity of the data.
    pub realm: Realm,
    /// The attempt whose staged pages to use.
    pub attempt: u64,
    /// The names of all staged pages that it needs, in order.
    pub pages: Vec<PageName>,
    /// Depth of the key trees.
    pub levels: u8,
    /// How the root is shared. Every holder has already stored its share.
    pub sharing: Sharing,
    /// Public commitments to the root.
    pub commitments: RootCommitments,
    /// The process that generated the root and so had it in memory.
    pub bootstrap_process: Process,
    /// Number of data groups. Never changes.
    pub data_groups: u32,
    /// Time on the proposer's clock.
    pub time: TimeMs,
    /// The initial nodes.
    pub nodes: Vec<NodeRow>,
    /// Where nodes may be located.
    pub policy: Policy,
    /// Ed25519 public key that verifies the transparency log's checkpoints.
    pub log_key: [u8; 32],
}

fields! {
    Genesis {
        realm,
        attempt,
        // Every name occupies at least three bytes, so the input length bounds the list.
        pages: List(usize::MAX),
        levels,
        sharing,
        commitments,
        bootstrap_process,
        data_groups,
        time,
        nodes: List(limits::VOTERS_MAX),
        policy,
        log_key,
    }
}
