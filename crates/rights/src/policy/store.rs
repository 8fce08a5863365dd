//! Stores and returns the versions of a tenant's policy, and its reference rule.

use eunoe_boxed::boxed;
use eunoe_chat::gate::permit::is_paused;
use eunoe_chat::records::{retry_conflicts, unchanged};
use eunoe_chat::wire::{bounded, stored_time, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::clock::TOLERANCE_MS;
use eunoe_core::control;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::policy::{
    Expiry, ListTenantsResponse, Notice, ProcessingPolicy, Purpose, PutProcessingPolicyRequest,
    PutProcessingPolicyResponse, PutReferenceRuleRequest, PutReferenceRuleResponse, Recipient, ReferenceRule,
};
use eunoe_proto::record::Settings;
use eunoe_types::{ErrorCode, Kid, TenantId, TimeMs};

use super::validate::validate;
use super::{PolicyService, floors, former};
use crate::tenant_records::TenantRecords;

/// Maximum versions of a policy.
const VERSIONS_MAX: u32 = 1_000;
/// Maximum bytes of the reason for keeping consents.
const REASON_BYTES_MAX: usize = 1_024;

fn version_name(tenant: Kid, version: u32) -> RecordName {
    RecordName::new(Collection::Policy, tenant, version.to_be_bytes())
}

/// Returns what a person who reads a notice learns, apart from its version.
fn substance<'a>(
    policy: &'a ProcessingPolicy,
    notice: &Notice,
) -> (Notice, Vec<&'a Purpose>, Vec<&'a Recipient>) {
    let purposes: Vec<_> = policy
        .purposes
        .iter()
        .filter(|it| notice.purposes.contains(&it.name))
        .collect();
    let is_named = |recipient: &&Recipient| purposes.iter().any(|it| it.recipients.contains(&recipient.name));
    let recipients = policy.recipients.iter().filter(is_named).collect();
    let notice = Notice {
        version: 0,
        ..notice.clone()
    };
    (notice, purposes, recipients)
}

/// Makes `new` the policy of `settings`, and numbers its notices. Its own version, time and reason stay the previous
/// ones.
fn replace(settings: &mut Settings, mut new: ProcessingPolicy) -> ApiResult<()> {
    let old = settings.policy.take().unwrap_or_default();
    for (at, purpose) in new.purposes.iter().enumerate() {
        let mut earlier = old.purposes.iter().chain(&settings.removed_purposes);
        if earlier.any(|earlier| earlier.name == purpose.name && earlier.basis != purpose.basis) {
            let rule = "must not change; declare a purpose with a new name instead";
            return Err(ApiError::invalid(format!("policy.purposes[{at}].basis"), rule));
        }
    }
    let version_of = |notice: &Notice| {
        let current = old.notices.iter().find(|it| it.name == notice.name);
        let is_same = current.is_some_and(|it| {
            old.controller == new.controller && substance(&old, it) == substance(&new, notice)
        });
        let last = current.or_else(|| settings.removed_notices.iter().find(|it| it.name == notice.name));
        last.map_or(0, |it| it.version) + u32::from(!is_same)
    };
    let versions: Vec<u32> = new.notices.iter().map(version_of).collect();
    new.notices
        .iter_mut()
        .zip(versions)
        .for_each(|(notice, version)| notice.version = version);
    settings
        .removed_purposes
        .extend(old.purposes.into_iter().map(|it| Purpose {
            name: it.name,
            basis: it.basis,
            ..Purpose::default()
        }));
    settings
        .removed_purposes
        .retain(|it| new.purposes.iter().all(|kept| kept.name != it.name));
    settings
        .removed_notices
        .extend(old.notices.into_iter().map(|it| Notice {
            name: it.name,
            version: it.version,
            ..Notice::default()
        }));
    settings
        .removed_notices
        .retain(|it| new.notices.iter().all(|kept| kept.name != it.name));
    new.version = old.version;
    new.put_time = old.put_time;
    new.keep_consents_reason = old.keep_consents_reason;
    settings.policy = Some(new);
    Ok(())
}

impl PolicyService {
    /// Replaces a tenant's policy. It binds every node when this returns.
    #[boxed]
    pub async fn put_processing_policy(
        &self,
        tenant: &TenantId,
        request: PutProcessingPolicyRequest,
    ) -> ApiResult<PutProcessingPolicyResponse> {
        let mut policy = request
            .policy
            .ok_or_else(|| ApiError::invalid("policy", "must be set"))?;
        validate(&policy).map_err(|error| error.within("policy"))?;
        let reason = request.keep_consents_reason.trim();
        bounded(
            "keep_consents_reason",
            reason,
            (!request.keep_consents_reason.is_empty()).into(),
            REASON_BYTES_MAX,
        )?;
        reason.clone_into(&mut policy.keep_consents_reason);
        policy.expiry.take_if(|expiry| *expiry == Expiry::default());
        policy
            .recipients
            .iter_mut()
            .for_each(|recipient| recipient.country.make_ascii_uppercase());
        // Create the tenant if needed: a controller sets its policy before the first write.
        let keys = self.context.tenant(tenant).await?;
        for (at, purpose) in policy
            .purposes
            .iter()
            .enumerate()
            .filter(|(_, it)| !it.retention_class.is_empty())
        {
            let class = self
                .retention
                .retention_class(&keys, &purpose.retention_class)
                .await;
            class.map_err(|error| error.within(&format!("policy.purposes[{at}]")))?;
        }
        drop(keys);
        retry_conflicts(|| self.try_put_policy(tenant, &policy, request.after_version)).await
    }

    async fn try_put_policy(
        &self,
        tenant: &TenantId,
        new: &ProcessingPolicy,
        after: Option<u32>,
    ) -> ApiResult<PutProcessingPolicyResponse> {
        let (tenant, expected, before) = self.read_settings(tenant).await?;
        let mut settings = before.clone();
        replace(&mut settings, new.clone())?;
        if let Some(old) = &before.policy {
            let log_size = self.context.groups.control().with_view(control::event_count)??;
            former::remember(&mut settings, old, log_size)?;
        }
        if new.keep_consents_reason.is_empty() {
            floors::raise(&mut settings, &before);
        } else if settings == before {
            floors::undo(&mut settings);
        }
        let changed = settings != before;
        let mut writes = Vec::new();
        if let (true, Some(policy)) = (changed, &mut settings.policy) {
            if after.is_some_and(|after| after != policy.version) {
                return Err(ApiError {
                    field: Some("after_version".into()),
                    ..ApiError::precondition("OTHER_VERSION", "the policy's version has changed")
                });
            }
            if policy.version == VERSIONS_MAX {
                let message = "a policy may have at most 1,000 versions";
                return Err(ApiError::new(
                    ErrorCode::ResourceExhausted,
                    "TOO_MANY_RULES",
                    message,
                ));
            }
            policy.version += 1;
            policy.put_time = self.context.now();
            policy.keep_consents_reason.clone_from(&new.keep_consents_reason);
            let name = version_name(tenant, policy.version);
            writes.push(
                self.context
                    .records()
                    .put(name, &[tenant], Expected::Absent, policy)?,
            );
            writes.push(self.settings_write(tenant, expected, &settings)?);
        }
        self.bind(tenant, writes).await?;
        let paused_consents = self
            .count_paused(tenant, &before, &settings)
            .await
            .map_err(ApiError::after_the_effect)?;
        Ok(PutProcessingPolicyResponse {
            policy: settings.policy,
            changed,
            paused_consents,
        })
    }

    /// Counts the consents that a change of the settings pauses. A linked visitor has their person's.
    async fn count_paused(&self, tenant: Kid, before: &Settings, after: &Settings) -> ApiResult<u64> {
        if before.consent_floors == after.consent_floors {
            return Ok(0);
        }
        let mut statuses = TenantRecords::new(self.context.records(), tenant, Collection::Status);
        let mut count = 0;
        while let Some(page) = statuses.next_statuses().await? {
            let people = page.iter().filter(|(_, status)| status.person.is_empty());
            let decisions = people
                .flat_map(|(_, status)| &status.purposes)
                .filter_map(|entry| entry.decision.as_ref());
            count += decisions
                .filter(|it| is_paused(after, it) && !is_paused(before, it))
                .count() as u64;
        }
        Ok(count)
    }

    /// Returns a version of a tenant's policy from this node's state.
    pub(crate) fn policy_version(&self, tenant: Kid, version: u32) -> ApiResult<ProcessingPolicy> {
        let stored = self.context.records().get(&version_name(tenant, version))?;
        Ok(stored
            .ok_or_else(|| ApiError::not_found("version", "the policy has no such version"))?
            .value)
    }

    /// Returns from when a gap of the access ledger can concern a tenant with a policy. A clock may have gone back since
    /// its first one, unnoticed within the cluster's tolerance.
    pub(crate) fn gaps_start(&self, tenant: Kid) -> ApiResult<TimeMs> {
        let start = stored_time(self.policy_version(tenant, 1)?.put_time);
        Ok(TimeMs(start.0.saturating_add_signed(-TOLERANCE_MS)))
    }

    /// Returns a page of the names of all tenants.
    #[boxed]
    pub async fn list_tenants(&self, page_token: &str) -> ApiResult<ListTenantsResponse> {
        self.context.tenants(page_token).await
    }

    /// Sets which spellings of a reference are one person.
    #[boxed]
    pub async fn put_reference_rule(
        &self,
        tenant: &TenantId,
        request: PutReferenceRuleRequest,
    ) -> ApiResult<PutReferenceRuleResponse> {
        let rule = request.rule();
        if rule == ReferenceRule::Unspecified {
            return Err(unknown_value("rule", ReferenceRule::as_str_name));
        }
        self.context.tenant(tenant).await?;
        retry_conflicts(|| self.try_put_reference_rule(tenant, rule)).await?;
        Ok(PutReferenceRuleResponse { rule: rule.into() })
    }

    async fn try_put_reference_rule(&self, tenant: &TenantId, rule: ReferenceRule) -> ApiResult<()> {
        let (tenant, expected, mut settings) = self.read_settings(tenant).await?;
        let control = self.context.groups.control();
        let is_canonical = control.with_view(|view| control::is_canonical_from_start(view, &tenant))??;
        if rule < settings.reference_rule() || (is_canonical && rule < ReferenceRule::Canonical) {
            let problem =
                "must not merge fewer spellings than the current rule, because people are stored under it";
            return Err(ApiError::invalid("rule", problem));
        }
        settings.set_reference_rule(rule);
        self.bind(tenant, vec![self.settings_write(tenant, expected, &settings)?])
            .await
    }

    async fn read_settings(&self, tenant: &TenantId) -> ApiResult<(Kid, Expected, Settings)> {
        let tenant = self.context.start_call(tenant).await?;
        let read = self
            .context
            .records()
            .get(&RecordName::new(Collection::Settings, tenant, []))?;
        Ok((
            tenant,
            unchanged(read.as_ref()),
            read.map(|read| read.value).unwrap_or_default(),
        ))
    }

    fn settings_write(&self, tenant: Kid, expected: Expected, settings: &Settings) -> ApiResult<RecordWrite> {
        let name = RecordName::new(Collection::Settings, tenant, []);
        self.context.records().put(name, &[tenant], expected, settings)
    }

    /// Writes records, and waits until every node obeys them.
    async fn bind(&self, tenant: Kid, writes: Vec<RecordWrite>) -> ApiResult<()> {
        if !writes.is_empty() {
            self.context.records().write_binding(tenant, writes).await?;
        }
        self.context
            .propagate_fences()
            .await
            .map_err(ApiError::after_the_effect)
    }
}
