//! Reads what this node's state holds about a person's key: its reference, its job and its erasure. No function
//! here passes a barrier.

use eunoe_chat::call::CallContext;
use eunoe_chat::gate::permit;
use eunoe_chat::ledger::AccessLedger;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, Command, Deferral, ErasureRow, KeyState, RequestErasure};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::{Job, Status};
use eunoe_proto::rights::PurposeState;
use eunoe_types::{ErasureId, Fault, Kid, TimeMs};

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

/// Stores the reference of a person with a consent, who may have no data that names them. A cancellation of their erasure
/// needs it to join the key that the reference gets meanwhile.
pub(crate) async fn keep_reference(
    context: &CallContext,
    tenant: Kid,
    kid: Kid,
    reference: &str,
) -> ApiResult<()> {
    let records = context.records();
    let has_consent = |status: &Status| {
        status
            .purposes
            .iter()
            .any(|it| permit::state(it) == PurposeState::Consented)
    };
    let stored = records.get::<Status>(&RecordName::new(Collection::Status, kid, []))?;
    let Some(stored) = stored.filter(|it| it.value.reference.is_empty() && has_consent(&it.value)) else {
        return Ok(());
    };
    let status = Status {
        reference: reference.to_owned(),
        ..stored.value.clone()
    };
    records
        .write_control(tenant, vec![records.replace(&stored, &status)?])
        .await
}

/// The name of the job for a key.
pub(crate) fn job_name(tenant: Kid, kid: Kid) -> RecordName {
    RecordName::new(Collection::Job, tenant, kid.0)
}

/// Returns the request that a job carries, as in a move or before cluster version 19.
pub(crate) fn deferred_request(job: &Job) -> Result<Option<RequestErasure>, Fault> {
    match Command::decode(&job.erasure) {
        _ if job.erasure.is_empty() => Ok(None),
        Ok(Command::RequestErasure(request)) => Ok(Some(request)),
        Ok(_) | Err(_) => Err(Fault::broken("a deferred erasure does not decode")),
    }
}

/// Returns the deferred erasure that a job carries, unless it has started.
pub(crate) fn deferral_in(context: &CallContext, job: &Job) -> ApiResult<Option<Deferral>> {
    let Some(request) = deferred_request(job)? else {
        return Ok(None);
    };
    if context
        .erasure_row(&request.id)?
        .is_some_and(|row| row.target == request.target)
    {
        return Ok(None);
    }
    Ok(Some(Deferral {
        request,
        is_joined: job.is_joined,
        lifted: (job.lifted_ms > 0).then_some(TimeMs(job.lifted_ms)),
        // Every key is later than the log's first entry.
        fence_leaf: job.covers_newer_key.then_some(0),
    }))
}

/// Returns a key's deferred erasure, also if its job still carries it.
pub(crate) fn deferral_of(context: &CallContext, tenant: Kid, kid: Kid) -> ApiResult<Option<Deferral>> {
    // The job comes first, because the erasure may become a row in between.
    let job = context.records().get::<Job>(&job_name(tenant, kid))?;
    match context
        .groups
        .control()
        .with_view(|view| control::deferral(view, &kid))??
    {
        Some(deferral) => Ok(Some(deferral)),
        None => job.map_or(Ok(None), |job| deferral_in(context, &job.value)),
    }
}

/// Returns the erasure that has fenced a key.
pub(crate) fn fence_of(context: &CallContext, kid: Kid) -> ApiResult<Option<(ErasureId, ErasureRow)>> {
    let Some(KeyState::Fenced { erasure, .. }) = context.groups.key_state(&kid)?.map(|key| key.state) else {
        return Ok(None);
    };
    Ok(context.erasure_row(&erasure)?.map(|row| (erasure, row)))
}
