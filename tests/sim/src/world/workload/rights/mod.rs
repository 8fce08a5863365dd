//! The rights workload: consents, withdrawals, restrictions and legal holds, in a tenant and a log of their
//! own.

pub(crate) mod accesses;
mod calls;
mod keys;
mod scenarios;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use futures::FutureExt as _;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use tokio::task::JoinHandle;

use super::clients::Workload;
use crate::history::Person;
use crate::history::rights::Entry;
use crate::oracle;
use crate::world::World;
use crate::world::run::{CLIENTS, RECOVER_MAX};
use scenarios::{Client, Scenario};

/// The review of a hold is due after more days than any simulation lasts.
const REVIEW_DAYS: u32 = 1_000;

/// The state of a simulation with the rights workload.
pub(crate) struct Rights {
    random: SmallRng,
    clients: Vec<(Scenario, JoinHandle<()>)>,
}

impl Rights {
    /// Creates the state with its own RNG.
    pub(crate) fn new(random: SmallRng) -> Self {
        Self {
            random,
            clients: Vec::new(),
        }
    }
}

impl World {
    /// Starts one client for each scenario.
    pub(crate) fn start_rights_clients(&mut self, stop: &Arc<AtomicBool>) {
        let caller = self.caller(CLIENTS + 5);
        let nodes = self.callable_nodes();
        let review = self.clocks.common_time().after_days(REVIEW_DAYS);
        let Some(rights) = &mut self.rights else { return };
        for scenario in Scenario::ALL {
            let seed = rights.random.random();
            let workload = Workload::new(caller.clone(), seed, nodes.clone(), Arc::clone(stop));
            let client = Client::new(workload, nodes.clone(), review);
            rights
                .clients
                .push((scenario, self.clients.spawn(Box::pin(client.run(scenario)))));
        }
    }

    /// After all faults are healed, waits until every scenario is complete, which includes the erasure of
    /// withdrawn purpose keys and of released data. Returns the violations.
    pub(crate) fn await_rights(&mut self) -> Vec<String> {
        let clients = self
            .rights
            .take()
            .map(|rights| rights.clients)
            .unwrap_or_default();
        let end = self.now + RECOVER_MAX;
        let mut violations = Vec::new();
        for (scenario, client) in clients {
            if !self.run_until_finished(end.saturating_sub(self.now), &client) {
                client.abort();
                let entries = self.ledger.state().rights.clone();
                let last = entries
                    .iter()
                    .rfind(|entry| Scenario::of(entry.person) == scenario);
                let calls = last
                    .map(|entry| describe(&entries, entry.person))
                    .unwrap_or_default();
                violations.push(format!("the scenario {scenario:?} did not complete:{calls}"));
            } else if let Some(Err(error)) = client.now_or_never() {
                violations.push(format!("the client of the scenario {scenario:?} failed: {error}"));
            }
        }
        let entries = self.ledger.state().rights.clone();
        for entry in &entries {
            self.trace.note(self.now, format_args!("{entry:?}"));
        }
        for (at, breach) in oracle::rights::check(&entries) {
            violations.push(format!(
                "{breach:?}:{}",
                describe(&entries[..=at], entries[at].person)
            ));
        }
        violations
    }
}

/// Lists a person's calls, one per line. Of repeated calls with the same answer, only the last is listed.
fn describe(entries: &[Entry], person: Person) -> String {
    let own: Vec<&Entry> = entries.iter().filter(|entry| entry.person == person).collect();
    let runs = own.chunk_by(|one, next| (one.act, &one.answer) == (next.act, &next.answer));
    let lines: Vec<String> = runs
        .filter_map(|run| run.last())
        .map(|entry| format!("\n    {entry:?}"))
        .collect();
    lines.concat()
}
