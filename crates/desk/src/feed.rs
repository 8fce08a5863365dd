//! Finds a tenant's changed conversations (ADR 0055). The data groups list those whose rows have changed, and the control
//! group's journal lists the keys whose data has appeared or disappeared. Every watch reads both.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_chat::messaging::AppliedChanges;
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::QueryError;
use eunoe_core::control::{self, KeyState};
use eunoe_core::data::{ChangesAfter, ConversationIdsOf};
use eunoe_crypto::KeyKind;
use eunoe_types::{ConversationId, Kid, limits};
use futures::future::try_join_all;

use super::position::{JournalPlace, Position};
use super::{DeskService, index};

/// Interval at which a stream looks for changes.
pub(crate) const INTERVAL: Duration = Duration::from_millis(100);
/// Idle time after which an empty response is sent.
pub(crate) const HEARTBEAT: Duration = Duration::from_secs(10);
/// About how many conversations one source adds to a response.
pub(crate) const BATCH: usize = 32;

/// Where a change is listed.
#[derive(Clone, Copy)]
pub(crate) enum Source {
    /// In the conversation's data group, under this number.
    Data(u64),
    /// In the control group's journal, under this log index.
    Journal(u64),
}

/// Changed conversations.
pub(crate) type Found = BTreeMap<ConversationId, Source>;

/// Which conversations a watch takes from the journal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Journalled {
    All,
    /// Those whose erasure was cancelled.
    Reinstated,
}

/// A watch's place in a tenant's changes.
pub(crate) struct Feed {
    pub(crate) tenant: Kid,
    pub(crate) position: Position,
    /// For each group, a change of any tenant up to which all of this one are read.
    drained: Vec<u64>,
    /// About how many conversations one read of the data groups finds.
    batch: usize,
}

impl Feed {
    pub(crate) fn new(tenant: Kid, position: Position) -> Self {
        Self {
            tenant,
            drained: position.changes.clone(),
            position,
            batch: BATCH,
        }
    }

    /// Goes back to the first change of each data group.
    pub(crate) fn rewind(&mut self) {
        self.position.changes.fill(0);
        self.drained.fill(0);
    }

    pub(crate) fn with_batch(self, batch: usize) -> Self {
        Self { batch, ..self }
    }

    /// Advances through the data groups' changes, and returns whether it has reached their end. With `is_thorough`, it
    /// asks every group. Otherwise it asks none whose changes are all among the `applied` ones.
    pub(crate) async fn read_data(
        &mut self,
        desk: &DeskService,
        is_thorough: bool,
        applied: &AppliedChanges,
        found: &mut Found,
    ) -> ApiResult<bool> {
        loop {
            match self.try_read_data(desk, is_thorough, applied, found).await {
                Err(error) if error.is_split() => {}
                result => return Ok(result?),
            }
        }
    }

    async fn try_read_data(
        &mut self,
        desk: &DeskService,
        is_thorough: bool,
        applied: &AppliedChanges,
        found: &mut Found,
    ) -> Result<bool, QueryError> {
        let groups = index::by_id(&desk.context.groups, &mut self.position.changes);
        // A new group has been read up to its position.
        self.drained.extend(&self.position.changes[self.drained.len()..]);
        let rows = self.batch.div_ceil(groups.len()).min(limits::PAGE_MAX);
        let mut is_at_end = true;
        for ((group, after), drained) in groups
            .into_iter()
            .zip(&mut self.position.changes)
            .zip(&mut self.drained)
        {
            let covered = applied.covered.get(&group.id()).filter(|_| !group.is_remote());
            if let Some(covered) = covered.filter(|it| it.start <= (*drained).max(*after)) {
                let before = *after;
                let own = applied.changes.values().filter(|it| it.group == group.id());
                for change in own.map(|it| it.listed).filter(|it| it.number > before) {
                    *after = change.number.max(*after);
                    found.insert(change.id, Source::Data(change.number));
                }
                *drained = covered.end.max(*drained);
            }
            let last = match covered {
                Some(covered) => Some(covered.end),
                None => desk.polls.last_change(group, INTERVAL).await?,
            };
            if last.is_some_and(|last| last <= *drained) && !is_thorough {
                continue;
            }
            let changes = group
                .ask(ChangesAfter {
                    tenant: self.tenant,
                    after: *after,
                    rows,
                })
                .await?;
            if changes.len() < rows {
                *drained = last.unwrap_or_default();
            } else {
                is_at_end = false;
            }
            for (number, id) in changes {
                *after = number;
                found.insert(id, Source::Data(number));
            }
        }
        Ok(is_at_end)
    }

    /// Advances through the journal, until it has found a batch of conversations. Returns whether it has reached the end.
    pub(crate) async fn read_journal(
        &mut self,
        desk: &DeskService,
        wanted: Journalled,
        found: &mut Found,
    ) -> ApiResult<bool> {
        let Some(place) = &mut self.position.journal else {
            return Ok(true);
        };
        let control = desk.context.groups.control();
        let enough = found.len() + BATCH;
        while found.len() < enough {
            if place.unfinished.is_none() {
                let next = control
                    .with_view(|view| control::visibility_changes(view, &self.tenant, place.entry, 1))??;
                let Some(entry) = next.first() else {
                    return Ok(true);
                };
                place.entry = *entry;
            }
            let source = Source::Journal(place.entry.index);
            let ids = next_conversations(desk, place, wanted).await?;
            found.extend(ids.into_iter().map(|id| (id, source)));
            tokio::task::coop::consume_budget().await;
        }
        Ok(false)
    }
}

/// Returns the next conversations of a place's entry, and moves past them. If the key is purged meanwhile, the purge
/// lists the others in their data groups.
async fn next_conversations(
    desk: &DeskService,
    place: &mut JournalPlace,
    wanted: Journalled,
) -> ApiResult<Vec<ConversationId>> {
    let groups = &desk.context.groups;
    let kid = place.entry.kid;
    let after = place.unfinished.take();
    let Some(key) = groups.key_state(&kid)? else {
        return Ok(Vec::new());
    };
    if key.kind == KeyKind::Conv.tag() {
        let is_wanted = wanted == Journalled::All || key.state == KeyState::Active;
        return Ok(Vec::from_iter(is_wanted.then_some(ConversationId(kid.0))));
    }
    // The erasure of a tenant fences each of its conversations too.
    if wanted == Journalled::Reinstated || key.kind == KeyKind::Tenant.tag() {
        return Ok(Vec::new());
    }
    let query = || ConversationIdsOf {
        kid,
        after,
        rows: BATCH,
    };
    let mut ids = loop {
        match try_join_all(groups.data().into_iter().map(|group| group.ask(query()))).await {
            Err(error) if error.is_split() => {}
            answers => break answers?.concat(),
        }
    };
    ids.sort_unstable();
    ids.truncate(BATCH);
    place.unfinished = ids.get(BATCH - 1).copied();
    Ok(ids)
}
