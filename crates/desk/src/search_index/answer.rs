//! Finds the candidates of a search in one of this node's replicas.

use eunoe_chat::attribute_ids::identifying_ids;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ActivityBefore, Query as _};
use eunoe_proto::peer::{FindCandidatesRequest, FindCandidatesResponse};
use eunoe_search::{
    Address, Candidate, Candidates, Condition, Followed, Kind, Owners, Position, Probe, TenantIndex,
};
use eunoe_types::words::Words;
use eunoe_types::{Kid, VirtualShard, limits};
use tokio::task::yield_now;

use super::{Indexer, Replica, Sought, at, decode, encode, person};

/// The steps with which a search reads a group's changes. If more remain, it scans.
const FOLLOW_STEPS_MAX: usize = 64;
/// The shards that are examined before other tasks get a turn.
const SHARDS_PER_TURN: u8 = 8;

impl Indexer {
    /// `None` if the index is off or cannot narrow the search.
    pub(super) async fn answer(
        &self,
        replica: &Replica,
        request: FindCandidatesRequest,
    ) -> ApiResult<Option<FindCandidatesResponse>> {
        let of_address = |text: &str| Some(Condition::of_address(&Address::parse(text)));
        let (kind, condition) = match &request.sought {
            Some(Sought::Words(query)) => (
                Kind::Conversations,
                Words::parse(query).and_then(|it| Condition::of_words(&it)),
            ),
            Some(Sought::Address(text)) => (Kind::Conversations, of_address(text)),
            Some(Sought::Attribute(text)) => (Kind::People, of_address(text)),
            None => return Ok(None),
        };
        let (Ok(tenant), Ok(owner), Some(condition)) = (
            Kid::try_from(&request.tenant[..]),
            Kid::try_from(&request.owner[..]),
            condition.filter(|_| self.bytes_max > 0),
        ) else {
            return Ok(None);
        };
        let keys = self.context.keys.with_search_index()?;
        let Some((index, table)) = keys
            .search_index()
            .and_then(|it| Some((it, it.table(tenant, kind)?)))
        else {
            return Ok(None);
        };
        let probe = index.probe(&condition);
        let rows = (request.rows as usize).clamp(1, limits::PAGE_MAX);
        let from = request
            .from
            .and_then(decode)
            .map(|it| (it.activity.time, it.activity.id));
        let response = match (kind, from) {
            (Kind::People, None) => None,
            (Kind::People, Some((_, id))) => {
                let ids = identifying_ids(&*self.gate.rules(tenant)?);
                table.write().select_attributes(ids.clone());
                people(replica, &table, &ids, &probe, Owners::new(id.kid(), rows)).await
            }
            (Kind::Conversations, before) => {
                let listed = ActivityBefore { owner, before, rows };
                Some(conversations(replica, &table, &probe, listed).await?)
            }
        };
        let table = table.read();
        if table.may_extend(replica.shards) || table.pending(replica.shards).is_some() {
            index.set_building(true);
            self.wanted.notify_one();
        }
        Ok(response)
    }
}

/// Reads the group's changes, and returns whether the table reflects them all.
pub(super) async fn follow(replica: &Replica, table: &TenantIndex) -> ApiResult<Followed> {
    for _ in 0..FOLLOW_STEPS_MAX {
        let followed = {
            // The lock comes first, so that no view is older than one that was used before it.
            let mut locked = table.write();
            replica.read(|view| Ok(locked.follow(view, table.tenant, replica.shards)?))?
        };
        if followed != Followed::Some {
            return Ok(followed);
        }
        yield_now().await;
    }
    Ok(Followed::Some)
}

async fn conversations(
    replica: &Replica,
    table: &TenantIndex,
    probe: &Probe,
    listed: ActivityBefore,
) -> ApiResult<FindCandidatesResponse> {
    let respond = |found: Vec<Candidate>, rest: Option<Position>| FindCandidatesResponse {
        candidates: found.into_iter().map(encode).collect(),
        rest: rest.map(at),
    };
    let is_current = follow(replica, table).await? == Followed::All;
    if is_current && listed.owner == table.tenant {
        let mut candidates = Candidates::new(listed.before, listed.rows);
        for shard in replica.shards.first().0..=replica.shards.last().0 {
            candidates.add(&table.read(), VirtualShard(shard), probe);
            if shard % SHARDS_PER_TURN == SHARDS_PER_TURN - 1 {
                yield_now().await;
            }
        }
        if let Some((found, rest)) = candidates.finish() {
            return Ok(respond(found, rest));
        }
    }
    // An agent's conversations, and those that the table does not cover, come from the activity index.
    let mut rows = replica.read(|view| Ok(listed.run(view)?))?;
    let last = rows.drain(rows.len().min(listed.rows - 1)..).next();
    let table = table.read();
    let candidate = |row| match is_current {
        true => table.candidate(row, probe),
        false => Some(Candidate::whole(row)),
    };
    // The last row is always a candidate, so that every call counts towards a page's budget.
    let found = rows
        .into_iter()
        .filter_map(candidate)
        .chain(last.map(Candidate::whole));
    Ok(respond(found.collect(), last.map(|it| (it.time, it.id))))
}

/// `None` if the policy has changed meanwhile.
async fn people(
    replica: &Replica,
    table: &TenantIndex,
    ids: &[Vec<u8>],
    probe: &Probe,
    mut owners: Owners,
) -> Option<FindCandidatesResponse> {
    // Only a replica that has the shards learns of their changes.
    replica.read(|_| Ok(())).ok()?;
    for count in 1usize.. {
        let has_more = {
            let table = table.read();
            (table.attributes() == ids).then(|| owners.add(&table, replica.shards, probe))?
        };
        if !has_more {
            break;
        } else if count % usize::from(SHARDS_PER_TURN) == 0 {
            yield_now().await;
        }
    }
    Some(FindCandidatesResponse {
        candidates: owners.found.into_iter().map(person).collect(),
        rest: owners.rest.map(person),
    })
}
