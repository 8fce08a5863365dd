//! Who did what for a case. A step stores its actor's key id, so the name ends with the actor's erasure.

use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::Reach;
use eunoe_chat::wire::{id16, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::record::{CaseSteps, StoredStep};
use eunoe_proto::rights::{
    CaseStep, CaseStepKind, ConfirmIdentityRequest, ConfirmIdentityResponse, GetCaseRequest, GetCaseResponse,
    IdentityMethod,
};
use eunoe_types::{ErasureId, Fault, Kid, Role, TenantId};
use prost::Message as _;

use super::CaseService;
use super::store::{StoredCase, case_closed};
use crate::clearance::open_rights::{all_cases, open_cases};

/// The number of steps after which a new one replaces the last of its kind.
const STEPS_MAX: usize = 64;

/// How long a step waits for the data group that stores its actor's name. An erasure must not depend on that.
const ACTOR_TIMEOUT: Duration = Duration::from_secs(2);

fn steps_of(stored: &StoredCase) -> Result<Vec<StoredStep>, Fault> {
    let decoded = CaseSteps::decode(&stored.steps[..])
        .map_err(|_| Fault::broken("the steps of a case do not decode"))?;
    Ok(decoded.steps)
}

fn kind(stored: &StoredStep) -> CaseStepKind {
    stored
        .step
        .as_ref()
        .map_or(CaseStepKind::Unspecified, CaseStep::kind)
}

/// Adds a step, unless it is the retry of an action that happens once. Returns whether it did.
fn add(steps: &mut Vec<StoredStep>, new: StoredStep) -> bool {
    use CaseStepKind as K;
    let action = |it: &StoredStep| {
        let step = it.step.as_ref()?;
        Some((
            step.erasure_id.clone(),
            step.time.filter(|_| step.kind() == K::ConsentWithdrawn),
        ))
    };
    let is_once = !matches!(
        kind(&new),
        K::Exported | K::Restricted | K::Rectified | K::LinkCreated
    );
    if is_once
        && steps
            .iter()
            .any(|old| kind(old) == kind(&new) && action(old) == action(&new))
    {
        return false;
    }
    if steps.len() >= STEPS_MAX
        && let Some(last) = steps.iter().rposition(|old| kind(old) == kind(&new))
    {
        steps.remove(last);
    }
    steps.push(new);
    true
}

impl CaseService {
    /// Returns a case with its steps.
    #[boxed]
    pub async fn get_case(&self, tenant: &TenantId, request: GetCaseRequest) -> ApiResult<GetCaseResponse> {
        let tenant = self.context.start_call(tenant).await?;
        let stored = self.named_case(tenant, &request.case_id)?;
        let mut steps = Vec::new();
        for StoredStep { step, actor } in steps_of(&stored)? {
            let actor = match Kid::try_from(&actor[..]) {
                Ok(kid) => {
                    self.context
                        .barrier_of(self.context.groups.of_shard(kid.shard()))
                        .await?;
                    self.ledger.reference_of(kid).await?
                }
                Err(_) => String::new(),
            };
            steps.push(CaseStep {
                actor,
                ..step.unwrap_or_default()
            });
        }
        Ok(GetCaseResponse {
            case: Some(stored.case),
            steps,
        })
    }

    /// Records that the requester of a case is its person.
    #[boxed]
    pub async fn confirm_identity(
        &self,
        tenant_id: &TenantId,
        request: ConfirmIdentityRequest,
        caller: &Caller,
    ) -> ApiResult<ConfirmIdentityResponse> {
        if request.method() == IdentityMethod::Unspecified {
            return Err(unknown_value("method", IdentityMethod::as_str_name));
        }
        let tenant = self.context.start_call(tenant_id).await?;
        if self
            .named_case(tenant, &request.case_id)?
            .case
            .close_time
            .is_some()
        {
            return Err(case_closed());
        }
        let step = CaseStep {
            kind: CaseStepKind::IdentityConfirmed.into(),
            identity_method: request.method,
            ..CaseStep::default()
        };
        Box::pin(self.store_step(tenant_id, &request.case_id, caller, step)).await?;
        Ok(ConfirmIdentityResponse {})
    }

    /// Fails unless this is an open case of the person, and its requester's identity is confirmed.
    pub(crate) fn require_identity(&self, subject: &Subject, case_id: &str) -> ApiResult<()> {
        self.case_of(subject, Reach::Named, case_id)?;
        let stored = self.named_case(subject.tenant, case_id)?;
        match steps_of(&stored)?
            .iter()
            .any(|it| kind(it) == CaseStepKind::IdentityConfirmed)
        {
            true => Ok(()),
            false => Err(ApiError {
                field: Some("case_id".into()),
                ..ApiError::precondition(
                    "IDENTITY_UNCONFIRMED",
                    "confirm the identity of the case's requester first",
                )
            }),
        }
    }

    /// Records that a call which names a case has taken effect. It does nothing if `case_id` is empty.
    pub async fn note_step(
        &self,
        tenant: &TenantId,
        case_id: &str,
        caller: &Caller,
        kind: CaseStepKind,
    ) -> ApiResult<()> {
        if case_id.is_empty() {
            return Ok(());
        }
        let step = CaseStep {
            kind: kind.into(),
            ..CaseStep::default()
        };
        Box::pin(self.store_step(tenant, case_id, caller, step))
            .await
            .map_err(ApiError::after_the_effect)
    }

    /// Stores a step of one case.
    pub(crate) async fn store_step(
        &self,
        tenant_id: &TenantId,
        case_id: &str,
        caller: &Caller,
        step: CaseStep,
    ) -> ApiResult<()> {
        let tenant = self.context.known_tenant(tenant_id).await?.key().kid();
        self.store_steps(
            tenant,
            &[id16("case_id", case_id)?],
            Some((tenant_id, caller)),
            step,
        )
        .await
    }

    /// Stores a step of all open cases of these people.
    pub(crate) async fn note_in_cases(
        &self,
        tenant: Kid,
        people: &[Kid],
        by: Option<(&TenantId, &Caller)>,
        step: CaseStep,
    ) -> ApiResult<()> {
        self.store_steps(
            tenant,
            &open_cases(self.context.records(), tenant, people)?,
            by,
            step,
        )
        .await
    }

    /// Returns the erasures that the cases of these people name, each with its case. A closed case counts too.
    pub(crate) fn erasures_in_cases(
        &self,
        tenant: Kid,
        people: &[Kid],
    ) -> ApiResult<Vec<(ErasureId, [u8; 16])>> {
        let mut found = Vec::new();
        for case in all_cases(self.context.records(), people)? {
            let Some(stored) = self.read_case(tenant, case)? else {
                continue;
            };
            let steps = steps_of(&stored)?.into_iter().filter_map(|it| it.step);
            let requests = steps.filter(|step| step.kind() == CaseStepKind::ErasureRequested);
            let ids = requests.filter_map(|step| id16("erasure_id", &step.erasure_id).ok());
            found.extend(ids.map(|id| (ErasureId(id), case)));
        }
        Ok(found)
    }

    /// Stores a step of these people's cases that name an erasure. A case that was closed as fulfilled must not hide that
    /// its erasure never happened.
    pub(crate) async fn note_in_cases_of_erasure(
        &self,
        tenant: Kid,
        people: &[Kid],
        erasure: &ErasureId,
        by: Option<(&TenantId, &Caller)>,
        step: CaseStep,
    ) -> ApiResult<()> {
        let named = self.erasures_in_cases(tenant, people)?.into_iter();
        let cases = Vec::from_iter(named.filter(|(id, _)| id == erasure).map(|(_, case)| case));
        self.store_steps(tenant, &cases, by, step).await
    }

    /// Stores the cancellation of an erasure in the cases that name it.
    pub(crate) async fn note_cancellation(
        &self,
        tenant: Kid,
        people: &[Kid],
        erasure: &ErasureId,
        by: Option<(&TenantId, &Caller)>,
    ) -> ApiResult<()> {
        let step = CaseStep {
            kind: CaseStepKind::ErasureCancelled.into(),
            erasure_id: erasure.to_string(),
            ..CaseStep::default()
        };
        Box::pin(self.note_in_cases_of_erasure(tenant, people, erasure, by, step)).await
    }

    /// Stores a step with its time and actor.
    pub(super) async fn store_steps(
        &self,
        tenant: Kid,
        cases: &[[u8; 16]],
        by: Option<(&TenantId, &Caller)>,
        step: CaseStep,
    ) -> ApiResult<()> {
        let records = self.context.records();
        if cases.is_empty() {
            return Ok(());
        }
        let role = by.map_or("", |(_, caller)| caller.role.name()).to_owned();
        let new = StoredStep {
            step: Some(CaseStep {
                time: step.time.or(self.context.now()),
                role,
                ..step
            }),
            actor: self
                .actor(by)
                .await?
                .map(|kid| kid.0.to_vec())
                .unwrap_or_default()
                .into(),
        };
        for id in cases {
            retry_conflicts(|| async {
                self.context.keys.barrier().await?;
                let Some(mut stored) = self.read_case(tenant, *id)? else {
                    return Ok(());
                };
                let mut steps = steps_of(&stored)?;
                if !add(&mut steps, new.clone()) {
                    return Ok(());
                }
                stored.steps = CaseSteps { steps }.encode_to_vec().into();
                records
                    .write_control(tenant, vec![self.facts_write(&stored)?])
                    .await
            })
            .await?;
        }
        Ok(())
    }

    /// Returns the key of a caller who is a member of staff.
    async fn actor(&self, by: Option<(&TenantId, &Caller)>) -> ApiResult<Option<Kid>> {
        let Some((
            tenant,
            Caller {
                role,
                name: Some(name),
                ..
            },
        )) = by.filter(|(_, it)| it.role != Role::Subject)
        else {
            return Ok(None);
        };
        let tenant = self.context.known_tenant(tenant).await?;
        match tokio::time::timeout(ACTOR_TIMEOUT, self.ledger.reader_key(&tenant, *role, name)).await {
            Ok(Err(error)) if error.fault.is_some() => Err(error),
            Ok(Ok(kid)) => Ok(kid),
            Ok(Err(_)) | Err(_) => self.gate.current_key(&tenant, name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_adds_no_step_and_many_exports_displace_no_other() {
        let step = |kind: CaseStepKind| StoredStep {
            step: Some(CaseStep {
                kind: kind.into(),
                ..CaseStep::default()
            }),
            ..StoredStep::default()
        };
        let mut steps = Vec::new();
        assert!(add(&mut steps, step(CaseStepKind::IdentityConfirmed)));
        assert!(!add(&mut steps, step(CaseStepKind::IdentityConfirmed)));
        assert!((0..100).all(|_| add(&mut steps, step(CaseStepKind::Exported))));
        assert!(add(&mut steps, step(CaseStepKind::Closed)));
        assert_eq!(steps.len(), STEPS_MAX + 1);
        assert!(kind(&steps[0]) == CaseStepKind::IdentityConfirmed);
    }
}
