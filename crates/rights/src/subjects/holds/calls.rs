//! Places, releases and lists legal holds.

use std::collections::BTreeSet;

use eunoe_boxed::boxed;
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::propose;
use eunoe_chat::storage::pins;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::{self, bounded, id16, stored_time, timestamp, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, HoldRow, RightsAction, WriteRecords};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_proto::rights::{
    Hold, HoldGround, ListHoldsRequest, ListHoldsResponse, PlaceHoldRequest, PlaceHoldResponse,
    ReleaseHoldRequest, ReleaseHoldResponse,
};
use eunoe_types::{ErasureId, HoldId, Kid, TenantId, limits};

use super::target::HoldTarget;
use super::waiting::{defer_all, stop_waiting};
use crate::stored::fence_of;
use crate::subjects::RightsService;

/// Maximum bytes of a hold's note, which keeps the list of all holds below 3 MiB.
const NOTE_BYTES_MAX: usize = 1_024;

impl RightsService {
    /// Places a hold. Everything that it covers is pinned when this returns.
    #[boxed]
    pub async fn place_hold(
        &self,
        tenant_id: &TenantId,
        request: PlaceHoldRequest,
    ) -> ApiResult<PlaceHoldResponse> {
        if request.ground() == HoldGround::Unspecified {
            return Err(unknown_value("ground", HoldGround::as_str_name));
        }
        bounded("note", &request.note, 0, NOTE_BYTES_MAX)?;
        let review = request
            .review_time
            .ok_or_else(|| ApiError::invalid("review_time", "must be set"))?;
        let review = wire::time("review_time", review)?;
        let placed = stored_time(self.context.now());
        if review.day() < placed.day() || review > placed.after_days(limits::RETENTION_DAYS_MAX) {
            return Err(ApiError::invalid(
                "review_time",
                "must be from today to a hundred years ahead",
            ));
        }
        let named = HoldTarget::parse(request.target)?;
        let tenant = self.context.start_call_despite_fence(tenant_id).await?;
        let id = HoldId(
            self.gate
                .id_for(tenant_id, Collection::HoldText, &request.request_id)
                .await?,
        );
        let stopped = Box::pin(stop_waiting(self, tenant_id, &named)).await?;
        let found = self.hold_target(tenant_id, &named).await;
        let (target, mut text) = found.map_err(|error| stopped.note_in(error))?;
        text.note = request.note;
        let hold = HoldRow {
            target,
            ground: u8::try_from(request.ground).unwrap_or_default(),
            review,
            placed,
            is_released: false,
        };
        let groups = &self.context.groups;
        let stored = async {
            let name = RecordName::new(Collection::HoldText, target, id.0);
            let writes = vec![
                self.context
                    .records()
                    .put(name, &[tenant], Expected::Any, &text)?,
            ];
            propose(groups, tenant, RightsAction::PlaceHold { id, hold, writes }).await
        };
        stored.await.map_err(|error| stopped.note_in(error))?;
        let pinned = async {
            let mut deferred = Vec::new();
            for id in &stopped.deferred {
                // The leader may have started one before the hold was stored, which was then deferred once more.
                let row = self.context.erasure_row(id)?;
                deferred.extend(row.filter(|row| row.state.cancelled().is_none()).map(|_| *id));
            }
            self.context.keys.barrier().await?;
            pins::extend(groups, tenant, pins::Scope::Hold(id)).await?;
            let stored = groups
                .control()
                .with_view(|view| control::hold(view, &tenant, &id))??;
            let mut erasures = self.settle_hold(tenant_id, tenant, target, &text).await?;
            deferred.extend(Box::pin(defer_all(self, tenant_id, erasures.clone())).await?);
            if !deferred.is_empty() {
                pins::extend(groups, tenant, pins::Scope::Hold(id)).await?;
                erasures = self.settle_hold(tenant_id, tenant, target, &text).await?;
            }
            if stopped.of_tenant.is_some() {
                Box::pin(self.resume_jobs_of(tenant)).await?;
            }
            ApiResult::Ok(PlaceHoldResponse {
                cancelled_erasure_id: stopped.of_tenant.map(|id| id.to_string()).unwrap_or_default(),
                hold: Some(self.hold_view(id, &stored.unwrap_or(hold))?),
                erasure_ids: erasures.iter().map(ToString::to_string).collect(),
                deferred_erasure_ids: deferred.iter().map(ToString::to_string).collect(),
            })
        };
        pinned.await.map_err(ApiError::after_the_effect)
    }

    /// Ends the changes in flight under a new hold. Returns the erasures that have fenced some of what it would cover,
    /// which includes the earlier keys of a person who has returned.
    async fn settle_hold(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        target: Kid,
        hold: &Hold,
    ) -> ApiResult<BTreeSet<ErasureId>> {
        let mut erasures = pins::settle(&self.context.groups, tenant, target).await?;
        if !hold.subject.is_empty() {
            let subject = self.gate.subject(tenant_id, "subject", &hold.subject).await?;
            for kid in self.gate.keys(&subject, Reach::Owned)?.waiting() {
                erasures.extend(fence_of(&self.context, *kid)?.map(|(id, _)| id));
            }
        }
        Ok(erasures)
    }

    /// Makes a hold's target adopt the other keys of its reference. The hold then finds them as it finds linked visitors.
    async fn adopt_named_keys(&self, subject: &Subject, target: Kid) -> ApiResult<()> {
        let covered = Reach::Owned.of(&self.context.groups, &[target])?.all();
        let mut others = self
            .gate
            .keys(subject, Reach::Named)?
            .without_waiting(Waiting::Reconciled);
        others.retain(|kid| !covered.contains(kid));
        if others.is_empty() {
            return Ok(());
        }
        let batch = WriteRecords {
            adoptions: others.into_iter().map(|other| (target, other)).collect(),
            ..WriteRecords::default()
        };
        propose(&self.context.groups, subject.tenant, RightsAction::Write(batch)).await
    }

    /// Extends the tenant's holds to a key whose erasure was cancelled, and to its data.
    pub(in crate::subjects) async fn hold_reinstated(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        kid: Kid,
    ) -> ApiResult<()> {
        let groups = &self.context.groups;
        let reinstated = Reach::Owned.of(groups, &[kid])?.all();
        for (_, id, row) in groups
            .control()
            .with_view(|view| control::holds(view, Some(&tenant)))??
        {
            let reference = self.hold_view(id, &row)?.subject;
            if row.is_released || reference.is_empty() {
                continue;
            }
            let keys = self.context.known_tenant(tenant_id).await?;
            let named = self.gate.resolve(&keys, &reference, Reach::Named)?.all();
            drop(keys);
            if named.iter().any(|kid| reinstated.contains(kid)) {
                let subject = self.gate.subject(tenant_id, "subject", &reference).await?;
                self.adopt_named_keys(&subject, row.target).await?;
            }
        }
        pins::extend(groups, tenant, pins::Scope::Keys(&[kid]))
            .await
            .map(drop)
    }

    /// Returns the key of a hold's target, and the hold with the field that names it.
    async fn hold_target(&self, tenant_id: &TenantId, target: &HoldTarget) -> ApiResult<(Kid, Hold)> {
        let mut hold = Hold::default();
        let name = match target {
            HoldTarget::Person(reference) => {
                let subject = self.gate.named_subject(tenant_id, "subject", reference).await?;
                let named = self.gate.keys(&subject, Reach::Named)?;
                if subject.current_key().is_none() && !named.waiting().is_empty() {
                    return Err(ApiError::precondition(
                        "ERASED",
                        "the person is being erased; cancel that erasure first",
                    ));
                }
                let kid = subject.kid()?;
                self.adopt_named_keys(&subject, kid).await?;
                hold.subject = subject.reference;
                return Ok((kid, hold));
            }
            HoldTarget::Conversation(name) => name,
        };
        let tenant = self.context.known_tenant(tenant_id).await?;
        let id = self.conversations.resolve(&tenant, name).await?;
        hold.conversation_id = self
            .conversations
            .conversation(&tenant, &id, "conversation")
            .await?
            .id
            .to_string();
        Ok((id.kid(), hold))
    }

    fn hold_view(&self, id: HoldId, row: &HoldRow) -> ApiResult<Hold> {
        let text =
            self.context
                .records()
                .get::<Hold>(&RecordName::new(Collection::HoldText, row.target, id.0))?;
        Ok(Hold {
            id: id.to_string(),
            ground: row.ground.into(),
            review_time: Some(timestamp(row.review)),
            place_time: Some(timestamp(row.placed)),
            review_due: row.review <= stored_time(self.context.now()),
            ..text.map(|text| text.value).unwrap_or_default()
        })
    }

    /// Returns the holds that pin one of these keys, from this node's state.
    pub(crate) fn holds_on(&self, tenant: Kid, kids: &[Kid]) -> ApiResult<Vec<Hold>> {
        let control = self.context.groups.control();
        let mut found = Vec::new();
        for (_, id, row) in control.with_view(|view| control::holds(view, Some(&tenant)))?? {
            let mut is_pinned = false;
            for kid in kids {
                is_pinned |= control.with_view(|view| control::is_pinned_by(view, kid, &id))??;
            }
            if is_pinned && !row.is_released {
                found.push(self.hold_view(id, &row)?);
            }
        }
        Ok(found)
    }

    /// Releases a hold. Deferred erasures and expiry then continue by themselves.
    #[boxed]
    pub async fn release_hold(
        &self,
        tenant: &TenantId,
        request: ReleaseHoldRequest,
    ) -> ApiResult<ReleaseHoldResponse> {
        let id = HoldId(id16("hold_id", &request.hold_id)?);
        let tenant = self.context.start_call_despite_move(tenant).await?;
        if !self.finish_release(tenant, id).await? {
            return Err(ApiError::not_found(
                "hold_id",
                "no such hold; it may be released already",
            ));
        }
        Ok(ReleaseHoldResponse {})
    }

    /// Unpins a hold's keys in batches until it is gone. Returns whether it existed.
    pub(in crate::subjects) async fn finish_release(&self, tenant: Kid, id: HoldId) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let mut existed = false;
        while groups
            .control()
            .with_view(|view| control::hold(view, &tenant, &id))??
            .is_some()
        {
            existed = true;
            propose(groups, tenant, RightsAction::ReleaseHold(id)).await?;
            self.context
                .keys
                .barrier()
                .await
                .map_err(ApiError::after_the_effect)?;
        }
        Ok(existed)
    }

    /// Returns a tenant's holds, ordered by review date.
    #[boxed]
    pub async fn list_holds(
        &self,
        tenant: &TenantId,
        _request: ListHoldsRequest,
    ) -> ApiResult<ListHoldsResponse> {
        let tenant = self.context.start_call_despite_move(tenant).await?;
        let mut rows = self
            .context
            .groups
            .control()
            .with_view(|view| control::holds(view, Some(&tenant)))??;
        rows.retain(|(_, _, row)| !row.is_released);
        rows.sort_unstable_by_key(|(_, id, row)| (row.review, *id));
        let holds = rows.iter().map(|(_, id, row)| self.hold_view(*id, row));
        Ok(ListHoldsResponse {
            holds: holds.collect::<ApiResult<_>>()?,
        })
    }
}
