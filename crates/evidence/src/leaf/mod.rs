//! Transparency log entries about keys, root keys and share holders. Each has exactly the fields of its type.

mod approval;
mod attestation;
mod lease;
mod next_log_key;
mod read;
mod round_trips;
mod signature;

pub use approval::APPROVAL_VALIDITY_MS;
pub(crate) use approval::Approval;
pub(crate) use attestation::Attestation;
pub(crate) use lease::LeasedProcess;
pub use lease::keys_wiped_after_ms;
pub(crate) use next_log_key::NextLogKey;
pub(crate) use read::role_of;
use read::{process, type_error};
pub(crate) use round_trips::{PeerRoundTrip, RoundTrips};
pub(crate) use signature::Signed;
pub use signature::{AttestationError, Statement, attested_message};

/// One run of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Process {
    /// The node.
    pub node: u64,
    /// The boot id of the run.
    pub boot: [u8; 16],
}

/// The kind of a key.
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

/// How reliably a vault can destroy a share. Ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum VaultClass {
    /// For tests; not meant to store anything durably.
    Test,
    /// A file that is overwritten in place.
    File,
    /// A third party's key service.
    Delegated,
    /// A trusted platform module.
    Tpm,
    /// A hardware security module.
    Hsm,
}

/// An operator's evidence for a node that did not attest destruction itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The kind of evidence: `medium-destroyed`, `vault-reset` or `provider-statement`.
    pub kind: String,
    /// The self-declared name of the responsible operator.
    pub recorded_by: String,
    /// SHA-256 of the document that the operator keeps and can be asked to produce.
    pub sha256: [u8; 32],
}

/// How a root key is shared: any `threshold` of `holders` can reconstruct it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sharing {
    pub(crate) holders: Vec<u64>,
    pub(crate) threshold: u64,
}

/// A root key that took effect at genesis or at an epoch switch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Root {
    pub(crate) epoch: u64,
    pub(crate) sharing: Sharing,
    pub(crate) root_commit: [u8; 32],
}

/// A key that was created, or erased by omitting it from an epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyLeaf {
    pub(crate) c: [u8; 32],
    pub(crate) kc: [u8; 32],
    pub(crate) epoch: u64,
}

/// A log entry, with the fields that receipts and monitors need.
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
        /// The commitment to a nonce that only the requester has.
        nonce: Option<[u8; 32]>,
    },
    EraseCancelled {
        c: [u8; 32],
        request: [u8; 16],
    },
    /// A retention rule of the tenant that owns this key.
    Retention {
        c: [u8; 32],
    },
    KeyErased {
        key: KeyLeaf,
        request: [u8; 16],
    },
    /// `memory` lists the processes that had the previous epoch's root key. `dead` is the number of keys
    /// erased so far.
    EpochSwitch {
        root: Root,
        dead: u64,
        memory: Vec<LeasedProcess>,
    },
    /// `memory` lists the processes that had the attempt's root key.
    EpochAborted {
        epoch: u64,
        sharing: Sharing,
        memory: Vec<LeasedProcess>,
    },
    RootGranted {
        epoch: u64,
        grantee: LeasedProcess,
    },
    /// An attestation for one epoch, or permanently for all.
    Attested(Attestation),
    /// Attested by the node that waited.
    LeaseExpired {
        by: u64,
        epoch: u64,
        process: Process,
        waited_ms: u64,
        signed: Signed,
    },
    /// Recorded by an operator, not attested by the node.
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
        /// Keys created before this epoch may be wrapped by key material whose destruction a decommissioned
        /// node never attested.
        unattested_before: u64,
        /// Like `unattested_before`, where the other nodes' attestations are insufficient.
        on_evidence_before: u64,
    },
    /// The node attests that its files contain no ciphertext of the first `settled` erased keys.
    FilesClean {
        node: u64,
        settled: u64,
        signed: Signed,
    },
    /// No node's files contain ciphertext of the first `dead` erased keys.
    FilesPurged {
        dead: u64,
        nodes: Vec<u64>,
    },
    NodeAdmitted {
        node: u64,
    },
    /// The data was restored, and later entries belong to this incarnation.
    Restored {
        incarnation: u64,
    },
    NodeRemoved {
        node: u64,
    },
    VaultRolledBack {
        node: u64,
        epoch: u64,
        signed: Signed,
    },
    /// A new version of the cluster's rules applies from this entry on.
    VersionRaised {
        version: u64,
    },
    /// All pages of the key trees were re-keyed after the epoch `since`.
    PagesReplaced {
        epoch: u64,
        since: u64,
    },
    /// Round-trip times, which bound the distance from a node to its peers.
    RoundTrips(RoundTrips),
    /// A node approves the certificate of a joining node.
    Approval(Approval),
    /// An entry of an unrelated or unknown type.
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

    /// The name used in receipts.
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
    /// The name used in leaves and receipts.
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
    /// Returns the node that signed the entry and its signature, if a node signed it.
    pub(crate) fn signer(&self) -> Option<(u64, &Signed)> {
        match self {
            Self::Attested(entry) => Some((entry.process.node, &entry.signed)),
            Self::LeaseExpired { by, signed, .. } => Some((*by, signed)),
            Self::RoundTrips(entry) => Some((entry.node, &entry.signed)),
            Self::Approval(entry) => Some((entry.node, &entry.signed)),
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
