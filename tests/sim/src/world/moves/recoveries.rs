//! Loses two replicas of a group under load, and recovers it from the third. The lost nodes return at any time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use eunoe_chat::messaging::PageStart;
use eunoe_core::ShardMap;
use eunoe_node::replicas::operator;
use eunoe_node::replicas::recovery::{self, Choice, Stage};
use eunoe_types::{GroupId, NodeId, Seq};
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use crate::history::{
    Append, Chat, Content, Erase, Node, Operation, Outcome, Reply, Request, Row, Target, Tick,
};
use crate::world::World;
use crate::world::checks::states;
use crate::world::disk::Crash;
use crate::world::faults::nemesis::MS;
use crate::world::faults::scenarios::STEP_MAX;
use crate::world::net::{Link, Micros};
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::settings::DATA_GROUPS;
use crate::world::workload::clients::Workload;
use crate::world::workload::erasures::Timing;
use crate::world::workload::ledger::KnownChat;
use crate::world::workload::request::Caller;

/// The positions of the two learners among the nodes.
const LOST: [usize; 2] = [3, 4];
/// The lost nodes return within this time, which is longer than a recovery takes.
const RETURN_MAX: Micros = 30_000 * MS;

/// What happened in a run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Recovered {
    /// The number of messages that the former group acknowledged, and that the recovery lost.
    pub lost_messages: usize,
    /// Whether the lost nodes were still cut off together, with a quorum of the former group, when the new one ran.
    pub ran_twice: bool,
}

/// Runs a seed on five nodes, of which three vote.
///
/// # Errors
///
/// The violation, or the step that did not happen.
pub fn lose_and_recover(seed: u64) -> Result<Recovered, String> {
    on_own_thread(seed, move || {
        let options = Options {
            wide: false,
            moves: true,
            ..Options::default()
        };
        let mut world = World::new(seed, options);
        let recovered = world.lose_and_recover()?;
        let faults = world
            .faulted
            .iter()
            .map(|(node, fault)| format!("node {node}: {fault}"));
        let violations = faults
            .chain(world.violations.clone())
            .chain(states::check(&world.nodes));
        violations
            .chain(world.false_quarantines())
            .next()
            .map_or(Ok(recovered), Err)
    })
}

fn group_of(chat: &KnownChat) -> GroupId {
    ShardMap::initial(DATA_GROUPS).group_of(chat.id.shard())
}

async fn write(mut workload: Workload, chat: KnownChat, stop: Arc<AtomicBool>) {
    while !stop.load(Ordering::Relaxed) {
        let (request, text) = workload.caller.ledger.state().new_request();
        let append = Append {
            chat: chat.create.chat,
            author: workload.person(),
            about: Vec::new(),
            request,
            text,
        };
        let node = workload.node();
        workload.caller.append(node, &chat, append, None).await;
        workload.sleep(100..900).await;
    }
}

/// Returns all rows of a conversation, or the outcome that refused them.
async fn read(caller: Caller, node: Node, chat: KnownChat) -> Result<Vec<Row>, Outcome> {
    let mut rows = Vec::new();
    loop {
        match caller
            .read(node, &chat, PageStart::Seq(Seq(rows.len() as u64 + 1)), false)
            .await
        {
            Outcome::Ok(Reply::Page(page)) => {
                rows.extend(page.rows);
                if page.end {
                    return Ok(rows);
                }
            }
            other @ (Outcome::Ok(_) | Outcome::Pending | Outcome::Refused(_) | Outcome::Unknown) => {
                return Err(other);
            }
        }
    }
}

impl World {
    fn lose_and_recover(&mut self) -> Result<Recovered, String> {
        let (mut chats, order) = self.place_on_learners()?;
        let erased = chats.remove(0);
        let stop = Arc::new(AtomicBool::new(false));
        let group = group_of(&erased);
        let [survivor, other, _] = order;
        for (client, chat) in (1..).zip(chats.iter().chain(&chats).chain([&erased])) {
            let workload = Workload::new(
                self.caller(client),
                self.random.random(),
                self.callable_nodes(),
                Arc::default(),
            );
            self.clients
                .spawn(write(workload, chat.clone(), Arc::clone(&stop)));
        }
        self.run_up_to(600 * MS);
        if self.random.random_ratio(2, 3) {
            self.cut_between(&[survivor], &LOST);
        }
        self.erase_through(other, &erased)?;
        self.run_up_to(3_000 * MS);
        let are_running = self.random.random_ratio(2, 3);
        match are_running {
            true => self.cut_between(&order, &LOST),
            false => LOST.into_iter().for_each(|at| self.crash(at, Crash::Power)),
        }
        let through = self.random.random_range(0..order.len());
        self.operate(through, "recover the group", move |shared| async move {
            let request = recovery::Request {
                group,
                lost: [NodeId(4), NodeId(5)].into(),
                choice: Choice::Furthest,
                accepts_loss: true,
            };
            let stage = recovery::recover(&shared, None, &request).await;
            matches!(stage, Ok(Stage::Started(_) | Stage::Loading(_)))
        })?;
        let (started, were_away) = self.disturb_recovery(group, order)?;
        self.await_step(
            "the group has its replicas again",
            STEP_MAX,
            World::are_moves_done,
        )?;
        self.run_for(2_000 * MS);
        stop.store(true, Ordering::Relaxed);
        self.await_erasures()
            .or_else(|| self.await_moves())
            .map_or(Ok(()), Err)?;
        for node in self.callable_nodes() {
            if self
                .read_all(node, &erased)
                .is_ok_and(|rows| rows.iter().any(|row| row.content.is_readable()))
            {
                return Err(format!("node {node} serves an erased conversation"));
            }
        }
        Ok(Recovered {
            lost_messages: self.check_messages(&chats, group, started)?,
            ran_twice: are_running && were_away,
        })
    }

    /// Creates conversations, and moves the group of the first to both learners. Returns them, and the positions of the
    /// voters, starting with the one that keeps the group.
    fn place_on_learners(&mut self) -> Result<(Vec<KnownChat>, [usize; 3]), String> {
        self.bootstrap();
        self.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        self.create_table(true, u32::MAX)?;
        self.add_learners(2)?;
        let workload = Workload::new(
            self.caller(0),
            self.random.random(),
            self.callable_nodes(),
            Arc::default(),
        );
        let creating = self.clients.spawn(workload.create_initial_chats());
        self.run_until_finished(STEP_MAX, &creating);
        let chats = Vec::from_iter(self.ledger.state().chats.values().cloned());
        let group = group_of(chats.first().ok_or("no conversation was created")?);
        let mut order = [0, 1, 2];
        order.shuffle(&mut self.random);
        for (from, to) in order[1..].iter().zip(LOST) {
            let from = self.nodes[*from].id;
            let to = self.nodes[to].id;
            self.operate(0, "move a replica", move |shared| async move {
                operator::move_replica(&shared, group, from, to).await.is_ok()
            })?;
        }
        self.await_step("the moves end", STEP_MAX, World::are_moves_done)?;
        Ok((chats, order))
    }

    fn run_up_to(&mut self, time: Micros) {
        let time = self.random.random_range(0..time);
        self.run_for(time);
    }

    fn cut_between(&self, some: &[usize], others: &[usize]) {
        for (one, other) in some
            .iter()
            .flat_map(|one| others.iter().map(move |other| (*one, *other)))
        {
            let one = self.nodes[one].host();
            let other = self.nodes[other].host();
            self.net.set_link(one, other, Link::Cut);
            self.net.set_link(other, one, Link::Cut);
        }
    }

    fn erase_through(&mut self, at: usize, chat: &KnownChat) -> Result<(), String> {
        let caller = self.caller(0);
        let node = self.callable_nodes()[at];
        let id = chat.id;
        let erase = Erase {
            target: Target::Chat(chat.create.chat),
            request: Some(Request(u32::MAX)),
        };
        let tenant = chat.create.tenant;
        let timing = Timing {
            urgent: true,
            hold_s: 0,
        };
        let erasing = self.clients.spawn(async move {
            while !matches!(
                caller.erase(node, tenant, erase, Some(id), "dpo", timing).await,
                Outcome::Ok(_)
            ) {
                tokio::time::sleep(std::time::Duration::from_millis(100)).await;
            }
        });
        self.run_until_finished(STEP_MAX, &erasing)
            .then_some(())
            .ok_or_else(|| "nothing was erased".to_owned())
    }

    /// Restarts voters, also in the middle of the loading, and brings the lost nodes back. Returns when the new group
    /// first ran, and whether they were away then.
    fn disturb_recovery(&mut self, group: GroupId, order: [usize; 3]) -> Result<(Tick, bool), String> {
        let returns = self.now + self.random.random_range(0..RETURN_MAX);
        let restarts = self.now + self.random.random_range(0..2 * RETURN_MAX);
        let mut steps_to_crash = self.random.random_range(0..30u32).checked_sub(10);
        // A random time alone is seldom later than the start of the new group.
        let waits_for_start = self.random.random_ratio(1, 3);
        let end = self.now + 3 * STEP_MAX;
        let mut started = None;
        let mut is_away = true;
        while self.now < end {
            self.step();
            let how = if self.random.random() {
                Crash::Power
            } else {
                Crash::Killed
            };
            let is_loading = self.nodes[order[0]].core().is_some_and(|core| {
                let stored = core.raft().stored(group);
                stored.is_abandoned || !stored.has_entries
            });
            let crashed = match steps_to_crash.filter(|_| is_loading) {
                Some(left) => {
                    steps_to_crash = left.checked_sub(1);
                    (left == 0).then_some(order[0])
                }
                None => (self.now / MS == restarts / MS).then(|| order[self.random.random_range(0..3)]),
            };
            if let Some(at) = crashed {
                self.crash(at, how);
                self.start(at);
            }
            if is_away && self.now >= returns && (started.is_some() || !waits_for_start) {
                self.net.open_all();
                LOST.into_iter().for_each(|at| self.start(at));
                is_away = false;
            }
            let replica = self.nodes[order[0]]
                .core()
                .and_then(|core| core.raft().group(group));
            if replica
                .and_then(|it| it.applied())
                .is_some_and(|at| at.index >= 1 << 40)
            {
                started = started.or(Some((self.ledger.now(), is_away)));
            }
            if let Some(started) = started.filter(|_| !is_away && self.all_serve()) {
                return Ok(started);
            }
        }
        Err(format!("the group was not recovered: {:?}", self.table()))
    }

    fn read_all(&mut self, node: Node, chat: &KnownChat) -> Result<Vec<Row>, String> {
        let reading = self.clients.spawn(read(self.caller(0), node, chat.clone()));
        match self
            .run_until_finished(STEP_MAX, &reading)
            .then(|| self.clients.block_on(reading))
        {
            Some(Ok(Ok(rows))) => Ok(rows),
            failed => Err(format!(
                "node {node} did not serve {}: {failed:?}",
                chat.create.chat
            )),
        }
    }

    /// Checks that only what the former `group` acknowledged before the new one `started` is lost, and that every message
    /// has its own author. Returns the number of lost messages.
    fn check_messages(
        &mut self,
        chats: &[KnownChat],
        group: GroupId,
        started: Tick,
    ) -> Result<usize, String> {
        let mut stored = BTreeMap::<Chat, _>::new();
        let mut lost = 0;
        for chat in chats {
            let node = self.callable_nodes()[self.random.random_range(0..5)];
            stored.insert(chat.create.chat, (group_of(chat), self.read_all(node, chat)?));
        }
        for call in self.ledger.state().history.calls() {
            let Operation::Append(append) = &call.operation else {
                continue;
            };
            let Some((own_group, rows)) = stored.get(&append.chat) else {
                continue;
            };
            let row = rows.iter().find(|row| row.content == Content::Text(append.text));
            if row.is_some_and(|row| row.author != Some(append.author)) {
                return Err(format!("a message has another author: {call:?}"));
            }
            if let Some(Reply::Appended(ack)) = call.reply()
                && row.is_none_or(|row| row.seq != ack.seq)
            {
                if *own_group != group || call.answered() >= started {
                    return Err(format!("an acknowledged message is lost: {call:?}"));
                }
                lost += 1;
            }
        }
        Ok(lost)
    }
}
