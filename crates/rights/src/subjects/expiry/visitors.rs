//! Erases people who have had no conversation and no other activity for a period. A pass marks them, and a later
//! one erases those whose records have not changed since.

use eunoe_chat::storage::scan::Conversations;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, Reply, RequestErasure};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_crypto::KeyKind;
use eunoe_proto::record::Unused;
use eunoe_types::{ErasureId, Kid, TimeMs};

use super::PAGE;
use crate::clearance::{Cause, Clearance};
use crate::policy::has_passed;
use crate::subjects::RightsService;
use crate::subjects::erasing::Order;
use crate::subjects::inventory::{self, Owner, Purpose};

/// Seconds for which the erasure of an unused person can be cancelled.
const RECHECK_S: u32 = 30;

/// What a person has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    /// This conversation, and perhaps others.
    Conversation(Kid),
    /// No conversation, and records with this digest.
    Records(u64),
}

impl RightsService {
    /// Marks or erases a person. Returns whether a later pass finds them by itself: by their mark, or by the erasure
    /// of a conversation whose key is their child.
    pub(super) async fn expire_visitor(&self, tenant: Kid, kid: Kid, now: TimeMs) -> ApiResult<bool> {
        let records = self.context.records();
        let name = RecordName::new(Collection::Unused, kid, []);
        let (digest, is_found_again) = match self.activity(kid).await? {
            Activity::Conversation(key) => (
                None,
                records
                    .groups
                    .key_state(&key)?
                    .is_some_and(|key| key.parent == Some(kid)),
            ),
            Activity::Records(digest) => {
                let obstacle = Clearance::of(records, tenant)
                    .obstacle(Cause::UnusedVisitor, kid)
                    .await?;
                (obstacle.is_none().then_some(digest), obstacle.is_none())
            }
        };
        let write = match (digest, records.fetch::<Unused>(&name).await?) {
            (None, None) => return Ok(is_found_again),
            (None, Some(_)) => RecordWrite::delete(name, Expected::Any),
            (Some(activity), Some(mark)) if mark.value.activity == activity => {
                return self
                    .erase_if_due(tenant, kid, mark.value, now)
                    .await
                    .map(|()| true);
            }
            (Some(activity), _) => {
                let mark = Unused {
                    since_ms: self.context.groups.clock().date()?.0,
                    activity,
                };
                records.put(name, &[tenant], Expected::Any, &mark)?
            }
        };
        records.write_data(vec![write]).await.map(|()| is_found_again)
    }

    async fn erase_if_due(&self, tenant: Kid, kid: Kid, mark: Unused, now: TimeMs) -> ApiResult<()> {
        let groups = &self.context.groups;
        if !has_passed(
            TimeMs(mark.since_ms),
            self.policies.expiry_at(tenant, now)?.visitor_days,
            now,
        ) {
            return Ok(());
        }
        let has_returned = async || {
            self.context.barrier_of_all().await?;
            ApiResult::Ok(self.activity(kid).await? != Activity::Records(mark.activity))
        };
        let log_size = groups.control().with_view(control::event_count)??;
        if has_returned().await? {
            return Ok(());
        }
        let request = Clearance::of(self.context.records(), tenant).own_request(Cause::UnusedVisitor, kid)?;
        let order = Order::new(
            Cause::UnusedVisitor,
            RequestErasure {
                hold_s: RECHECK_S,
                ..request
            },
        );
        let Ok((Reply::Erasure { id, created: true }, _)) = Box::pin(self.start_erasure(&order)).await?
        else {
            return Ok(());
        };
        // Only the fence keeps the person from returning, so the check is repeated after it.
        if has_returned().await.unwrap_or(true) || self.has_conversation_key(&id, log_size)? {
            self.take_back(id).await?;
        }
        Ok(())
    }

    /// Whether an erasure has fenced a new conversation. Its key exists before its rows.
    fn has_conversation_key(&self, id: &ErasureId, since_leaf: u64) -> ApiResult<bool> {
        let groups = &self.context.groups;
        for kid in groups
            .control()
            .with_view(|view| control::keys_of_erasure(view, id, PAGE))??
        {
            if groups
                .key_state(&kid)?
                .is_some_and(|key| key.kind == KeyKind::Conv.tag() && key.created_leaf >= since_leaf)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn activity(&self, kid: Kid) -> ApiResult<Activity> {
        let groups = &self.context.groups;
        let records = self.context.records();
        let mut conversations = Conversations::of(groups, kid);
        while let Some((id, _)) = conversations.next().await? {
            // The erasure of a fenced conversation may be cancelled.
            if !self.is_erased(id.kid())? {
                return Ok(Activity::Conversation(id.kid()));
            }
        }

        let mut digest = 0;
        // Being read is no activity.
        let own = inventory::owned_by(Owner::Person)
            .filter(|(collection, it)| it.purpose != Purpose::Operation && *collection != Collection::Access);
        for (collection, _) in own {
            let prefix = RecordName::new(collection, kid, []);
            let mut after = None;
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
        Ok(Activity::Records(digest))
    }

    fn is_erased(&self, kid: Kid) -> ApiResult<bool> {
        let key = self.context.groups.key_state(&kid)?;
        Ok(key.is_some_and(|key| matches!(key.state, control::KeyState::Erased { .. })))
    }
}
