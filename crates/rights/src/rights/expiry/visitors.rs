//! Erases people who have had no conversation and no other activity for a period. A pass marks them, and a later
//! one erases those whose records have not changed since.

use eunoe_chat::gate::permit;
use eunoe_chat::storage::pins;
use eunoe_chat::storage::scan::Conversations;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_crypto::KeyKind;
use eunoe_proto::erasure::ErasureReason;
use eunoe_proto::record::{Job, Reference, Status, Unused};
use eunoe_proto::rights::{Case, PurposeState};
use eunoe_types::{Kid, TimeMs};

use super::{PAGE, has_passed, unless_fault};
use crate::cascade::erase_unasked;
use crate::rights::RightsService;
use crate::rights::family::{job_name, stored_kid};
use crate::rights::inventory::{self, Owner, Purpose};

impl RightsService {
    /// Marks or erases each of a tenant's people.
    pub(super) async fn expire_visitors(&self, tenant: Kid, now: TimeMs) -> ApiResult<()> {
        let (groups, mut after) = (&self.context.groups, None);
        loop {
            self.context.barrier_of_all().await?;
            let page = groups
                .control()
                .with_view(|view| control::children(view, &tenant, after.as_ref()))??;
            let Some((last, _)) = page.last() else {
                return Ok(());
            };
            after = Some(*last);
            for (kid, _) in page {
                if groups
                    .key_state(&kid)?
                    .is_some_and(|key| key.kind == KeyKind::Subject.tag())
                    && groups.is_in_use(kid)?
                {
                    unless_fault(Box::pin(self.expire_visitor(tenant, kid, now)).await)?;
                }
                tokio::task::coop::consume_budget().await;
            }
        }
    }

    async fn expire_visitor(&self, tenant: Kid, kid: Kid, now: TimeMs) -> ApiResult<()> {
        let (records, name) = (
            self.context.records(),
            RecordName::new(Collection::Unused, kid, []),
        );
        let write = match (
            self.activity_if_unused(tenant, kid).await?,
            records.fetch::<Unused>(&name).await?,
        ) {
            (None, None) => return Ok(()),
            (None, Some(_)) => RecordWrite::delete(name, Expected::Any),
            (Some(activity), Some(mark)) if mark.value.activity == activity => {
                return self.erase_if_due(tenant, kid, mark.value, now).await;
            }
            (Some(activity), _) => {
                let mark = Unused {
                    since_ms: self.context.groups.clock().date()?.0,
                    activity,
                };
                records.put(name, &[tenant], Expected::Any, &mark)?
            }
        };
        records.write_data(vec![write]).await
    }

    async fn erase_if_due(&self, tenant: Kid, kid: Kid, mark: Unused, now: TimeMs) -> ApiResult<()> {
        let groups = &self.context.groups;
        if !has_passed(
            TimeMs(mark.since_ms),
            self.expiry_at(tenant, now)?.visitor_days,
            now,
        ) {
            return Ok(());
        }
        pins::extend(groups, tenant).await?;
        // The person may have returned since the batch was read.
        self.context.barrier_of_all().await?;
        if self.activity_if_unused(tenant, kid).await? == Some(mark.activity) {
            erase_unasked(groups, tenant, kid, ErasureReason::PurposeEnded, false).await?;
        }
        Ok(())
    }

    /// Returns a digest of a person's records, unless they have a conversation or must be kept for another reason.
    async fn activity_if_unused(&self, tenant: Kid, kid: Kid) -> ApiResult<Option<u64>> {
        let (groups, records) = (&self.context.groups, self.context.records());
        let mut conversations = Conversations::of(groups, kid);
        while let Some((id, _)) = conversations.next().await? {
            // The erasure of a fenced conversation may be cancelled.
            if !self.is_erased(id.kid())? {
                return Ok(None);
            }
        }
        if self.must_keep(tenant, kid).await? {
            return Ok(None);
        }
        let mut digest = 0;
        // Being read is no activity.
        let own = inventory::owned_by(Owner::Person)
            .filter(|(collection, it)| it.purpose != Purpose::Operation && *collection != Collection::Access);
        for (collection, _) in own {
            let (prefix, mut after) = (RecordName::new(collection, kid, []), None);
            loop {
                let page = records.fetch_rows(&prefix, after.as_ref(), PAGE).await?;
                // Every write gives a record a random version.
                digest = page
                    .iter()
                    .fold(digest, |digest, (_, row)| digest ^ row.sealed.version);
                let Some((last, _)) = page.into_iter().next_back() else {
                    break;
                };
                after = Some(last);
            }
        }
        Ok(Some(digest))
    }

    /// Whether erasing a person would end a right, a case, a hold or a link, or lose a name in the access ledger.
    async fn must_keep(&self, tenant: Kid, kid: Kid) -> ApiResult<bool> {
        let records = self.context.records();
        let status = records
            .get::<Status>(&RecordName::new(Collection::Status, kid, []))?
            .map(|it| it.value)
            .unwrap_or_default();
        let mut states = status.purposes.iter().map(permit::state);
        let mut must_keep = permit::is_restricted(Some(&status))
            || !status.review_case_id.is_empty()
            || states.any(|state| matches!(state, PurposeState::Objected | PurposeState::ObjectionUpheld))
            || self
                .context
                .groups
                .control()
                .with_view(|view| control::is_pinned(view, &kid))??
            || records.get::<Job>(&job_name(tenant, kid))?.is_some()
            || records
                .fetch::<Reference>(&RecordName::new(Collection::Reference, kid, []))
                .await?
                .is_some();
        for visitor in &status.visitors {
            must_keep |= !self.is_erased(stored_kid(visitor)?)?;
        }
        for text in records.all::<Case>(&RecordName::new(Collection::CaseText, kid, []))? {
            must_keep |= self
                .case_with_id(tenant, &text.name.id)?
                .is_some_and(|case| case.close_time.is_none());
        }
        Ok(must_keep)
    }

    fn is_erased(&self, kid: Kid) -> ApiResult<bool> {
        let key = self.context.groups.key_state(&kid)?;
        Ok(key.is_some_and(|key| matches!(key.state, control::KeyState::Erased { .. })))
    }
}
