//! The clients of all data groups, and the shards that each is for. Splits add clients, and none is ever removed.

use std::sync::{Arc, OnceLock};

use eunoe_core::{ShardMap, ShardRange};
use eunoe_raft::{GroupHandle, watch};
use eunoe_types::limits::DATA_GROUPS_MAX;
use eunoe_types::{GroupId, VirtualShard};
use tokio_util::task::TaskTracker;

use super::Table;
use super::batcher::ProposalBatcher;
use super::query_error::RemoteError;
use super::remote::{RemoteGroup, RemoteParts};
use super::route::Routes;
use crate::peer::calls::Peers;

/// The client of one data group.
pub(super) struct Client {
    pub(super) routes: Arc<Routes>,
    /// It has one command in flight at a time, so that a conversation's operations stay in order even when
    /// commands are forwarded. More batchers would produce smaller commands, and a command costs far more than a
    /// message in it (ADR 0015).
    pub(super) batcher: ProposalBatcher,
    /// A second batcher for large, non-urgent operations, so that they and messages do not delay each other.
    pub(super) bulk: ProposalBatcher,
}

/// What a client is made from.
pub(super) struct ClientParts {
    pub(super) control: GroupHandle,
    pub(super) table: watch::Receiver<Table>,
    pub(super) peers: Peers,
    pub(super) remote: RemoteParts,
    pub(super) tasks: TaskTracker,
}

pub(super) struct Clients {
    /// Every group in it has a client.
    pub(super) shards: watch::Sender<Arc<ShardMap>>,
    /// By group id.
    slots: Box<[OnceLock<Client>]>,
    pub(super) parts: ClientParts,
}

impl Clients {
    /// Starts the clients of the groups with which the realm was created.
    pub(super) fn start(count: u32, parts: ClientParts) -> Self {
        let clients = Self {
            shards: watch::Sender::new(Arc::new(ShardMap::initial(count))),
            slots: (0..=DATA_GROUPS_MAX).map(|_| OnceLock::new()).collect(),
            parts,
        };
        (1..=count).for_each(|id| clients.add(GroupId(id)));
        clients
    }

    fn add(&self, id: GroupId) {
        let ClientParts {
            control,
            table,
            peers,
            remote,
            tasks,
        } = &self.parts;
        self.slots[id.0 as usize].get_or_init(|| {
            let remote = RemoteGroup::new(id, control.clone(), table.clone(), peers.clone(), remote);
            let routes = Arc::new(Routes::new(remote));
            Client {
                batcher: ProposalBatcher::start(Arc::clone(&routes), control, peers.clone(), tasks),
                bulk: ProposalBatcher::start_bulk(Arc::clone(&routes), peers.clone(), tasks),
                routes,
            }
        });
    }

    /// Routes by a newer map from now on.
    pub(super) fn grow(&self, newer: ShardMap) {
        self.shards.send_if_modified(|shards| {
            let children = (shards.count() + 1..=newer.count()).map(GroupId);
            for (child, parent) in children.filter_map(|id| Some((id, newer.parent(id)?))) {
                self.add(child);
                // The child may have been split too by now, so it is given the shards that it had at first.
                let splits = newer
                    .parents()
                    .iter()
                    .take((child.0 - newer.initial_count()) as usize);
                let then = ShardMap::after(newer.initial_count(), splits.copied());
                if let Some(given) = then.and_then(|then| then.shards(child)) {
                    self.get(parent)
                        .routes
                        .remote
                        .give(given, &self.get(child).routes.remote);
                }
            }
            let is_newer = newer.count() > shards.count();
            if is_newer {
                *shards = Arc::new(newer);
            }
            is_newer
        });
    }

    fn get(&self, id: GroupId) -> &Client {
        let client = self.slots[id.0 as usize].get();
        client.expect("a client is started before its group is in the map")
    }

    pub(super) fn of(&self, shard: VirtualShard) -> &Client {
        self.get(self.shards.borrow().group_of(shard))
    }

    /// Returns the client for these shards, and all shards of its group if that took part in a split.
    pub(super) fn resolve(&self, wanted: ShardRange) -> Result<(&Client, Option<ShardRange>), RemoteError> {
        let shards = self.shards.borrow();
        let id = shards.group_of(wanted.first());
        if id != shards.group_of(wanted.last()) {
            return Err(RemoteError::Split);
        }
        let was_split = shards.parent(id).is_some() || shards.parents().contains(&id);
        Ok((self.get(id), shards.shards(id).filter(|_| was_split)))
    }
}
