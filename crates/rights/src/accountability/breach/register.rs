//! Records and updates breaches. A breach identifies its reader by key id, never by reference.

use eunoe_boxed::boxed;
use eunoe_chat::gate::subject::{ID_BYTES, TEXT_BYTES_MAX};
use eunoe_chat::ledger::names::accessor;
use eunoe_chat::page_token::{decode_token, encode_token};
use eunoe_chat::records::{Opened, is_conflict, retry_conflicts, unchanged};
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::{bounded, id16, optional_time, stored_time, timestamp, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::accountability::{
    Breach, BreachRisk, BreachScope, BreachTotals, ListBreachesRequest, ListBreachesResponse,
    OpenBreachRequest, OpenBreachResponse, UpdateBreachRequest, UpdateBreachResponse,
};
use eunoe_proto::record::StoredBreach;
use eunoe_types::{ErrorCode, Kid, NodeId, Role, TenantId, TimeMs, limits};
use prost_types::Timestamp;

use super::deadline::{PERIOD_MS, deadline_name};
use crate::accountability::AccountabilityService;

/// Maximum breaches per tenant.
const BREACHES_MAX: usize = 1_000;
/// Breaches per page.
const PAGE: usize = 100;
/// How far a caller's clock may be ahead.
const SKEW_MS: u64 = 5 * 60_000;

fn awaits_notification(breach: &Breach) -> bool {
    breach.authority_time.is_none() && breach.risk() != BreachRisk::Unlikely
}

/// Sets the fields that follow from the others.
pub(super) fn with_deadline(breach: Breach, now: TimeMs) -> Breach {
    let awaits_notification = awaits_notification(&breach);
    Breach {
        awaits_notification,
        overdue: awaits_notification && stored_time(breach.due_time) < now,
        ..breach
    }
}

/// Checks a breach as it is to be stored.
fn validate(breach: &Breach, now: TimeMs) -> ApiResult<()> {
    let past = |field: &str, time: Option<Timestamp>| match optional_time(field, time)? {
        Some(time) if time.0 > now.0 + SKEW_MS => Err(ApiError::invalid(field, "must not be in the future")),
        time => Ok(time),
    };
    let since = past("since_time", breach.since_time)?
        .ok_or_else(|| ApiError::invalid("since_time", "must be set"))?;
    if optional_time("until_time", breach.until_time)?.is_some_and(|until| until < since) {
        return Err(ApiError::invalid(
            "until_time",
            "must not be before the start of the period",
        ));
    }
    past("aware_time", breach.aware_time)?;
    past("people_time", breach.people_time)?;
    let notified = past("authority_time", breach.authority_time)?;
    for (field, text) in [
        ("description", &breach.description),
        ("consequences", &breach.consequences),
        ("measures", &breach.measures),
        ("assessment", &breach.assessment),
        ("delay_reason", &breach.delay_reason),
    ] {
        bounded(field, text, 0, TEXT_BYTES_MAX)?;
    }
    if breach.risk() == BreachRisk::Unlikely && breach.assessment.trim().is_empty() {
        return Err(ApiError::invalid(
            "assessment",
            "must explain why a risk is unlikely",
        ));
    }
    if notified > Some(stored_time(breach.due_time)) && breach.delay_reason.trim().is_empty() {
        let message = "a notification after 72 hours must give the reasons for the delay";
        return Err(ApiError {
            field: Some("delay_reason".into()),
            ..ApiError::precondition("DELAY_UNEXPLAINED", message)
        });
    }
    Ok(())
}

fn updated(old: Breach, change: UpdateBreachRequest) -> Breach {
    Breach {
        since_time: change.since_time.or(old.since_time),
        until_time: change.until_time.or(old.until_time),
        authority_time: change.authority_time.or(old.authority_time),
        people_time: change.people_time.or(old.people_time),
        risk: if change.risk == 0 { old.risk } else { change.risk },
        description: change.description.unwrap_or(old.description),
        consequences: change.consequences.unwrap_or(old.consequences),
        measures: change.measures.unwrap_or(old.measures),
        assessment: change.assessment.unwrap_or(old.assessment),
        delay_reason: change.delay_reason.unwrap_or(old.delay_reason),
        ..old
    }
}

impl AccountabilityService {
    /// Records a breach and starts its deadline.
    #[boxed]
    pub async fn open_breach(
        &self,
        tenant: &TenantId,
        request: OpenBreachRequest,
    ) -> ApiResult<OpenBreachResponse> {
        let id = self
            .gate
            .id_for(tenant, Collection::Breach, &request.request_id)
            .await?;
        let breach = retry_conflicts(|| self.try_open_breach(tenant, id, &request)).await?;
        Ok(OpenBreachResponse {
            breach: Some(with_deadline(breach, stored_time(self.context.now()))),
        })
    }

    async fn try_open_breach(
        &self,
        tenant_id: &TenantId,
        id: [u8; 16],
        request: &OpenBreachRequest,
    ) -> ApiResult<Breach> {
        let tenant = self.context.start_call(tenant_id).await?;
        let aware =
            optional_time("aware_time", request.aware_time)?.unwrap_or(stored_time(self.context.now()));
        let mut breach = Breach {
            id: hex::encode(id),
            scope: request.scope,
            since_time: request.since_time,
            until_time: request.until_time,
            aware_time: Some(timestamp(aware)),
            due_time: Some(timestamp(TimeMs(aware.0 + PERIOD_MS))),
            description: request.description.clone(),
            ..Breach::default()
        };
        validate(&breach, stored_time(self.context.now()))?;
        let readers = self
            .resolve_scope(tenant_id, tenant, request, &mut breach)
            .await?;
        let existing = self.breaches(tenant)?;
        if let Some(known) = existing.iter().find(|it| it.id == breach.id) {
            let scope = |it: &Breach| (it.scope, it.reader.clone(), it.recipient.clone(), it.node_id);
            return (scope(known) == scope(&breach))
                .then(|| known.clone())
                .ok_or_else(ApiError::request_id_reused);
        }
        if existing.len() >= BREACHES_MAX {
            let message = "a tenant may have at most 1,000 breaches";
            return Err(ApiError::new(
                ErrorCode::ResourceExhausted,
                "TOO_MANY_BREACHES",
                message,
            ));
        }
        let stored = StoredBreach {
            breach: Some(breach.clone()),
            readers: readers.iter().map(|kid| kid.0.to_vec().into()).collect(),
            reported: None,
        };
        self.store_breach(
            RecordName::new(Collection::Breach, tenant, id),
            Expected::Absent,
            &stored,
        )
        .await?;
        Ok(breach)
    }

    /// Sets what a request names as compromised, and returns the keys of its reader.
    async fn resolve_scope(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        request: &OpenBreachRequest,
        breach: &mut Breach,
    ) -> ApiResult<Vec<Kid>> {
        let mut readers = Vec::new();
        match request.scope() {
            BreachScope::Unspecified => return Err(unknown_value("scope", BreachScope::as_str_name)),
            BreachScope::Reader => {
                let reader = self.gate.subject(tenant_id, "target", &request.target).await?;
                readers = self
                    .gate
                    .keys(&reader, Reach::Named)?
                    .without_waiting(Waiting::NotServed);
                let missing = || ApiError::not_found("target", "nothing is stored about such a reader");
                let first = readers.first().copied().ok_or_else(missing)?;
                breach.reader = Some(accessor(
                    &*self.context.known_tenant(tenant_id).await?,
                    "",
                    Some(first),
                ));
            }
            BreachScope::Role => {
                let is_in_ledger = |role: &Role| !matches!(role, Role::Auditor | Role::Operator);
                let role = Role::from_name(&request.target).filter(is_in_ledger);
                let role = role.ok_or_else(|| {
                    ApiError::invalid("target", "must be platform, agent, subject, recipient or dpo")
                })?;
                breach.reader = Some(accessor(
                    &*self.context.known_tenant(tenant_id).await?,
                    role.name(),
                    None,
                ));
            }
            BreachScope::Recipient => {
                bounded("target", &request.target, 1, limits::PURPOSE_BYTES_MAX)?;
                if !self.was_ever_recipient(tenant, &request.target).await? {
                    return Err(ApiError::not_found(
                        "target",
                        "no version of the policy has such a recipient",
                    ));
                }
                breach.recipient.clone_from(&request.target);
            }
            BreachScope::Storage if request.node_id == 0 => {}
            BreachScope::Node | BreachScope::Storage => {
                let group = self.context.groups.control();
                let row = group.with_view(|view| control::node(view, NodeId(request.node_id)))??;
                let row = row.ok_or_else(|| ApiError::not_found("node_id", "no such node"))?;
                breach.node_id = row.id.0;
                // The key is stored, because the node may get a new one, which is not to be revoked.
                // After a change of key, the current one may already be that replacement.
                if request.scope() == BreachScope::Node
                    && !group.with_view(control::has_retired_tls_key)??
                {
                    breach.node_key_sha256 = hex::encode(row.spki_sha256);
                }
            }
        }
        Ok(readers)
    }

    async fn was_ever_recipient(&self, tenant: Kid, name: &str) -> ApiResult<bool> {
        for version in (1..=self.gate.policy_of(tenant)?.version).rev() {
            if self
                .policies
                .policy_version(tenant, version)?
                .recipients
                .iter()
                .any(|it| it.name == name)
            {
                return Ok(true);
            }
            tokio::task::yield_now().await;
        }
        Ok(false)
    }

    /// Changes the fields of a breach that the request sets.
    #[boxed]
    pub async fn update_breach(
        &self,
        tenant: &TenantId,
        request: UpdateBreachRequest,
    ) -> ApiResult<UpdateBreachResponse> {
        if BreachRisk::try_from(request.risk).is_err() {
            return Err(unknown_value("risk", BreachRisk::as_str_name));
        }
        let breach = retry_conflicts(|| self.try_update_breach(tenant, &request)).await?;
        Ok(UpdateBreachResponse { breach: Some(breach) })
    }

    async fn try_update_breach(&self, tenant: &TenantId, request: &UpdateBreachRequest) -> ApiResult<Breach> {
        let mut read = self.named_breach(tenant, &request.breach_id).await?;
        let old = read.value.breach.take().unwrap_or_default();
        let since = old.since_time;
        let until = old.until_time;
        let breach = updated(old, request.clone());
        // A period that is only closed or extended still includes what was counted.
        let end = until.or(read.value.reported.and_then(|it| it.time));
        if stored_time(breach.since_time) > stored_time(since)
            || breach
                .until_time
                .is_some_and(|it| stored_time(Some(it)) < stored_time(end))
        {
            read.value.reported = None;
        }
        let now = stored_time(self.context.now());
        validate(&breach, now)?;
        read.value.breach = Some(breach.clone());
        self.store_breach(read.name.clone(), unchanged(Some(&read)), &read.value)
            .await?;
        Ok(with_deadline(breach, now))
    }

    /// Stores a report's figures if they are the highest so far, and returns the highest.
    pub(super) async fn keep_totals(
        &self,
        read: &Opened<StoredBreach>,
        new: BreachTotals,
    ) -> ApiResult<BreachTotals> {
        let old = read.value.reported.unwrap_or_default();
        let records = self.context.records();
        if new.subjects <= old.subjects && new.records <= old.records {
            return Ok(old);
        }
        let reported = BreachTotals {
            time: new.time,
            subjects: new.subjects.max(old.subjects),
            records: new.records.max(old.records),
        };
        let stored = StoredBreach {
            reported: Some(reported),
            ..read.value.clone()
        };
        match records
            .write_binding(read.name.owner, vec![records.replace(read, &stored)?])
            .await
        {
            // Another report has stored its figures, or the period has changed during the scan.
            Err(error) if is_conflict(&error) => Ok(reported),
            written => written.map(|()| reported),
        }
    }

    /// Starts a call about the breach with this id.
    pub(super) async fn named_breach(&self, tenant: &TenantId, id: &str) -> ApiResult<Opened<StoredBreach>> {
        let id = id16("breach_id", id)?;
        let name = RecordName::new(Collection::Breach, self.context.start_call(tenant).await?, id);
        self.context
            .records()
            .get(&name)?
            .ok_or_else(|| ApiError::not_found("breach_id", "no such breach"))
    }

    async fn store_breach(
        &self,
        name: RecordName,
        expected: Expected,
        stored: &StoredBreach,
    ) -> ApiResult<()> {
        let records = self.context.records();
        let tenant = name.owner;
        let breach = stored.breach.as_ref();
        let deadline = deadline_name(tenant, stored_time(breach.and_then(|it| it.due_time)), &name.id);
        let listing = match breach.is_some_and(awaits_notification) {
            true => records.put(deadline, &[], Expected::Any, &())?,
            false => RecordWrite::delete(deadline, Expected::Any),
        };
        records
            .write_binding(tenant, vec![records.put(name, &[], expected, stored)?, listing])
            .await
    }

    /// Returns all of a tenant's breaches from this node's state.
    pub(in crate::accountability) fn breaches(&self, tenant: Kid) -> ApiResult<Vec<Breach>> {
        Ok(self.reported(
            self.context
                .records()
                .all(&RecordName::new(Collection::Breach, tenant, []))?,
        ))
    }

    fn reported(&self, stored: Vec<Opened<StoredBreach>>) -> Vec<Breach> {
        let breaches = stored.into_iter().filter_map(|it| it.value.breach);
        let now = stored_time(self.context.now());
        breaches.map(|breach| with_deadline(breach, now)).collect()
    }

    /// Returns a page of a tenant's breaches.
    #[boxed]
    pub async fn list_breaches(
        &self,
        tenant: &TenantId,
        request: ListBreachesRequest,
    ) -> ApiResult<ListBreachesResponse> {
        let prefix = RecordName::new(Collection::Breach, self.context.start_call(tenant).await?, []);
        let after = decode_token(&prefix, ID_BYTES, &request.page_token)?;
        let (page, last) = self.context.records().page(&prefix, after.as_ref(), PAGE)?;
        Ok(ListBreachesResponse {
            next_page_token: encode_token(last.as_ref().filter(|_| page.len() == PAGE)),
            breaches: self.reported(page),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notification_after_the_deadline_needs_a_reason() {
        let at = |ms| Some(timestamp(TimeMs(ms)));
        let mut breach = Breach {
            since_time: at(0),
            due_time: at(PERIOD_MS),
            ..Breach::default()
        };
        let now = TimeMs(2 * PERIOD_MS);
        assert!(with_deadline(breach.clone(), now).overdue);
        assert!(!with_deadline(breach.clone(), TimeMs(PERIOD_MS)).overdue);
        breach.authority_time = at(PERIOD_MS);
        assert!(validate(&breach, now).is_ok());
        breach.authority_time = at(PERIOD_MS + 1);
        assert_eq!(validate(&breach, now).unwrap_err().reason, "DELAY_UNEXPLAINED");
        breach.delay_reason = "The logs had to be restored".into();
        assert!(validate(&breach, now).is_ok() && !with_deadline(breach, now).overdue);
    }
}
