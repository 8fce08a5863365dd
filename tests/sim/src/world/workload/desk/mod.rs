//! The desk workload: notes, assignment, labels, the inbox and search, in a tenant of its own.

mod calls;
mod scenario;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use futures::FutureExt as _;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use tokio::task::JoinHandle;

use super::clients::Workload;
use crate::world::World;
use crate::world::run::{CLIENTS, RECOVER_MAX};
use scenario::Client;

/// Number of concurrent clients.
const DESK_CLIENTS: u32 = 3;

/// The state of a simulation with the desk workload.
pub(crate) struct Desk {
    random: SmallRng,
    clients: Vec<JoinHandle<()>>,
}

impl Desk {
    /// Creates the state with its own RNG.
    pub(crate) fn new(random: SmallRng) -> Self {
        Self {
            random,
            clients: Vec::new(),
        }
    }
}

impl World {
    /// Starts the clients, if the seed has this workload.
    pub(crate) fn start_desk_clients(&mut self, stop: &Arc<AtomicBool>) {
        let caller = self.caller(CLIENTS + 6);
        let nodes = self.callable_nodes();
        let start = self.clocks.common_time();
        let Some(desk) = &mut self.desk else { return };
        for number in 0..DESK_CLIENTS {
            let seed = desk.random.random();
            let workload = Workload::new(caller.clone(), seed, nodes.clone(), Arc::clone(stop));
            let client = Client::new(workload, nodes.clone(), start);
            desk.clients
                .push(self.clients.spawn(Box::pin(client.run(number))));
        }
    }

    /// After all faults are healed, waits until every client has finished. Returns the violations.
    pub(crate) fn await_desk(&mut self) -> Vec<String> {
        let clients = self.desk.take().map(|desk| desk.clients).unwrap_or_default();
        let end = self.now + RECOVER_MAX;
        let mut violations = Vec::new();
        for client in clients {
            if !self.run_until_finished(end.saturating_sub(self.now), &client) {
                client.abort();
                violations.push("a desk's client did not complete".to_owned());
            } else if let Some(Err(error)) = client.now_or_never() {
                violations.push(format!("a desk's client failed: {error}"));
            }
        }
        let calls = std::mem::take(&mut self.ledger.state().desk_calls);
        for call in calls {
            self.trace.note(self.now, format_args!("{call}"));
        }
        violations.append(&mut self.ledger.state().desk_violations);
        violations
    }
}
