//! The sequences of calls that the rights workload makes, each for a new person. A scenario that has started
//! continues after the faults are healed, and ends when its keys are erased.

use std::sync::atomic::Ordering;
use std::time::Duration;

use eunoe_core::control::KeyState;
use eunoe_node::node::Node as Server;
use eunoe_raft::TransportError;
use eunoe_types::{Kid, TimeMs};
use rand::RngExt as _;

use super::calls::{Case, failure};
use super::keys::{self, Keys};
use crate::history::rights::{Act, Answer, Entry, Purpose, Scope};
use crate::history::{Node, Person, Text};
use crate::world::calls::{boxed, call, ready};
use crate::world::coverage::Event;
use crate::world::net::Process;
use crate::world::workload::clients::{ATTEMPTS_MAX, Workload};
use crate::world::workload::request::Caller;

/// Maximum number of people per client, which limits the cost of a seed.
const ROUNDS_MAX: u32 = 2;
/// How long a scenario waits for a read or an inspection.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// What happens to a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scenario {
    /// They consent, withdraw, and sometimes consent again.
    Withdrawal,
    /// They are restricted, and the restriction is lifted.
    Restriction,
    /// Their data is held, its erasure is requested, and the hold is released.
    Hold,
}

impl Scenario {
    /// All scenarios, in the order of their discriminants.
    pub(super) const ALL: [Self; 3] = [Self::Withdrawal, Self::Restriction, Self::Hold];

    /// The scenario of a person.
    pub(super) fn of(person: Person) -> Self {
        Self::ALL[(person.0 / ROUNDS_MAX) as usize]
    }
}

/// The client of one scenario.
pub(super) struct Client {
    workload: Workload,
    nodes: Vec<Node>,
    case: Case,
    texts: u32,
}

impl Client {
    /// Creates a client whose holds have this review time.
    pub(super) fn new(workload: Workload, nodes: Vec<Node>, review: TimeMs) -> Self {
        let case = Case::of(Person(0), review);
        Self {
            workload,
            nodes,
            case,
            texts: 0,
        }
    }

    /// Runs a scenario for one person, and for more while faults are injected.
    pub(super) async fn run(mut self, scenario: Scenario) {
        for round in 0..ROUNDS_MAX {
            self.case.person = Person(scenario as u32 * ROUNDS_MAX + round);
            if round == 0 {
                self.insist(Act::PutPolicy).await;
            }
            // Wrong clocks may prevent a write for the rest of the run, so writes are not insisted on.
            if self.attempt(Act::Create, ATTEMPTS_MAX).await && self.write(Purpose::Support).await {
                match scenario {
                    Scenario::Withdrawal => self.withdrawal().await,
                    Scenario::Restriction => self.restriction().await,
                    Scenario::Hold => self.hold().await,
                }
            }
            if self.workload.stop.load(Ordering::Relaxed) {
                return;
            }
        }
    }

    async fn withdrawal(&mut self) {
        let is_keyed = self.consent().await;
        let keys = self.find_keys(is_keyed).await;
        self.read_on_all(Purpose::Offers).await;
        self.insist(Act::Withdraw).await;
        self.read_on_all(Purpose::Offers).await;
        self.write_once(Purpose::Offers).await;
        self.read_on_all(Purpose::Support).await;
        if self.workload.random.random_ratio(1, 2) {
            self.insist(Act::Consent).await;
            self.write_once(Purpose::Offers).await;
            self.read_on_all(Purpose::Offers).await;
        }
        if is_keyed {
            self.await_erased(&keys.purposes, Event::PurposeKeyErased).await;
        }
    }

    async fn restriction(&mut self) {
        // This read puts the person's status into every node's cache.
        self.read_on_all(Purpose::Support).await;
        self.insist(Act::Restrict).await;
        self.read_on_all(Purpose::Support).await;
        self.write_once(Purpose::Support).await;
        self.insist(Act::Lift).await;
        self.read_on_all(Purpose::Support).await;
    }

    async fn hold(&mut self) {
        let scopes = [Scope::Person, Scope::Chat];
        let held = scopes[self.workload.random.random_range(0..scopes.len())];
        let erased = scopes[self.workload.random.random_range(0..scopes.len())];
        let withdraws = self.workload.random.random_ratio(1, 2) && self.consent().await;
        let mut keys = self.find_keys(withdraws).await;
        if !withdraws {
            // Without a withdrawal, a purpose key outlives the conversation.
            keys.purposes.clear();
        }
        self.insist(Act::Hold(held)).await;
        if withdraws {
            self.insist(Act::Withdraw).await;
        }
        self.insist(Act::Erase(erased)).await;
        self.read_on_all(Purpose::Support).await;
        // Give the leader's background job time to try the erasure.
        self.workload.sleep(0..2_500).await;
        self.read_on_all(Purpose::Claims).await;
        let mut kids = [vec![keys.chat, keys.person], keys.purposes].concat();
        for node in self.nodes.clone() {
            self.inspect(node, &kids).await;
        }
        self.insist(Act::Release).await;
        kids.retain(|kid| erased == Scope::Person || *kid != keys.person);
        // An attempt with an unknown outcome may place the hold again after its release.
        if !self.was_unknown(Act::Hold(held)) {
            self.await_erased(&kids, Event::ErasedAfterRelease).await;
        }
    }

    /// Consents and writes a message under the consent. Returns whether it was acknowledged.
    async fn consent(&mut self) -> bool {
        self.insist(Act::ShowNotice).await;
        self.insist(Act::Consent).await;
        self.write(Purpose::Offers).await
    }

    async fn write(&mut self, purpose: Purpose) -> bool {
        self.texts += 1;
        self.attempt(Act::Append(purpose, Text(self.texts)), ATTEMPTS_MAX)
            .await
    }

    async fn write_once(&mut self, purpose: Purpose) {
        self.texts += 1;
        self.attempt(Act::Append(purpose, Text(self.texts)), 1).await;
    }

    /// Repeats a call until it is acknowledged. The run fails if it never is.
    async fn insist(&mut self, act: Act) {
        self.attempt(act, usize::MAX).await;
    }

    /// Tries a call on random nodes, and returns whether it was acknowledged.
    async fn attempt(&mut self, act: Act, attempts: usize) -> bool {
        for _ in 0..attempts {
            self.workload.sleep(20..300).await;
            let node = self.workload.node();
            let (answer, case) = self.send(node, act).await;
            self.case = case;
            if matches!(answer, Answer::Done | Answer::Deferred) {
                return true;
            }
        }
        false
    }

    /// Reads on all nodes concurrently and without a pause, so that the reads race the spread of the last
    /// change.
    async fn read_on_all(&self, purpose: Purpose) {
        let read = |node: Node| self.send(node, Act::Read(purpose));
        let reads: Vec<_> = self.nodes.iter().copied().map(read).collect();
        let _recorded = tokio::time::timeout(READ_TIMEOUT, futures::future::join_all(reads)).await;
    }

    /// Makes and records a call. Also returns the case with the ids that the call returned.
    async fn send(&self, node: Node, act: Act) -> (Answer, Case) {
        let mut case = self.case.clone();
        let result = self.workload.caller.call_services(node, move |services| {
            boxed(async move {
                let answer = case.perform(&services, act).await?;
                Ok((answer, case))
            })
        });
        let (answer, case) = match result.await {
            Ok(Some(Ok((answer, case)))) => (answer, Some(case)),
            Ok(Some(Err(error))) => (failure(act, &error), None),
            Ok(None)
            | Err(TransportError::Unreachable | TransportError::Refused | TransportError::Removed) => {
                (Answer::Refused("UNREACHABLE"), None)
            }
            Err(TransportError::Broken | TransportError::Timeout) => (Answer::Unknown, None),
        };
        self.record(node, act, answer.clone());
        (answer, case.unwrap_or_else(|| self.case.clone()))
    }

    fn record(&self, node: Node, act: Act, answer: Answer) {
        let caller = &self.workload.caller;
        if let Some(event) = event(act, &answer) {
            caller.net.count(event);
        }
        let person = self.case.person;
        caller.ledger.state().rights.push(Entry {
            person,
            node,
            act,
            answer,
        });
    }

    fn was_unknown(&self, act: Act) -> bool {
        let state = self.workload.caller.ledger.state();
        let wanted = (self.case.person, act, &Answer::Unknown);
        state
            .rights
            .iter()
            .any(|entry| (entry.person, entry.act, &entry.answer) == wanted)
    }

    /// Reads from a node's replicas. Returns `None` if that fails.
    async fn look<T, F>(&self, node: Node, read: F) -> Option<T>
    where
        T: Send + 'static,
        F: FnOnce(&Server) -> Option<T> + Send + 'static,
    {
        let serve = move |process: &Process| ready(process.core.as_ref().and_then(read));
        let result = call(
            &self.workload.caller.net,
            Caller::route(node),
            READ_TIMEOUT,
            serve,
        )
        .await;
        result.ok().flatten()
    }

    /// Returns the conversation's keys, from a node that has the message under the consent if there is one.
    async fn find_keys(&mut self, has_purpose_key: bool) -> Keys {
        loop {
            let node = self.workload.node();
            let id = self.case.id();
            match self.look(node, move |server| keys::find(server, id)).await {
                Some(keys) if !(has_purpose_key && keys.purposes.is_empty()) => return keys,
                Some(_) | None => self.workload.sleep(20..300).await,
            }
        }
    }

    /// Records how many of these keys are out of use on a node, and returns whether all are erased.
    async fn inspect(&self, node: Node, kids: &[Kid]) -> bool {
        let kids = kids.to_vec();
        let Some(states) = self.look(node, move |server| keys::states(server, &kids)).await else {
            return false;
        };
        let out_of_use = states.iter().filter(|state| **state != KeyState::Active).count();
        self.record(node, Act::Inspect, Answer::KeysOutOfUse(out_of_use));
        states
            .iter()
            .all(|state| matches!(state, KeyState::Erased { .. }))
    }

    /// Waits until a re-key has erased these keys. The run fails if none does.
    async fn await_erased(&mut self, kids: &[Kid], event: Event) {
        loop {
            self.workload.sleep(300..700).await;
            let node = self.workload.node();
            if self.inspect(node, kids).await {
                return self.workload.caller.net.count(event);
            }
        }
    }
}

fn event(act: Act, answer: &Answer) -> Option<Event> {
    Some(match (act, answer) {
        (Act::Consent, Answer::Done) => Event::Consented,
        (Act::Withdraw, Answer::Done) => Event::Withdrawn,
        (Act::Restrict, Answer::Done) => Event::Restricted,
        (Act::Lift, Answer::Done) => Event::Lifted,
        (Act::Hold(_), Answer::Done) => Event::HoldPlaced,
        (Act::Erase(_), Answer::Deferred) => Event::ErasureDeferred,
        (Act::Release, Answer::Done) => Event::HoldReleased,
        (Act::Read(_), Answer::Refused("PURPOSE_ENDED")) => Event::RefusedAfterWithdrawal,
        (Act::Read(_), Answer::Refused("RESTRICTED")) => Event::RefusedWhileRestricted,
        (Act::Read(Purpose::Claims), Answer::Texts(_)) => Event::HeldRead,
        _ => return None,
    })
}
