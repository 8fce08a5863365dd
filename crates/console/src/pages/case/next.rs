//! What a case still needs, and so what its page shows first.

use eunoe_client::types::{CaseKind, CaseStepKind};

use super::state::State;

/// What a kind of request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Work {
    Copy,
    Rectification,
    Erasure,
    Restriction,
}

impl Work {
    /// `None` for a request that closing it decides.
    pub(super) fn of(kind: CaseKind) -> Option<Self> {
        match kind {
            CaseKind::Access | CaseKind::Portability => Some(Self::Copy),
            CaseKind::Rectification => Some(Self::Rectification),
            CaseKind::Erasure => Some(Self::Erasure),
            CaseKind::Restriction => Some(Self::Restriction),
            CaseKind::Objection | CaseKind::Review | CaseKind::Unspecified => None,
        }
    }

    /// Says that it is not done.
    pub(super) fn warning(self) -> &'static str {
        match self {
            Self::Copy => {
                "No copy has been made for this case. Download the answer first, because a closed case permits no export."
            }
            Self::Rectification => "Nothing has been corrected for this case. Closing it corrects nothing.",
            Self::Erasure => "Nothing has been erased for this case. Closing it erases nothing.",
            Self::Restriction => "The person is not restricted. Closing this case restricts nothing.",
        }
    }
}

/// A step of a case, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    ConfirmIdentity,
    Work(Work),
    Close,
    SendAnswer,
}

impl State {
    /// Returns what the person has asked for, if it is possible and was not done.
    pub(super) fn undone_work(&self) -> Option<Work> {
        let is_open = self.case.close_time.is_none();
        Work::of(self.case.kind()).filter(|work| is_open && self.has_data() && !self.has_done(*work))
    }

    fn has_done(&self, work: Work) -> bool {
        match work {
            // The person's own export has no notes.
            Work::Copy => {
                let mut steps = self.steps.iter();
                steps.any(|it| it.kind() == CaseStepKind::Exported && it.role != "subject")
            }
            Work::Rectification => self.has(CaseStepKind::Rectified),
            Work::Erasure => self.has_erasure_in_effect(),
            Work::Restriction => {
                let status = self.person.as_ref().and_then(|person| person.status.as_ref());
                status.is_some_and(|status| status.restriction.is_some())
            }
        }
    }

    pub(super) fn next_step(&self) -> Step {
        if self.case.close_time.is_some() {
            Step::SendAnswer
        } else if self.person.is_some() && !self.is_confirmed() {
            Step::ConfirmIdentity
        } else {
            self.undone_work().map_or(Step::Close, Step::Work)
        }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::{Case, CaseStep, DescribeSubjectResponse};

    use super::*;

    fn state(kind: CaseKind, steps: &[CaseStepKind]) -> State {
        let step = |kind: &CaseStepKind| CaseStep {
            kind: (*kind).into(),
            ..CaseStep::default()
        };
        State {
            case: Case {
                kind: kind.into(),
                ..Case::default()
            },
            steps: steps.iter().map(step).collect(),
            person: Some(DescribeSubjectResponse {
                has_data: true,
                ..Default::default()
            }),
        }
    }

    #[test]
    fn a_case_is_closed_only_after_its_own_work() {
        use CaseStepKind as K;
        for (kind, work, done) in [
            (CaseKind::Access, Work::Copy, K::Exported),
            (CaseKind::Portability, Work::Copy, K::Exported),
            (CaseKind::Rectification, Work::Rectification, K::Rectified),
            (CaseKind::Erasure, Work::Erasure, K::ErasureRequested),
        ] {
            assert_eq!(state(kind, &[]).next_step(), Step::ConfirmIdentity);
            let other = state(kind, &[K::IdentityConfirmed, K::Restricted, K::LinkCreated]);
            assert_eq!(other.next_step(), Step::Work(work));
            assert_eq!(
                state(kind, &[K::IdentityConfirmed, done]).next_step(),
                Step::Close
            );
        }
    }

    #[test]
    fn work_that_was_taken_back_is_undone() {
        use CaseStepKind as K;
        let cancelled = state(CaseKind::Erasure, &[K::ErasureRequested, K::ErasureCancelled]);
        assert_eq!(cancelled.undone_work(), Some(Work::Erasure));
        let lifted = state(CaseKind::Restriction, &[K::Restricted]);
        assert_eq!(lifted.undone_work(), Some(Work::Restriction));
    }
}
