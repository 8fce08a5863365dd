//! Recognises a consent that no person has just given: the retry of a call, or the call of a page that has loaded
//! again. It must not undo a withdrawal.

use eunoe_chat::call::keyed::lasting;
use eunoe_chat::gate::permit;
use eunoe_chat::messaging::NewConversation;
use eunoe_cluster::api_error::ApiResult;
use eunoe_proto::rights::{PurposeDecision, RecordConsentRequest};
use eunoe_types::TenantId;
use eunoe_types::sabotage::{self, Sabotage};

use super::RightsService;
use super::family::Family;

/// The id of every call that sets `if_undecided`. Such a consent never replaces an earlier decision, not even one
/// that a cancelled erasure brings back.
pub(super) const IF_UNDECIDED: u64 = 0;

/// What shows that a call with a consent is repeated.
#[derive(Clone, Copy, Default)]
pub(super) struct Repeat {
    /// What a status remembers of the call. `None` if it has no id.
    id: Option<u64>,
    /// Whether it is repeated whatever the status remembers.
    is_certain: bool,
}

impl Repeat {
    const IF_UNDECIDED: Self = Self {
        id: Some(IF_UNDECIDED),
        is_certain: true,
    };

    /// Returns the person's decision, if they have one and the call is repeated. Without a decision, the first
    /// attempt has failed.
    pub(super) fn decision_in_force(self, family: &Family, purpose: &str) -> Option<PurposeDecision> {
        let mut known = family
            .members
            .iter()
            .filter_map(|it| it.entry(purpose))
            .flat_map(|it| &it.starts);
        let is_repeated = self.is_certain || known.any(|id| Some(*id) == self.id);
        if !is_repeated || sabotage::is(Sabotage::RepeatedConsent) {
            return None;
        }
        let own = family.first().entry(purpose).and_then(|it| it.decision.as_ref());
        // A consent would also replace the decisions of the linked keys.
        let ended = || family.decisions(purpose).find(|it| permit::ends(it.state()));
        own.or_else(ended).cloned()
    }

    /// Makes the status recognise the call from now on.
    pub(super) fn note(self, family: &mut Family, purpose: &str) {
        if let Some(id) = self.id {
            family.members[0].note_start(purpose, id);
        }
    }
}

fn id_of(hash: &[u8]) -> Option<u64> {
    hash.first_chunk().copied().map(u64::from_be_bytes)
}

impl RightsService {
    /// A start is known by its conversation's name, also after a withdrawal has erased the conversation.
    pub(super) async fn repeat_of_start(
        &self,
        tenant: &TenantId,
        new: &NewConversation,
        if_undecided: bool,
        has_unused_name: bool,
    ) -> ApiResult<Repeat> {
        if if_undecided {
            return Ok(Repeat::IF_UNDECIDED);
        }
        let tenant = self.context.known_tenant(tenant).await?;
        let name = new.name();
        let is_stored = !has_unused_name && self.context.keys.known_conversation(&tenant, &name)?.is_some();
        Ok(Repeat {
            id: id_of(&lasting(&tenant, "start", &[&name])),
            is_certain: is_stored,
        })
    }

    pub(super) async fn repeat_of_consent(
        &self,
        tenant: &TenantId,
        request: &RecordConsentRequest,
    ) -> ApiResult<Repeat> {
        if request.if_undecided {
            return Ok(Repeat::IF_UNDECIDED);
        }
        if request.request_id.is_empty() {
            return Ok(Repeat::default());
        }
        let tenant = self.context.known_tenant(tenant).await?;
        let hash = lasting(&tenant, "consent", &[request.request_id.as_bytes()]);
        Ok(Repeat {
            id: id_of(&hash),
            is_certain: false,
        })
    }
}
