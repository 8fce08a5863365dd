//! The time of new content: now, or an original time that an importer states.

use std::collections::BTreeMap;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_types::{Bucket, TenantId, TimeMs};
use futures::future::join_all;

use super::{ChatService, MessageInput};
use crate::storage::cache::CachedConversation;

/// How far a caller's clock may be ahead. Such a time becomes the present.
const SKEW_MS: u64 = 5 * 60_000;

/// The error for data whose retention period has already ended.
pub fn already_expired(message: &'static str) -> ApiError {
    ApiError::precondition("ALREADY_EXPIRED", message)
}

impl ChatService {
    /// Returns a stated time, which must not be in the future, or else the present.
    pub(crate) fn date(&self, field: &str, stated: Option<TimeMs>) -> ApiResult<TimeMs> {
        let now = self.context.groups.clock().date()?;
        match stated {
            Some(time) if time.0 > now.0 + SKEW_MS => {
                Err(ApiError::invalid(field, "must not be in the future"))
            }
            stated => Ok(stated.map_or(now, |time| time.min(now))),
        }
    }

    /// Like [`date`](Self::date), for content whose day must not have expired.
    pub(crate) fn content_date(
        &self,
        cached: &CachedConversation,
        stated: Option<TimeMs>,
    ) -> ApiResult<TimeMs> {
        let time = self.date("time", stated)?;
        if stated.is_some() {
            let now = self.context.groups.clock().date()?;
            let control = self.context.groups.control();
            let periods = control.with_view(|view| {
                control::retention_periods(view, &cached.tenant(), cached.retention, now)
            })??;
            if periods.end_of_day(time.day()) <= now {
                return Err(already_expired("the retention period of that day has ended"));
            }
        }
        Ok(time)
    }

    /// Creates the day keys for the stated times of a batch together. Messages are encrypted in order, so each new day
    /// would otherwise take a Raft round. A message reports its own failure later.
    pub async fn create_day_keys(&self, tenant: &TenantId, messages: impl Iterator<Item = &MessageInput>) {
        let stated = messages.filter_map(|message| Some((message.conversation, message.time?)));
        let times = BTreeMap::from_iter(stated.map(|(id, time)| ((id, time.day()), time)));
        if times.len() < 2 {
            return;
        }
        let Ok(tenant) = &self.context.known_tenant(tenant).await else {
            return;
        };
        let days = join_all(times.into_iter().map(async |((id, day), time)| {
            let cached = self.conversations.conversation(tenant, &id, "conversation_id");
            let cached = cached.await.ok()?;
            let class = cached.retention;
            Some((Bucket { class, day }, (cached, time)))
        }));
        let days = BTreeMap::from_iter(days.await.into_iter().flatten());
        join_all(days.into_iter().map(async |(bucket, (cached, time))| {
            let day = self.content_date(&cached, Some(time))?.day();
            self.context.keys.bucket(tenant, Bucket { day, ..bucket }).await
        }))
        .await;
    }
}
