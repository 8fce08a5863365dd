//! Starts an erasure with the duties of its cause, and joins the erasures that would delay it.

use eunoe_chat::messaging::Caller;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{
    self, BrakeCommand, CancelErasure, Command, ErasureRow, ErasureState, Rejection, Reply, RequestErasure,
};
use eunoe_proto::rights::{CaseStep, CaseStepKind};
use eunoe_types::{ErasureId, Kid, TenantId};

use super::RightsService;
use crate::cascade::{Coverage, CurrentShards, covered};
use crate::clearance::{Cause, Clearance, Duty, Obstacle};
use crate::stored::fence_of;

/// Seconds by which one hold must outlast another to delay it. The nodes' clocks differ.
const DELAY_MIN_S: u32 = 60;

/// An erasure to start.
#[derive(Clone)]
pub(crate) struct Order<'a> {
    pub(crate) cause: Cause,
    pub(crate) request: RequestErasure,
    /// The person's keys under other spellings.
    pub(crate) spellings: Vec<Kid>,
    /// Whether it may destroy the conversations of others that need the person's key.
    pub(crate) includes_others: bool,
    /// Who asks now. `None` for the cluster itself.
    pub(crate) by: Option<(&'a TenantId, &'a Caller)>,
    /// Set if the control group and these shards have passed a barrier since the request arrived.
    pub(crate) current: Option<CurrentShards>,
}

impl Order<'_> {
    pub(crate) fn new(cause: Cause, request: RequestErasure) -> Self {
        Self {
            cause,
            request,
            spellings: Vec::new(),
            includes_others: false,
            by: None,
            current: None,
        }
    }
}

/// The control group's reply with what a new erasure found, or else what prevents it.
pub(crate) type Started = Result<(Reply, Option<Coverage>), Obstacle>;

impl RightsService {
    /// Proposes an erasure with its whole scope. If the reply names an erasure, everything that it covers is unreadable
    /// once the fences have propagated.
    pub(crate) async fn start_erasure(&self, order: &Order<'_>) -> ApiResult<Started> {
        let groups = &self.context.groups;
        let request = &order.request;
        let named = [&[request.target][..], &order.spellings, &request.same_name_keys].concat();
        let people = Reach::Owned.of(groups, &named)?;
        let mut in_use = people.without_waiting(Waiting::HandledApart);
        if !in_use.contains(&request.target) {
            // The request is repeated, and the reference may be another person's by now.
            in_use.clear();
        }
        let all = [&in_use[..], people.waiting()].concat();
        let prepared = self.cascade.prepare(
            request,
            &in_use,
            &order.spellings,
            order.includes_others,
            order.current.as_ref(),
        );
        let coverage = Box::pin(prepared).await?;
        let companions = [&all[..], &order.spellings, &request.same_name_keys].concat();
        let mut clearance = Clearance::of(self.context.records(), request.tenant).including(companions);
        let cleared = match Box::pin(clearance.clear(order.cause, request.target)).await? {
            Ok(cleared) => cleared,
            Err(obstacle) => return Ok(Err(obstacle)),
        };
        // These come before the fence, so that no erasure lacks them.
        self.note_erasure(order, &in_use).await?;
        retry_conflicts(|| self.leave_open_cases(request.tenant, &in_use)).await?;
        if order.cause.has(Duty::NotifyRecipients) {
            self.notifier
                .prepare_erasure_notifications(request, &all, order.current.is_some())
                .await?;
        }
        let (id, created) = match cleared.erase(groups, request).await? {
            Reply::Erasure { id, created } => (id, created),
            Reply::Rejected(Rejection::Held) => return Ok(Err(Obstacle::Hold)),
            reply @ (Reply::Rejected(_) | Reply::Done | Reply::Keys(_)) => return Ok(Ok((reply, None))),
        };
        Box::pin(self.follow_fence(order, id, created, &all, people.waiting()))
            .await
            .map_err(ApiError::after_the_effect)?;
        Ok(Ok((Reply::Erasure { id, created }, coverage.filter(|_| created))))
    }

    /// Gives the open cases of these keys to the linked keys that stay, because an erased status blocks nothing.
    async fn leave_open_cases(&self, tenant: Kid, erased: &[Kid]) -> ApiResult<()> {
        let linked = Reach::Linked.of(&self.context.groups, erased)?;
        if linked
            .without_waiting(Waiting::BeingErased)
            .iter()
            .all(|kid| erased.contains(kid))
        {
            return Ok(());
        }
        self.context.keys.barrier().await?;
        let mut family = match self.family(tenant, erased) {
            // Another request has fenced them, after this step.
            Err(error) if error.reason == ApiError::erased().reason => return Ok(()),
            family => family?,
        };
        family.share_open_cases();
        match family.is_changed() {
            true => self.commit(&family, false).await,
            false => Ok(()),
        }
    }

    /// Fences the rest of an erasure, and settles it with the other requests for its people. The erasures of `waiting`
    /// started before.
    async fn follow_fence(
        &self,
        order: &Order<'_>,
        id: ErasureId,
        created: bool,
        people: &[Kid],
        waiting: &[Kid],
    ) -> ApiResult<()> {
        self.cascade.fence_all(&id, people).await?;
        if id == order.request.id && !waiting.is_empty() {
            if created {
                self.note_erasure(order, waiting).await?;
            }
            self.hasten_parts(id, &order.request).await?;
        }
        Ok(())
    }

    /// Adds an erasure to the open cases of these people, if its cause has that duty.
    pub(super) async fn note_erasure(&self, order: &Order<'_>, people: &[Kid]) -> ApiResult<()> {
        if !order.cause.has(Duty::NoteInCases) {
            return Ok(());
        }
        let step = CaseStep {
            kind: CaseStepKind::ErasureRequested.into(),
            erasure_id: order.request.id.to_string(),
            ..CaseStep::default()
        };
        Box::pin(
            self.cases
                .note_in_cases(order.request.tenant, people, order.by, step),
        )
        .await
    }

    /// Makes a fenced erasure final, and no later than a request with another id asks for.
    pub(crate) async fn join_erasure(&self, id: ErasureId, request: &RequestErasure) -> ApiResult<()> {
        self.context.keys.barrier().await?;
        let Some(row) = self
            .context
            .erasure_row(&id)?
            .filter(|row| row.state == ErasureState::Fenced)
        else {
            return Ok(());
        };
        let joining = RequestErasure {
            id,
            ..request.clone()
        };
        let mut clearance = Clearance::of(self.context.records(), row.tenant);
        if let Ok(cleared) = Box::pin(clearance.clear(Cause::Request, row.target)).await? {
            cleared.erase(&self.context.groups, &joining).await?;
        }
        self.context.keys.barrier().await.map(drop)
    }

    /// Joins the erasures of a person's visitors and earlier keys that would end after the person's own.
    pub(crate) async fn hasten_parts(&self, id: ErasureId, request: &RequestErasure) -> ApiResult<()> {
        self.context.keys.barrier().await?;
        let Some(whole) = self.context.erasure_row(&id)?.filter(ErasureRow::has_started) else {
            return Ok(());
        };
        let hold_s = whole.hold_left_s(request.time);
        let parts = covered(&self.context.groups, request)?;
        for &kid in parts
            .waiting()
            .iter()
            .filter(|_| whole.state.cancelled().is_none())
        {
            let Some((part, row)) = fence_of(&self.context, kid)?.filter(|(part, row)| {
                *part != id
                    && row.target == kid
                    && (row.number < whole.number || !request.same_name_keys.contains(&kid))
            }) else {
                continue;
            };
            if self.hasten_braked(part, &row, &whole).await? {
                continue;
            }
            if row.hold_left_s(request.time) > hold_s + DELAY_MIN_S.min(hold_s) {
                self.join_erasure(
                    part,
                    &RequestErasure {
                        hold_s,
                        ..request.clone()
                    },
                )
                .await?;
            }
        }
        Ok(())
    }

    /// Has a part that the brake holds end no later than its whole once both are released, and returns whether it holds
    /// it. A join would make the part final, so that the caller whom the brake has stopped could prevent its cancellation.
    async fn hasten_braked(&self, id: ErasureId, part: &ErasureRow, whole: &ErasureRow) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let braked = |row| groups.control().with_view(|view| control::braked(view, row));
        if braked(part)??.is_none() {
            return Ok(false);
        }
        let own_hold_s = braked(whole)??.map_or(whole.hold_s, |it| it.own_hold_s);
        let head_start_s = whole.fenced.0.0.saturating_sub(part.fenced.0.0) / 1_000;
        let hold_s = own_hold_s.saturating_add(u32::try_from(head_start_s).unwrap_or(u32::MAX));
        let command = Command::Brake(BrakeCommand::Hasten { id, hold_s });
        groups.propose_control(command.encode().into()).await?;
        Ok(true)
    }

    /// Cancels an erasure that the cluster has just started by itself.
    pub(super) async fn take_back(&self, id: ErasureId) -> ApiResult<()> {
        let groups = &self.context.groups;
        let newest_tenant = None;
        let cancel = CancelErasure {
            id,
            newest_tenant,
            time: groups.clock().date_or_own(),
        };
        groups
            .propose_control(Command::CancelErasure(cancel).encode().into())
            .await?;
        Ok(())
    }
}
