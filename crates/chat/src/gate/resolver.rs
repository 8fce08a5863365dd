//! Turns a reference into keys (docs/design/rights.md#who-a-reference-means). It has several if the tenant's rule
//! makes several spellings one person, or if it was reused during an erasure.

#![expect(clippy::disallowed_methods, reason = "no other module may look up a name")]

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_keyring::Tenant;
use eunoe_proto::policy::ReferenceRule;
use eunoe_types::{Kid, limits, reference};

use super::PolicyGate;
use super::permit::Rules;
use crate::storage::content::PartInput;
use crate::storage::reach::{PersonKeys, Reach};

/// Returns the other spellings under which a person may be stored, the one for new people last.
pub(super) fn other_spellings(rules: &Rules, given: &str) -> Vec<String> {
    let mut spellings = match rules.settings.reference_rule() {
        ReferenceRule::Unspecified | ReferenceRule::Exact => return Vec::new(),
        // Nearly every message takes this arm.
        ReferenceRule::Canonical if given.bytes().all(|byte| byte.is_ascii_graphic()) => return Vec::new(),
        ReferenceRule::Canonical => vec![reference::canonical(given)],
        ReferenceRule::CaseFolded => vec![reference::canonical(given), reference::folded(given)],
    };
    spellings.retain(|spelling| spelling != given);
    spellings.dedup();
    spellings
}

impl Rules {
    /// Whether a person with this reference cannot be stored under another.
    pub(crate) fn has_one_spelling(&self, given: &str) -> bool {
        other_spellings(self, given).is_empty()
    }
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

    /// Returns the key under which a person's new data is stored, if they have one. Older data may be under others.
    pub fn current_key(&self, tenant: &Tenant, given: &str) -> ApiResult<Option<Kid>> {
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

    /// Like [`current_key`](Self::current_key), but creates a missing key.
    pub async fn current_or_new_key(&self, tenant: &Tenant, given: &str) -> ApiResult<Kid> {
        let rules = self.rules(tenant.key().kid())?;
        if rules.has_one_spelling(given) {
            return self.context.keys.subject(tenant, given).await;
        }
        let mut stored = given.to_owned();
        self.respell(tenant, &rules, "subject", &mut stored)?;
        self.context.keys.subject(tenant, &stored).await
    }

    /// Returns the keys that a reference reaches, the current one first.
    pub fn resolve(&self, tenant: &Tenant, given: &str, reach: Reach) -> ApiResult<PersonKeys> {
        self.resolve_by(&*self.rules(tenant.key().kid())?, tenant, given, reach)
    }

    /// Like [`resolve`](Self::resolve), under these rules.
    pub(super) fn resolve_by(
        &self,
        rules: &Rules,
        tenant: &Tenant,
        given: &str,
        reach: Reach,
    ) -> ApiResult<PersonKeys> {
        let mut named = self.context.keys.subjects(tenant, given)?;
        for spelling in other_spellings(rules, given) {
            named.extend(self.context.keys.subjects(tenant, &spelling)?);
        }
        Ok(reach.of(&self.context.groups, &named)?)
    }

    /// Returns the keys of the one spelling that an erasure's ticket names, its target first. That is the current key,
    /// or else the last one that was fenced. `given` becomes that spelling.
    pub fn erasure_targets(&self, tenant: &Tenant, given: &mut String) -> ApiResult<Vec<Kid>> {
        let keys = &self.context.keys;
        // A repeated request must find the fenced key of a spelling from before the reference rule.
        if self.current_key(tenant, given)?.is_some() || keys.known_subject(tenant, given)?.is_none() {
            self.respell(tenant, &*self.rules(tenant.key().kid())?, "subject", given)?;
        }
        let target = keys.known_subject(tenant, given)?;
        let mut all = keys.subjects(tenant, given)?;
        all.sort_by_key(|kid| Some(*kid) != target);
        Ok(all)
    }
}
