//! Closes conversations that have had no message for a period. Their retention rule then ends them.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_core::data::{self, ConversationState, Operation};
use eunoe_types::{ConversationId, Fault, Kid, Seq, TimeMs};
use futures::future::join_all;

use super::{PAGE, has_passed, unless_fault};
use crate::api_error::ApiResult;
use crate::rights::RightsService;
use crate::rights::holds::held::is_held;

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
                let page = group.with_view(|view| data::conversation_heads(view, after.as_ref(), PAGE))??;
                let Some((last, _)) = page.last() else { break };
                after = Some(*last);
                for (id, seq) in page {
                    if self.is_idle(&id, seq, now, |tenant| {
                        Ok(days.get(&tenant).copied().unwrap_or_default())
                    })? {
                        found.push((id, seq));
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

    /// Returns whether a conversation is open, idle since the message `seq`, and neither erased nor held.
    fn is_idle(
        &self,
        id: &ConversationId,
        seq: Seq,
        now: TimeMs,
        days: impl Fn(Kid) -> ApiResult<u32>,
    ) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let rows = groups.of(id).with_view(|view| match data::head(view, id)? {
            Some(head) if head.state == ConversationState::Open && head.last_seq == seq => {
                Ok::<_, Fault>(data::conversation(view, id)?.map(|row| (row.tenant, head.last_time)))
            }
            Some(_) | None => Ok(None),
        })??;
        let Some((tenant, last)) = rows else {
            return Ok(false);
        };
        Ok(has_passed(last, days(tenant)?, now)
            && groups.is_in_use(id.kid())?
            && !is_held(groups, tenant, id)?)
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
        if !self.is_idle(id, seq, now, |tenant| Ok(self.expiry_at(tenant, now)?.idle_days))? {
            return Ok(());
        }
        let close = Operation::Close {
            conversation: *id,
            time: self.context.groups.clock().date()?,
        };
        self.chat
            .execute(id, data::encode_operation(&close))
            .await
            .map(drop)
    }
}
