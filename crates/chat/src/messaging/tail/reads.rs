//! The reads of one round of a feed. Those of one group go to a replica in one call.

use std::collections::BTreeMap;

use eunoe_cluster::groups::{Groups, QueryError, RemoteError};
use eunoe_core::ShardRange;
use eunoe_core::data::{ConversationKeys, KeysAfter, News, NewsAfter};
use eunoe_types::Fault;
use futures::future::join_all;

use super::sizes::news_bytes;

/// The query of one subscription.
type Read = (NewsAfter, KeysAfter);

/// For each group, the ids of subscriptions and their queries.
#[derive(Default)]
pub(super) struct Reads(BTreeMap<ShardRange, (Vec<u64>, Vec<Read>)>);

/// The result of one subscription's read.
pub(super) enum Answer {
    News((News, ConversationKeys)),
    /// The round was full, or its group was split.
    Postponed,
    /// Its group did not answer. The subscriptions in other groups continue.
    Failed(RemoteError),
}

impl Reads {
    pub(super) fn add(&mut self, groups: &Groups, id: u64, query: Read) {
        let (ids, queries) = self.0.entry(groups.of(&query.0.id).whole().shards()).or_default();
        ids.push(id);
        queries.push(query);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Reads about `bytes_max`, and at least one batch in each group.
    pub(super) async fn ask(self, groups: &Groups, bytes_max: usize) -> Result<Vec<(u64, Answer)>, Fault> {
        let share = bytes_max / self.0.len().max(1);
        let asked = self
            .0
            .iter()
            .map(|(shards, (_, queries))| groups.of_shards(*shards).ask_some(queries, share, news_bytes));
        let results = join_all(asked).await;
        let mut answers = Vec::new();
        for ((ids, _), result) in self.0.into_values().zip(results) {
            let ids = ids.into_iter();
            match result {
                Ok(news) => {
                    let mut news = news.into_iter();
                    answers.extend(ids.map(|id| (id, news.next().map_or(Answer::Postponed, Answer::News))));
                }
                Err(error) if error.is_split() => answers.extend(ids.map(|id| (id, Answer::Postponed))),
                Err(QueryError::Remote(error)) => answers.extend(ids.map(|id| (id, Answer::Failed(error)))),
                Err(QueryError::Fault(fault)) => return Err(fault),
            }
        }
        Ok(answers)
    }
}
