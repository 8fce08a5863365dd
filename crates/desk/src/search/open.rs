//! Selects the conversations of a search, and gives them their cursors.

use std::collections::BTreeSet;
use std::sync::Arc;

use eunoe_chat::call::caller::Reader;
use eunoe_chat::storage::naming::ConversationName;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{ChangesAfter, ConversationIdsOf, SearchStart, Viewer};
use eunoe_types::{ConversationId, ErrorCode, Kid, limits};

use super::{AHEAD, ROUND_TRIP_COST, Search, Wide};
use crate::activities::Activities;
use crate::index;
use crate::scans::Progress;
use crate::search_index::{Question, Sought};

/// Maximum conversations that get a cursor in one call.
const CONVERSATIONS_MAX: usize = 500_000;

impl Search<'_> {
    /// Passes the barriers and selects the conversations.
    pub(super) async fn start(&mut self, conversation: Option<ConversationName>) -> ApiResult<Option<Wide>> {
        let desk = self.desk;
        let reader = self.reader.clone();
        let subject = self.request.subject.as_str();
        if let Some(name) = conversation {
            let read = desk
                .chat
                .readable(self.tenant_id, &reader, &name, &self.request.purpose)
                .await?;
            self.open(&[read.conversation().id]).await?;
            return Ok(None);
        }
        let (name, is_indexed) = match (&reader, subject) {
            (Reader::Visitor(own), _) => (own.as_str(), false),
            (Reader::Participant(own), "") => (own.as_str(), true),
            (Reader::Tenant | Reader::Participant(_), _) => (subject, subject.is_empty()),
        };
        desk.context.known_tenant(self.tenant_id).await?;
        let changes = match is_indexed {
            true => desk.indexed().await?,
            false => desk.context.barrier_of_all().await.map(|()| Vec::new())?,
        };
        let tenant = desk.desk_tenant(self.tenant_id, &self.request.purpose).await?;
        let reach = if is_indexed || matches!(reader, Reader::Visitor(_)) {
            Reach::Named
        } else {
            Reach::Owned
        };
        let keys = match name {
            "" => vec![tenant],
            name => desk
                .gate
                .resolve(&*desk.context.known_tenant(self.tenant_id).await?, name, reach)?
                .without_waiting(Waiting::NotServed),
        };
        let Some(&owner) = keys.first() else {
            return Ok(None);
        };
        if !subject.is_empty() && !desk.may_look_up(tenant, owner, &self.request.purpose)? {
            return Ok(None);
        }
        if is_indexed {
            let activities = Activities::new(&desk.context.groups, &keys, None);
            self.progress.unopened = Some(activities.narrowed(Some(&self.question(tenant))));
            return Ok(Some(Wide {
                tenant,
                owners: keys,
                changes,
            }));
        }
        self.open_all_of(&keys).await.map(|()| None)
    }

    /// Opens the conversations in which these people take part.
    async fn open_all_of(&mut self, keys: &[Kid]) -> ApiResult<()> {
        for &kid in keys {
            for group in self.desk.context.groups.data() {
                let mut after = None;
                loop {
                    let ids = group
                        .ask(ConversationIdsOf {
                            kid,
                            after,
                            rows: AHEAD,
                        })
                        .await?;
                    self.open(&ids).await?;
                    after = ids.get(AHEAD - 1).copied();
                    if after.is_none() {
                        break;
                    }
                    tokio::task::yield_now().await;
                }
            }
        }
        Ok(())
    }

    /// Gives each new one of these conversations a cursor at its newest message in the range.
    pub(super) async fn open(&mut self, ids: &[ConversationId]) -> ApiResult<()> {
        let desk = self.desk;
        let before = self.range.1;
        let tenant = desk.context.known_tenant(self.tenant_id).await?;
        let new = ids
            .iter()
            .copied()
            .filter(|id| !self.progress.opened.contains_key(id));
        let mut batches = Vec::new();
        for (group, ids) in desk.context.groups.by_group(new, |id| *id) {
            batches.extend(ids.chunks(limits::PAGE_MAX).map(|ids| (group, ids.to_vec())));
        }
        for (group, ids) in batches {
            tokio::task::coop::consume_budget().await;
            let viewers = desk.gate.viewers(&tenant, &self.reader, group, &ids).await?;
            self.progress
                .opened
                .extend(ids.iter().copied().zip(viewers.iter().copied()));
            let start = |(id, viewer): (_, Option<Viewer>)| {
                Some(SearchStart {
                    id,
                    viewer: viewer?,
                    before,
                })
            };
            let queries = Vec::from_iter(ids.iter().copied().zip(viewers).filter_map(start));
            let places = group.ask_all(&queries).await?.into_iter().flatten();
            self.progress
                .cursors
                .extend(places.filter(|place| place.0 >= self.range.0));
        }
        if self.progress.opened.len() > CONVERSATIONS_MAX {
            let message = "the search spans more than 500,000 conversations; narrow it";
            return Err(ApiError::new(
                ErrorCode::ResourceExhausted,
                "SEARCH_TOO_WIDE",
                message,
            ));
        }
        Ok(())
    }

    /// Opens a conversation of the index. A remote group is asked for the following ones too. Returns the cost.
    pub(super) async fn open_listed(&mut self, id: ConversationId) -> ApiResult<usize> {
        let groups = &self.desk.context.groups;
        let Progress {
            unopened: Some(unopened),
            opened,
            blocks,
            ..
        } = &mut self.progress
        else {
            return Ok(0);
        };
        let is_remote = !opened.contains_key(&id) && groups.of(&id).is_remote();
        let mut ids = vec![id];
        if is_remote {
            let following = unopened.ahead().filter(|it| it.created <= self.range.1.0);
            ids.extend(following.map(|it| it.id).filter(|id| groups.of(id).is_remote()));
        }
        for id in &ids {
            // One that is open may have changed since the index named it.
            let own =
                Some(unopened.take_blocks(id)).filter(|it| it.excludes_any() && !opened.contains_key(id));
            blocks.extend(own.map(|own| (*id, own)));
        }
        self.open(&ids).await?;
        Ok(if is_remote { ROUND_TRIP_COST } else { 0 })
    }

    /// Returns what the search index is asked.
    pub(super) fn question(&self, tenant: Kid) -> Question {
        Question {
            indexer: Arc::clone(&self.desk.indexer),
            tenant,
            sought: Sought::Words(self.request.query.clone()),
        }
    }

    /// Starts these conversations again, without what the search index has excluded.
    pub(super) async fn reopen(&mut self, ids: &[ConversationId]) -> ApiResult<()> {
        let progress = &mut self.progress;
        let changed = BTreeSet::from_iter(ids);
        progress.cursors.retain(|place| !changed.contains(&place.1));
        for id in ids {
            progress.opened.remove(id);
            progress.blocks.remove(id);
        }
        self.open(ids).await
    }

    /// Returns the conversations that have changed after these numbers, and advances the numbers.
    pub(super) async fn changed(
        &self,
        tenant: Kid,
        changes: &mut Vec<u64>,
    ) -> ApiResult<Vec<ConversationId>> {
        let mut changed = Vec::new();
        for (group, after) in index::by_id(&self.desk.context.groups, changes)
            .into_iter()
            .zip(changes)
        {
            while changed.len() <= CONVERSATIONS_MAX {
                let query = ChangesAfter {
                    tenant,
                    after: *after,
                    rows: limits::PAGE_MAX,
                };
                let batch = group.ask(query).await?;
                *after = batch.last().map_or(*after, |(number, _)| *number);
                changed.extend(batch.iter().map(|(_, id)| *id));
                if batch.len() < limits::PAGE_MAX {
                    break;
                }
                tokio::task::yield_now().await;
            }
        }
        Ok(changed)
    }
}
