//! Replies and rejections of the control group, and the result type of its state transitions.

use eunoe_types::{DecodeError, ErasureId, limits};

use crate::encoding::{List, decode_whole, encode_whole, value, variants};

/// The reply to one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The command took effect, now or earlier.
    Done,
    /// One outcome for each key, in order.
    Keys(Vec<KeyOutcome>),
    /// Rejected, with no effect.
    Rejected(Rejection),
    /// The erasure that the request started, or that was already in progress.
    Erasure {
        /// The erasure's id.
        id: ErasureId,
        /// Whether this request started it.
        created: bool,
    },
}

variants! {
    Reply {
        1 => Done,
        2 => Keys(outcomes: List(limits::COMMAND_OPERATIONS_MAX)),
        3 => Rejected(rejection),
        4 => Erasure { id, created },
    }
}

impl Reply {
    /// Encodes the reply.
    pub fn encode(&self) -> Vec<u8> {
        encode_whole(self)
    }

    /// Decodes a reply.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode_whole(bytes)
    }
}

/// The outcome of creating one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyOutcome {
    /// The key was created.
    Created,
    /// One of its ids or tags is already in use. Look the key up again.
    Exists,
    /// Pages or names have changed since the key was prepared. Prepare it again.
    Stale,
    /// A re-key is replacing one of its pages. Encrypt it again shortly.
    Frozen,
    /// One of its ancestors is fenced or erased.
    ParentErased,
    /// The bucket's day has expired under its class's rule, so its contents would be erased immediately.
    DayExpired,
}

variants! {
    KeyOutcome {
        1 => Created,
        2 => Exists,
        3 => Stale,
        4 => Frozen,
        5 => ParentErased,
        6 => DayExpired,
    }
}

/// Why a command had no effect. Deterministic, and the same on every replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The realm is already bootstrapped.
    GenesisDone,
    /// The realm is not bootstrapped yet.
    NoGenesis,
    /// A page of the genesis was not staged by this attempt.
    PagesMissing,
    /// The node id is already taken. Ids are never reused.
    NodeIdUsed,
    /// There is no such node, or it was removed.
    NoSuchNode,
    /// The epoch is not the current one.
    WrongEpoch,
    /// The version is older than the current one.
    WrongVersion,
    /// The request id was used for another request.
    RequestIdReused,
    /// There is no such key.
    NoSuchKey,
    /// The key is already erased.
    KeyErased,
    /// There is no such erasure, or it has no descendants left to fence.
    NothingToExpand,
    /// The attempt is not the one in progress, or not the next one.
    WrongAttempt,
    /// The chunk is not the next one, or has rows of pages that the attempt does not replace.
    WrongChunk,
    /// The attempt's chunks do not match the digest in the command.
    WrongDigest,
    /// The re-key would erase a key that is not fenced.
    KeyNotFenced,
    /// Too few nodes store their shares of the new root.
    TooFewHolders,
    /// The threshold or the set of holders is invalid.
    BadSharing,
    /// Too few nodes have verified what the attempt staged.
    NotVerified,
    /// The node is still admitted.
    NodeAdmitted,
    /// An operator sealed the cluster.
    Sealed,
    /// There is no such erasure.
    NoSuchErasure,
    /// A key of the erasure, or an ancestor of its target, is erased or is going to be.
    TooLate,
    /// A later erasure of the same name is in effect.
    Superseded,
    /// A tenant was created after the proposer checked whether the erased tenant's name had been reused.
    TenantCreated,
    /// A node's site is not well-formed.
    SiteMalformed,
    /// The placement policy does not allow a node's site.
    SiteNotAllowed,
    /// The node has registered different signing keys, which can never change.
    KeyMismatch,
    /// The named signer did not sign the attestation, or has no registered key.
    NotSigned,
    /// The attestation counts more keys than are erased.
    KeyNotErased,
    /// The command contains the clock readings of too few nodes.
    TooFewClocks,
    /// The class's rule is not at the expected version.
    RuleVersionMismatch,
    /// The tenant has the maximum number of classes, or the class the maximum number of versions.
    TooManyRules,
    /// Another node is already marked as leaving.
    AnotherLeaving,
    /// The address belongs to another member, or to the node's other listener.
    AddressInUse,
    /// The node's TLS key is revoked.
    KeyRevoked,
    /// The realm has the maximum number of revocations of this kind.
    TooManyRevocations,
    /// Another key was revoked after the proposer checked the quorum.
    RevocationRaced,
    /// An admitted node still has a backup destination.
    DestinationConfigured,
    /// The lease length of a process is zero or exceeds the maximum.
    BadLease,
    /// The lease of the process may not have expired after the attested wait.
    LeaseNotExpired,
    /// A majority of the nodes report that the node is beyond the distance limit.
    NodeTooFar,
    /// Too few nodes approved the new node's certificate within the last day.
    NotApproved,
    /// A record does not have the expected version.
    RecordConflict,
    /// A legal hold pins the key, or an unconfirmed restore may have lost one.
    Held,
    /// The tenant has the maximum number of legal holds.
    TooManyHolds,
    /// There is no such legal hold, or it is released.
    NoSuchHold,
    /// The replica table is not in the state that the command expects.
    ReplicasChanged,
    /// The command names a group, a node or a number of replicas that the replica table cannot take.
    BadReplicas,
    /// The tenant's budget of erasures is spent.
    BudgetSpent,
}

value! { Rejection: |it, e| e.u8(it.tag()), |d| Self::from_tag(d.u8()?) }

impl Rejection {
    const ALL: &[(u8, Rejection)] = &[
        (1, Self::GenesisDone),
        (2, Self::NoGenesis),
        (3, Self::PagesMissing),
        (4, Self::NodeIdUsed),
        (5, Self::NoSuchNode),
        (6, Self::WrongEpoch),
        (7, Self::WrongVersion),
        (8, Self::RequestIdReused),
        (9, Self::NoSuchKey),
        (10, Self::KeyErased),
        (11, Self::NothingToExpand),
        (12, Self::WrongAttempt),
        (13, Self::WrongChunk),
        (14, Self::WrongDigest),
        (15, Self::KeyNotFenced),
        (16, Self::TooFewHolders),
        (17, Self::NoSuchErasure),
        (18, Self::TooLate),
        (19, Self::TenantCreated),
        (20, Self::Superseded),
        (24, Self::BadSharing),
        (25, Self::NotVerified),
        (26, Self::NodeAdmitted),
        (27, Self::Sealed),
        (32, Self::SiteMalformed),
        (33, Self::SiteNotAllowed),
        (34, Self::KeyMismatch),
        (35, Self::NotSigned),
        (36, Self::BadLease),
        (37, Self::LeaseNotExpired),
        (38, Self::NodeTooFar),
        (39, Self::NotApproved),
        (40, Self::TooFewClocks),
        (41, Self::RuleVersionMismatch),
        (42, Self::TooManyRules),
        (43, Self::KeyNotErased),
        (60, Self::AnotherLeaving),
        (61, Self::AddressInUse),
        (70, Self::DestinationConfigured),
        (100, Self::RecordConflict),
        (101, Self::Held),
        (102, Self::TooManyHolds),
        (103, Self::NoSuchHold),
        (110, Self::KeyRevoked),
        (111, Self::TooManyRevocations),
        (112, Self::RevocationRaced),
        (120, Self::ReplicasChanged),
        (121, Self::BadReplicas),
        (141, Self::BudgetSpent),
    ];

    fn tag(self) -> u8 {
        Self::ALL
            .iter()
            .find(|(_, rejection)| *rejection == self)
            .map_or(0, |(tag, _)| *tag)
    }

    fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        let found = Self::ALL.iter().find(|(known, _)| *known == tag);
        found
            .map(|(_, rejection)| *rejection)
            .ok_or(DecodeError::UnknownTag(tag))
    }
}

/// The outcome of a command. Both variants become replies, unlike a fault.
pub(super) type Answer = Result<Reply, Rejection>;
