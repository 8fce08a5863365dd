//! Directed scenarios that reach states which random seeds rarely do.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use eunoe_types::{GroupId, NodeId};
use rand::RngExt as _;

use super::nemesis::MS;
use crate::history::{Erase, Request, Target};
use crate::world::net::{Blocked, Micros};
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::workload::clients::Workload;
use crate::world::workload::erasures::Timing;
use crate::world::{BOOTSTRAP_NODES, Shape, World, membership};

/// Timeout for each step of a scenario.
pub(in crate::world) const STEP_MAX: Micros = 60_000 * MS;

/// Checks that an erasure completes despite a half-removed node. The node has left the control group, but it
/// still runs, is still admitted, and never attests that it holds no root.
///
/// # Errors
///
/// The step that did not happen.
pub fn half_removed(seed: u64) -> Result<(), String> {
    let options = Options {
        wide: false,
        ..Options::default()
    };
    on_own_thread(seed, move || World::new(seed, options).half_removed())
}

impl World {
    fn half_removed(mut self) -> Result<(), String> {
        let leaving = NodeId(BOOTSTRAP_NODES + 1);
        self.bootstrap();
        self.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        membership::add(&mut self);
        self.await_step("a node is added", STEP_MAX, |world| {
            world.shape.load(Ordering::Relaxed) == Shape::Grown as u8 && world.all_serve()
        })?;
        let workload = Workload::new(
            self.caller(0),
            self.random.random(),
            self.callable_nodes(),
            Arc::new(AtomicBool::new(false)),
        );
        let creating = self.clients.spawn(workload.create_initial_chats());
        if !self.run_until_finished(STEP_MAX, &creating) {
            return Err("no conversations were created".to_owned());
        }
        membership::remove_halfway(&mut self, leaving);
        self.await_step("the node leaves the control group", STEP_MAX, |world| {
            world.nodes.iter().any(|node| {
                let group = node.core().and_then(|core| core.raft().group(GroupId::CONTROL));
                let now = group.map(|group| group.leadership());
                now.is_some_and(|now| {
                    now.is_leader && !now.members.nodes.contains_key(&NodeId(BOOTSTRAP_NODES + 1))
                })
            })
        })?;
        // The other nodes would add it to the group again if it answered their calls.
        let host = self.nodes[self.nodes.len() - 1].host();
        self.net.set_uncallable(Some((host, Blocked::Refused)));
        self.erase_a_conversation();
        if self.ledger.state().erased.is_empty() {
            return Err("nothing was erased".to_owned());
        }
        self.await_erasures().map_or(Ok(()), Err)
    }

    pub(in crate::world) fn await_step(
        &mut self,
        what: &str,
        limit: Micros,
        holds: impl Fn(&World) -> bool,
    ) -> Result<(), String> {
        match self.run_until(limit, holds) {
            true => Ok(()),
            false => Err(format!("never happened: {what}")),
        }
    }

    pub(in crate::world) fn erase_a_conversation(&mut self) {
        let caller = self.caller(0);
        let node = self.callable_nodes()[0];
        let chat = self.ledger.state().chats.values().next().cloned();
        let chat = chat.expect("there are conversations");
        let erase = Erase {
            target: Target::Chat(chat.create.chat),
            request: Some(Request(u32::MAX)),
        };
        let tenant = chat.create.tenant;
        let erasing = self.clients.spawn(async move {
            let _recorded = caller
                .erase(
                    node,
                    tenant,
                    erase,
                    Some(chat.id),
                    "dpo",
                    Timing {
                        urgent: true,
                        hold_s: 0,
                    },
                )
                .await;
        });
        self.run_until_finished(STEP_MAX, &erasing);
    }
}
