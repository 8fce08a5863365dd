//! Brings a person's status up to date when their erasure is cancelled. Nothing can be written under a fenced key,
//! so it has missed closed cases and the decisions for a linked person.

use eunoe_chat::gate::permit;
use eunoe_chat::records::{Opened, retry_conflicts};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, ErasureRow, ErasureState};
use eunoe_crypto::KeyKind;
use eunoe_proto::record::{Job, Reinstatement, Status};
use eunoe_proto::rights::{PurposeDecision, PurposeState};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ErasureId, Fault, Kid, TenantId};
use prost_types::Timestamp;

use super::RightsService;
use super::deferred::deferred_request;
use super::family::{Member, job_name, strictness};

/// Gives a visitor what has been decided for their person since the fence with this index.
fn follow(visitor: &mut Member, person: &Status, fence_leaf: u64, now: Option<Timestamp>) {
    for entry in &person.purposes {
        let Some(decision) = &entry.decision else { continue };
        // The cleanup erases conversations from before this time.
        let ending = |state: PurposeState| PurposeDecision {
            state: state.into(),
            time: now,
            ..decision.clone()
        };
        let own = visitor.state(&decision.purpose);
        // An earlier release stored no log size, but a link shares these decisions whenever they were made.
        let is_shared = strictness(decision).is_some()
            && own != decision.state()
            && (own != PurposeState::Completed || permit::blocks(decision.state()));
        let has_seen = |size: u64| {
            size <= fence_leaf
                || visitor
                    .entry(&decision.purpose)
                    .is_some_and(|it| it.log_size >= size)
        };
        let (missed_end, missed_last) = (
            !has_seen(entry.ended_log_size),
            is_shared || !has_seen(entry.log_size),
        );
        if permit::ends(decision.state()) && missed_last {
            visitor.decide(&ending(decision.state()));
        } else if missed_last {
            if missed_end {
                visitor.decide(&ending(PurposeState::Completed));
            }
            visitor.decide(decision);
        }
    }
    visitor.status.restriction = person.restriction;
    if visitor.status.review_case_id.is_empty() {
        visitor.status.review_case_id.clone_from(&person.review_case_id);
    }
}

impl RightsService {
    /// Stores the work that must follow the cancellation of an erasure, so that no failure can lose it.
    pub(crate) async fn prepare_reinstatement(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        erasure: &ErasureRow,
    ) -> ApiResult<()> {
        let groups = &self.context.groups;
        let is_person = erasure.kind == KeyKind::Subject.tag() && erasure.state == ErasureState::Fenced;
        if !is_person || !groups.is_in_use(erasure.tenant)? || !self.gate.rules(erasure.tenant)?.is_active {
            return Ok(());
        }
        let fence_leaf = groups
            .control()
            .with_view(|view| control::fence_event(view, id))??;
        let reinstatement = Reinstatement {
            tenant: tenant.as_str().to_owned(),
            fence_leaf: fence_leaf.unwrap_or(u64::MAX),
        };
        self.change_job(erasure.tenant, erasure.target, &|job| {
            // It was deferred, and the job that started it has not been deleted yet.
            if deferred_request(job).is_ok_and(|request| request.is_some_and(|it| it.id == *id)) {
                *job = Job {
                    urgent: job.urgent,
                    ..Job::default()
                };
            }
            job.reinstatement = Some(reinstatement.clone());
        })
        .await
    }

    async fn change_job(&self, tenant: Kid, kid: Kid, change: &(dyn Fn(&mut Job) + Sync)) -> ApiResult<()> {
        retry_conflicts(|| async {
            self.context.keys.barrier().await?;
            let write = self.job_write(tenant, kid, change)?;
            self.context.records().write_control(tenant, vec![write]).await
        })
        .await
    }

    /// Completes the reinstatement of a key if one is due, and returns the rest of its job. `None` if it has no job,
    /// or is still fenced.
    pub(super) async fn job_after_reinstatement(
        &self,
        tenant: Kid,
        kid: Kid,
    ) -> ApiResult<Option<Opened<Job>>> {
        loop {
            let job = self.context.records().get::<Job>(&job_name(tenant, kid))?;
            let Some(work) = job.as_ref().and_then(|job| job.value.reinstatement.as_ref()) else {
                return Ok(job);
            };
            if !self.context.groups.is_in_use(kid)? {
                let key = self.context.groups.key_state(&kid)?;
                return Ok(job.filter(|_| {
                    key.is_none_or(|key| matches!(key.state, control::KeyState::Erased { .. }))
                }));
            }
            retry_conflicts(|| self.reconcile(tenant, kid, work)).await?;
            // Another cancellation may have replaced the work meanwhile.
            self.change_job(tenant, kid, &|job| {
                drop(job.reinstatement.take_if(|it| it == work))
            })
            .await?;
            self.context.keys.barrier().await?;
        }
    }

    /// Completes the reinstatement of a key for the caller who cancelled its erasure.
    pub(crate) async fn finish_reinstatement(&self, erasure: &ErasureRow) -> ApiResult<()> {
        Box::pin(self.job_after_reinstatement(erasure.tenant, erasure.target))
            .await
            .map(drop)
    }

    async fn reconcile(&self, tenant: Kid, kid: Kid, work: &Reinstatement) -> ApiResult<()> {
        let tenant_id =
            TenantId::new(&work.tenant).map_err(|_| Fault::broken("a job's tenant is malformed"))?;
        self.context.keys.barrier().await?;
        let mut family = self.family(tenant, &[kid])?;
        let person = family
            .members
            .iter()
            .find(|it| family.first().status.person[..] == it.kid.0);
        if let Some(person) = person
            .map(|it| it.status.clone())
            .filter(|_| !sabotage::is(Sabotage::MissedDecisions))
        {
            follow(
                &mut family.members[0],
                &person,
                work.fence_leaf,
                self.context.now(),
            );
        }
        let deferred = self.restricted_by_deferral(&family, None)?;
        for member in &mut family.members {
            member.status.erasure_deferred = deferred.contains(&member.kid);
        }
        self.settle_closed(&tenant_id, family).await
    }
}
