//! Closes conversations that have had no message for a period. Their retention rule then ends them.

use std::time::Duration;

use eunoe_chat::storage::version::Version;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ConversationState, HeadOf, HeadRow};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::Unused;
use eunoe_types::{ConversationId, Kid, Seq, TimeMs};
use futures::future::join_all;

use super::schedule::NEXT_PASS;
use super::unless_fault;
use crate::clearance::{Cause, Clearance};
use crate::policy::has_passed;
use crate::subjects::RightsService;

/// Number of idle conversations that are collected before they are closed.
const BATCH: usize = 4_096;
/// Number of conversations that are closed concurrently.
const CONCURRENT: usize = 64;
/// How long a conversation must stay unchanged after it was found. An import appends messages with old times.
const QUIET: Duration = Duration::from_secs(5);

/// A conversation of a tenant with an idle period.
#[derive(Clone, Copy)]
pub(super) struct Candidate {
    pub(super) id: ConversationId,
    pub(super) tenant: Kid,
    pub(super) days: u32,
}

/// The idle conversations that a pass has found and not closed yet, each with its last message.
#[derive(Default)]
pub(super) struct Idle(Vec<(Candidate, Seq)>);

impl Idle {
    /// Collects those that are idle. Returns all that are not closed, with the earliest time at which they can be idle.
    pub(super) async fn examine(
        &mut self,
        rights: &RightsService,
        candidates: Vec<Candidate>,
        now: TimeMs,
    ) -> ApiResult<Vec<(Candidate, TimeMs)>> {
        let mut open = Vec::new();
        for (group, candidates) in rights.context.groups.by_group(candidates, |it| it.id) {
            let queries = Vec::from_iter(candidates.iter().map(|it| HeadOf(it.id)));
            for (it, head) in candidates.into_iter().zip(group.ask_all(&queries).await?) {
                let Some(head) = head else {
                    // A key exists before its rows.
                    open.push((it, NEXT_PASS));
                    continue;
                };
                if rights.is_idle(it, &head, now).await? {
                    self.0.push((it, head.last_seq));
                }
                if head.state == ConversationState::Open {
                    // An import dates an empty conversation back.
                    let is_empty = head.last_seq == Seq(0);
                    open.push((
                        it,
                        if is_empty {
                            NEXT_PASS
                        } else {
                            head.activity().after_days(it.days)
                        },
                    ));
                }
            }
        }
        if self.0.len() >= BATCH {
            self.close(rights, now).await?;
        }
        Ok(open)
    }

    /// Closes those that are still idle.
    pub(super) async fn close(&mut self, rights: &RightsService, now: TimeMs) -> ApiResult<()> {
        let mut found = std::mem::take(&mut self.0);
        found.sort_unstable_by_key(|(it, _)| it.id);
        found.dedup_by_key(|(it, _)| it.id);
        if !found.is_empty() {
            tokio::time::sleep(QUIET).await;
        }
        for some in found.chunks(CONCURRENT) {
            rights.context.barrier_of_all().await?;
            let closing = some
                .iter()
                .map(|(it, seq)| Box::pin(rights.close_if_idle(*it, *seq, now)));
            join_all(closing).await.into_iter().try_for_each(unless_fault)?;
        }
        Ok(())
    }
}

impl RightsService {
    /// Returns whether a conversation is open, idle since its last message and its last reopening, and not erased.
    async fn is_idle(&self, it: Candidate, head: &HeadRow, now: TimeMs) -> ApiResult<bool> {
        if head.state != ConversationState::Open
            || !has_passed(head.activity(), it.days, now)
            || !self.context.groups.is_in_use(it.id.kid())?
        {
            return Ok(false);
        }
        let reopened = self
            .context
            .records()
            .fetch::<Unused>(&RecordName::new(Collection::Unused, it.id.kid(), []))
            .await?;
        Ok(reopened.is_none_or(|mark| has_passed(TimeMs(mark.value.since_ms), it.days, now)))
    }

    async fn close_if_idle(&self, it: Candidate, seq: Seq, now: TimeMs) -> ApiResult<()> {
        let groups = &self.context.groups;
        let Candidate { id, tenant, .. } = it;
        let version = Version::read(groups, &id).await?;
        let head = groups.of(&id).ask(HeadOf(id)).await?;
        let Some(head) = head.filter(|head| head.last_seq == seq) else {
            return Ok(());
        };
        let days = self.policies.expiry_at(tenant, now)?.idle_days;
        if !self.is_idle(Candidate { days, ..it }, &head, now).await? {
            return Ok(());
        }
        let Ok(cleared) = Clearance::of(self.context.records(), tenant)
            .clear(Cause::Idle, id.kid())
            .await?
        else {
            return Ok(());
        };
        let close = cleared.close(groups.clock().date()?);
        self.chat.execute(&id, version.encode(close)).await.map(drop)
    }
}
