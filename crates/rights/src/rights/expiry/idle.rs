//! Closes conversations that have had no message for a period. Their retention rule then ends them.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_chat::storage::version::Version;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ConversationOf, ConversationRow, ConversationState, HeadOf, HeadRow, HeadsAfter};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::Unused;
use eunoe_types::{ConversationId, Kid, Seq, TimeMs};
use futures::future::join_all;

use super::{PAGE, has_passed, unless_fault};
use crate::clearance::{Cause, Clearance};
use crate::rights::RightsService;

/// Number of idle conversations that are collected before they are closed.
const BATCH: usize = 4_096;
/// Number of conversations that are closed concurrently.
const CONCURRENT: usize = 64;
/// How long a conversation must stay unchanged after it was found. An import appends messages with old times.
const QUIET: Duration = Duration::from_secs(5);

impl RightsService {
    /// Closes the idle conversations of the tenants with these periods.
    pub(super) async fn close_idle(&self, days: &BTreeMap<Kid, u32>, now: TimeMs) -> ApiResult<()> {
        self.context.barrier_of_all().await?;
        let mut found = Vec::new();
        for group in self.context.groups.data() {
            let mut after = None;
            loop {
                let page = group.ask(HeadsAfter { after, rows: PAGE }).await?;
                let Some((last, _)) = page.last() else { break };
                after = Some(*last);
                let queries = Vec::from_iter(page.iter().map(|(id, _)| (HeadOf(*id), ConversationOf(*id))));
                let days = |tenant| Ok(days.get(&tenant).copied().unwrap_or_default());
                for (conversation, rows) in page.into_iter().zip(group.ask_all(&queries).await?) {
                    if self.is_idle(conversation, rows, now, days).await? {
                        found.push(conversation);
                    }
                }
                if found.len() >= BATCH {
                    self.close_all(std::mem::take(&mut found), now).await?;
                }
                tokio::task::yield_now().await;
            }
        }
        self.close_all(found, now).await
    }

    /// Returns whether a conversation is open, idle since the message `seq` and its last reopening, and not erased.
    async fn is_idle(
        &self,
        (id, seq): (ConversationId, Seq),
        (head, row): (Option<HeadRow>, Option<ConversationRow>),
        now: TimeMs,
        days: impl Fn(Kid) -> ApiResult<u32>,
    ) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let head = head.filter(|head| head.state == ConversationState::Open && head.last_seq == seq);
        let Some((head, row)) = head.zip(row) else {
            return Ok(false);
        };
        let days = days(row.tenant)?;
        if !has_passed(head.last_time, days, now) || !groups.is_in_use(id.kid())? {
            return Ok(false);
        }
        let reopened = self
            .context
            .records()
            .fetch::<Unused>(&RecordName::new(Collection::Unused, id.kid(), []))
            .await?;
        Ok(reopened.is_none_or(|it| has_passed(TimeMs(it.value.since_ms), days, now)))
    }

    async fn close_all(&self, found: Vec<(ConversationId, Seq)>, now: TimeMs) -> ApiResult<()> {
        if !found.is_empty() {
            tokio::time::sleep(QUIET).await;
        }
        for some in found.chunks(CONCURRENT) {
            self.context.barrier_of_all().await?;
            let closed = join_all(
                some.iter()
                    .map(|(id, seq)| Box::pin(self.close_if_idle(id, *seq, now))),
            )
            .await;
            closed.into_iter().try_for_each(unless_fault)?;
        }
        Ok(())
    }

    async fn close_if_idle(&self, id: &ConversationId, seq: Seq, now: TimeMs) -> ApiResult<()> {
        let version = Version::read(&self.context.groups, id).await?;
        let rows = self
            .context
            .groups
            .of(id)
            .ask((HeadOf(*id), ConversationOf(*id)))
            .await?;
        let Some(tenant) = rows.1.as_ref().map(|row| row.tenant) else {
            return Ok(());
        };
        let days = |tenant| Ok(self.expiry_at(tenant, now)?.idle_days);
        if !self.is_idle((*id, seq), rows, now, days).await? {
            return Ok(());
        }
        let Ok(cleared) = Clearance::of(self.context.records(), tenant)
            .clear(Cause::Idle, id.kid())
            .await?
        else {
            return Ok(());
        };
        let close = cleared.close(self.context.groups.clock().date()?);
        self.chat.execute(id, version.encode(close)).await.map(drop)
    }
}
