//! The policy check: whether a person's data may be processed for a purpose
//! (docs/design/rights.md#the-policy-check). It is pure.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::policy::{LegalBasis, Purpose};
use eunoe_proto::record::{PurposeStatus, Settings, Status};
use eunoe_proto::rights::{PurposeDecision, PurposeState};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{KeyRefs, Kid, TimeMs};

use crate::call::moves::tenant_moving;
use crate::storage::keeping::Removal;

/// A tenant's rules.
#[derive(Default)]
pub struct Rules {
    /// Its policy and reference rule.
    pub settings: Settings,
    /// The control group's index of the last change of the settings.
    pub settings_index: u64,
    /// The bytes that its quota leaves, as far as the nodes have reported their writes. `None` without a quota.
    pub(crate) quota_left: Option<u64>,
    /// Whether this node requires a policy, and the tenant has none.
    pub lacks_policy: bool,
    /// Whether it has or needs a policy, or any of its subjects has a status. Otherwise everything is permitted.
    pub is_active: bool,
    /// Set while a restore is unconfirmed: the time of the last change that it kept.
    pub unconfirmed_since: Option<TimeMs>,
    /// Whether it is moving from or to this cluster.
    pub is_moving: bool,
}

impl Rules {
    /// Returns why nothing of the tenant may be processed or removed for now, if that is so.
    pub fn pause(&self) -> Option<Refusal> {
        match self.is_moving {
            true => Some(Refusal::Moving),
            false => self.unconfirmed_since.map(|_| Refusal::RestoreUnconfirmed),
        }
    }

    /// Whether they permit the same as others of their tenant. The quota does not count, because it lags anyway.
    pub(crate) fn is_same_version(&self, other: &Self) -> bool {
        self.settings_index == other.settings_index
            && self.is_active == other.is_active
            && self.unconfirmed_since == other.unconfirmed_since
            && self.is_moving == other.is_moving
    }
}

/// How content concerns a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Involvement {
    /// The person is the principal or an author who owns it.
    Owner,
    /// It is only about the person.
    Mentioned,
    /// It is their annotation as an agent or a bot. Their restriction counts, but no decision about their own purposes.
    Staff,
}

/// Why processing is not permitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The tenant is moving. The source would miss later decisions, and the target lacks some.
    Moving,
    /// A restore may have lost withdrawals or restrictions.
    RestoreUnconfirmed,
    /// The node requires a policy, and the tenant has none.
    PolicyRequired,
    /// The person is restricted.
    Restricted,
    /// The policy does not have the purpose.
    PurposeUndeclared,
    /// The purpose was withdrawn, objected to or completed.
    PurposeEnded,
    /// The purpose needs the person's consent.
    ConsentRequired,
}

impl Refusal {
    /// All refusals.
    pub(crate) const ALL: [Self; 7] = [
        Self::Moving,
        Self::PolicyRequired,
        Self::RestoreUnconfirmed,
        Self::Restricted,
        Self::PurposeUndeclared,
        Self::PurposeEnded,
        Self::ConsentRequired,
    ];

    /// Whether an error is a refusal.
    pub fn caused(error: &ApiError) -> bool {
        Self::ALL
            .iter()
            .any(|refusal| ApiError::from(*refusal).reason == error.reason)
    }
}

/// Converts the result of a policy check into whether it passed.
pub fn is_permitted(checked: ApiResult<()>) -> ApiResult<bool> {
    match checked {
        Err(error) if Refusal::caused(&error) => Ok(false),
        checked => checked.map(|()| true),
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Moving => tenant_moving(),
            Refusal::RestoreUnconfirmed => Self::precondition(
                "RESTORE_UNCONFIRMED",
                "the cluster was restored or a group recovered, and the tenant's DPO has not confirmed that",
            ),
            Refusal::PolicyRequired => Self::precondition(
                "POLICY_REQUIRED",
                "the cluster requires a processing policy, and the tenant has none; see `eunoe policy init`",
            ),
            Refusal::Restricted => {
                Self::precondition("RESTRICTED", "processing of a person's data is restricted")
            }
            Refusal::PurposeUndeclared => Self {
                field: Some("purpose".into()),
                ..Self::precondition(
                    "PURPOSE_UNDECLARED",
                    "the tenant's policy does not declare the purpose",
                )
            },
            Refusal::PurposeEnded => Self::precondition(
                "PURPOSE_ENDED",
                "the purpose has ended for a person by withdrawal, objection or completion",
            ),
            Refusal::ConsentRequired => Self::precondition(
                "CONSENT_REQUIRED",
                "the purpose is based on consent, and the person has not given it",
            ),
        }
    }
}

impl Rules {
    /// Returns a declared purpose.
    pub fn purpose(&self, name: &str) -> Option<&Purpose> {
        let policy = self.settings.policy.as_ref()?;
        policy.purposes.iter().find(|purpose| purpose.name == name)
    }

    /// Returns the name and basis of a purpose that an earlier policy declared, and the current one does not.
    pub(crate) fn removed_purpose(&self, name: &str) -> Option<&Purpose> {
        self.settings
            .removed_purposes
            .iter()
            .find(|purpose| purpose.name == name)
    }

    /// Whether a purpose's last decision is a paused consent.
    pub(crate) fn is_paused(&self, entry: &PurposeStatus) -> bool {
        entry
            .decision
            .as_ref()
            .is_some_and(|it| is_paused(&self.settings, it))
    }

    /// Decides whether a person's data may be processed for a purpose. A person without a status has none.
    pub(crate) fn permit(
        &self,
        status: Option<&Status>,
        name: &str,
        involvement: Involvement,
    ) -> Result<(), Refusal> {
        if let Some(refusal) = self.pause() {
            return Err(refusal);
        }
        if self.lacks_policy {
            return Err(Refusal::PolicyRequired);
        }
        let purpose = self.purpose(name);
        if is_restricted(status) && !purpose.is_some_and(|purpose| purpose.restriction_exception) {
            return Err(Refusal::Restricted);
        }
        if purpose.is_none() && self.settings.policy.is_some() {
            return Err(Refusal::PurposeUndeclared);
        }
        if involvement == Involvement::Staff {
            return Ok(());
        }
        let decision = entry(status, name).and_then(|entry| entry.decision.as_ref());
        let state = decision.map(PurposeDecision::state);
        if sabotage::is(Sabotage::IgnoredWithdrawal) && state == Some(PurposeState::Withdrawn) {
            return Ok(());
        }
        if state.is_some_and(blocks) {
            return Err(Refusal::PurposeEnded);
        }
        let needs_consent = involvement == Involvement::Owner && purpose.is_some_and(is_based_on_consent);
        match needs_consent
            && (state != Some(PurposeState::Consented)
                || decision.is_some_and(|it| is_paused(&self.settings, it)))
        {
            true => Err(Refusal::ConsentRequired),
            false => Ok(()),
        }
    }

    /// Returns the kind of removal by a call that replaces a value for a purpose.
    pub fn removal_by_change(&self, name: &str) -> Removal {
        match self.purpose(name).is_some_and(|it| it.restriction_exception) {
            true => Removal::Exempt,
            false => Removal::ByController,
        }
    }

    /// Like [`permit`](Self::permit), for what does not depend on a person.
    pub fn permit_tenant(&self, name: &str) -> Result<(), Refusal> {
        self.permit(None, name, Involvement::Mentioned)
    }
}

/// Whether a purpose's legal basis is consent.
pub fn is_based_on_consent(purpose: &Purpose) -> bool {
    purpose.basis() == LegalBasis::Consent
}

/// Whether a decision is a consent to a notice that is older than a change of its purpose.
pub fn is_paused(settings: &Settings, decision: &PurposeDecision) -> bool {
    let floors = settings
        .consent_floors
        .iter()
        .filter(|floor| floor.purpose == decision.purpose);
    decision.state() == PurposeState::Consented
        && floors
            .flat_map(|floor| &floor.notices)
            .any(|it| it.name == decision.notice && it.version > decision.notice_version)
}

/// Whether a person's data is withheld: they are restricted, or their erasure is deferred. What must be kept is
/// [another question](crate::storage::keeping).
pub fn is_restricted(status: Option<&Status>) -> bool {
    status.is_some_and(|status| status.restriction.is_some() || status.erasure_deferred)
}

/// Whether any of a person's stored data may be withheld.
pub fn withholds_any(status: &Status) -> bool {
    is_restricted(Some(status))
        || status
            .purposes
            .iter()
            .any(|entry| entry.has_ended || blocks(state(entry)))
}

/// Whether the purpose for which data was stored under `refs` has ended for a person. After a new start, only
/// data under the new purpose key is served.
pub fn is_obsolete(status: Option<&Status>, stored_for: &str, refs: &KeyRefs) -> bool {
    entry(status, stored_for).is_some_and(|entry| {
        let has_current_key = current_key(entry).is_some_and(|key| refs.contains(key));
        blocks(state(entry)) || (entry.has_ended && !has_current_key)
    })
}

/// Returns a person's entry for a purpose.
pub fn entry<'a>(status: Option<&'a Status>, purpose: &str) -> Option<&'a PurposeStatus> {
    status?.purposes.iter().find(|entry| purpose_of(entry) == purpose)
}

/// Returns the name of an entry's purpose.
pub fn purpose_of(entry: &PurposeStatus) -> &str {
    entry.decision.as_ref().map_or("", |decision| &decision.purpose)
}

/// Returns the purpose key under which new data is stored, if there is one.
pub fn current_key(entry: &PurposeStatus) -> Option<Kid> {
    Kid::try_from(&entry.key[..]).ok()
}

/// Returns an entry's state.
pub fn state(entry: &PurposeStatus) -> PurposeState {
    entry
        .decision
        .as_ref()
        .map_or(PurposeState::Unspecified, |decision| decision.state())
}

/// Whether a state ends the purpose, so that its data is removed.
pub fn ends(state: PurposeState) -> bool {
    matches!(
        state,
        PurposeState::Withdrawn | PurposeState::ObjectionUpheld | PurposeState::Completed
    )
}

/// Whether a purpose's last end was the person's own decision, and not a completion.
pub fn is_ended_by_person(entry: &PurposeStatus) -> bool {
    match state(entry) {
        PurposeState::Withdrawn | PurposeState::ObjectionUpheld => true,
        PurposeState::Completed => false,
        PurposeState::Unspecified
        | PurposeState::Active
        | PurposeState::Consented
        | PurposeState::Objected => entry.is_ended_by_person,
    }
}

/// Whether a state prevents processing.
pub fn blocks(state: PurposeState) -> bool {
    ends(state) || state == PurposeState::Objected
}

#[cfg(test)]
mod tests {
    use eunoe_proto::policy::ProcessingPolicy;
    use eunoe_proto::rights::Restriction;
    use eunoe_types::{KeyKind, KeyRef};

    use super::Involvement::{Mentioned, Owner};
    use super::*;

    fn rules() -> Rules {
        let purpose = |name: &str, basis: LegalBasis| Purpose {
            name: name.into(),
            basis: basis.into(),
            restriction_exception: name == "claims",
            ..Purpose::default()
        };
        let purposes = vec![
            purpose("support", LegalBasis::Contract),
            purpose("offers", LegalBasis::Consent),
            purpose("claims", LegalBasis::LegitimateInterests),
        ];
        let mut rules = Rules::default();
        rules.settings.policy = Some(ProcessingPolicy {
            purposes,
            ..ProcessingPolicy::default()
        });
        rules
    }

    fn decided(state: PurposeState) -> Status {
        let decision = PurposeDecision {
            purpose: "offers".into(),
            state: state.into(),
            ..PurposeDecision::default()
        };
        let entry = PurposeStatus {
            decision: Some(decision),
            ..PurposeStatus::default()
        };
        Status {
            purposes: vec![entry],
            ..Status::default()
        }
    }

    #[test]
    fn only_an_owner_needs_consent_but_a_withdrawal_binds_all() {
        let rules = rules();
        assert_eq!(rules.permit(None, "offers", Owner), Err(Refusal::ConsentRequired));
        assert_eq!(rules.permit(None, "offers", Mentioned), Ok(()));
        assert_eq!(
            rules.permit(Some(&decided(PurposeState::Consented)), "offers", Owner),
            Ok(())
        );
        let withdrawn = decided(PurposeState::Withdrawn);
        assert_eq!(
            rules.permit(Some(&withdrawn), "offers", Mentioned),
            Err(Refusal::PurposeEnded)
        );
        assert_eq!(rules.permit(Some(&withdrawn), "support", Owner), Ok(()));
    }

    #[test]
    fn the_first_matching_refusal_wins() {
        let mut rules = rules();
        let mut status = Status::default();
        assert_eq!(
            rules.permit(None, "other", Owner),
            Err(Refusal::PurposeUndeclared)
        );
        assert_eq!(Rules::default().permit(None, "other", Owner), Ok(()));
        status.restriction = Some(Restriction::default());
        assert_eq!(
            rules.permit(Some(&status), "other", Owner),
            Err(Refusal::Restricted)
        );
        assert_eq!(rules.permit(Some(&status), "claims", Owner), Ok(()));
        rules.unconfirmed_since = Some(TimeMs(1));
        assert_eq!(
            rules.permit(Some(&status), "claims", Owner),
            Err(Refusal::RestoreUnconfirmed)
        );
    }

    #[test]
    fn a_new_consent_does_not_serve_older_data() {
        let under = |byte| {
            let kind = KeyKind::Subject;
            let kid = Kid([byte; 16]);
            KeyRefs::new([KeyRef {
                kind,
                kid,
                generation: 1,
            }])
            .unwrap()
        };
        let mut status = decided(PurposeState::Consented);
        status.purposes[0].key = vec![2; 16].into();
        assert!(!is_obsolete(Some(&status), "offers", &under(1)));
        status.purposes[0].has_ended = true;
        assert!(is_obsolete(Some(&status), "offers", &under(1)));
        assert!(!is_obsolete(Some(&status), "offers", &under(2)));
    }
}
