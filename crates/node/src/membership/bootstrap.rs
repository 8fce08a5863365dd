//! Cluster bootstrap: which node may perform it, each group's initial members, and the realm's first root.
//!
//! A node id is bound to its disk. A member that lost its disk must not rejoin empty under the same id,
//! because it would forget votes and entries that it had acknowledged. A blank member therefore starts only
//! before the realm is bootstrapped, and the realm is bootstrapped only after every member has started.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::config::{Config, Member};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env::{self, SystemEntropy};
use eunoe_cluster::groups::wait_changed;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::calls::Peers;
use eunoe_cluster::peer::outcome::{PeerState, RootMaterial};
use eunoe_cluster::transparency::log_key;
use eunoe_core::control::{self, NodeRow, NodeState, Rejection, Reply};
use eunoe_crypto::{DealtRoot, Entropy, Levels, MetaPage};
use eunoe_keyring::{GenesisParams, PreparedGenesis, prepare_genesis};
use eunoe_raft::{GroupHandle, MembershipError, Node};
use eunoe_types::{GroupId, NodeId, TimeMs};
use eunoe_vault::Slot;
use futures::future::join_all;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const VAULT_RETRY_DELAY: Duration = Duration::from_secs(2);

/// Waits until all other members have started, periodically logging those that have not.
async fn wait_for_members(config: &Config, peers: &Peers) -> Vec<PeerState> {
    let mut states: BTreeMap<NodeId, PeerState> = BTreeMap::new();
    let others = others(config);
    for round in 0u64.. {
        for id in &others {
            if !states.contains_key(id)
                && let Ok(state) = peers.ping(*id).await
                && state.started
            {
                states.insert(*id, state);
            }
        }
        if states.len() == others.len() {
            break;
        }
        if round.is_multiple_of(25) {
            let missing: Vec<u64> = others
                .iter()
                .filter(|id| !states.contains_key(id))
                .map(|id| id.0)
                .collect();
            tracing::info!(
                ?missing,
                "waiting for all members before bootstrapping the cluster"
            );
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    states.into_values().collect()
}

/// Checks that a blank node may start under its id. One member's objection is enough to refuse. Permission
/// requires all members of a bootstrapping cluster, or a majority of those that a joining node knows (it
/// cannot know which were removed).
pub(crate) async fn may_start_blank(config: &Config, peers: &Peers) -> Result<(), NodeError> {
    let others = others(config);
    let mut round = 0u64;
    loop {
        let states = join_all(others.iter().map(|id| peers.ping(*id))).await;
        let unresponsive = others.iter().zip(&states).filter(|(_, state)| state.is_err());
        let missing: Vec<u64> = unresponsive.map(|(id, _)| id.0).collect();
        let responses: Vec<PeerState> = states.into_iter().filter_map(Result::ok).collect();
        let refuses = |state: &PeerState| {
            if config.join {
                state.knows_requester
            } else {
                state.genesis
            }
        };
        if responses.iter().any(refuses) {
            return Err(NodeError::BlankMember(config.node_id));
        }
        let has_majority = responses.len() * 2 > others.len();
        if responses.len() == others.len() || (config.join && has_majority) {
            return Ok(());
        }
        if round.is_multiple_of(25) {
            tracing::info!(
                ?missing,
                "this node is empty, and starts when these members accept it"
            );
        }
        round += 1;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns all members except this one.
fn others(config: &Config) -> Vec<NodeId> {
    let ids = config.members.iter().map(|member| member.node_id);
    ids.filter(|id| *id != config.node_id).collect()
}

/// Bootstraps the uninitialised groups, if this node has the lowest id. It is their preferred leader.
pub(crate) async fn bootstrap_groups(shared: &NodeContext, groups: &[GroupHandle]) -> Result<(), NodeError> {
    let config = &shared.config;
    if config.join
        || config
            .members
            .iter()
            .any(|member| member.node_id < config.node_id)
    {
        return Ok(());
    }
    for group in groups {
        if is_initialised(group) {
            continue;
        }
        let others = wait_for_members(config, &shared.peers).await;
        if others
            .iter()
            .any(|state| state.initialised_groups.contains(&group.id()))
        {
            continue;
        }
        let members = config
            .members
            .iter()
            .map(|member| (member.node_id, raft_node(member)))
            .collect();
        match group.initialize(members).await {
            Ok(()) | Err(MembershipError::Initialized) => {
                tracing::info!(group = %group.id(), "group bootstrapped");
            }
            Err(error) => return Err(NodeError::Bootstrap(error)),
        }
    }
    Ok(())
}

/// Returns whether a group has a Raft log or a state.
pub(super) fn is_initialised(group: &GroupHandle) -> bool {
    let status = group.status();
    status.last_log.is_some() || status.applied.is_some()
}

/// Returns a member's Raft node entry.
fn raft_node(member: &Member) -> Node {
    Node {
        address: member.peer.clone(),
        spki_sha256: member.spki_sha256,
    }
}

fn node_row(member: &Member) -> NodeRow {
    NodeRow {
        id: member.node_id,
        client_address: member.client.clone(),
        peer_address: member.peer.clone(),
        spki_sha256: member.spki_sha256,
        site: member.site.to_string(),
        state: NodeState::Admitted,
    }
}

/// Bootstraps the realm, once, if this node leads the control group. Returns when the realm is bootstrapped.
pub(crate) async fn bootstrap_realm(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut leadership = control.watch_leadership();
    loop {
        if control.with_view(control::genesis)??.is_some() {
            return Ok(());
        }
        leadership.mark_unchanged();
        if !shared.config.join
            && control.leadership().is_leader
            && control.read_barrier(POLL_INTERVAL * 25).await.is_ok()
        {
            if control.with_view(control::genesis)??.is_some() {
                return Ok(());
            }
            // Every member must have started once before there is anything that a blank member could have
            // forgotten.
            wait_for_members(&shared.config, &shared.peers).await;
            attempt(&shared).await?;
        }
        wait_changed(&mut leadership, POLL_INTERVAL).await;
    }
}

async fn attempt(shared: &Arc<NodeContext>) -> Result<(), NodeError> {
    let number = attempt_number()?;
    let time = majority_time(shared).await;
    let prepared = {
        let own = Arc::clone(shared);
        shared.blocking(move || prepare(&own, number, time)).await??
    };
    let slot = Slot {
        epoch: 0,
        attempt: number,
    };
    // Every holder stores its share before anything that needs the root is proposed.
    if !distribute_shares(shared, slot, &prepared.dealt).await? {
        tracing::warn!("the leader changed before every member stored its share of the first root");
        return Ok(());
    }
    for command in prepared.commands {
        let reply = match shared.groups()?.propose_control(command.into()).await {
            Ok(reply) => Reply::decode(&reply).map_err(eunoe_types::Fault::from)?,
            Err(error) => {
                tracing::warn!(%error, "realm bootstrap did not complete; retrying");
                return Ok(());
            }
        };
        if let Reply::Rejected(Rejection::SiteMalformed | Rejection::SiteNotAllowed) = reply {
            return Err(NodeError::BootstrapPlacement);
        }
        if let Reply::Rejected(rejection) = reply {
            // Another attempt won, or this node is no longer the leader.
            tracing::info!(?rejection, "another node is bootstrapping the realm");
            return Ok(());
        }
    }
    tracing::info!("realm bootstrapped");
    Ok(())
}

/// Sends the first root's shares to all members. Returns false if this node stops leading first. It stores
/// its own share last.
async fn distribute_shares(
    shared: &Arc<NodeContext>,
    slot: Slot,
    dealt: &DealtRoot,
) -> Result<bool, NodeError> {
    let mut members: Vec<NodeId> = shared
        .config
        .members
        .iter()
        .map(|member| member.node_id)
        .collect();
    members.sort_unstable();
    let own = shared.config.node_id;
    let mut waiting: Vec<(usize, NodeId)> = members.iter().copied().enumerate().collect();
    waiting.retain(|(_, id)| *id != own);
    // Retry with the same root. Each new attempt would occupy a slot in every working vault, and nothing
    // frees one before bootstrap.
    let mut delay = POLL_INTERVAL;
    loop {
        let given = waiting.into_iter().map(async |(position, id)| {
            let share = dealt.share(position).map(|share| share.encode());
            let given = RootMaterial {
                slot,
                root: None,
                share,
            };
            let installed = shared.peers.install_root(id, given, &**shared).await;
            installed.is_err().then_some((position, id))
        });
        waiting = join_all(given).await.into_iter().flatten().collect();
        if waiting.is_empty() {
            break;
        }
        tracing::warn!("not every member stored its share of the first root; retrying");
        tokio::time::sleep(delay).await;
        delay = VAULT_RETRY_DELAY.min(delay * 2);
        if !shared.groups()?.control().leadership().is_leader || shared.has_genesis() {
            return Ok(false);
        }
    }
    let share = members
        .binary_search(&own)
        .ok()
        .and_then(|position| dealt.share(position));
    let Some(share) = share else { return Ok(false) };
    loop {
        let vault = Arc::clone(&shared.vault);
        let share = share.encode();
        match shared.blocking(move || vault.put(slot, &share)).await? {
            Ok(()) => return Ok(true),
            Err(error) if error.is_transient() => {
                tracing::warn!(%error, "the vault failed to store its share of the first root; retrying");
            }
            Err(error) => return Err(error.into()),
        }
        tokio::time::sleep(VAULT_RETRY_DELAY).await;
        if !shared.groups()?.control().leadership().is_leader {
            return Ok(false);
        }
    }
}

/// Returns the time that most members' clocks have reached. It is the cluster's first confirmed time, so one
/// wrong clock must not decide it.
async fn majority_time(shared: &NodeContext) -> TimeMs {
    let members = shared.config.members.iter().map(|member| member.node_id);
    let others = members.filter(|id| *id != shared.config.node_id);
    let pings: Vec<_> = others.map(|id| shared.peers.ping(id)).collect();
    let states = join_all(pings).await.into_iter().flatten();
    let own = env::now();
    let times: Vec<TimeMs> = states.map(|state| state.time).chain([own]).collect();
    let nodes = times.len();
    control::time_passed(times, nodes).unwrap_or(own)
}

fn prepare(shared: &NodeContext, number: u32, time: TimeMs) -> Result<PreparedGenesis, NodeError> {
    let config = &shared.config;
    let levels = Levels::new(shared.key_levels()).map_err(|_| NodeError::Levels)?;
    let nodes = config.members.iter().map(node_row).collect();
    let meta = MetaPage::generate(&mut SystemEntropy).map_err(|_| NodeError::Entropy)?;
    let log_key = log_key::public(&meta.log_key);
    let bootstrap = GenesisParams {
        realm: config.realm,
        levels,
        attempt: u64::from(number),
        data_groups: config.data_groups,
        time,
        nodes,
        policy: config.placement,
        bootstrap_process: shared.process(),
        meta,
        log_key,
    };
    Ok(prepare_genesis(
        shared.keyring.arena(),
        bootstrap,
        &mut SystemEntropy,
    )?)
}

/// Returns a random attempt number, because two leaders may each believe that they are bootstrapping.
fn attempt_number() -> Result<u32, NodeError> {
    let mut bytes = [0; 4];
    SystemEntropy.fill(&mut bytes).map_err(|_| NodeError::Entropy)?;
    Ok(u32::from_le_bytes(bytes))
}

/// Returns the groups that are initialised on this node.
pub(crate) fn initialised_groups(groups: impl Iterator<Item = GroupHandle>) -> Vec<GroupId> {
    groups.filter(is_initialised).map(|group| group.id()).collect()
}
