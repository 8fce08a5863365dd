//! A node that can call its peers but cannot be called. Unlike the random faults, this one lasts until the
//! other nodes have shown that they serve without the node.

use std::sync::Arc;

use eunoe_chat::messaging::PageStart;
use eunoe_raft::GroupHandle;
use rand::RngExt as _;

use super::nemesis::{Heal, MS};
use crate::history::{Outcome, Profile, Target, Tenant};
use crate::world::World;
use crate::world::coverage::Event;
use crate::world::disk::Crash;
use crate::world::net::{Blocked, Micros};
use crate::world::run::CLIENTS;
use crate::world::workload::clients::Workload;
use crate::world::workload::ledger::KnownChat;

/// Timeout for each step.
const STEP_MAX: Micros = 40_000 * MS;
/// How long the node may take to become the leader of all groups before the fault.
const TRANSFER_MAX: Micros = 1_000 * MS;
/// How long the node is watched afterwards: longer than balancing takes to return a group.
const WATCHED_FOR: Micros = 11_000 * MS;
/// How long the fault continues after the random faults have started.
const OVERLAP: std::ops::Range<Micros> = 0..4_000 * MS;
/// Number of conversations that each healthy node creates.
const CHATS: usize = 3;

impl World {
    /// Makes one node of a healthy cluster uncallable, either while it leads all groups or across a restart
    /// of all nodes.
    ///
    /// # Errors
    ///
    /// The violation, if the other nodes do not serve or the node leads.
    pub(crate) fn outlast_uncallable_node(&mut self) -> Result<(), String> {
        let at = self.random.random_range(0..self.nodes.len());
        let id = self.nodes[at].id;
        let host = self.nodes[at].host();
        let blocked = [Blocked::Refused, Blocked::Dropped][self.random.random_range(0..2_usize)];
        let restarts = self.random.random_range(0..2) == 0;
        let violation = |what: &str| format!("while node {id} could not be called ({blocked:?}), {what}");
        if !self.run_until(STEP_MAX, World::all_keep_shares) {
            return Err("not all nodes received a share of the first root".to_owned());
        }
        self.give_all_groups_to(at);
        self.trace
            .note(self.now, format_args!("node {id} cannot be called: {blocked:?}"));
        self.net.set_uncallable(Some((host, blocked)));
        if restarts {
            (0..self.nodes.len()).for_each(|node| self.crash(node, Crash::Killed));
            (0..self.nodes.len()).for_each(|node| self.start(node));
        }
        let mut healthy = self.callable_nodes();
        healthy.retain(|node| u64::from(node.0) != id.0);
        for node in healthy {
            let caller = self.caller(CLIENTS + 5);
            let seed = self.random.random();
            let workload = Workload::new(caller, seed, vec![node], Arc::default());
            let serving = self.clients.spawn(use_every_chat(workload));
            if !self.run_until_finished(STEP_MAX, &serving) {
                return Err(violation(&format!("node {} did not serve", node.0)));
            }
        }
        let all = self.groups_of(at).len();
        let led_by_others = |world: &World| {
            let others = (0..world.nodes.len()).filter(|node| *node != at);
            others.map(|node| world.led_by(node)).sum::<usize>()
        };
        if !self.reaches(STEP_MAX, |world| {
            world.led_by(at) == 0 && led_by_others(world) == all
        }) {
            return Err(violation("it kept leading"));
        }
        if self.reaches(WATCHED_FOR, |world| world.led_by(at) > 0) {
            return Err(violation("it became a leader again"));
        }
        self.coverage.count(match restarts {
            true => Event::UncallableAfterRestart,
            false => Event::Uncallable,
        });
        let overlap = self.random.random_range(OVERLAP);
        self.plan.heal_at(self.now + overlap, Heal::Callable);
        Ok(())
    }

    pub(super) fn all_keep_shares(&self) -> bool {
        let mut cores = self.nodes.iter().map(|node| node.core());
        cores.all(|core| core.is_some_and(|core| core.shared.keeps_share() == Some(true)))
    }

    fn groups_of(&self, node: usize) -> Vec<GroupHandle> {
        let core = self.nodes[node].core();
        core.map(|core| core.raft().groups()).unwrap_or_default()
    }

    /// The number of groups that a node considers itself the leader of.
    fn led_by(&self, node: usize) -> usize {
        let groups = self.groups_of(node);
        groups.iter().filter(|group| group.leadership().is_leader).count()
    }

    /// Steps the simulation until `holds`, for at most `limit`. Returns whether it holds.
    fn reaches(&mut self, limit: Micros, holds: impl Fn(&World) -> bool) -> bool {
        let end = self.now + limit;
        while !holds(self) && self.now < end {
            self.step();
        }
        holds(self)
    }

    /// Asks all leaders to transfer leadership to one node. The checks do not depend on every transfer
    /// succeeding.
    fn give_all_groups_to(&mut self, at: usize) {
        let to = self.nodes[at].id;
        let all = self.groups_of(at).len();
        for node in 0..self.nodes.len() {
            let _runtime = self.nodes[node].enter();
            for group in self.groups_of(node) {
                let limit = std::time::Duration::from_micros(TRANSFER_MAX);
                tokio::spawn(async move {
                    let _refused_on_followers = group.transfer_leader(to, limit).await;
                });
            }
        }
        self.reaches(TRANSFER_MAX, |world| world.led_by(at) == all);
    }
}

/// The conversations that no client has erased.
pub(super) fn known_chats(workload: &Workload) -> Vec<KnownChat> {
    let book = workload.caller.ledger.state();
    let is_live = |chat: &&KnownChat| !book.erased.contains_key(&Target::Chat(chat.create.chat));
    book.chats.values().filter(is_live).cloned().collect()
}

/// Creates conversations, then appends to and reads every conversation. Each call is retried until it
/// succeeds.
pub(super) async fn use_every_chat(mut workload: Workload) {
    let node = workload.node();
    let goal = known_chats(&workload).len() + CHATS;
    while known_chats(&workload).len() < goal {
        workload.create(Tenant(0), Profile::Peer).await;
        workload.sleep(1..10).await;
    }
    let caller = workload.caller.clone();
    for chat in known_chats(&workload) {
        let append = caller.ledger.state().new_append(&chat);
        while !matches!(
            caller.append(node, &chat, append.clone(), None).await,
            Outcome::Ok(_)
        ) {
            workload.sleep(50..400).await;
        }
        while !matches!(
            caller.read(node, &chat, PageStart::End, false).await,
            Outcome::Ok(_)
        ) {
            workload.sleep(50..400).await;
        }
    }
}
