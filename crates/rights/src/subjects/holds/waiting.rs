//! Turns a waiting erasure into a deferred one, when a new legal hold covers some of its data.

use eunoe_chat::call::random_id;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{DeferralStep, ErasureRow, RequestErasure};
use eunoe_proto::rights::{CaseStep, CaseStepKind};
use eunoe_types::{ErasureId, TenantId, limits};

use crate::cascade::covered;
use crate::clearance::Cause;
use crate::subjects::RightsService;
use crate::subjects::erasing::Order;

/// Returns the new id, unless the erasure has no hold or cannot be cancelled, or an upgrade is under way.
pub(super) async fn defer_waiting(
    rights: &RightsService,
    tenant: &TenantId,
    id: ErasureId,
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
    let request = RequestErasure {
        id: ErasureId(random_id()?),
        target,
        tenant: kid,
        requester,
        two_people: false,
        reason,
        urgent,
        hold_s,
        same_name_keys: people
            .iter()
            .skip(1)
            .take(limits::NAME_SLOTS_MAX as usize)
            .copied()
            .collect(),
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
