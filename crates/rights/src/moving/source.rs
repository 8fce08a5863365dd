//! Stops a tenant in the cluster that it leaves, and resumes it.

use eunoe_boxed::boxed;
use eunoe_chat::call::random_id;
use eunoe_chat::gate::permit::Refusal;
use eunoe_chat::moving::departure::id_bytes;
use eunoe_chat::records::{retry_conflicts, unchanged};
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, Stage};
use eunoe_core::record::{Collection, RecordName, RecordWrite};
use eunoe_proto::record::{Job, Move};
use eunoe_proto::rights::{CancelMoveRequest, CancelMoveResponse, StartMoveRequest, StartMoveResponse};
use eunoe_types::{Kid, TenantId, TimeMs, limits};

use super::MoveService;
use crate::stored::stored_kid;
use crate::subjects::cleanup::WRITE_IN_FLIGHT_MS;

fn erasure_waits() -> ApiError {
    ApiError::precondition(
        "ERASURE_WAITS",
        "an erasure of the tenant has a hold or is still being started or cancelled, and the target could not continue \
         that; while the tenant is not moving, let it end, or cancel it",
    )
}

impl MoveService {
    /// Stops a tenant for its export.
    #[boxed]
    pub async fn start_move(
        &self,
        tenant: &TenantId,
        request: StartMoveRequest,
    ) -> ApiResult<StartMoveResponse> {
        let state = retry_conflicts(|| self.try_start(tenant, request.writers_stopped)).await?;
        let spread = async {
            self.context.propagate_fences().await?;
            self.ledger.flush_all_ledgers().await
        };
        spread.await.map_err(ApiError::after_the_effect)?;
        Ok(StartMoveResponse {
            start_time: Some(timestamp(TimeMs(state.start_ms))),
            wait_ms: self.wait_ms(&state),
        })
    }

    async fn try_start(&self, tenant: &TenantId, are_writers_stopped: bool) -> ApiResult<Move> {
        let tenant = self.context.start_call_despite_move(tenant).await?;
        let records = self.context.records();
        let stored = self.state(tenant)?;
        let mut state = match &stored {
            Some(stored) if stored.value.is_target => return Err(Refusal::Moving.into()),
            Some(stored) => stored.value.clone(),
            None => {
                self.require_settled(tenant)?;
                let now = self.context.groups.clock().date()?.0;
                Move {
                    id: id_bytes(random_id()?),
                    start_ms: now,
                    ready_ms: now + WRITE_IN_FLIGHT_MS,
                    ..Move::default()
                }
            }
        };
        if are_writers_stopped {
            state.ready_ms = 0;
        }
        if stored.as_ref().is_none_or(|it| it.value != state) {
            let write = records.put(
                control::move_name(tenant),
                &[],
                unchanged(stored.as_ref()),
                &state,
            )?;
            records.write_binding(tenant, vec![write]).await?;
        }
        Ok(state)
    }

    /// Returns how long a call from before the start of a move may still change the tenant.
    pub(super) fn wait_ms(&self, state: &Move) -> u64 {
        let now = self.context.groups.clock().date_or_own();
        state.ready_ms.saturating_sub(now.0)
    }

    /// Fails if a tenant's state awaits a decision that only this cluster could carry out.
    pub(super) fn require_settled(&self, tenant: Kid) -> ApiResult<()> {
        if self.gate.awaits_confirmation(tenant)? {
            return Err(Refusal::RestoreUnconfirmed.into());
        }
        if self.has_waiting_erasure(tenant)? || self.has_reinstatement(tenant)? {
            return Err(erasure_waits());
        }
        Ok(())
    }

    /// An erasure that only awaits its re-key does not count: its keys are fenced, and simply stay behind.
    fn has_waiting_erasure(&self, tenant: Kid) -> ApiResult<bool> {
        let control = self.context.groups.control();
        for stage in [Stage::Due, Stage::Held, Stage::Reinstating] {
            let mut after = None;
            loop {
                let page = control.with_view(|view| {
                    control::erasures_in_progress(view, stage, after.as_ref(), limits::PAGE_MAX)
                })??;
                for (_, id) in &page {
                    let own = self.context.erasure_row(id)?.filter(|row| row.tenant == tenant);
                    if own.is_some_and(|row| stage != Stage::Due || row.expanding > 0) {
                        return Ok(true);
                    }
                }
                after = page.last().copied();
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(false)
    }

    fn has_reinstatement(&self, tenant: Kid) -> ApiResult<bool> {
        let prefix = RecordName::new(Collection::Job, tenant, []);
        for job in self.context.records().all::<Job>(&prefix)? {
            if job.value.reinstatement.is_some()
                && self.context.groups.is_in_use(stored_kid(&job.name.id)?)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Serves a stopped tenant again.
    #[boxed]
    pub async fn cancel_move(
        &self,
        tenant: &TenantId,
        _request: CancelMoveRequest,
    ) -> ApiResult<CancelMoveResponse> {
        let cancelled = retry_conflicts(|| self.try_cancel(tenant)).await?;
        Ok(CancelMoveResponse { cancelled })
    }

    async fn try_cancel(&self, tenant: &TenantId) -> ApiResult<bool> {
        let tenant = self.context.start_call_despite_move(tenant).await?;
        let Some(state) = self.state(tenant)? else {
            return Ok(false);
        };
        if state.value.is_target {
            return Err(ApiError::precondition(
                "MOVE_INCOMPLETE",
                "this cluster is the target and has only a part of the tenant; complete the import, or erase the tenant here",
            ));
        }
        let write = RecordWrite::delete(state.name.clone(), unchanged(Some(&state)));
        self.context.records().write_binding(tenant, vec![write]).await?;
        Ok(true)
    }
}
