//! The calls that set the brake on mass erasure, and that release or cancel what it holds (ADR 0063).

use eunoe_boxed::boxed;
use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::messaging::tokens::{decode_number, encode_number};
use eunoe_chat::storage::scan::{Conversations, served_person};
use eunoe_chat::wire::{bounded, optional_time, timestamp, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::StateView;
use eunoe_core::control::{
    self, Brake, BrakeCommand, Command, Deferral, ErasureRow, Releases, Reply, RequestErasure,
};
use eunoe_core::data::Profile;
use eunoe_crypto::{EventKey, KeyKind};
use eunoe_proto::erasure::{
    BrakeDecision, DecideBrakedErasuresRequest, DecideBrakedErasuresResponse, ErasureBrake,
    GetErasureBrakeResponse,
};
use eunoe_types::{ErasureId, ErrorCode, Fault, Kid, RequesterMac, Role, TenantId, TimeMs, limits};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};

use super::ErasureService;
use super::cancel::ErasureCanceller;
use super::request::{ErasureView, erasure_rejection};
use crate::cascade::covered;
use crate::stored::fence_of;

/// Erasures per call, so that its audit event can name all their people.
const PAGE: usize = 64;
const _: () = assert!(PAGE <= control::RELEASES_MAX);
const CONCURRENT_CANCELLATIONS: usize = 16;
/// The requests that used the budget up began at most this long before the first braked one.
const BUDGET_PERIOD_MS: u64 = 3_600_000;

/// Which erasures a decision is about.
#[derive(Clone)]
struct Selection {
    /// The requester must be one of these. Empty for any.
    requesters: Vec<RequesterIdentity>,
    since: Option<TimeMs>,
    until: Option<TimeMs>,
}

/// What a selection needs to know of an erasure, whether it has started or is deferred.
struct Asked {
    id: ErasureId,
    target: Kid,
    requester: RequesterMac,
    time: TimeMs,
}

impl Selection {
    fn read(request: &DecideBrakedErasuresRequest) -> ApiResult<Self> {
        bounded(
            "requester_user",
            &request.requester_user,
            0,
            limits::REFERENCE_BYTES_MAX,
        )?;
        let requesters = match (&request.requester_role[..], &request.requester_user[..]) {
            ("", "") if request.any_requester || request.decision() == BrakeDecision::Release => Vec::new(),
            ("", "") => {
                let problem = "a cancellation must name a requester, or set any_requester to include people's own requests";
                return Err(ApiError::invalid("requester_role", problem));
            }
            ("", user) if !request.any_requester => vec![RequesterIdentity::of_user(user)],
            (role, "") if !request.any_requester => {
                let role = Role::from_name(role).filter(|role| matches!(role, Role::Platform | Role::Dpo));
                let role =
                    role.ok_or_else(|| ApiError::invalid("requester_role", "must be platform or dpo"))?;
                [false, true]
                    .map(|by_token| RequesterIdentity::of_role(role, by_token))
                    .into()
            }
            _ => {
                let problem = "set only one of requester_role, requester_user and any_requester";
                return Err(ApiError::invalid("requester_role", problem));
            }
        };
        let since = optional_time("since_time", request.since_time)?;
        let until = optional_time("until_time", request.until_time)?;
        if since.zip(until).is_some_and(|(since, until)| until <= since) {
            return Err(ApiError::invalid("until_time", "must be after since_time"));
        }
        Ok(Self {
            requesters,
            since,
            until,
        })
    }
}

impl Asked {
    fn of(id: ErasureId, row: &ErasureRow) -> Self {
        Self {
            id,
            target: row.target,
            requester: row.requester,
            time: row.requested,
        }
    }
}

fn braked_page(
    view: &dyn StateView,
    tenant: &Kid,
    from: u64,
    size: usize,
) -> Result<Vec<(ErasureId, ErasureRow)>, Fault> {
    let read = |id| {
        let row = control::erasure(view, &id)?.ok_or_else(|| Fault::broken("a braked erasure is missing"))?;
        Ok((id, row))
    };
    control::braked_erasures(view, tenant, from, size)?
        .into_iter()
        .map(read)
        .collect()
}

impl ErasureService {
    /// Sets or removes a tenant's brake or, without a tenant, the default.
    #[boxed]
    pub async fn set_brake(&self, tenant: Option<&TenantId>, brake: Option<ErasureBrake>) -> ApiResult<()> {
        if brake.is_some_and(|brake| !(1..=limits::HOLD_S_MAX).contains(&brake.hold_seconds)) {
            return Err(ApiError::invalid(
                "brake.hold_seconds",
                "must be 1 to 2592000, 30 days",
            ));
        }
        self.context.keys.barrier().await?;
        let tenant = match tenant {
            Some(tenant) => Some(self.context.known_tenant(tenant).await?.key().kid()),
            None => None,
        };
        let brake = brake.map(|brake| Brake {
            per_hour: brake.per_hour,
            hold_s: brake.hold_seconds,
        });
        self.propose_brake(BrakeCommand::Set { tenant, brake }).await
    }

    async fn propose_brake(&self, command: BrakeCommand) -> ApiResult<()> {
        let reply = self
            .context
            .groups
            .propose_control(Command::Brake(command).encode().into())
            .await?;
        match Reply::decode(&reply).map_err(Fault::from)? {
            Reply::Rejected(rejection) => Err(erasure_rejection(rejection)),
            Reply::Done | Reply::Keys(_) | Reply::Erasure { .. } => Ok(()),
        }
    }

    /// Describes a tenant's brake.
    #[boxed]
    pub async fn brake(&self, tenant: &TenantId) -> ApiResult<GetErasureBrakeResponse> {
        self.context.keys.barrier().await?;
        let tenant = self.context.known_tenant(tenant).await?.key().kid();
        let now = self.context.groups.clock().start_of_wait();
        let read = |view: &dyn StateView| {
            let used = control::brake_use(view, Some(&tenant))?;
            let first = braked_page(view, &tenant, 0, 1)?.pop().map(|(_, row)| row);
            let hold_end =
                |row: &ErasureRow| TimeMs(row.fenced.0.0.saturating_add(u64::from(row.hold_s) * 1_000));
            Ok::<_, Fault>(GetErasureBrakeResponse {
                brake: control::brake(view, Some(&tenant))?.map(|brake| ErasureBrake {
                    per_hour: brake.per_hour,
                    hold_seconds: brake.hold_s,
                }),
                used: used.used(now),
                waiting: used.waiting,
                first_fence_time: first.as_ref().map(|row| timestamp(row.fenced.0)),
                first_hold_end_time: first.as_ref().map(hold_end).map(timestamp),
            })
        };
        Ok(self.context.groups.control().with_view(read)??)
    }

    /// Releases or cancels one page of the erasures that the brake holds. `by` must be a DPO. `note_people` gets
    /// the people whom it selects.
    #[boxed]
    pub async fn decide_braked(
        &self,
        tenant_id: &TenantId,
        request: &DecideBrakedErasuresRequest,
        by: &ErasureCanceller,
        note_people: fn(&[EventKey]),
    ) -> ApiResult<DecideBrakedErasuresResponse> {
        let cancels = match request.decision() {
            BrakeDecision::Unspecified => return Err(unknown_value("decision", BrakeDecision::as_str_name)),
            BrakeDecision::Release => false,
            BrakeDecision::Cancel => true,
        };
        let selection = Selection::read(request)?;
        let token = Some(&request.page_token[..]).filter(|token| !token.is_empty());
        let from = token.map(decode_number).transpose()?.unwrap_or_default();
        let tenant = self.context.start_call(tenant_id).await?;
        let control = self.context.groups.control();
        let page = control.with_view(|view| braked_page(view, &tenant, from, PAGE))??;
        let next = page
            .last()
            .filter(|_| page.len() == PAGE)
            .map(|(_, row)| row.number + 1);

        let mut selected = self.select(page.iter().map(|(id, row)| Asked::of(*id, row)), &selection)?;
        if cancels && token.is_none() {
            let first = page.first().map(|(_, row)| row.fenced.0);
            selected.extend(self.select_deferred(tenant, first, &selection)?);
        }
        for asked in selected.iter().filter(|_| !request.dry_run) {
            note_people(self.person_of(tenant, asked.target)?.as_slice());
        }
        let count = selected.len() as u64;
        let decided = match cancels {
            _ if request.dry_run => count,
            true => self.cancel_all(tenant_id, &selected, by).await?,
            false => self.release_all(&selected, &by.person).await?,
        };
        Ok(DecideBrakedErasuresResponse {
            decided,
            refused: count - decided,
            next_page_token: next.map(encode_number).unwrap_or_default(),
        })
    }

    /// Returns the key that names a target's person in audit events. The parent of a conversation or a purpose is theirs.
    fn person_of(&self, tenant: Kid, target: Kid) -> ApiResult<Option<EventKey>> {
        let Some(key) = self.context.groups.key_state(&target)? else {
            return Ok(None);
        };
        let parent = key.parent.filter(|parent| *parent != tenant);
        let person = parent.or((key.kind == KeyKind::Subject.tag()).then_some(target));
        Ok(person
            .map(|kid| self.context.keys.event_key(kid))
            .transpose()?
            .flatten())
    }

    /// Cancels the erasures of conversations that went ahead of a cancelled, deferred one, as far as the brake holds them.
    /// They have no requester, so nothing else would select them.
    #[boxed]
    pub(super) async fn cancel_braked_ahead(
        &self,
        tenant: &TenantId,
        request: &RequestErasure,
        by: &ErasureCanceller,
    ) -> ApiResult<()> {
        let groups = &self.context.groups;
        for person in covered(groups, request)?.all() {
            let mut conversations = Conversations::of(groups, person);
            while let Some((conversation, row)) = conversations.next().await? {
                let Some((id, erasure)) = fence_of(&self.context, conversation.kid())? else {
                    continue;
                };
                let is_ahead =
                    erasure.target == conversation.kid() && erasure.requester == RequesterMac::default();
                if is_ahead
                    && row.profile == Profile::Support
                    && served_person(groups, &conversation, row.principal).await? == person
                    && groups
                        .control()
                        .with_view(|view| control::braked(view, &erasure))??
                        .is_some()
                {
                    is_cancelled(self.cancel_for(tenant, &id, by).await)?;
                }
            }
        }
        Ok(())
    }

    fn is_by(&self, asked: &Asked, person: &RequesterIdentity) -> ApiResult<bool> {
        Ok(self.requester(asked.target, &asked.id, person)? == Some(asked.requester))
    }

    fn select(&self, all: impl Iterator<Item = Asked>, selection: &Selection) -> ApiResult<Vec<Asked>> {
        let is_in_period = |asked: &Asked| {
            selection.since.is_none_or(|since| since <= asked.time)
                && selection.until.is_none_or(|until| asked.time < until)
        };
        let mut selected = Vec::new();
        for asked in all.filter(is_in_period) {
            let mut is_selected = selection.requesters.is_empty();
            for person in &selection.requesters {
                is_selected |= self.is_by(&asked, person)?;
            }
            selected.extend(is_selected.then_some(asked));
        }
        Ok(selected)
    }

    /// The same loop has also reached the people with legal holds, whose erasures would start at the holds' release.
    fn select_deferred(
        &self,
        tenant: Kid,
        first_braked: Option<TimeMs>,
        selection: &Selection,
    ) -> ApiResult<Vec<Asked>> {
        let start = first_braked.map(|time| TimeMs(time.0.saturating_sub(BUDGET_PERIOD_MS)));
        let Some(since) = selection.since.or(start) else {
            return Ok(Vec::new());
        };
        let selection = Selection {
            since: Some(since),
            ..selection.clone()
        };
        let deferrals = self.rights.deferrals(tenant, None, usize::MAX)?;
        let asked = deferrals.into_iter().map(|Deferral { request, .. }| Asked {
            id: request.id,
            target: request.target,
            requester: request.requester,
            time: request.time,
        });
        self.select(asked, &selection)
    }

    /// Releases those that others have requested, and returns their number.
    async fn release_all(&self, selected: &[Asked], by: &RequesterIdentity) -> ApiResult<u64> {
        let mut ids = Vec::new();
        for asked in selected {
            if !self.is_by(asked, by)? {
                ids.push(asked.id);
            }
        }
        let count = ids.len() as u64;
        if count > 0 {
            self.propose_brake(BrakeCommand::Release(Releases { ids }))
                .await?;
        }
        Ok(count)
    }

    /// Cancels those that can be cancelled, and returns their number.
    async fn cancel_all(
        &self,
        tenant: &TenantId,
        selected: &[Asked],
        by: &ErasureCanceller,
    ) -> ApiResult<u64> {
        // One without a requester follows the end of a purpose, and the cleanup would only start it again.
        let requested = selected
            .iter()
            .filter(|asked| asked.requester != RequesterMac::default());
        let cancellations = Vec::from_iter(requested.map(|asked| self.try_cancel(tenant, asked.id, by)));
        let outcomes = stream::iter(cancellations).buffer_unordered(CONCURRENT_CANCELLATIONS);
        let outcomes: Vec<bool> = outcomes.try_collect().await?;
        Ok(outcomes.into_iter().map(u64::from).sum())
    }

    async fn try_cancel(&self, tenant: &TenantId, id: ErasureId, by: &ErasureCanceller) -> ApiResult<bool> {
        is_cancelled(Box::pin(self.cancel(tenant, &id, by)).await)
    }
}

/// Returns whether a cancellation took effect, unless it failed for another cause than the erasure's state.
fn is_cancelled(result: ApiResult<ErasureView>) -> ApiResult<bool> {
    match result {
        Ok(_) => Ok(true),
        Err(error)
            if ["TOO_LATE", "ASKED_AGAIN"].contains(&error.reason) || error.code == ErrorCode::NotFound =>
        {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}
