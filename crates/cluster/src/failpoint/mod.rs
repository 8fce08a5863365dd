//! Failpoints: steps in the processing of a message, an erasure, a move or a split at which a test kills or stops a
//! node. They require the `failpoints` feature, which no distributed build enables. Without it, they compile to nothing.

#[cfg(feature = "failpoints")]
mod armed;

#[cfg(feature = "failpoints")]
pub use armed::{arm_from, simulate};

macro_rules! steps {
    ($($(#[$doc:meta])* $name:ident $word:literal;)*) => {
        /// A failpoint. The step that it names has just completed, and nothing after it has run.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Failpoint {
            $($(#[$doc])* $name,)*
        }

        impl Failpoint {
            /// All failpoints.
            pub const ALL: &[Failpoint] = &[$(Failpoint::$name),*];

            /// The name that tests use.
            pub fn name(self) -> &'static str {
                match self {
                    $(Failpoint::$name => $word,)*
                }
            }
        }
    };
}

steps! {
    /// A message is encrypted and submitted to the Raft log.
    AppendEncrypted "append-sealed";
    /// A change has been checked against the legal holds, but not yet submitted.
    HoldsChecked "holds-checked";
    /// The start of the leader's re-key attempt is in the Raft log.
    EpochStarted "epoch-started";
    /// The attempt's first pages are in the Raft log.
    ChunkProposed "chunk-proposed";
    /// A share of the new root has arrived but is not yet in the vault.
    ShareArrived "share-arrived";
    /// The share is synced to the vault but not yet acknowledged.
    ShareStored "share-kept";
    /// The list of share holders is in the Raft log.
    SharesProposed "shares-proposed";
    /// This node has verified the attempt but not yet reported that.
    Verified "verified";
    /// The switch is submitted and may or may not be committed.
    SwitchProposed "switch-proposed";
    /// The switch is applied; nothing of the old root is destroyed.
    SwitchApplied "switch-applied";
    /// The old root is wiped from memory, but its share is still in the vault.
    RootWiped "root-wiped";
    /// The share is destroyed in the vault too, but this is not yet attested.
    ShareDestroyed "share-destroyed";
    /// The attestation is in the Raft log.
    Attested "attested";
    /// The balancer has put a move into the replica table.
    MoveStarted "move-started";
    /// This node has started an empty replica.
    ReplicaStarted "replica-started";
    /// A data group's leader has added a learner.
    LearnerAdded "learner-added";
    /// It has made the learner a voter.
    LearnerPromoted "learner-promoted";
    /// It has removed a member.
    MemberRemoved "member-removed";
    /// It has reported the end of the move.
    MoveEnded "move-ended";
    /// This node has deleted a replica, but not yet reported that.
    ReplicaDeleted "replica-deleted";
    /// A split is in the replica table.
    SplitStarted "split-started";
    /// The parent's leader has frozen it.
    ParentFrozen "parent-frozen";
    /// This node has copied the parent's state, but not yet started the child.
    ChildCopied "child-copied";
    /// The parent's leader has resumed it, but not yet reported that.
    ParentResumed "parent-resumed";
    /// It has reported that.
    SplitEnded "split-ended";
    /// A group's leader has trimmed some rows.
    RowsTrimmed "rows-trimmed";
}

impl Failpoint {
    /// Returns whether this is a step of moving a replica or of splitting a group.
    pub fn is_of_move(self) -> bool {
        self >= Self::MoveStarted
    }

    /// Returns whether this is a step of splitting a group.
    pub fn is_of_split(self) -> bool {
        self >= Self::SplitStarted
    }

    /// Returns whether only the control group's leader reaches this step.
    pub fn is_leader_only(self) -> bool {
        matches!(
            self,
            Self::EpochStarted | Self::ChunkProposed | Self::SharesProposed | Self::SwitchProposed
        )
    }
}

/// Marks a step as reached. Compiles to nothing without the feature. It has one definition for both builds, because
/// tests and lints compile only the one with the feature.
#[inline(always)]
pub fn reached(_step: Failpoint) {
    #[cfg(feature = "failpoints")]
    armed::reached(_step);
}

#[cfg(feature = "failpoints")]
pub(crate) use armed::{clock_error_ms, days_ahead};

/// Returns the milliseconds by which a test made the wall clock wrong: always 0 without the feature.
#[cfg(not(feature = "failpoints"))]
#[inline(always)]
pub(crate) const fn clock_error_ms() -> i64 {
    0
}

/// Returns the days that a test let pass: always 0 without the feature.
#[cfg(not(feature = "failpoints"))]
#[inline(always)]
pub(crate) const fn days_ahead() -> u32 {
    0
}

/// Marks a step as reached if `condition` holds. The condition is evaluated only with the feature.
#[inline(always)]
pub fn reached_if(step: Failpoint, condition: impl FnOnce() -> bool) {
    if cfg!(feature = "failpoints") && condition() {
        reached(step);
    }
}
