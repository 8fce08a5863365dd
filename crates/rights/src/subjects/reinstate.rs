//! The reconciliation after every cancelled erasure (docs/design/rights.md#a-cancelled-erasure). Nothing can be written
//! under a fenced key, so it has missed closed cases, the decisions for a linked person, the reuse of its reference,
//! holds and cleanups.

use std::collections::BTreeSet;

use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::{Opened, retry_conflicts, unchanged};
use eunoe_chat::storage::journal::Journal;
use eunoe_chat::storage::reach::{self, PersonKeys, Reach, Standing, Waiting};
use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env;
use eunoe_core::StateView;
use eunoe_core::control::{self, DeferralStep, ErasureRow, ErasureState};
use eunoe_core::record::{Collection, RecordName, RecordWrite};
use eunoe_crypto::KeyKind;
use eunoe_proto::record::{Job, Reinstatement, Settings};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ErasureId, Fault, Kid, TenantId, TimeMs};

use super::family::Family;
use super::restore::stale;
use super::{RightsService, joining};
use crate::stored::{deferral_of, fence_of, job_name, reference_of, stored_kid};

/// Returns the target of an erasure, and its other keys of people that none of its keys has adopted.
pub(super) fn topmost_people(
    view: &dyn StateView,
    id: &ErasureId,
    erasure: &ErasureRow,
) -> Result<Vec<Kid>, Fault> {
    let keys = control::keys_of_erasure(view, id, usize::MAX)?;
    let mut people = vec![erasure.target];
    for kid in keys.iter().filter(|kid| **kid != erasure.target) {
        let is_person = control::key_state(view, kid)?
            .is_some_and(|key| (key.kind, key.parent) == (erasure.kind, Some(erasure.tenant)));
        if is_person && !control::adopters(view, kid)?.iter().any(|it| keys.contains(it)) {
            people.push(*kid);
        }
    }
    Ok(people)
}

/// Returns the work that follows the cancellation of the erasure of a job's key.
pub(super) fn reinstatement_of<'a>(job: &'a mut Job, tenant: &TenantId) -> &'a mut Reinstatement {
    job.reinstatement.get_or_insert_with(|| Reinstatement {
        tenant: tenant.to_string(),
        fence_leaf: u64::MAX,
        ..Reinstatement::default()
    })
}

impl RightsService {
    /// Stores the work that must follow the cancellation of an erasure, so that no failure can lose it. Returns the
    /// keys that have such work.
    pub(crate) async fn prepare_reinstatement(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        erasure: &ErasureRow,
    ) -> ApiResult<Vec<Kid>> {
        let groups = &self.context.groups;
        // A fenced tenant misses only what its jobs have queued, and a day has no name, status or case.
        let may_miss_changes = [KeyKind::Subject.tag(), KeyKind::Conv.tag()].contains(&erasure.kind)
            && erasure.state == ErasureState::Fenced
            && groups.is_in_use(erasure.tenant)?;
        if !may_miss_changes {
            return Ok(vec![erasure.target]);
        }
        let fence_leaf = groups
            .control()
            .with_view(|view| control::fence_event(view, id))??;

        let people = groups
            .control()
            .with_view(|view| topmost_people(view, id, erasure))??;
        let change = |job: &mut Job| {
            let work = reinstatement_of(job, tenant);
            work.fence_leaf = work.fence_leaf.min(fence_leaf.unwrap_or(u64::MAX));
        };
        for kid in &people {
            self.change_job(erasure.tenant, *kid, &change).await?;
        }
        Ok(people)
    }

    /// Changes a key's job. While that has work which may withhold data, the policy check withholds all of it.
    pub(super) async fn change_job(
        &self,
        tenant: Kid,
        kid: Kid,
        change: &(dyn Fn(&mut Job) + Sync),
    ) -> ApiResult<()> {
        self.change_job_with(tenant, kid, change, None).await
    }

    /// Like [`change_job`](Self::change_job), in one command with a step of the key's deferral.
    pub(super) async fn change_job_with(
        &self,
        tenant: Kid,
        kid: Kid,
        change: &(dyn Fn(&mut Job) + Sync),
        step: Option<&DeferralStep>,
    ) -> ApiResult<()> {
        let groups = &self.context.groups;
        retry_conflicts(|| async {
            self.context.keys.barrier().await?;
            let is_deferred = step.is_some() || deferral_of(&self.context, tenant, kid)?.is_some();
            let mut withholds = false;
            let is_visitor = reach::owner(groups, kid)? != kid;
            let mut writes = vec![self.job_write(tenant, kid, |job| {
                change(job);
                withholds = job.reinstatement.as_ref().is_some_and(|it| {
                    is_visitor
                        || !it.decisions.is_empty()
                        || it.restriction.is_some()
                        || !it.stale_owners.is_empty()
                        || is_deferred
                });
            })?];
            writes.extend(self.withholding_write(tenant, &[kid], withholds)?);
            match step {
                Some(step) => self.take_step(tenant, step.clone(), writes).await,
                None => self.context.records().write_control(tenant, writes).await,
            }
        })
        .await
    }

    /// Returns the write after which the policy check withholds all data of these keys and their visitors, or no longer.
    pub(super) fn withholding_write(
        &self,
        tenant: Kid,
        kids: &[Kid],
        withholds: bool,
    ) -> ApiResult<Option<RecordWrite>> {
        let records = self.context.records();
        let name = RecordName::new(Collection::Settings, tenant, []);
        let read = records.get_despite_fence::<Settings>(&name)?;
        let expected = unchanged(read.as_ref());
        let mut settings = read.map(|it| it.value).unwrap_or_default();
        let listed = settings.reinstating.iter().map(|it| stored_kid(it));
        let before = listed.collect::<Result<BTreeSet<_>, _>>()?;
        let mut after = BTreeSet::new();
        for &kid in &before {
            after.extend((Standing::of(records.groups, kid)? != Standing::Gone).then_some(kid));
        }
        for kid in Reach::Owned.of(records.groups, kids)?.all() {
            // A visitor's own job may have queued a decision too.
            let has_own_work = !kids.contains(&kid) && self.reinstatement(tenant, kid)?.is_some();
            if withholds {
                after.insert(kid);
            } else if !has_own_work {
                after.remove(&kid);
            }
        }
        if after == before {
            return Ok(None);
        }
        settings.reinstating = after.iter().map(|it| it.0.to_vec().into()).collect();
        settings.reinstating_changes += 1;
        records.put_despite_fence(name, expected, &settings).map(Some)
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
            let owners = work.stale_owners.iter().map(|it| stored_kid(it));
            let owners = owners.collect::<Result<Vec<_>, _>>()?;
            for other in [Reach::Owned.of(&self.context.groups, &[kid])?.waiting(), &owners].concat() {
                // A large erasure is cancelled in batches.
                if fence_of(&self.context, other)?.is_some_and(|(_, row)| row.state.cancelled().is_some()) {
                    return Ok(None);
                }
            }
            let tenant_id =
                TenantId::new(&work.tenant).map_err(|_| Fault::broken("a job's tenant is malformed"))?;
            for (at, owner) in owners.into_iter().enumerate() {
                self.context.barrier_of_all().await?;
                let records = self.context.records();
                stale::remove(
                    self,
                    &tenant_id,
                    Journal {
                        records,
                        tenant,
                        owner,
                    },
                    work.stale_versions.get(at).copied(),
                )
                .await?;
            }
            Box::pin(self.reconcile(&tenant_id, tenant, kid, work)).await?;
            if env::repeats(&kid.0) {
                Box::pin(self.reconcile(&tenant_id, tenant, kid, work)).await?;
            }
            // Another cancellation may have replaced the work meanwhile.
            self.change_job(tenant, kid, &|job| {
                drop(job.reinstatement.take_if(|it| it == work))
            })
            .await?;
            self.context.propagate_fences().await?;
        }
    }

    /// Completes the reinstatement of keys for the caller who cancelled their erasure.
    pub(crate) async fn finish_reinstatement(&self, tenant: Kid, kids: &[Kid]) -> ApiResult<()> {
        // An import queues its decisions for the visitor whom it names.
        let visitors = Reach::Owned.of(&self.context.groups, kids)?.all();
        for kid in kids.iter().chain(visitors.iter().filter(|it| !kids.contains(it))) {
            match Box::pin(self.job_after_reinstatement(tenant, *kid)).await {
                // A new erasure has overtaken the work. What it has fenced stays in the job until it is cancelled too.
                Err(error) if error.reason == ApiError::erased().reason => {
                    self.context.keys.barrier().await?;
                    Box::pin(self.job_after_reinstatement(tenant, *kid)).await?
                }
                job => job?,
            };
        }
        Ok(())
    }

    /// Brings a reinstated person or conversation to where it would be without the erasure. Each step can be repeated.
    async fn reconcile(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        kid: Kid,
        work: &Reinstatement,
    ) -> ApiResult<()> {
        let is_person =
            (self.context.groups.key_state(&kid)?).is_some_and(|key| key.kind == KeyKind::Subject.tag());
        if is_person {
            retry_conflicts(|| self.reconcile_status(tenant_id, tenant, kid, work)).await?;
            Box::pin(self.replay(&Subject::of_key(tenant_id, tenant, kid), work)).await?;
            Box::pin(self.join_reused_names(tenant_id, tenant, kid)).await?;
        }
        Box::pin(self.hold_reinstated(tenant_id, tenant, kid)).await?;
        if is_person {
            self.note_cancellations(tenant, kid).await?;
            Box::pin(self.announce_missed_expiry(tenant_id, tenant, &work.expired)).await?;
        }
        Box::pin(self.reconcile_conversations(tenant_id, tenant, kid)).await
    }

    /// Adds the cancellation to the person's cases, if its caller has not.
    async fn note_cancellations(&self, tenant: Kid, kid: Kid) -> ApiResult<()> {
        let people = Reach::Linked.of(&self.context.groups, &[kid])?.all();
        for (erasure, _) in self.cases.erasures_in_cases(tenant, &people)? {
            if self
                .context
                .erasure_row(&erasure)?
                .is_some_and(|row| row.state.cancelled().is_some())
            {
                self.cases
                    .note_cancellation(tenant, &people, &erasure, None)
                    .await?;
            }
        }
        Ok(())
    }

    async fn reconcile_status(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        kid: Kid,
        work: &Reinstatement,
    ) -> ApiResult<()> {
        self.context.keys.barrier().await?;
        let mut family = self.family(tenant, &[kid])?;
        // Another node may have finished, and the person may have decided again since.
        if self.reinstatement(tenant, kid)?.as_ref() != Some(work) {
            return Ok(());
        }
        if !sabotage::is(Sabotage::MissedDecisions) {
            self.follow_person(&mut family)?;
        }
        let lifted = TimeMs(work.lifted_ms);
        let restriction = family.first().status.restriction;
        if work.lifted_ms > 0 && restriction.is_some_and(|it| stored_time(it.time) <= lifted) {
            self.end_restriction(&mut family, lifted).await?;
        }
        family
            .statuses()
            .for_each(|it| it.restriction = it.restriction.or(work.restriction));
        self.mark_deferred(&mut family)?;
        self.settle_closed(tenant_id, family).await
    }

    /// Updates all reinstated visitors of a family at once, because a join would share what one of them still lacks.
    fn follow_person(&self, family: &mut Family) -> ApiResult<()> {
        let groups = &self.context.groups;
        let owner = reach::owner(groups, family.first().kid)?;
        let Some(person) = family.members.iter().find(|it| it.kid == owner) else {
            return Ok(());
        };
        let person = person.status.clone();
        for kid in family.kids().into_iter().filter(|kid| *kid != owner) {
            let Some(work) = self.reinstatement(family.tenant, kid)? else {
                continue;
            };
            let own = Reach::Owned.of(groups, &[kid])?.all();
            let mut has_joined = false;
            for kid in &own {
                has_joined |= (groups.key_state(kid)?).is_some_and(|key| key.created_leaf > work.fence_leaf);
            }
            if has_joined {
                // This repeats the work. The link to the newer key, and perhaps to the person, is later than the fence.
                continue;
            }
            for visitor in family.members.iter_mut().filter(|it| own.contains(&it.kid)) {
                joining::follow(visitor, &person, work.fence_leaf, self.context.now());
            }
        }
        Ok(())
    }

    fn mark_deferred(&self, family: &mut Family) -> ApiResult<()> {
        let deferred = self.restricted_by_deferral(family, None)?;
        for member in &mut family.members {
            member.set_deferred(deferred.contains(&member.kid));
        }
        Ok(())
    }

    /// Joins a reinstated person and their visitors with the keys that their references got meanwhile.
    async fn join_reused_names(&self, tenant_id: &TenantId, tenant: Kid, kid: Kid) -> ApiResult<()> {
        self.context.barrier_of_all().await?;
        for old in Reach::Owned
            .of(&self.context.groups, &[kid])?
            .without_waiting(Waiting::Reconciled)
        {
            let reference = reference_of(&self.context, &self.ledger, old).await?;
            if reference.is_empty() || sabotage::is(Sabotage::SeparateKeys) {
                continue;
            }
            let named = self.gate.resolve(
                &*self.context.known_tenant(tenant_id).await?,
                &reference,
                Reach::Named,
            )?;
            for new in named
                .without_waiting(Waiting::Reconciled)
                .into_iter()
                .filter(|new| *new != old)
            {
                if let Some(work) = self.reinstatement(tenant, new)?.filter(|_| new != kid) {
                    // It has come back too, and must not share an end that its person has replaced.
                    retry_conflicts(|| self.reconcile_status(tenant_id, tenant, new, &work)).await?;
                }
                retry_conflicts(|| self.join(tenant_id, tenant, [old, new], &named)).await?;
            }
        }
        Ok(())
    }

    /// Makes two of the `named` keys one person, as a link does. They stay apart if an earlier release has linked them to
    /// two people, because a shared browser does not make those one.
    async fn join(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        mut keys: [Kid; 2],
        named: &PersonKeys,
    ) -> ApiResult<()> {
        self.context.keys.barrier().await?;
        let [old, new] = keys;
        if self.family(tenant, &keys[1..])?.person() != keys[1] {
            keys.reverse();
        }
        let [own, other] = keys;
        let groups = &self.context.groups;
        let person = self.family(tenant, &[own])?.person();
        let links = Reach::Linked.of(groups, &[other])?.all();
        if !links.contains(&own) {
            if person != own && links.iter().any(|kid| !named.all().contains(kid)) {
                return Ok(());
            }
            let other = reach::owner(groups, other)?;
            let mut family = self.family(tenant, &[person, other])?;
            family.batch.adoptions.push((person, other));
            if person != own {
                // A deferred erasure of the earlier key must cover the newer one, as for a person.
                family
                    .batch
                    .adoptions
                    .push((old, if own == old { other } else { new }));
                let joining = links.iter().map(|kid| kid.0.to_vec().into());
                family.members[0].status.visitors.extend(joining);
                for visitor in family.members.iter_mut().filter(|it| links.contains(&it.kid)) {
                    visitor.status.person = person.0.to_vec().into();
                }
            } else {
                let reuse = joining::Reuse {
                    earlier: own,
                    newer: other,
                    linked_to_newer: &links,
                };
                joining::after_reuse(
                    &mut family,
                    &self.gate.rules(tenant)?.settings,
                    reuse,
                    self.context.now(),
                );
            }
            Box::pin(self.share_decisions(tenant_id, &mut family, &[other])).await?;
            self.commit(&family, false).await?;
        }
        // A deferred erasure covers what its target has adopted.
        let mut family = self.family(tenant, &keys)?;
        self.mark_deferred(&mut family)?;
        self.commit(&family, false).await
    }
}
