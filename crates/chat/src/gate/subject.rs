//! Resolves the person that a call names.

use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, RecordName};
use eunoe_keyring::Tenant;
use eunoe_proto::policy::{ProcessingPolicy, Purpose};
use eunoe_proto::record::Settings;
use eunoe_types::{Kid, TenantId, limits};

use super::PolicyGate;
use super::growth::Growth;
use super::permit::{Refusal, Rules};
use crate::call::random_id;
use crate::storage::reach::{PersonKeys, Reach};
use crate::wire::bounded;

/// Maximum bytes of a note, reason or other free text.
pub const TEXT_BYTES_MAX: usize = 4 * 1024;
/// Bytes of the id of a case, a breach or another record that a call creates.
pub const ID_BYTES: usize = 16;

/// A person. It holds no key, so a call may keep it while it waits for a quorum.
#[derive(Clone)]
pub struct Subject {
    /// The tenant's name.
    pub tenant_id: TenantId,
    /// The tenant's key.
    pub tenant: Kid,
    /// The reference, spelled as it is stored.
    pub reference: String,
    /// The keys under the reference.
    named: PersonKeys,
}

impl Subject {
    /// A person who is known only by a key in use.
    pub fn of_key(tenant_id: &TenantId, tenant: Kid, kid: Kid) -> Self {
        let mut named = PersonKeys::default();
        named.add(kid);
        Self {
            tenant_id: tenant_id.clone(),
            tenant,
            reference: String::new(),
            named,
        }
    }

    /// The key for new data, unless nothing is stored about the person.
    pub fn current_key(&self) -> Option<Kid> {
        self.named.current()
    }

    /// Like [`current_key`](Self::current_key), but fails without one.
    pub fn kid(&self) -> ApiResult<Kid> {
        self.current_key()
            .ok_or_else(|| ApiError::not_found("subject", "no such subject"))
    }

    /// The name of one of the person's records.
    pub fn record(&self, collection: Collection, id: impl Into<Vec<u8>>) -> ApiResult<RecordName> {
        Ok(RecordName::new(collection, self.kid()?, id))
    }
}

/// Returns what identifies a person's key to a caller. It is a keyed hash, because the key's id outlives an erasure.
pub fn generation(tenant: &Tenant, person: Kid) -> [u8; 16] {
    // Request ids use the same key, and are text, which never starts with this byte.
    let name = [&b"\xffgeneration"[..], &tenant.lasting_id(person)].concat();
    tenant.lasting_lookup().message_id(&name).0
}

impl PolicyGate {
    /// Starts a call about a person, who may have no key yet.
    pub async fn subject(&self, tenant_id: &TenantId, field: &str, reference: &str) -> ApiResult<Subject> {
        self.context.start_call(tenant_id).await?;
        self.named_subject(tenant_id, field, reference).await
    }

    /// Like [`subject`](Self::subject), in a call that has started. Under a fenced tenant, all their keys are waiting.
    pub async fn named_subject(
        &self,
        tenant_id: &TenantId,
        field: &str,
        reference: &str,
    ) -> ApiResult<Subject> {
        bounded(field, reference, 1, limits::REFERENCE_BYTES_MAX)?;
        let tenant = self.context.known_tenant(tenant_id).await?;
        let kid = tenant.key().kid();
        let rules = self.rules_despite_fence(kid)?;
        let named = self.resolve_by(&rules, &tenant, reference, Reach::Named)?;
        let mut reference = reference.to_owned();
        self.respell(&tenant, &rules, field, &mut reference)?;
        Ok(Subject {
            tenant_id: tenant_id.clone(),
            tenant: kid,
            reference,
            named,
        })
    }

    /// Returns a tenant's rules, with the settings that a cancellation of its erasure would bring back.
    fn rules_despite_fence(&self, tenant: Kid) -> ApiResult<Arc<Rules>> {
        let rules = self.rules(tenant)?;
        if !self.context.keys.is_fenced(&tenant) {
            return Ok(rules);
        }
        let name = RecordName::new(Collection::Settings, tenant, []);
        let stored = self.context.records().get_despite_fence::<Settings>(&name)?;
        let mut settings = stored.map(|it| it.value).unwrap_or_default();
        settings.reference_rule = settings.reference_rule.max(rules.settings.reference_rule);
        Ok(Arc::new(Rules { settings, ..*rules }))
    }

    /// Returns a person's keys within a reach, the current one first.
    pub fn keys(&self, subject: &Subject, reach: Reach) -> ApiResult<PersonKeys> {
        Ok(match reach {
            Reach::Named => subject.named.clone(),
            Reach::Owned | Reach::Linked => reach.of(&self.context.groups, &subject.named.all())?,
        })
    }

    /// Like [`subject`](Self::subject), for a person about whom something must be stored.
    pub async fn known_subject(&self, tenant: &TenantId, reference: &str) -> ApiResult<Subject> {
        let subject = self.subject(tenant, "subject", reference).await?;
        subject.kid()?;
        Ok(subject)
    }

    /// Creates a person's key if they have none.
    pub async fn ensure_key(&self, subject: &mut Subject) -> ApiResult<()> {
        if subject.current_key().is_none() {
            let tenant = self.context.known_tenant(&subject.tenant_id).await?;
            subject
                .named
                .add(self.current_or_new_key(&tenant, &subject.reference).await?);
        }
        Ok(())
    }

    /// Like [`ensure_key`](Self::ensure_key), for a call that adds data by the tenant's choice.
    pub async fn admit_key(&self, subject: &mut Subject) -> ApiResult<()> {
        if subject.current_key().is_none() {
            self.admit(subject.tenant, Growth::Anywhere(0))?;
        }
        self.ensure_key(subject).await
    }

    /// Returns a tenant's policy, which it must have.
    pub fn policy_of(&self, tenant: Kid) -> ApiResult<ProcessingPolicy> {
        let policy = self.rules(tenant)?.settings.policy.clone();
        policy.ok_or_else(|| ApiError::precondition("NO_POLICY", "the tenant has no processing policy"))
    }

    /// Returns a purpose of the tenant's policy.
    pub fn declared(&self, tenant: Kid, name: &str) -> ApiResult<Purpose> {
        bounded("purpose", name, 1, limits::PURPOSE_BYTES_MAX)?;
        let declared = self.rules(tenant)?.purpose(name).cloned();
        Ok(declared.ok_or(Refusal::PurposeUndeclared)?)
    }

    /// Like [`declared`](Self::declared), for a call that ends a purpose. Its data may still be stored after the
    /// policy has dropped it.
    pub fn declared_or_removed(&self, tenant: Kid, name: &str) -> ApiResult<Purpose> {
        bounded("purpose", name, 1, limits::PURPOSE_BYTES_MAX)?;
        let rules = self.rules_despite_fence(tenant)?;
        let known = rules.removed_purpose(name).or_else(|| rules.purpose(name));
        Ok(known.cloned().ok_or(Refusal::PurposeUndeclared)?)
    }

    /// Returns the id of what a request creates. The same request id yields the same id.
    pub async fn id_for(
        &self,
        tenant: &TenantId,
        kind: Collection,
        request_id: &str,
    ) -> ApiResult<[u8; ID_BYTES]> {
        bounded("request_id", request_id, 0, limits::REFERENCE_BYTES_MAX)?;
        if request_id.is_empty() {
            return random_id();
        }
        // The request ids of erasures use the same key, and are text, which never starts with this byte.
        let name = [&[0xff, kind as u8], request_id.as_bytes()].concat();
        Ok(self
            .context
            .known_tenant(tenant)
            .await?
            .lookup()
            .message_id(&name)
            .0)
    }
}
