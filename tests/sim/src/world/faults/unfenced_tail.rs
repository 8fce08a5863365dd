//! A node that stores a conversation's messages but misses its fence, while it serves a tail of it.

use std::sync::Arc;
use std::time::Duration;

use eunoe_types::GroupId;
use rand::RngExt as _;

use super::nemesis::MS;
use super::scenarios::STEP_MAX;
use super::uncallable::known_chats;
use crate::history::{Erase, Node, Outcome, Profile, Request, TailStart, Target, Tenant};
use crate::oracle;
use crate::world::net::Link;
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::workload::clients::Workload;
use crate::world::workload::erasures::Timing;
use crate::world::workload::ledger::KnownChat;
use crate::world::{World, settings};

/// The node that leads the control group, and the one that leads the data groups.
const FENCING: usize = 0;
const TAILING: usize = 1;

/// Erases the conversation while the node cannot reach the control group's leader, and then appends to it there.
/// Returns the violations in the history.
///
/// # Errors
///
/// The step that did not happen.
pub fn unfenced_tail(seed: u64, options: Options) -> Result<Vec<String>, String> {
    on_own_thread(seed, move || World::new(seed, options).unfenced_tail())
}

impl World {
    fn unfenced_tail(mut self) -> Result<Vec<String>, String> {
        self.bootstrap();
        self.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        self.split_leaders(FENCING, TAILING)?;
        let nodes = self.callable_nodes();
        let caller = self.caller(0);
        let fencing = nodes[FENCING];
        let tailing = nodes[TAILING];
        let mut workload = Workload::new(caller, self.random.random(), vec![tailing], Arc::default());
        let net = self.net.clone();
        let one = self.nodes[FENCING].host();
        let other = self.nodes[TAILING].host();
        let script = self.clients.spawn(async move {
            while known_chats(&workload).is_empty() {
                workload.create(Tenant(0), Profile::Peer).await;
            }
            let chat = known_chats(&workload).remove(0);
            let following =
                workload
                    .caller
                    .tail(tailing, &chat, TailStart::After(0), 9, Duration::from_secs(8));
            let others = async {
                // The tail reads the first messages, and takes the later ones from apply.
                for _ in 0..3 {
                    append(&workload, tailing, &chat).await;
                    tokio::time::sleep(Duration::from_millis(30)).await;
                }
                net.set_link(one, other, Link::Cut);
                net.set_link(other, one, Link::Cut);
                let erase = Erase {
                    target: Target::Chat(chat.create.chat),
                    request: Some(Request(u32::MAX)),
                };
                workload
                    .caller
                    .erase(
                        fencing,
                        Tenant(0),
                        erase,
                        Some(chat.id),
                        "dpo",
                        Timing {
                            urgent: false,
                            hold_s: 0,
                        },
                    )
                    .await;
                tokio::time::sleep(Duration::from_millis(10)).await;
                append(&workload, tailing, &chat).await;
            };
            tokio::join!(following, others);
        });
        if !self.run_until_finished(STEP_MAX, &script) || self.ledger.state().erased.is_empty() {
            return Err("nothing was erased".to_owned());
        }
        let history = self.ledger.state().history.clone();
        let violations = oracle::check_with_fence_lag(&history, u64::from(settings::LEASE_S) * 1_000);
        Ok(violations.iter().map(ToString::to_string).collect())
    }

    /// Hands the data groups from the node that leads all groups to another.
    pub(in crate::world) fn split_leaders(&mut self, control: usize, data: usize) -> Result<(), String> {
        let to = self.nodes[data].id;
        let node = &self.nodes[control];
        let groups = node.core().ok_or("the node is not running")?.raft().groups();
        let runtime = node.enter();
        for group in groups.into_iter().filter(|group| group.id() != GroupId::CONTROL) {
            tokio::spawn(async move { group.transfer_leader(to, Duration::from_secs(1)).await });
        }
        drop(runtime);
        self.await_step("another node leads the data groups", 2_000 * MS, |world| {
            let groups = world.nodes[data].core().map(|core| core.raft().groups());
            groups.is_some_and(|groups| {
                groups
                    .iter()
                    .all(|it| it.leadership().is_leader != it.id().is_control())
            })
        })
    }
}

async fn append(workload: &Workload, node: Node, chat: &KnownChat) -> Outcome {
    let append = workload.caller.ledger.state().new_append(chat);
    workload.caller.append(node, chat, append, None).await
}
