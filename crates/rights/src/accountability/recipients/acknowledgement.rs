//! Removes notifications that a recipient has acknowledged or that the DPO has waived.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::records::{self, retry_conflicts};
use eunoe_chat::wire::{id16, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{RightsAction, WriteRecords};
use eunoe_core::record::{Expected, RecordName, RecordWrite};
use eunoe_proto::accountability::{
    AckNotificationsRequest, AckNotificationsResponse, NotificationKind, WaiveNotificationRequest,
    WaiveNotificationResponse, WaiverGround,
};
use eunoe_proto::record::{Delivery, OutboxItem};
use eunoe_types::{ErasureId, GroupId, Kid, Role, TenantId};

use super::pull::PAGE_MAX;
use crate::accountability::AccountabilityService;
use crate::notifier::erasures::{Readiness, erasure_of};
use crate::notifier::item::Outbox;

/// Number of items per command. That of an erasure also rewrites a record that lists every recipient.
const BATCH: usize = 64;

impl AccountabilityService {
    /// Removes notifications from a recipient's outbox.
    #[boxed]
    pub async fn ack_notifications(
        &self,
        tenant: &TenantId,
        request: AckNotificationsRequest,
        caller: &Caller,
    ) -> ApiResult<AckNotificationsResponse> {
        caller.check_recipient(&request.recipient)?;
        if !(1..=PAGE_MAX).contains(&request.ids.len()) {
            return Err(ApiError::invalid("ids", format!("must be 1 to {PAGE_MAX}")));
        }
        let outbox = Outbox::named(self.context.start_call(tenant).await?, &request.recipient)?;
        let mut groups: BTreeMap<GroupId, BTreeSet<(RecordName, u64)>> = BTreeMap::new();
        for id in &request.ids {
            let item = outbox.parse(id)?;
            groups
                .entry(self.context.records().group_id(&item.0))
                .or_default()
                .insert(item);
        }
        let outcome = self.outcome(request.recipient, caller.role, WaiverGround::Unspecified);
        let mut acknowledged = 0;
        for items in groups.into_values().map(Vec::from_iter) {
            for items in items.chunks(BATCH) {
                let removed = retry_conflicts(|| self.try_ack(outbox.tenant, items, &outcome)).await;
                acknowledged += match acknowledged {
                    0 => removed?,
                    _ => removed.map_err(|error| error.partial("some notifications were acknowledged"))?,
                };
            }
        }
        Ok(AckNotificationsResponse { acknowledged })
    }

    fn outcome(&self, recipient: String, role: Role, ground: WaiverGround) -> Delivery {
        Delivery {
            recipient,
            time_ms: self.context.groups.clock().date_or_own().0,
            role: role.name().to_owned(),
            ground: ground.into(),
        }
    }

    /// Removes items of one group that still have the version that was pulled, and returns their number.
    async fn try_ack(&self, tenant: Kid, items: &[(RecordName, u64)], outcome: &Delivery) -> ApiResult<u32> {
        let Some((first, _)) = items.first() else {
            return Ok(0);
        };
        self.context.records().barriers(first).await?;
        let mut batch = WriteRecords::default();
        let mut count = 0;
        for (name, version) in items {
            let read = self.context.records().fetch::<OutboxItem>(name).await?;
            let Some(item) = read
                .filter(|read| read.version == *version)
                .map(|read| read.value)
            else {
                continue;
            };
            if item.kind() != NotificationKind::Erasure {
                batch
                    .writes
                    .push(RecordWrite::delete(name.clone(), Expected::Version(*version)));
            } else if !matches!(self.notifier.readiness(&item)?, Readiness::Due(_)) {
                continue;
            } else if self
                .notifier
                .settle(&mut batch, tenant, &erasure_of(&item)?, outcome)?
                != Some(true)
            {
                // A failed request left it, and the recipient was removed before the one that succeeded.
                batch
                    .writes
                    .push(RecordWrite::delete(name.clone(), Expected::Any));
            }
            count += 1;
        }
        match first.collection.is_control() && count > 0 {
            true => records::propose(&self.context.groups, tenant, RightsAction::Write(batch)).await?,
            false => self.context.records().write_data(batch.writes).await?,
        }
        Ok(count)
    }

    /// Records that a recipient need not acknowledge an erasure.
    #[boxed]
    pub async fn waive_notification(
        &self,
        tenant: &TenantId,
        request: WaiveNotificationRequest,
    ) -> ApiResult<WaiveNotificationResponse> {
        let erasure = ErasureId(id16("erasure_id", &request.erasure_id)?);
        let ground = request.ground();
        if ground == WaiverGround::Unspecified {
            return Err(unknown_value("ground", WaiverGround::as_str_name));
        }
        let outcome = self.outcome(request.recipient, Role::Dpo, ground);
        let waived = retry_conflicts(|| self.try_waive(tenant, &erasure, &outcome)).await?;
        Ok(WaiveNotificationResponse { waived })
    }

    async fn try_waive(&self, tenant: &TenantId, erasure: &ErasureId, outcome: &Delivery) -> ApiResult<bool> {
        let tenant = self.context.start_call(tenant).await?;
        if self
            .context
            .erasure_row(erasure)?
            .is_none_or(|row| row.tenant != tenant)
        {
            return Err(ApiError::not_found("erasure_id", "no such erasure"));
        }
        let mut batch = WriteRecords::default();
        let was_pending = self.notifier.settle(&mut batch, tenant, erasure, outcome)?;
        let missing = || ApiError::not_found("recipient", "the recipient is not notified of this erasure");
        if !was_pending.ok_or_else(missing)? {
            return Ok(false);
        }
        records::propose(&self.context.groups, tenant, RightsAction::Write(batch)).await?;
        Ok(true)
    }
}
