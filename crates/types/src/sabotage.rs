//! Injected bugs, which prove that a search for violations would detect them.
//!
//! Each names a guarantee and the one place where it can be broken. Without the feature `sabotage`, which no
//! node build enables, [`is`] is false at compile time and the bugs are compiled out.

/// An injected bug that breaks one guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sabotage {
    /// A leader answers a proposal before it is committed.
    AckBeforeCommit,
    /// A read of a data group is served from local state, without contacting a leader.
    StaleRead,
    /// A stale read of the control group, which determines which keys may still be used.
    SkipControlBarrier,
    /// A live message is delivered after a control barrier that started before the message was submitted.
    PreviousBarrier,
    /// A key lease is granted or retained without a quorum check.
    LeaseWithoutRound,
    /// A fence's effects run only when its entry is applied, and never for a fence that is already in the
    /// state after a restart or a snapshot.
    EffectOnEntry,
    /// A holder reports that it stored its share of a new root key, but does not store it.
    UnstoredShareCounts,
    /// A re-key shares the new root only among the holders that respond.
    AbsentHolderLeftOut,
    /// Keys count as destroyed after a single holder's attestation.
    DestroyedEarly,
    /// A node attests the destruction of its share before destroying it.
    AttestBeforeDestroy,
    /// The root key of an aborted re-key attempt takes effect.
    StaleSwitch,
    /// The policy check ignores that a consent was withdrawn.
    IgnoredWithdrawal,
    /// The keys of a cancelled erasure are not reported as changed.
    UnreportedCancellation,
    /// A node keeps a subject's cached status after it has changed, for example by a restriction.
    StaleStatus,
    /// An erasure fences a key that a legal hold has pinned.
    IgnoredPin,
    /// Closing the case of an erased visitor leaves the linked person blocked.
    UnsettledCase,
    /// A linked visitor whose erasure is cancelled misses the decisions that were made meanwhile.
    MissedDecisions,
    /// The keys of a reused name stay apart when its erasure is cancelled.
    SeparateKeys,
    /// A repeated start records its consents again.
    RepeatedConsent,
    /// The clearance lets a restricted person's data expire.
    IgnoredRestriction,
    /// A node that gets a group back votes as if it had never had it.
    ForgottenReplica,
    /// Purge attestations stay valid when a replica moves: neither the move nor the compactions after it start a round.
    MoveWithoutRound,
    /// A node's purge counts while it has the copy of a group that moved away.
    SettledWhileDeleting,
    /// A node attests a purge although a replica that it received has not purged its state.
    SettledBeforePurge,
    /// A read may go to a replica that is behind the one that the node read before.
    OlderReplica,
    /// A group accepts writes for the shards that it has given up.
    WriteToFormerGroup,
    /// The search index keeps the hashes of words whose keys are erased.
    KeptInSearchIndex,
    /// The search index misses the edit of an older message.
    StaleSearchIndex,
    /// The response to a heartbeat counts only if it arrives within one heartbeat interval.
    ShortHeartbeatTimeout,
    /// A node that gave up a group takes it back as soon as its links recover.
    RestlessLeader,
    /// The restriction of a person whose erasure is waiting keeps none of their data.
    WaitingCountsAsGone,
    /// A completion counts as the person's own decision, so their restriction keeps nothing from it.
    CompletionAsWithdrawal,
    /// A purpose key that something keeps also keeps the messages under it that nothing protects.
    KeptKeyKeepsAll,
    /// A new person's conversation is stored under the rules that the node had before it created their keys.
    UnconfirmedRules,
    /// A new person's status is committed before the evidence of their consent.
    StatusBeforeEvidence,
}

/// Whether `fault` is selected. Always false without the feature.
#[cfg(not(feature = "sabotage"))]
#[inline(always)]
pub const fn is(_fault: Sabotage) -> bool {
    false
}

#[cfg(feature = "sabotage")]
pub use selected::{is, select};

#[cfg(feature = "sabotage")]
mod selected {
    use std::cell::Cell;

    use super::Sabotage;

    thread_local! {
        static SELECTED: Cell<Option<Sabotage>> = const { Cell::new(None) };
    }

    /// Selects the bug to inject on this thread, or none.
    pub fn select(fault: Option<Sabotage>) {
        SELECTED.set(fault);
    }

    /// Whether `fault` is selected on this thread.
    pub fn is(fault: Sabotage) -> bool {
        SELECTED.get() == Some(fault)
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn at_most_one_bug_is_selected_and_none_by_default() {
            assert!(!is(Sabotage::StaleRead));
            select(Some(Sabotage::StaleRead));
            assert!(is(Sabotage::StaleRead) && !is(Sabotage::EffectOnEntry));
            select(None);
            assert!(!is(Sabotage::StaleRead));
        }
    }
}
