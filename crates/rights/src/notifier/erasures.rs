//! The notifications of an erasure, and the annex of its receipt.
//!
//! They are written before the erasure is proposed, while the person's links are still readable, so no erasure
//! lacks them. They are delivered only once the erasure is irreversible.

use std::collections::BTreeMap;

use eunoe_chat::call::random_id;
use eunoe_chat::records::{self, is_conflict, retry_conflicts, unchanged};
use eunoe_chat::storage::reach::Reach;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{ErasureState, RequestErasure, RightsAction, WriteRecords};
use eunoe_core::record::{self, Collection, Expected, RecordName, RecordWrite};
use eunoe_crypto::KeyKind;
use eunoe_evidence::{Annex, AnnexRecipient, Delivery as Stated, LoggedStatement as _};
use eunoe_proto::accountability::{NotificationKind, WaiverGround};
use eunoe_proto::record::{Deliveries, Delivery, OutboxItem};
use eunoe_types::{ErasureId, Fault, Kid, TimeMs, limits};

use super::Notifier;
use super::item::Outbox;

/// How long an item waits for an erasure that was never proposed, or was refused.
const ORPHAN_MS: u64 = 3_600_000;

/// Whether a notification may be delivered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Readiness {
    /// It is due since this time, at which an erasure became irreversible.
    Due(TimeMs),
    /// It can still be cancelled, or is about to start.
    Early,
    /// Its erasure will not happen, or its people are erased.
    Void,
}

pub(crate) fn deliveries_name(tenant: Kid, erasure: &ErasureId) -> RecordName {
    RecordName::new(Collection::Deliveries, tenant, erasure.0)
}

/// Parses the erasure's id in an item.
pub(crate) fn erasure_of(item: &OutboxItem) -> Result<ErasureId, Fault> {
    ErasureId::try_from(&item.erasure[..])
        .map_err(|_| Fault::broken("an erasure id in a record is malformed"))
}

fn annex(erasure: &ErasureId, deliveries: &Deliveries) -> Annex {
    let recipient = |delivery: &Delivery| AnnexRecipient {
        name: delivery.recipient.clone(),
        delivery: match (delivery.time_ms, delivery.ground()) {
            (0, _) => Stated::Pending,
            (time_ms, WaiverGround::Unspecified) => Stated::Acknowledged {
                by: delivery.role.clone(),
                time_ms,
            },
            (time_ms, ground) => Stated::Waived {
                ground: ground
                    .as_str_name()
                    .trim_start_matches("WAIVER_GROUND_")
                    .to_owned(),
                time_ms,
            },
        },
    };
    Annex {
        erasure: erasure.0,
        recipients: deliveries.recipients.iter().map(recipient).collect(),
        salt: deliveries.salt.to_vec(),
    }
}

impl Notifier {
    /// Writes the notifications of an erasure of a person or a conversation that has not started yet.
    /// `is_current` says that the caller has just passed the control barrier.
    pub(crate) async fn prepare_erasure_notifications(
        &self,
        request: &RequestErasure,
        people: &[Kid],
        is_current: bool,
    ) -> ApiResult<()> {
        match Box::pin(self.try_to_prepare(request, people, is_current)).await {
            Err(error) if is_conflict(&error) => {
                retry_conflicts(|| self.try_to_prepare(request, people, false)).await
            }
            prepared => prepared,
        }
    }

    async fn try_to_prepare(
        &self,
        request: &RequestErasure,
        people: &[Kid],
        is_current: bool,
    ) -> ApiResult<()> {
        let tenant = request.tenant;
        let id = request.id;
        let recipients = self.audience(&*self.gate.rules(tenant)?, &[people, &[request.target]].concat())?;
        // A tenant's outboxes end with it.
        if recipients.is_empty() || request.target == tenant || !self.context.groups.is_in_use(tenant)? {
            return Ok(());
        }
        if !is_current {
            self.context.keys.barrier().await?;
        }
        // Read before the erasure's row: an acknowledgement in between then makes the write conflict.
        let earlier = self
            .context
            .records()
            .get::<Deliveries>(&deliveries_name(tenant, &id))?;
        if self
            .context
            .erasure_row(&id)?
            .is_some_and(|row| row.state != ErasureState::Deferred)
        {
            return Ok(());
        }
        let now = self.context.groups.clock().date_or_own();
        let time = earlier.as_ref().map_or(now, |it| TimeMs(it.value.time_ms));
        let mut item = OutboxItem {
            kind: NotificationKind::Erasure.into(),
            time_ms: now.0,
            erasure: id.0.to_vec().into(),
            ..OutboxItem::default()
        };
        let target = self.context.groups.key_state(&request.target)?;
        if target.is_some_and(|key| key.kind == KeyKind::Conv.tag()) {
            item.conversation = request.target.0.to_vec().into();
        } else {
            let others = people.iter().filter(|kid| **kid != request.target);
            let all = [&request.target].into_iter().chain(others);
            item.people = all.map(|kid| kid.0.to_vec().into()).collect();
        }
        let mut deliveries = Deliveries {
            time_ms: time.0,
            salt: random_id()?.to_vec().into(),
            recipients: Vec::new(),
        };
        let mut batch = WriteRecords::default();
        for recipient in recipients.into_keys() {
            let name = Outbox::new(tenant, &recipient).event(time, &id.0);
            batch
                .writes
                .push(self.context.records().put(name, &[], Expected::Any, &item)?);
            deliveries.recipients.push(Delivery {
                recipient,
                ..Delivery::default()
            });
        }
        self.put_deliveries(&mut batch, tenant, &id, unchanged(earlier.as_ref()), &deliveries)?;
        records::propose(&self.context.groups, tenant, RightsAction::Write(batch)).await
    }

    /// Adds the state of an erasure's notifications to a batch, with the log entry that proves it.
    fn put_deliveries(
        &self,
        batch: &mut WriteRecords,
        tenant: Kid,
        erasure: &ErasureId,
        expected: Expected,
        deliveries: &Deliveries,
    ) -> ApiResult<()> {
        let name = deliveries_name(tenant, erasure);
        batch
            .writes
            .push(self.context.records().put(name, &[], expected, deliveries)?);
        batch.logged.push(annex(erasure, deliveries).digest());
        Ok(())
    }

    /// Adds the end of a recipient's notification to a batch. Returns whether it was pending, or `None` if the
    /// recipient is not notified of the erasure.
    pub(crate) fn settle(
        &self,
        batch: &mut WriteRecords,
        tenant: Kid,
        erasure: &ErasureId,
        outcome: &Delivery,
    ) -> ApiResult<Option<bool>> {
        let Some(mut read) = self
            .context
            .records()
            .get::<Deliveries>(&deliveries_name(tenant, erasure))?
        else {
            return Ok(None);
        };
        let expected = unchanged(Some(&read));
        let deliveries = &mut read.value;
        match deliveries
            .recipients
            .iter_mut()
            .find(|it| it.recipient == outcome.recipient)
        {
            Some(own) if own.time_ms == 0 => own.clone_from(outcome),
            Some(_) => return Ok(Some(false)),
            None => return Ok(None),
        }
        let name = Outbox::new(tenant, &outcome.recipient).event(TimeMs(deliveries.time_ms), &erasure.0);
        batch.writes.push(RecordWrite::delete(name, Expected::Any));
        self.put_deliveries(batch, tenant, erasure, expected, deliveries)?;
        Ok(Some(true))
    }

    /// Deletes the void items of all outboxes, also of those that no recipient pulls.
    pub(crate) async fn delete_void(&self) -> ApiResult<()> {
        let records = self.context.records();
        let mut after = None;
        loop {
            let page = records.groups.control().with_view(|view| {
                record::scan_all(
                    view,
                    Collection::Outbox,
                    after.as_ref(),
                    limits::RECORD_WRITES_MAX,
                )
            })??;
            let Some((last, _)) = page.last() else {
                return Ok(());
            };
            after = Some(last.clone());
            let mut void = BTreeMap::<Kid, Vec<RecordWrite>>::new();
            for (name, row) in page {
                if let Some(item) = records.open::<OutboxItem>(name, row)?
                    && self.readiness(&item.value)? == Readiness::Void
                {
                    void.entry(item.name.owner)
                        .or_default()
                        .push(RecordWrite::delete(item.name, Expected::Version(item.version)));
                }
            }
            for (tenant, writes) in void {
                records.write_control(tenant, writes).await?;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Returns whether an item may be delivered.
    pub(crate) fn readiness(&self, item: &OutboxItem) -> ApiResult<Readiness> {
        if item.kind() != NotificationKind::Erasure {
            let people = Vec::from_iter(item.people.iter().filter_map(|kid| Kid::try_from(&kid[..]).ok()));
            return Ok(
                match Reach::Named.of(&self.context.groups, &people)?.all().is_empty() {
                    true => Readiness::Void,
                    false => Readiness::Due(TimeMs(item.time_ms)),
                },
            );
        }
        if item.is_erased_elsewhere {
            return Ok(Readiness::Due(TimeMs(item.time_ms)));
        }
        let is_old = item.time_ms + ORPHAN_MS < self.context.groups.clock().date_or_own().0;
        Ok(
            match self.context.erasure_row(&erasure_of(item)?)?.map(|row| row.state) {
                Some(ErasureState::Rekeyed { time, .. } | ErasureState::Destroyed { rekeyed: time, .. }) => {
                    Readiness::Due(time)
                }
                Some(ErasureState::Cancelling { .. } | ErasureState::Cancelled { .. }) => Readiness::Void,
                Some(ErasureState::Deferred) | None if is_old => Readiness::Void,
                Some(ErasureState::Requested | ErasureState::Deferred | ErasureState::Fenced) | None => {
                    Readiness::Early
                }
            },
        )
    }

    /// Returns the annex of an erasure from this node's state, if recipients are notified of it.
    pub(crate) fn erasure_annex(&self, tenant: Kid, erasure: &ErasureId) -> ApiResult<Option<Annex>> {
        let read = self
            .context
            .records()
            .get::<Deliveries>(&deliveries_name(tenant, erasure))?;
        Ok(read.map(|read| annex(erasure, &read.value)))
    }
}
