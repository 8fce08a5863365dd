//! Reads what this node's state holds about a person's key: its reference, its job and its erasure. No function
//! here passes a barrier.

use eunoe_chat::call::CallContext;
use eunoe_chat::ledger::AccessLedger;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{Command, ErasureRow, KeyState, RequestErasure};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::{Job, Status};
use eunoe_types::{ErasureId, Fault, Kid};

/// Parses a key id in a record.
pub(crate) fn stored_kid(bytes: &[u8]) -> Result<Kid, Fault> {
    Kid::try_from(bytes).map_err(|_| Fault::broken("a key id in a record is malformed"))
}

/// Returns the reference of a key in use, without a barrier. Empty if none is stored.
pub(crate) async fn reference_of(
    context: &CallContext,
    ledger: &AccessLedger,
    kid: Kid,
) -> ApiResult<String> {
    let status = context
        .records()
        .get::<Status>(&RecordName::new(Collection::Status, kid, []))?;
    match status.filter(|it| !it.value.reference.is_empty()) {
        Some(status) => Ok(status.value.reference),
        None => ledger.reference_of(kid).await,
    }
}

/// The name of the job for a key.
pub(crate) fn job_name(tenant: Kid, kid: Kid) -> RecordName {
    RecordName::new(Collection::Job, tenant, kid.0)
}

/// Returns the erasure that waits in a job.
pub(crate) fn deferred_request(job: &Job) -> Result<Option<RequestErasure>, Fault> {
    match Command::decode(&job.erasure) {
        _ if job.erasure.is_empty() => Ok(None),
        Ok(Command::RequestErasure(request)) => Ok(Some(request)),
        Ok(_) | Err(_) => Err(Fault::broken("a deferred erasure does not decode")),
    }
}

/// Returns the job of a key, without an erasure that has started.
pub(crate) fn pending_job(context: &CallContext, tenant: Kid, kid: Kid) -> ApiResult<Job> {
    let job = context
        .records()
        .get::<Job>(&job_name(tenant, kid))?
        .map(|job| job.value)
        .unwrap_or_default();
    Ok(match deferred_request(&job)? {
        Some(request) if context.erasure_row(&request.id)?.is_none() => job,
        Some(_) | None => Job::default(),
    })
}

/// Returns the id of a key's deferred erasure, from this node's state.
pub(crate) fn deferred_id(context: &CallContext, tenant: Kid, kid: Kid) -> ApiResult<Option<ErasureId>> {
    Ok(deferred_request(&pending_job(context, tenant, kid)?)?.map(|request| request.id))
}

/// Returns the erasure that has fenced a key.
pub(crate) fn fence_of(context: &CallContext, kid: Kid) -> ApiResult<Option<(ErasureId, ErasureRow)>> {
    let Some(KeyState::Fenced { erasure, .. }) = context.groups.key_state(&kid)?.map(|key| key.state) else {
        return Ok(None);
    };
    Ok(context.erasure_row(&erasure)?.map(|row| (erasure, row)))
}
