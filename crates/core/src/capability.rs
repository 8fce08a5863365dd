//! What a cluster can do at each cluster version. Each release has one version
//! (docs/reference/storage-format.md#changing-a-stored-format).

use eunoe_types::Fault;

use crate::StateView;
use crate::control::cluster_version;

/// The latest cluster version that this release supports.
pub const CLUSTER_VERSION: u32 = 18;

macro_rules! capabilities {
    ($($version:literal { $($(#[$doc:meta])* $name:ident,)* })*) => {
        /// A format or a rule that a cluster uses only after every node supports it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Capability {
            $($($(#[$doc])* $name,)*)*
        }

        impl Capability {
            /// The first cluster version that has it.
            pub const fn version(self) -> u32 {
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
        /// A node that receives part of the root signs for it with its key from the transparency log.
        SignedRootRequests,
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
        /// Every node waits a second before it acknowledges a fence.
        FenceSpread,
    }
    5 {
        /// An erasure cannot be cancelled while a later erasure of the same name is in effect.
        SupersededErasures,
        /// An export of the key trees counts only if it is of the current epoch.
        CurrentExports,
    }
    6 {
        /// The page token for messages records what was in effect before the first page.
        PageTokenState,
    }
    7 {
        /// Records and legal holds, on which policies and rights are built.
        Records,
        /// Private notes, assignment and the index of conversations by activity.
        Desk,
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
        /// A node reports which peers it can call.
        Reachability,
    }
    8 {
        /// A holder that is away during a re-key gets a deferred share.
        DeferredShares,
        /// A node's removal is recorded when it starts.
        RecordedRemovals,
        /// Keys and tokens can be revoked, and a breach can name a key.
        Revocations,
        /// The access ledger counts changes.
        LedgerChanges,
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
        /// A conversation that is created without a visitor has its own key as principal.
        OwnPrincipal,
        /// Removals, redactions and rectifications are recorded for a restore.
        Journal,
        /// Labels and fields have a purpose.
        DetailPurposes,
        /// A case has a time zone, a record of its reviewer, and steps.
        CaseDetails,
        /// A deferred erasure records its requester and the end of its restriction.
        DeferralDetails,
        /// A policy has expiry, masking, token rules and identifying attributes, and its changes pause consents.
        PolicyOptions,
        /// Nodes open links to each other.
        Links,
        /// The control group stores the tenants' names.
        TenantNames,
        /// Lookups of people, privacy links, and erasures for a case.
        SubjectRequests,
        /// The replica table, with moves, splits and spread restores.
        ReplicaTable,
    }
    16 {
        /// Several messages are appended together, all or none.
        AtomicAppends,
        /// A conversation's title can be replaced.
        TitleChanges,
        /// A person's conversations can be listed by their last activity.
        ActivityOrder,
        /// A change can name its conversation's version, and an append its predecessor's ciphertext.
        ConditionalWrites,
        /// A person gets no key if the conversation for which it is created gets none.
        PairedKeyCreation,
    }
    17 {
        /// Tenants' usage is measured and stored, and they can have a quota.
        Usage,
        /// A drain is rejected if it leaves fewer nodes than replicas.
        CheckedDrains,
        /// A learner of the control group can take over a vote, and the former voter stays a member.
        VoterSwaps,
        /// A status has its reference and the starts that consented, and a privacy link has its case.
        PersonDetails,
        /// No request for an erasure is dropped or delayed by another, and a fenced person can still decide.
        WaitingErasures,
        /// A changed title has a purpose, and the journal has the losses of titles, labels, fields and attributes.
        ValueJournal,
        /// A breach keeps the highest figures that were reported.
        BreachTotals,
        /// A replica names the candidates of a search, and a lookup's page token can have a conversation's activity.
        SearchIndex,
        /// Scheduled backup sets share their files, and replicas upload only the new ones.
        ScheduledBackups,
        /// A data group without a quorum can be recovered, and backed up from one replica.
        GroupRecovery,
        /// The access ledger records its gaps.
        LedgerGaps,
        /// Audit events are stored, and anchored in the transparency log.
        AuditEvents,
        /// A case has a file number.
        FileNumbers,
        /// The erasure of a purpose key has a note that marks it as such.
        PurposeErasures,
        /// A message can be a reply to another one, or an annotation of it.
        Parents,
    }
    18 {
        /// An operator can name the leaders' site, and a manual transfer of leadership holds.
        LeaderChoice,
        /// A conversation can be marked as having lost its reference.
        FormerReferences,
        /// A job can be stored while its tenant is fenced.
        JobsUnderFence,
        /// The control group stores copies of vaults whose keys are in a key server or a token.
        VaultCopies,
        /// Erasures beyond a tenant's budget get a hold.
        ErasureBrake,
        /// The control group journals changes of visibility, a purge lists its conversations as changed, and positions
        /// say whether their holder has placeholders.
        CompleteChanges,
        /// Data groups journal messages instead of rewriting the activity index for each.
        MessageJournal,
        /// The rows of erased conversations are deleted.
        RowDeletion,
        /// The manifest of key trees identifies the start of their epoch.
        EpochStarts,
        /// The head of a new conversation keeps the ids of its first messages.
        ShortIds,
        /// A policy can let people edit and redact their own messages.
        OwnChanges,
        /// Audit events have their second version, with the issuer, the people and the values.
        DetailedEvents,
        /// Tokens can be revoked in one tenant.
        TenantRevocations,
        /// A decision can be marked as imported.
        ImportedConsents,
        /// A tenant can move to another cluster, and arrive from one.
        TenantMoves,
    }
}

impl Capability {
    /// Returns whether a cluster version has it. There is no version before genesis.
    pub fn is_in(self, version: Option<u32>) -> bool {
        version >= Some(self.version())
    }

    /// Returns whether the cluster has it, given the control group's state.
    pub fn is_enabled(self, control: &dyn StateView) -> Result<bool, Fault> {
        Ok(self.is_in(cluster_version(control)?))
    }
}
