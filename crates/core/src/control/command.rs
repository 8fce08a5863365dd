//! Commands of the control group. They never contain a root, a share, a key or a reference in plaintext.

use eunoe_types::{DecodeError, Decoder, Encoder, ErasureId, NodeId, Realm, TimeMs, limits};

use super::audit::command::AuditCommand;
use super::backup::sets::{RecordBackup, StartIncarnation};
use super::custody::attestation::{
    AttestDestroyed, LeaseExpired, RegisterKeys, VaultRolledBack, VerifyEpoch,
};
use super::custody::row::{Process, RootCommitments, Sharing};
use super::custody::share_keys::ShareKeys;
use super::erasure::command::{CANCEL, CANCEL_WITH_NEWEST_TENANT, CancelErasure, RequestErasure};
use super::erasure::epoch_command::{Decommission, EpochChunk, ShareEpoch, StartEpoch, SwitchEpoch};
use super::erasure::purge::AttestPurged;
use super::keys::command::{NewKey, Page};
use super::ledger::command::LedgerCommand;
use super::membership::addresses::AddressCommand;
use super::membership::approval::NodeApproval;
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
    /// A node reports whether its configuration has a backup destination. If it has, backups are enabled.
    ReportDestination(NodeId, bool),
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

fn encode_ids(e: &mut Encoder, erasures: &[ErasureId]) {
    e.varint(erasures.len() as u64);
    for id in erasures {
        e.fixed(id.as_bytes());
    }
}

fn admission(d: &mut Decoder<'_>) -> Result<(TimeMs, NodeRow), DecodeError> {
    Ok((TimeMs(d.varint()?), NodeRow::decode_from(d)?))
}

impl<'a> Command<'a> {
    /// Encodes the command.
    pub fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(512);
        e.u8(FORMAT);
        self.encode_into(&mut e);
        e.finish()
    }

    fn encode_into(&self, e: &mut Encoder) {
        match self {
            Self::StagePages { attempt, pages } => {
                e.u8(1).varint(*attempt).varint(pages.len() as u64);
                pages.iter().for_each(|page| page.encode(e));
            }
            Self::Genesis(genesis) => genesis.encode(e.u8(2)),
            Self::CreateKeys { time, keys } => {
                e.u8(3).varint(time.0).varint(keys.len() as u64);
                keys.iter().for_each(|key| key.encode(e));
            }
            Self::AdmitNode { time, node } => node.encode_into(e.u8(4).varint(time.0)),
            Self::AdmitRecovery { time, node } => node.encode_into(e.u8(43).varint(time.0)),
            Self::RemoveNode(node) => drop(e.u8(5).varint(node.0)),
            Self::GrantRoot { process, epoch } => {
                process.encode(e.u8(6));
                e.varint(*epoch);
            }
            Self::RaiseVersion(version) => drop(e.u8(7).varint(u64::from(*version))),
            Self::RequestErasure(request) => request.encode(e.u8(8)),
            Self::ExpandErasure(id) => drop(e.u8(9).fixed(id.as_bytes())),
            Self::StartEpoch(start) => start.encode(e.u8(10)),
            Self::EpochChunk(chunk) => chunk.encode(e.u8(11)),
            Self::SwitchEpoch(switch) => switch.encode(e.u8(12)),
            Self::AbortEpoch { attempt } => drop(e.u8(13).varint(u64::from(*attempt))),
            Self::AttestDestroyed(attest) => attest.encode(e.u8(14)),
            Self::Sweep => drop(e.u8(15)),
            Self::CancelErasure(cancel) => cancel.encode(e),
            Self::MarkLeaving(node) => drop(e.u8(17).varint(node.0)),
            Self::Removal(payload) => payload.encode(e.u8(115)),
            Self::Addresses(payload) => payload.encode(e.u8(80)),
            Self::TlsKey(payload) => payload.encode(e.u8(81)),
            Self::Revocation(payload) => payload.encode(e.u8(110)),
            Self::ShareEpoch(share) => share.encode(e.u8(20)),
            Self::VerifyEpoch(verify) => verify.encode(e.u8(21)),
            Self::LeaseExpired(expired) => expired.encode(e.u8(22)),
            Self::Decommission(decommission) => decommission.encode(e.u8(23)),
            Self::VaultRolledBack(rolled_back) => rolled_back.encode(e.u8(24)),
            Self::Seal(sealed) => drop(e.u8(25).u8(u8::from(*sealed))),
            Self::RegisterKeys(keys) => keys.encode(e.u8(26)),
            Self::RecordShareKeys(keys) => keys.encode(e.u8(27)),
            Self::RecordBackup(backup) => backup.encode(e.u8(40)),
            Self::ReportDestination(node, has) => drop(e.u8(90).varint(node.0).u8(u8::from(*has))),
            Self::DisableBackups => drop(e.u8(91)),
            Self::StartIncarnation(start) => start.encode(e.u8(41)),
            Self::PutRetention(new) => new.encode(e.u8(30)),
            Self::Expire(payload) => payload.encode(e.u8(31)),
            Self::ConfirmTime(payload) => payload.encode(e.u8(84)),
            Self::AttestPurged(payload) => payload.encode(e.u8(32)),
            Self::AttestPurgedInRound(round, payload) => payload.encode(e.u8(92).varint(*round)),
            Self::StartPurgeRound(node) => drop(e.u8(93).varint(node.0)),
            Self::ResetPurged(erasures) => encode_ids(e.u8(42), erasures),
            Self::RotateRoot(epoch) => drop(e.u8(60).varint(*epoch)),
            Self::ReplaceLogKey => drop(e.u8(50)),
            Self::Suspend(payload) => payload.encode(e.u8(70)),
            Self::Readmit(payload) => payload.encode(e.u8(71)),
            Self::SummariseResidency(time) => drop(e.u8(72).varint(time.0)),
            Self::Declare(payload) => payload.encode(e.u8(73)),
            Self::RecordSite(new) => new.encode(e.u8(74)),
            Self::AttestRoundTrips(payload) => payload.encode(e.u8(75)),
            Self::Egress(payload) => payload.encode(e.u8(76)),
            Self::LimitDistance(new) => new.encode(e.u8(77)),
            Self::RecordDocument(payload) => payload.encode(e.u8(78)),
            Self::ApproveNode(payload) => payload.encode(e.u8(79)),
            Self::Rights(payload) => payload.encode(e.u8(100)),
            Self::Replicas(payload) => payload.encode(e.u8(120)),
            Self::Ledger(payload) => payload.encode(e.u8(130)),
            Self::Audit(payload) => payload.encode(e.u8(131)),
        }
    }

    /// Decodes a command.
    pub fn decode(bytes: &'a [u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        crate::known_format(&mut d)?;
        let command = match d.u8()? {
            1 => Self::StagePages {
                attempt: d.varint()?,
                pages: d.list(PAGES_MAX, Page::decode)?,
            },
            2 => Self::Genesis(Genesis::decode(&mut d)?),
            3 => Self::CreateKeys {
                time: TimeMs(d.varint()?),
                keys: d.list(limits::COMMAND_OPERATIONS_MAX, NewKey::decode)?,
            },
            4 => admission(&mut d).map(|(time, node)| Self::AdmitNode { time, node })?,
            5 => Self::RemoveNode(NodeId(d.varint()?)),
            6 => Self::GrantRoot {
                process: Process::decode(&mut d)?,
                epoch: d.varint()?,
            },
            7 => Self::RaiseVersion(d.varint_u32()?),
            8 => Self::RequestErasure(RequestErasure::decode(&mut d)?),
            9 => Self::ExpandErasure(ErasureId(d.array()?)),
            10 => Self::StartEpoch(StartEpoch::decode(&mut d)?),
            11 => Self::EpochChunk(EpochChunk::decode(&mut d)?),
            12 => Self::SwitchEpoch(SwitchEpoch::decode(&mut d)?),
            13 => Self::AbortEpoch {
                attempt: d.varint_u32()?,
            },
            14 => Self::AttestDestroyed(AttestDestroyed::decode(&mut d)?),
            15 => Self::Sweep,
            tag @ (CANCEL | CANCEL_WITH_NEWEST_TENANT) => {
                Self::CancelErasure(CancelErasure::decode(&mut d, tag)?)
            }
            17 => Self::MarkLeaving(NodeId(d.varint()?)),
            115 => Self::Removal(RemovalCommand::decode(&mut d)?),
            20 => Self::ShareEpoch(ShareEpoch::decode(&mut d)?),
            21 => Self::VerifyEpoch(VerifyEpoch::decode(&mut d)?),
            22 => Self::LeaseExpired(LeaseExpired::decode(&mut d)?),
            23 => Self::Decommission(Decommission::decode(&mut d)?),
            24 => Self::VaultRolledBack(VaultRolledBack::decode(&mut d)?),
            25 => Self::Seal(d.flag()?),
            26 => Self::RegisterKeys(RegisterKeys::decode(&mut d)?),
            27 => Self::RecordShareKeys(ShareKeys::decode(&mut d)?),
            30 => Self::PutRetention(PutRetention::decode(&mut d)?),
            31 => Self::Expire(Expire::decode(&mut d)?),
            84 => Self::ConfirmTime(ConfirmTime::decode(&mut d)?),
            32 => Self::AttestPurged(AttestPurged::decode(&mut d)?),
            92 => Self::AttestPurgedInRound(d.varint()?, AttestPurged::decode(&mut d)?),
            93 => Self::StartPurgeRound(NodeId(d.varint()?)),
            40 => Self::RecordBackup(RecordBackup::decode(&mut d)?),
            90 => Self::ReportDestination(NodeId(d.varint()?), d.flag()?),
            91 => Self::DisableBackups,
            41 => Self::StartIncarnation(StartIncarnation::decode(&mut d)?),
            42 => Self::ResetPurged(d.list(limits::EPOCH_ERASURES_MAX, |d| Ok(ErasureId(d.array()?)))?),
            43 => admission(&mut d).map(|(time, node)| Self::AdmitRecovery { time, node })?,
            50 => Self::ReplaceLogKey,
            60 => Self::RotateRoot(d.varint()?),
            80 => Self::Addresses(AddressCommand::decode(&mut d)?),
            81 => Self::TlsKey(KeyCommand::decode(&mut d)?),
            110 => Self::Revocation(RevocationCommand::decode(&mut d)?),
            100 => Self::Rights(RightsCommand::decode(&mut d)?),
            120 => Self::Replicas(ReplicaCommand::decode(&mut d)?),
            130 => Self::Ledger(LedgerCommand::decode(&mut d)?),
            131 => Self::Audit(AuditCommand::decode(&mut d)?),
            tag => Self::decode_residency(tag, &mut d)?,
        };
        d.finish()?;
        Ok(command)
    }

    fn decode_residency(tag: u8, d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(match tag {
            70 => Self::Suspend(Suspend::decode(d)?),
            71 => Self::Readmit(Readmit::decode(d)?),
            72 => Self::SummariseResidency(TimeMs(d.varint()?)),
            73 => Self::Declare(Declare::decode(d)?),
            74 => Self::RecordSite(RecordSite::decode(d)?),
            75 => Self::AttestRoundTrips(RoundTrips::decode(d)?),
            76 => Self::Egress(EgressCommand::decode(d)?),
            77 => Self::LimitDistance(LimitDistance::decode(d)?),
            78 => Self::RecordDocument(RecordDocument::decode(d)?),
            79 => Self::ApproveNode(NodeApproval::decode(d)?),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}

impl Genesis {
    fn encode(&self, e: &mut Encoder) {
        e.fixed(&self.realm.0)
            .varint(self.attempt)
            .varint(self.pages.len() as u64);
        self.pages.iter().for_each(|page| page.encode(e));
        self.sharing.encode(e.u8(self.levels));
        self.commitments.encode(e);
        self.bootstrap_process.encode(e);
        e.varint(u64::from(self.data_groups)).varint(self.time.0);
        e.varint(self.nodes.len() as u64);
        self.nodes.iter().for_each(|node| node.encode_into(e));
        self.policy.encode(e);
        e.fixed(&self.log_key);
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            realm: Realm(d.array()?),
            attempt: d.varint()?,
            // Every name occupies at least three bytes, so the input length bounds the list.
            pages: d.list(usize::MAX, PageName::decode)?,
            levels: d.u8()?,
            sharing: Sharing::decode(d)?,
            commitments: RootCommitments::decode(d)?,
            bootstrap_process: Process::decode(d)?,
            data_groups: d.varint_u32()?,
            time: TimeMs(d.varint()?),
            nodes: d.list(limits::VOTERS_MAX, NodeRow::decode_from)?,
            policy: Policy::decode(d)?,
            log_key: d.array()?,
        })
    }
}
