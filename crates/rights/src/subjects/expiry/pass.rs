//! Finds the people and conversations that a pass must examine (docs/design/rights.md#expiry).

use std::collections::BTreeMap;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, KeyState};
use eunoe_core::data::RecordsIn;
use eunoe_core::record::{Collection, RecordName};
use eunoe_types::{ConversationId, KeyKind, Kid, TimeMs, VirtualShard};

use super::idle::{Candidate, Idle};
use super::schedule::{NEXT_PASS, Periods, Schedule};
use super::{PAGE, unless_fault};
use crate::subjects::RightsService;

/// One pass over the tenants with these periods.
pub(super) struct Pass<'a> {
    pub(super) rights: &'a RightsService,
    pub(super) periods: BTreeMap<Kid, Periods>,
    pub(super) now: TimeMs,
    pub(super) schedule: Schedule,
    pub(super) idle: Idle,
}

impl Pass<'_> {
    /// Returns the schedule for the next pass. A pass that fails leaves none.
    pub(super) async fn run(mut self) -> ApiResult<Schedule> {
        let changed = self.rights.context.changed_keys.take();
        if changed.is_none() {
            self.schedule = Schedule::default();
        }
        let known = std::mem::replace(&mut self.schedule.tenants, self.periods.clone());
        let due = self.schedule.take_due(self.now);
        self.examine_marked().await?;
        self.examine(&due).await?;
        self.examine(&changed.unwrap_or_default()).await?;
        for (tenant, periods) in self.periods.clone() {
            if known.get(&tenant) != Some(&periods) {
                self.examine_all(tenant).await?;
            }
        }
        self.idle.close(self.rights, self.now).await?;
        Ok(self.schedule)
    }

    /// Examines the people who are marked as unused, and the conversations that were reopened.
    async fn examine_marked(&mut self) -> ApiResult<()> {
        self.rights.context.barrier_of_all().await?;
        let mut shard = Some(VirtualShard(0));
        let mut after = None;
        while let Some(from) = after.as_ref().map(RecordName::shard).or(shard) {
            let query = || RecordsIn {
                collection: Collection::Unused,
                after: after.clone(),
                rows: PAGE,
            };
            let (page, next) = self.rights.context.groups.ask_from(from, query).await?;
            shard = next;
            after = page.last().map(|(name, _)| name.clone());
            self.examine(&Vec::from_iter(page.iter().map(|(name, _)| name.owner)))
                .await?;
        }
        Ok(())
    }

    /// Examines a tenant's people and conversations. A conversation is a child of its tenant or of a person.
    async fn examine_all(&mut self, tenant: Kid) -> ApiResult<()> {
        let control = self.rights.context.groups.control();
        let has_idle = self.periods.get(&tenant).is_some_and(|it| it.idle > 0);
        let mut parents = vec![(tenant, None)];
        let mut batch = Vec::new();
        while let Some((parent, after)) = parents.pop() {
            let children = control.with_view(|view| control::children(view, &parent, after.as_ref()))??;
            parents.extend(children.last().map(|(last, _)| (parent, Some(*last))));
            for (kid, _) in children.into_iter().filter(|(_, is_adopted)| !is_adopted) {
                parents.extend((has_idle && parent == tenant).then_some((kid, None)));
                batch.push(kid);
            }
            if batch.len() >= PAGE {
                self.examine(&std::mem::take(&mut batch)).await?;
            }
            tokio::task::coop::consume_budget().await;
        }
        self.examine(&batch).await
    }

    /// Acts on those of these keys that can expire, and schedules their next examination.
    async fn examine(&mut self, kids: &[Kid]) -> ApiResult<()> {
        for kids in kids.chunks(PAGE) {
            self.rights.context.barrier_of_all().await?;
            let mut conversations = Vec::new();
            for &kid in kids {
                let Some((tenant, is_conversation, days)) = self.period_of(kid)? else {
                    continue;
                };
                if !self.rights.context.groups.is_in_use(kid)? {
                    // Its erasure may be cancelled.
                    self.schedule.set(tenant, kid, NEXT_PASS);
                } else if is_conversation {
                    let id = ConversationId(kid.0);
                    conversations.push(Candidate { id, tenant, days });
                } else if !unless_fault(Box::pin(self.rights.expire_visitor(tenant, kid, self.now)).await)? {
                    self.schedule.set(tenant, kid, NEXT_PASS);
                }
                tokio::task::coop::consume_budget().await;
            }
            for (it, time) in self.idle.examine(self.rights, conversations, self.now).await? {
                self.schedule.set(it.tenant, it.id.kid(), time);
            }
        }
        Ok(())
    }

    /// Returns a key's tenant, whether it is a conversation's, and its period. `None` unless it can expire.
    fn period_of(&self, kid: Kid) -> ApiResult<Option<(Kid, bool, u32)>> {
        let groups = &self.rights.context.groups;
        let key = groups.key_state(&kid)?;
        let Some(key) = key.filter(|key| !matches!(key.state, KeyState::Erased { .. })) else {
            return Ok(None);
        };
        let is_conversation = key.kind == KeyKind::Conv.tag();
        let mut tenant = key.parent;
        if let Some(principal) = tenant.filter(|it| is_conversation && !self.periods.contains_key(it)) {
            tenant = groups.key_state(&principal)?.and_then(|key| key.parent);
        }
        let Some((tenant, periods)) = tenant.and_then(|it| self.periods.get_key_value(&it)) else {
            return Ok(None);
        };
        let days = if is_conversation {
            periods.idle
        } else {
            periods.visitor
        };
        let can_expire = days > 0 && (is_conversation || key.kind == KeyKind::Subject.tag());
        Ok(can_expire.then_some((*tenant, is_conversation, days)))
    }
}
