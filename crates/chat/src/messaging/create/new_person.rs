//! Starts the creation for a new person without a barrier (docs/design/round-trips.md#a-new-person).
//!
//! The command that creates the keys takes the barrier's place. `apply` finds out whether the names are really unused, and
//! afterwards this node has the rules that were in force when the call arrived.

use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::Profile;
use eunoe_keyring::NewPerson;
use eunoe_proto::record::Status;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Kid, TenantId};

use super::{Creation, NewConversation};
use crate::gate::permit::Rules;
use crate::messaging::ChatService;

/// A tenant's rules according to a node that has passed no barrier.
pub struct UnconfirmedRules {
    /// The tenant's key.
    pub tenant: Kid,
    rules: Arc<Rules>,
}

impl ChatService {
    /// Returns the rules to check a creation against, if its visitor may be new. Take them before any other check.
    pub async fn rules_for_new_person(
        &self,
        tenant_id: &TenantId,
        new: &NewConversation,
    ) -> ApiResult<Option<UnconfirmedRules>> {
        let is_plain = new.profile == Profile::Support
            && new.origin.is_empty()
            && new.origin_file.is_none()
            && new.visitor_generation.is_none();
        // A node that is cut off may have missed any change, and a refusal would then leave keys behind.
        let is_in_touch = self.context.groups.control().confirmed_leader().is_some();
        let visitor = new.first_visitor().filter(|_| is_plain && is_in_touch);
        let keys = self.context.keys.unsealed()?;
        let Some((visitor, tenant)) = visitor.zip(keys.held_tenant(tenant_id)) else {
            return Ok(None);
        };
        let is_known = keys
            .held_subject(&tenant, &new.participants[visitor].subject)
            .is_some();
        let kid = tenant.key().kid();
        drop((keys, tenant));
        if is_known {
            return Ok(None);
        }
        Ok(Some(UnconfirmedRules {
            tenant: kid,
            rules: self.gate.rules(kid)?,
        }))
    }

    /// Checks a creation and creates its person's keys, with those that `grants` name. Returns `None` instead of any
    /// refusal, and if the rules were outdated. The caller then passes the barrier and checks again.
    pub async fn create_new_person(
        &self,
        tenant_id: &TenantId,
        unconfirmed: UnconfirmedRules,
        new: NewConversation,
        granted: Option<&Status>,
        grants: &[Vec<u8>],
    ) -> ApiResult<Option<Creation>> {
        let Ok(mut creation) = Box::pin(self.check(tenant_id, new, granted, false)).await else {
            return Ok(None);
        };
        let is_new = creation.found.unused.is_some() && creation.tenant == unconfirmed.tenant;
        if !is_new || self.gate.admit(creation.tenant, creation.new.growth()).is_err() {
            return Ok(None);
        }
        let Ok(tenant) = self.same_tenant(tenant_id, creation.tenant) else {
            return Ok(None);
        };
        let names = NewPerson {
            subject: &creation.new.participants[creation.found.first].subject,
            conversation: &creation.name,
            grants,
            unused: creation.found.unused,
        };
        creation.first_keys = match self.context.keys.person_with_conversation(&tenant, names).await {
            // The tenant's name may have a new key.
            Err(error) if error.reason == ApiError::erased().reason => None,
            created => created?,
        };
        let are_confirmed = self
            .gate
            .rules(creation.tenant)?
            .is_same_version(&unconfirmed.rules)
            || sabotage::is(Sabotage::UnconfirmedRules);
        Ok((creation.first_keys.is_some() && are_confirmed).then_some(creation))
    }
}
