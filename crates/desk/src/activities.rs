//! Reads the activity index across data groups, or only the candidates that the search index names in it.

use std::collections::BTreeMap;

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::{DataGroup, Groups};
use eunoe_core::ShardRange;
use eunoe_core::data::{Activity, ActivityBefore};
use eunoe_search::{Position, block_of};
use eunoe_types::{ConversationId, Kid, Seq};
use futures::future::try_join_all;

use crate::search_index::Question;

/// Rows that are read from a group at first, and at most. Most scans end early.
const BATCH: (usize, usize) = (32, 512);
/// Candidates that are requested at first. Each request reads a group's whole search index.
const CANDIDATES: usize = 256;

/// Whether each of a conversation's first blocks of messages may have a match. All later ones may.
#[derive(Default)]
pub struct Blocks(Vec<bool>);

impl Blocks {
    /// Whether any is excluded.
    pub fn excludes_any(&self) -> bool {
        !self.0.is_empty()
    }

    /// Whether a stored message may match.
    pub fn may_match(&self, seq: Seq) -> bool {
        self.0.get(block_of(seq)).is_none_or(|it| *it)
    }
}

/// The conversations of one owner in one group.
struct Source {
    shards: ShardRange,
    /// The query for the next batch, unless there is none.
    next: Option<ActivityBefore>,
    /// The rest of the current batch, the newest last.
    batch: Vec<Activity>,
    /// Those of its conversations of which blocks are excluded.
    blocks: BTreeMap<ConversationId, Blocks>,
    /// What the search index is asked, for as long as it answers.
    question: Option<Question>,
}

impl Source {
    async fn refill(&mut self, group: DataGroup<'_>) -> ApiResult<()> {
        while let Some(query @ ActivityBefore { owner, before, rows }) =
            self.next.take_if(|_| self.batch.is_empty())
        {
            let mut answer = None;
            if let Some(question) = &self.question {
                answer = Box::pin(question.conversations(group, owner, before, rows.max(CANDIDATES))).await?;
            }
            let rest = if let Some((candidates, rest)) = answer {
                self.batch.extend(candidates.iter().map(|it| it.activity));
                let partial = candidates.into_iter().filter(|it| !it.blocks.is_empty());
                self.blocks
                    .extend(partial.map(|it| (it.activity.id, Blocks(it.blocks))));
                rest
            } else {
                (self.question, self.batch) = (None, group.ask(query).await?);
                self.batch.get(rows - 1).map(|last| (last.time, last.id))
            };
            self.next = rest.map(|_| ActivityBefore {
                owner,
                before: rest,
                rows: (2 * rows).min(BATCH.1),
            });
            self.batch.reverse();
        }
        Ok(())
    }
}

/// The conversations of a tenant or an agent, newest activity first.
pub struct Activities(Vec<Source>);

impl Activities {
    /// Reads those in all groups.
    pub fn new(groups: &Groups, owners: &[Kid], before: Option<Position>) -> Self {
        Self::within(&groups.shards().ranges(), owners, before)
    }

    /// Reads those in the groups that have these shards.
    pub fn within(ranges: &[ShardRange], owners: &[Kid], before: Option<Position>) -> Self {
        let source = |owner, shards| Source {
            shards,
            next: Some(ActivityBefore {
                owner,
                before,
                rows: BATCH.0,
            }),
            batch: Vec::new(),
            blocks: BTreeMap::new(),
            question: None,
        };
        let all = owners
            .iter()
            .flat_map(|owner| ranges.iter().map(move |shards| source(*owner, *shards)));
        Self(all.collect())
    }

    /// Leaves out the conversations that the search index excludes.
    pub fn narrowed(mut self, question: Option<&Question>) -> Self {
        self.0.iter_mut().for_each(|it| it.question = question.cloned());
        self
    }

    /// Returns the conversations that have been read and not yet returned.
    pub fn ahead(&self) -> impl Iterator<Item = &Activity> {
        self.0.iter().flat_map(|it| &it.batch)
    }

    /// Returns what the search index has excluded of a conversation that was read, once.
    pub fn take_blocks(&mut self, id: &ConversationId) -> Blocks {
        let all = self.0.iter_mut().filter_map(|it| it.blocks.remove(id));
        all.fold(Blocks::default(), |_, latest| latest)
    }

    /// Returns the next conversation without advancing.
    pub async fn peek(&mut self, groups: &Groups) -> ApiResult<Option<Activity>> {
        if self.0.iter().any(|it| it.next.is_some() && it.batch.is_empty()) {
            try_join_all(self.0.iter_mut().map(|it| it.refill(groups.of_shards(it.shards)))).await?;
        }
        Ok(self.0.iter().filter_map(|it| it.batch.last().copied()).max())
    }

    /// Returns the next conversation, and moves past it.
    pub async fn next(&mut self, groups: &Groups) -> ApiResult<Option<Activity>> {
        let next = self.peek(groups).await?;
        for source in &mut self.0 {
            source.batch.pop_if(|last| Some(*last) == next);
        }
        Ok(next)
    }
}
