//! Stops the waiting erasures that cover some of a new legal hold's data.

use std::collections::BTreeSet;
use std::time::Duration;

use eunoe_chat::call::random_id;
use eunoe_chat::storage::reach::Reach;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, DeferralStep, ErasureRow, ErasureState, RequestErasure, Superseded};
use eunoe_proto::rights::{CaseStep, CaseStepKind};
use eunoe_types::{ErasureId, KeyKind, Kid, TenantId, limits};

use super::target::HoldTarget;
use crate::cascade::covered;
use crate::clearance::Cause;
use crate::subjects::RightsService;
use crate::subjects::erasing::Order;
use crate::subjects::reinstate::topmost_people;

/// How often, and at which interval, a hold looks whether a large cancellation has reached its target.
const POLLS: usize = 100;
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The erasures that had fenced a hold's target.
#[derive(Default)]
pub(super) struct Stopped {
    /// The new ids of those that are now deferred.
    pub(super) deferred: Vec<ErasureId>,
    /// The tenant's is only cancelled: starting by itself after the release, it would destroy all that is newer too.
    pub(super) of_tenant: Option<ErasureId>,
}

impl Stopped {
    /// Adds to the error of a hold what it has already changed.
    pub(super) fn note_in(&self, error: ApiError) -> ApiError {
        match self.of_tenant {
            Some(_) => error.partial("the tenant's erasure is cancelled, and its data is served again"),
            None if self.deferred.is_empty() => error,
            None => error.partial("a waiting erasure is cancelled, and deferred under a new id"),
        }
    }
}

/// Brings a hold's target back into use, as far as the erasures that cover it are waiting.
pub(super) async fn stop_waiting(
    rights: &RightsService,
    tenant: &TenantId,
    target: &HoldTarget,
) -> ApiResult<Stopped> {
    let mut stopped = Stopped::default();
    for _ in 0..POLLS {
        let erasures = target.erasures(rights, tenant).await?;
        if erasures.values().any(|row| row.state.cancelled().is_some()) {
            tokio::time::sleep(POLL_INTERVAL).await;
        } else if !erasures.values().all(ErasureRow::is_waiting) {
            // The hold will fail, so it must not stop the others.
            break;
        } else if let Some((id, _)) = erasures.iter().find(|(_, row)| row.target == row.tenant) {
            rights.cancel_started(tenant, id).await?;
            // Waiting for the other nodes would give the leader time to start the deferred erasures.
            rights.context.keys.barrier().await?;
            stopped.of_tenant = Some(*id);
        } else {
            let deferred = Box::pin(defer_all(rights, tenant, erasures.into_keys().collect())).await?;
            if deferred.is_empty() {
                break;
            }
            stopped.deferred.extend(deferred);
        }
    }
    Ok(stopped)
}

/// Defers those of some erasures that are waiting, and returns their new ids. One may have to wait for another that
/// supersedes it, so this defers those too, and repeats while it makes progress.
pub(super) async fn defer_all(
    rights: &RightsService,
    tenant: &TenantId,
    mut erasures: BTreeSet<ErasureId>,
) -> ApiResult<Vec<ErasureId>> {
    let superseded = rights.context.groups.control().with_view(control::superseded)??;
    while let Some(pair) = superseded
        .iter()
        .find(|it| erasures.contains(&it.id) && !erasures.contains(&it.by))
    {
        erasures.insert(pair.by);
    }
    let mut deferred = Vec::new();
    loop {
        let before = deferred.len();
        for id in &erasures {
            deferred.extend(Box::pin(defer_waiting(rights, tenant, *id, &superseded)).await?);
        }
        if deferred.len() == before {
            return Ok(deferred);
        }
    }
}

/// Returns the keys that a reference had when its erasure `id` was requested, and that earlier erasures have fenced.
fn earlier_keys(
    rights: &RightsService,
    id: ErasureId,
    people: &[Kid],
    superseded: &[Superseded],
) -> ApiResult<Vec<Kid>> {
    let groups = &rights.context.groups;
    let owned = Reach::Owned.of(groups, people)?.all();
    let mut keys = Vec::new();
    for pair in superseded.iter().filter(|it| it.by == id) {
        let row = rights.context.erasure_row(&pair.id)?;
        let Some(row) =
            row.filter(|it| it.state == ErasureState::Fenced && it.kind == KeyKind::Subject.tag())
        else {
            continue;
        };
        let earlier = groups
            .control()
            .with_view(|view| topmost_people(view, &pair.id, &row))??;
        // Otherwise it is the erasure of a linked visitor.
        if !earlier.iter().any(|kid| owned.contains(kid)) {
            keys.extend(earlier);
        }
    }
    Ok(keys)
}

/// Turns a waiting erasure into a deferred one. Returns the new id, unless the erasure has no hold or cannot be cancelled,
/// or an upgrade is under way.
async fn defer_waiting(
    rights: &RightsService,
    tenant: &TenantId,
    id: ErasureId,
    superseded: &[Superseded],
) -> ApiResult<Option<ErasureId>> {
    let groups = &rights.context.groups;
    let can_defer = rights.can_defer()?;
    let Some(row) = rights
        .context
        .erasure_row(&id)?
        .filter(|row| row.is_waiting() && can_defer)
    else {
        return Ok(None);
    };
    let ErasureRow {
        tenant: kid,
        target,
        requester,
        reason,
        urgent,
        hold_s,
        requested: time,
        ..
    } = row;
    let people = rights.prepare_reinstatement(tenant, &id, &row).await?;
    let mut same_name_keys = [&people[1..], &earlier_keys(rights, id, &people, superseded)?].concat();
    same_name_keys.truncate(limits::NAME_SLOTS_MAX as usize);
    let request = RequestErasure {
        id: ErasureId(random_id()?),
        target,
        tenant: kid,
        requester,
        two_people: false,
        reason,
        urgent,
        hold_s,
        same_name_keys,
        nonce: None,
        time,
    };
    let step = DeferralStep::Replace {
        waiting: id,
        request: request.clone(),
    };
    match rights.change_job_with(kid, target, &|_| (), Some(&step)).await {
        Err(error) if error.reason == "TOO_LATE" => return Ok(None),
        replaced => replaced?,
    }
    rights.context.propagate_fences().await?;
    rights.finish_reinstatement(kid, &people).await?;
    let new_id = request.id;
    let people = covered(groups, &request)?.all();
    rights
        .note_erasure(&Order::new(Cause::Request, request), &people)
        .await?;
    // A closed case would otherwise show only the cancellation.
    let step = CaseStep {
        kind: CaseStepKind::ErasureRequested.into(),
        erasure_id: new_id.to_string(),
        ..CaseStep::default()
    };
    rights
        .cases
        .note_in_cases_of_erasure(kid, &people, &id, None, step)
        .await?;
    Ok(Some(new_id))
}
