//! Applies a tenant's reference rule, under which several spellings of a reference are one person.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_custody::Tenant;
use eunoe_proto::policy::ReferenceRule;
use eunoe_types::{Kid, limits, reference};

use super::PolicyGate;
use super::permit::Rules;
use crate::storage::content::PartInput;

/// Returns the other spellings under which a person may be stored, the one for new people last.
fn other_spellings(rules: &Rules, given: &str) -> Vec<String> {
    let mut spellings = match rules.settings.reference_rule() {
        ReferenceRule::Unspecified | ReferenceRule::Exact => return Vec::new(),
        ReferenceRule::Canonical => vec![reference::canonical(given)],
        ReferenceRule::CaseFolded => vec![reference::canonical(given), reference::folded(given)],
    };
    spellings.retain(|spelling| spelling != given);
    spellings.dedup();
    spellings
}

impl PolicyGate {
    /// Replaces a reference with the spelling under which the person is stored, or will be. A person who was
    /// stored before the rule keeps their spelling.
    pub fn respell(&self, tenant: &Tenant, rules: &Rules, field: &str, given: &mut String) -> ApiResult<()> {
        for spelling in other_spellings(rules, given) {
            if self.context.keys.present_subject(tenant, given)?.is_some() {
                return Ok(());
            }
            if !(1..=limits::REFERENCE_BYTES_MAX).contains(&spelling.len()) {
                return Err(ApiError::invalid(
                    field,
                    "must have 1 to 128 bytes in its canonical form",
                ));
            }
            *given = spelling;
        }
        Ok(())
    }

    /// Like [`respell`](Self::respell), for the people whom parts are about.
    pub(crate) fn respell_about(
        &self,
        tenant: &Tenant,
        rules: &Rules,
        parts: &mut [PartInput],
    ) -> ApiResult<()> {
        let mut about = parts.iter_mut().flat_map(|part| &mut part.about);
        about.try_for_each(|subject| self.respell(tenant, rules, "parts.about", subject))
    }

    /// Returns the key under which a person's new data is stored, if they have one.
    pub fn find_subject(&self, tenant: &Tenant, given: &str) -> ApiResult<Option<Kid>> {
        let keys = &self.context.keys;
        if let Some(kid) = keys.present_subject(tenant, given)? {
            return Ok(Some(kid));
        }
        let spellings = other_spellings(&*self.rules(tenant.key().kid())?, given);
        let mut found = spellings
            .iter()
            .map(|spelling| keys.present_subject(tenant, spelling));
        found.find_map(Result::transpose).transpose()
    }

    /// Returns all keys in use under a reference and its other spellings, the one for new data first.
    pub fn all_keys_of(&self, tenant: &Tenant, given: &str) -> ApiResult<Vec<Kid>> {
        let mut kids = self.context.keys.subjects_in_use(tenant, given)?;
        for spelling in other_spellings(&*self.rules(tenant.key().kid())?, given) {
            kids.extend(self.context.keys.subjects_in_use(tenant, &spelling)?);
        }
        Ok(kids)
    }
}
