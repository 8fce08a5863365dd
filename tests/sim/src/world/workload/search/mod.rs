//! The search workload: one client changes a tenant's conversations at random, and compares after each step what a node
//! finds with its search index and without.

mod calls;
mod steps;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use futures::FutureExt as _;
use tokio::task::JoinHandle;

use super::clients::Workload;
use crate::world::World;
use crate::world::run::{CLIENTS, RECOVER_MAX};
use steps::Client;

/// Separates its RNG from the others.
const RNG_SALT: u64 = 0x7365_6172_6368_6573;
/// The fewest steps of a usual seed, and of one that is run for its searches.
const STEPS: (u32, u32) = (15, 60);

/// The state of a simulation with the search workload.
pub(crate) struct Searches {
    seed: u64,
    steps: u32,
    client: Option<JoinHandle<Client>>,
}

/// The client after its last step, or the violation that it did not get there. `None` without the workload.
pub(crate) struct Searcher(Option<Result<Client, String>>);

impl Searches {
    /// Creates the state.
    pub(crate) fn new(seed: u64, is_long: bool) -> Self {
        Self {
            seed: seed ^ RNG_SALT,
            steps: if is_long { STEPS.1 } else { STEPS.0 },
            client: None,
        }
    }
}

impl World {
    /// Starts the client, if the seed has this workload.
    pub(crate) fn start_search_client(&mut self, stop: &Arc<AtomicBool>) {
        let caller = self.caller(CLIENTS + 7);
        let nodes = self.callable_nodes();
        let Some(search) = &mut self.search else { return };
        let workload = Workload::new(caller, search.seed, nodes.clone(), Arc::clone(stop));
        let client = Client::new(workload, nodes);
        search.client = Some(self.clients.spawn(Box::pin(client.run(search.steps))));
    }

    /// After all faults are healed, waits for the client's last step.
    pub(crate) fn await_search_client(&mut self) -> Searcher {
        let client = self.search.take().and_then(|search| search.client);
        Searcher(client.map(|client| self.finish(client)))
    }

    /// After expiry and the last move, compares once more on every node. Returns all violations.
    pub(crate) fn compare_searches(&mut self, searcher: Searcher) -> Vec<String> {
        let compared = searcher.0.map(|client| {
            let comparing = self.clients.spawn(Box::pin(client?.compare_everywhere()));
            self.finish(comparing)
        });
        match compared {
            Some(Ok(client)) => client.violations,
            Some(Err(violation)) => vec![violation],
            None => Vec::new(),
        }
    }

    fn finish(&mut self, client: JoinHandle<Client>) -> Result<Client, String> {
        self.run_until_finished(4 * RECOVER_MAX, &client);
        client.abort();
        match client.now_or_never() {
            Some(Ok(client)) => Ok(client),
            Some(Err(error)) => Err(format!("the client that searches failed: {error}")),
            None => Err("the client that searches did not complete".to_owned()),
        }
    }
}
