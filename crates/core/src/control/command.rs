//! What can be proposed to the control group. No root, no share, no key and no reference is ever in it.

use eunoe_types::{DecodeError, Decoder, Encoder, ErasureId, NodeId, Realm, TimeMs, limits};

use super::backup::sets::{BeginIncarnation, RecordBackup};
use super::custody::attestation::{AttestDestroyed, LeaseOver, RegisterKeys, VaultRolledBack, VerifyEpoch};
use super::custody::row::{MadeRoot, Process, Sharing};
use super::erasure::command::{CANCEL, CANCEL_KNOWING, CancelErasure, RequestErasure};
use super::erasure::epoch_command::{BeginEpoch, Decommission, EpochChunk, ShareEpoch, SwitchEpoch};
use super::erasure::purge::CleanFiles;
use super::keys::command::{NewKey, Page};
use super::membership::approval::Judged;
use super::residency::distance_limit::LimitDistance;
use super::residency::documents::Vouch;
use super::residency::egress::Outside;
use super::residency::entries::Declare;
use super::residency::latency::{RecordSite, RoundTrips};
use super::residency::suspension::{Readmit, Suspend};
use super::retention::{Expire, PutRetention};
use super::row::{NodeRow, PageName};
use crate::FORMAT;
use crate::placement::Policy;

/// Pages of one command.
const PAGES_MAX: usize = 1_024;

/// One command.
#[derive(Clone, Debug, PartialEq)]
pub enum Command<'a> {
    /// Stages interior pages of the key trees for a genesis.
    StagePages {
        /// Which attempt at a genesis they belong to.
        attempt: u64,
        /// The pages.
        pages: Vec<Page<'a>>,
    },
    /// Begins the realm, once.
    Genesis(Genesis),
    /// Creates keys that do not exist yet. Each key has its own outcome.
    CreateKeys {
        /// When, as the proposer saw it.
        time: TimeMs,
        /// The keys.
        keys: Vec<NewKey<'a>>,
    },
    /// Admits a node under an id that was never used, at a site that the placement policy allows, if most nodes found its certificate
    /// right.
    AdmitNode {
        /// When, as the proposer saw it.
        time: TimeMs,
        /// The node.
        node: NodeRow,
    },
    /// The same, of a node that keeps shares of roots and nothing else.
    AdmitRecovery {
        /// When, as the proposer saw it.
        time: TimeMs,
        /// The node.
        node: NodeRow,
    },
    /// Gives a node no share of roots that are made from now on: it is about to be removed.
    LetLeave(NodeId),
    /// Takes a node out for good.
    RemoveNode(NodeId),
    /// Records that a process is about to be given the root, before it is given.
    GrantRoot {
        /// The process.
        process: Process,
        /// The root's epoch.
        epoch: u64,
    },
    /// Raises the cluster version: from here on its commands may be used.
    RaiseVersion(u32),
    /// Fences a key, or records that a first person asks for it.
    RequestErasure(RequestErasure),
    /// Fences some more keys below a fenced one, or takes some more of an erasure back.
    ExpandErasure(ErasureId),
    /// Begins an attempt at the next epoch; an earlier attempt is over with that.
    BeginEpoch(BeginEpoch),
    /// Stages a part of what the attempt made.
    EpochChunk(EpochChunk<'a>),
    /// Makes the attempt's root the current one.
    SwitchEpoch(SwitchEpoch),
    /// Gives the attempt up.
    AbortEpoch {
        /// Which.
        attempt: u32,
    },
    /// A node says that it destroyed the roots before an epoch's.
    AttestDestroyed(AttestDestroyed),
    /// Deletes some rows of replaced leaf pages.
    Sweep,
    /// Takes an erasure back whose keys are all still there.
    CancelErasure(CancelErasure),
    /// Says what commits to the attempt's root, and who keeps shares of it.
    ShareEpoch(ShareEpoch),
    /// A node says that it found the attempt right.
    VerifyEpoch(VerifyEpoch),
    /// The leader says that the lease of a process is over.
    LeaseOver(LeaseOver),
    /// Takes a removed node's shares and memory for gone, on evidence.
    Decommission(Decommission),
    /// A node says that a share came back into its vault.
    VaultRolledBack(VaultRolledBack),
    /// Forbids everybody to hold a root, or allows it again.
    Seal(bool),
    /// A node says what others check its signatures with.
    RegisterKeys(RegisterKeys),
    /// Says that a set of files with a backup is complete and durable.
    RecordBackup(RecordBackup),
    /// Begins a new life of restored data, before there is any log.
    BeginIncarnation(BeginIncarnation),
    /// Sets how long a class keeps what is in it.
    PutRetention(PutRetention<'a>),
    /// Fences keys whose time is over.
    Expire(Expire),
    /// A node says of how many dead keys its files are free.
    CleanFiles(CleanFiles),
    /// Takes back that these erasures are purged, because the data of before was restored. It is applied before there is any log.
    PurgeAgain(Vec<ErasureId>),
    /// An operator wants the root of this epoch replaced.
    RotateRoot(u64),
    /// Has the next epoch bring another key for the transparency log.
    ReplaceLogKey,
    /// Gives a node nothing any more, because where it stands is in doubt.
    Suspend(Suspend),
    /// Ends that.
    Readmit(Readmit),
    /// Has the transparency log sum up where nodes and copies of the data stand.
    SumUpPlaces(TimeMs),
    /// Says whose law a node is under, beside where it stands.
    Declare(Declare),
    /// Says where on the ground a site is.
    RecordSite(RecordSite),
    /// A node says how soon others answered it.
    Measured(RoundTrips),
    /// Says what leaves the cluster, and on what.
    Outside(Outside),
    /// Says which nodes are too far from most others.
    LimitDistance(LimitDistance),
    /// Says that somebody has a document about where a node is.
    Vouch(Vouch),
    /// A node says that it found the certificate of a new one right.
    JudgeNode(Judged),
}

/// The beginning of a realm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Genesis {
    /// Identity of the data.
    pub realm: Realm,
    /// Which attempt's pages it takes.
    pub attempt: u64,
    /// The names of all staged pages that it needs, in order.
    pub pages: Vec<PageName>,
    /// Depth of the key trees.
    pub levels: u8,
    /// How the root is shared: every holder keeps its share already.
    pub sharing: Sharing,
    /// Public commitments to the root.
    pub made: MadeRoot,
    /// The process that made the root, and had it in memory.
    pub founder: Process,
    /// Number of data groups, for ever.
    pub data_groups: u32,
    /// When, as the proposer saw it.
    pub time: TimeMs,
    /// The first nodes.
    pub nodes: Vec<NodeRow>,
    /// Where nodes may stand.
    pub policy: Policy,
    /// Ed25519 public key that the transparency log's checkpoints are signed with.
    pub log_key: [u8; 32],
}

fn encode_ids(e: &mut Encoder, erasures: &[ErasureId]) {
    e.varint(erasures.len() as u64);
    for id in erasures {
        e.fixed(id.as_bytes());
    }
}

impl<'a> Command<'a> {
    /// The command's bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(512);
        e.u8(FORMAT);
        match self {
            Self::StagePages { attempt, pages } => {
                e.u8(1).varint(*attempt).varint(pages.len() as u64);
                pages.iter().for_each(|page| page.encode(&mut e));
            }
            Self::Genesis(genesis) => genesis.encode(e.u8(2)),
            Self::CreateKeys { time, keys } => {
                e.u8(3).varint(time.0).varint(keys.len() as u64);
                keys.iter().for_each(|key| key.encode(&mut e));
            }
            Self::AdmitNode { time, node } => node.encode_into(e.u8(4).varint(time.0)),
            Self::AdmitRecovery { time, node } => node.encode_into(e.u8(43).varint(time.0)),
            Self::RemoveNode(node) => {
                e.u8(5).varint(node.0);
            }
            Self::GrantRoot { process, epoch } => {
                process.encode(e.u8(6));
                e.varint(*epoch);
            }
            Self::RaiseVersion(version) => {
                e.u8(7).varint(u64::from(*version));
            }
            Self::RequestErasure(request) => request.encode(e.u8(8)),
            Self::ExpandErasure(id) => {
                e.u8(9).fixed(id.as_bytes());
            }
            Self::BeginEpoch(begin) => begin.encode(e.u8(10)),
            Self::EpochChunk(chunk) => chunk.encode(e.u8(11)),
            Self::SwitchEpoch(switch) => switch.encode(e.u8(12)),
            Self::AbortEpoch { attempt } => {
                e.u8(13).varint(u64::from(*attempt));
            }
            Self::AttestDestroyed(attest) => attest.encode(e.u8(14)),
            Self::Sweep => drop(e.u8(15)),
            Self::CancelErasure(cancel) => cancel.encode(&mut e),
            Self::LetLeave(node) => drop(e.u8(17).varint(node.0)),
            Self::ShareEpoch(share) => share.encode(e.u8(20)),
            Self::VerifyEpoch(verify) => verify.encode(e.u8(21)),
            Self::LeaseOver(over) => over.encode(e.u8(22)),
            Self::Decommission(decommission) => decommission.encode(e.u8(23)),
            Self::VaultRolledBack(rolled_back) => rolled_back.encode(e.u8(24)),
            Self::Seal(sealed) => {
                e.u8(25).u8(u8::from(*sealed));
            }
            Self::RegisterKeys(keys) => keys.encode(e.u8(26)),
            Self::RecordBackup(backup) => backup.encode(e.u8(40)),
            Self::BeginIncarnation(begin) => begin.encode(e.u8(41)),
            Self::PutRetention(new) => new.encode(e.u8(30)),
            Self::Expire(said) => said.encode(e.u8(31)),
            Self::CleanFiles(said) => said.encode(e.u8(32)),
            Self::PurgeAgain(erasures) => encode_ids(e.u8(42), erasures),
            Self::RotateRoot(epoch) => {
                e.u8(60).varint(*epoch);
            }
            Self::ReplaceLogKey => drop(e.u8(50)),
            Self::Suspend(said) => said.encode(e.u8(70)),
            Self::Readmit(said) => said.encode(e.u8(71)),
            Self::SumUpPlaces(time) => drop(e.u8(72).varint(time.0)),
            Self::Declare(said) => said.encode(e.u8(73)),
            Self::RecordSite(new) => new.encode(e.u8(74)),
            Self::Measured(said) => said.encode(e.u8(75)),
            Self::Outside(said) => said.encode(e.u8(76)),
            Self::LimitDistance(new) => new.encode(e.u8(77)),
            Self::Vouch(said) => said.encode(e.u8(78)),
            Self::JudgeNode(said) => said.encode(e.u8(79)),
        }
        e.finish()
    }

    /// Reads a command.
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
            4 => Self::AdmitNode {
                time: TimeMs(d.varint()?),
                node: NodeRow::decode_from(&mut d)?,
            },
            5 => Self::RemoveNode(NodeId(d.varint()?)),
            6 => Self::GrantRoot {
                process: Process::decode(&mut d)?,
                epoch: d.varint()?,
            },
            7 => Self::RaiseVersion(d.varint_u32()?),
            8 => Self::RequestErasure(RequestErasure::decode(&mut d)?),
            9 => Self::ExpandErasure(ErasureId(d.array()?)),
            10 => Self::BeginEpoch(BeginEpoch::decode(&mut d)?),
            11 => Self::EpochChunk(EpochChunk::decode(&mut d)?),
            12 => Self::SwitchEpoch(SwitchEpoch::decode(&mut d)?),
            13 => Self::AbortEpoch {
                attempt: d.varint_u32()?,
            },
            14 => Self::AttestDestroyed(AttestDestroyed::decode(&mut d)?),
            15 => Self::Sweep,
            tag @ (CANCEL | CANCEL_KNOWING) => Self::CancelErasure(CancelErasure::decode(&mut d, tag)?),
            17 => Self::LetLeave(NodeId(d.varint()?)),
            20 => Self::ShareEpoch(ShareEpoch::decode(&mut d)?),
            21 => Self::VerifyEpoch(VerifyEpoch::decode(&mut d)?),
            22 => Self::LeaseOver(LeaseOver::decode(&mut d)?),
            23 => Self::Decommission(Decommission::decode(&mut d)?),
            24 => Self::VaultRolledBack(VaultRolledBack::decode(&mut d)?),
            25 => Self::Seal(d.flag()?),
            26 => Self::RegisterKeys(RegisterKeys::decode(&mut d)?),
            30 => Self::PutRetention(PutRetention::decode(&mut d)?),
            31 => Self::Expire(Expire::decode(&mut d)?),
            32 => Self::CleanFiles(CleanFiles::decode(&mut d)?),
            40 => Self::RecordBackup(RecordBackup::decode(&mut d)?),
            41 => Self::BeginIncarnation(BeginIncarnation::decode(&mut d)?),
            42 => Self::PurgeAgain(d.list(limits::EPOCH_ERASURES_MAX, |d| Ok(ErasureId(d.array()?)))?),
            43 => Self::AdmitRecovery {
                time: TimeMs(d.varint()?),
                node: NodeRow::decode_from(&mut d)?,
            },
            50 => Self::ReplaceLogKey,
            60 => Self::RotateRoot(d.varint()?),
            70 => Self::Suspend(Suspend::decode(&mut d)?),
            71 => Self::Readmit(Readmit::decode(&mut d)?),
            72 => Self::SumUpPlaces(TimeMs(d.varint()?)),
            73 => Self::Declare(Declare::decode(&mut d)?),
            74 => Self::RecordSite(RecordSite::decode(&mut d)?),
            75 => Self::Measured(RoundTrips::decode(&mut d)?),
            76 => Self::Outside(Outside::decode(&mut d)?),
            77 => Self::LimitDistance(LimitDistance::decode(&mut d)?),
            78 => Self::Vouch(Vouch::decode(&mut d)?),
            79 => Self::JudgeNode(Judged::decode(&mut d)?),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        d.finish()?;
        Ok(command)
    }
}

impl Genesis {
    fn encode(&self, e: &mut Encoder) {
        e.fixed(&self.realm.0)
            .varint(self.attempt)
            .varint(self.pages.len() as u64);
        self.pages.iter().for_each(|page| page.encode(e));
        self.sharing.encode(e.u8(self.levels));
        self.made.encode(e);
        self.founder.encode(e);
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
            // Every name takes at least three bytes, so the input bounds the list.
            pages: d.list(usize::MAX, PageName::decode)?,
            levels: d.u8()?,
            sharing: Sharing::decode(d)?,
            made: MadeRoot::decode(d)?,
            founder: Process::decode(d)?,
            data_groups: d.varint_u32()?,
            time: TimeMs(d.varint()?),
            nodes: d.list(limits::VOTERS_MAX, NodeRow::decode_from)?,
            policy: Policy::decode(d)?,
            log_key: d.array()?,
        })
    }
}
