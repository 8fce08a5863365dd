//! The rules of `apply` at each cluster version. Each release has one version
//! (docs/reference/storage-format.md#changing-a-stored-format). Released logs are replayed by their own rules, so none
//! can be deleted.

use eunoe_types::Fault;

use crate::StateView;
use crate::control::cluster_version;

/// The latest cluster version that this release supports.
pub const CLUSTER_VERSION: u32 = 19;

/// The cluster version of the last release. A node serves nothing below it, and raises older data first, so the other
/// crates need no older rule.
pub const VERSION_FLOOR: u32 = 18;

macro_rules! capabilities {
    ($($version:literal { $($(#[$doc:meta])* $name:ident,)* })*) => {
        /// A format or a rule that a cluster uses only after every node supports it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Capability {
            $($($(#[$doc])* $name,)*)*
        }

        impl Capability {
            /// The first cluster version that has it.
            const fn version(self) -> u32 {
                match self {
                    $($(Self::$name)|* => $version,)*
                }
            }
        }

        $(const _: () = assert!($version <= CLUSTER_VERSION);)*
    };
}

capabilities! {
    // Every realm starts at version 1, so released logs contain commands from before each of these.
    2 {
        /// The newest tenant is recorded, and the cancellation of a tenant's erasure names it.
        NewestTenant,
        /// No two nodes can register the same signing key.
        UniqueNodeKeys,
        /// A rotation starts a full re-key, and destruction tracks from which epoch a key is safe.
        FullRekeys,
        /// The distance limit, and documents about a node's location.
        ResidencyEvidence,
    }
    3 {
        /// Closed conversations expire even without a retention rule.
        DefaultExpiry,
        /// One command sweeps many pages.
        LongSweeps,
    }
    4 {
        /// A node is admitted only if a majority of the others approved its certificate.
        NodeApprovals,
        /// A sweep takes fewer pages than with [`Self::LongSweeps`].
        ShortSweeps,
    }
    5 {
        /// An erasure cannot be cancelled while a later erasure of the same name is in effect.
        SupersededErasures,
        /// An export of the key trees counts only if it is of the current epoch.
        CurrentExports,
    }
    7 {
        /// Records and legal holds, on which policies and rights are built.
        Records,
        /// A member's addresses can change.
        AddressChanges,
        /// A member's TLS key can change.
        TlsKeyChanges,
        /// A purge attestation counts only in its round.
        PurgeRounds,
        /// The cluster records whether it uses backups.
        BackupRule,
        /// Data expires only by a confirmed time.
        ConfirmedTime,
    }
    8 {
        /// A holder that is away during a re-key gets a deferred share.
        DeferredShares,
        /// A node's removal is recorded when it starts.
        RecordedRemovals,
        /// Keys and tokens can be revoked, and a breach can name a key.
        Revocations,
    }
    // No release ends at the versions 9 to 15, so they are one. A restore of 0.2.0 can write this number.
    15 {
        /// A suspended node stays a holder, with a deferred share.
        SuspendedHolders,
        /// The share keys of the current root can be recorded afterwards.
        FirstShareKeys,
        /// No hold is placed on a key that an expanding erasure may reach.
        HoldsAwaitFences,
        /// A second requester joins a person's erasure.
        JoinedErasures,
        /// The replica table, with moves, splits and spread restores.
        ReplicaTable,
    }
    16 {
        /// A person gets no key if the conversation for which it is created gets none.
        PairedKeyCreation,
    }
    17 {
        /// A drain is rejected if it leaves fewer nodes than replicas.
        CheckedDrains,
        /// No request for an erasure is dropped or delayed by another, and a fenced person can still decide.
        WaitingErasures,
        /// A data group without a quorum can be recovered, and backed up from one replica.
        GroupRecovery,
        /// The access ledger records its gaps.
        LedgerGaps,
        /// Audit events are stored, and anchored in the transparency log.
        AuditEvents,
    }
    18 {
        /// An operator can name the leaders' site, and a manual transfer of leadership holds.
        LeaderChoice,
        /// A job can be stored while its tenant is fenced.
        JobsUnderFence,
        /// The control group stores copies of vaults whose keys are in a key server or a token.
        VaultCopies,
        /// Erasures beyond a tenant's budget get a hold.
        ErasureBrake,
        /// The control group journals changes of visibility, a purge lists its conversations as changed, and positions
        /// say whether their holder has placeholders.
        CompleteChanges,
    }
    19 {
        /// A person counts once in an hour against their tenant's budget.
        ChargesByPerson,
        /// A position names its cluster.
        NamedPositions,
        /// A new tenant's references are compared in their canonical form.
        CanonicalReferences,
        /// A deferred erasure has a row.
        Deferrals,
        /// Decisions are counted, and archived at the backup destination.
        Archive,
    }
}

impl Capability {
    /// Returns whether a cluster version has it. There is no version before genesis.
    pub(crate) fn is_in(self, version: Option<u32>) -> bool {
        version >= Some(self.version())
    }

    /// Returns whether the cluster has it, given the control group's state.
    pub(crate) fn is_enabled(self, control: &dyn StateView) -> Result<bool, Fault> {
        Ok(self.is_in(cluster_version(control)?))
    }
}
