//! The log's entries about keys, roots and holders, each with exactly the fields of its type.

mod approval;
mod attestation;
mod lease;
mod next_log_key;
mod read;
mod round_trips;
mod signature;

pub(crate) use approval::Judged;
pub use approval::VERDICT_MS;
pub(crate) use attestation::Attestation;
pub(crate) use lease::Leased;
pub use lease::dark_after_ms;
pub(crate) use next_log_key::NextLogKey;
pub(crate) use read::role_of;
use read::{process, wrong};
pub(crate) use round_trips::{Answered, RoundTrips};
pub(crate) use signature::Signed;
pub use signature::{AttestationError, Statement, attested_message};

/// A run of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Process {
    /// The node.
    pub node: u64,
    /// Which of its runs.
    pub boot: [u8; 16],
}

/// What sort of thing a key is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A data subject.
    Subject,
    /// A conversation.
    Conv,
    /// A day of a tenant's retention class.
    Bucket,
    /// A tenant.
    Tenant,
}

/// How well a vault can forget. The weakest is the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum VaultClass {
    /// Not made to keep anything.
    Test,
    /// A file that is overwritten in place.
    File,
    /// Somebody else's key service.
    Delegated,
    /// A trusted platform module.
    Tpm,
    /// A hardware security module.
    Hsm,
}

/// What an operator recorded of a node that did not say itself that it destroyed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// What it is: `medium-destroyed`, `vault-reset` or `provider-statement`.
    pub kind: String,
    /// Who answers for it, by his own name for himself.
    pub recorded_by: String,
    /// SHA-256 of what he keeps and can be asked for.
    pub sha256: [u8; 32],
}

/// How a root is shared: `threshold` of `holders` have it together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sharing {
    pub(crate) holders: Vec<u64>,
    pub(crate) threshold: u64,
}

/// A root that came to count: the first one's, or that of a switch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Root {
    pub(crate) epoch: u64,
    pub(crate) sharing: Sharing,
    pub(crate) root_commit: [u8; 32],
}

/// A key that came to be, or that was left out of an epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyLeaf {
    pub(crate) c: [u8; 32],
    pub(crate) kc: [u8; 32],
    pub(crate) epoch: u64,
}

/// An entry, as far as receipts and monitors ask.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Leaf {
    Genesis {
        root: Root,
        realm: [u8; 16],
        log_key: [u8; 32],
    },
    LogKey(NextLogKey),
    KeyCreated {
        key: KeyLeaf,
        kind: Kind,
    },
    EraseFenced {
        c: [u8; 32],
        request: [u8; 16],
        /// What commits to a number that only the requester has.
        nonce: Option<[u8; 32]>,
    },
    EraseCancelled {
        c: [u8; 32],
        request: [u8; 16],
    },
    /// A rule of the tenant whose key this is.
    Retention {
        c: [u8; 32],
    },
    KeyErased {
        key: KeyLeaf,
        request: [u8; 16],
    },
    /// `memory` had the root of the epoch before; so many keys were left out until now.
    EpochSwitch {
        root: Root,
        dead: u64,
        memory: Vec<Leased>,
    },
    /// `memory` had the root of the attempt.
    EpochAborted {
        epoch: u64,
        sharing: Sharing,
        memory: Vec<Leased>,
    },
    RootGranted {
        epoch: u64,
        given: Leased,
    },
    /// Of one epoch, or of all for good.
    Attested(Attestation),
    /// By the word of the node that waited.
    LeaseExpired {
        by: u64,
        epoch: u64,
        process: Process,
        waited_ms: u64,
        signed: Signed,
    },
    /// Not the node's word.
    Decommissioned {
        node: u64,
        evidence: Evidence,
    },
    /// Signed with `attest`.
    NodeKeys {
        node: u64,
        attest: [u8; 32],
        signed: Signed,
    },
    EpochDestroyed {
        destroyed_before: u64,
        full_before: u64,
        /// Keys made before this epoch may hang on what a decommissioned node never spoke of.
        silent_before: u64,
        /// The same, where the words of others are not enough.
        on_evidence_before: u64,
    },
    /// Nothing that the first `settled` keys sealed is in the node's files, by its word.
    FilesClean {
        node: u64,
        settled: u64,
        signed: Signed,
    },
    /// The same of `dead` keys and all nodes.
    FilesPurged {
        dead: u64,
        nodes: Vec<u64>,
    },
    NodeAdmitted {
        node: u64,
    },
    /// The data was restored: from here on the log is of this life of it.
    Restored {
        life: u64,
    },
    NodeRemoved {
        node: u64,
    },
    VaultRolledBack {
        node: u64,
        epoch: u64,
        signed: Signed,
    },
    /// From here on a new version of the cluster's rules holds.
    VersionRaised {
        version: u64,
    },
    /// All pages of the key trees got new keys after the epoch `since`.
    PagesReplaced {
        epoch: u64,
        since: u64,
    },
    /// What bounds how far away others are from a node.
    RoundTrips(RoundTrips),
    /// A node speaks for the certificate of a new one.
    Judged(Judged),
    /// Of a type that says nothing of the above, or of one that is not known here.
    Other {
        is_known: bool,
    },
}

impl Kind {
    fn from_tag(tag: u64) -> Option<Self> {
        [Self::Subject, Self::Conv, Self::Bucket, Self::Tenant]
            .into_iter()
            .zip(1..)
            .find_map(|(kind, other)| (tag == other).then_some(kind))
    }

    /// As receipts write it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Subject => "SUBJECT",
            Self::Conv => "CONV",
            Self::Bucket => "BUCKET",
            Self::Tenant => "TENANT",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let all = [Self::Subject, Self::Conv, Self::Bucket, Self::Tenant];
        all.into_iter().find(|kind| kind.name() == name)
    }
}

impl VaultClass {
    /// As leaves and receipts write it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Test => "test",
            Self::File => "file",
            Self::Delegated => "delegated",
            Self::Tpm => "tpm",
            Self::Hsm => "hsm",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let all = [Self::Test, Self::File, Self::Delegated, Self::Tpm, Self::Hsm];
        all.into_iter().find(|class| class.name() == name)
    }
}

impl Leaf {
    /// The node that signed the entry, if one did.
    pub(crate) fn speaker(&self) -> Option<(u64, &Signed)> {
        match self {
            Self::Attested(said) => Some((said.process.node, &said.signed)),
            Self::LeaseExpired { by, signed, .. } => Some((*by, signed)),
            Self::RoundTrips(said) => Some((said.node, &said.signed)),
            Self::Judged(said) => Some((said.node, &said.signed)),
            Self::NodeKeys { node, signed, .. }
            | Self::FilesClean { node, signed, .. }
            | Self::VaultRolledBack { node, signed, .. } => Some((*node, signed)),
            Self::Genesis { .. }
            | Self::LogKey(_)
            | Self::KeyCreated { .. }
            | Self::EraseFenced { .. }
            | Self::EraseCancelled { .. }
            | Self::VersionRaised { .. }
            | Self::PagesReplaced { .. }
            | Self::Retention { .. }
            | Self::KeyErased { .. }
            | Self::EpochSwitch { .. }
            | Self::EpochAborted { .. }
            | Self::RootGranted { .. }
            | Self::Decommissioned { .. }
            | Self::EpochDestroyed { .. }
            | Self::FilesPurged { .. }
            | Self::NodeAdmitted { .. }
            | Self::Restored { .. }
            | Self::NodeRemoved { .. }
            | Self::Other { .. } => None,
        }
    }
}
