//! The access workload: every read that a node has served must have an entry in the ledger, or lie in a gap. Each read
//! declares another country, which identifies its entry.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use eunoe_chat::call::caller::Caller;
use eunoe_chat::wire::stored_time;
use eunoe_core::placement::Country;
use eunoe_proto::accountability::{LedgerGap, ListAccessesRequest, ListAccessesResponse};
use eunoe_types::TimeMs;
use futures::FutureExt as _;
use tokio::task::JoinHandle;

use super::calls::{Case, TENANT};
use crate::history::rights::{Act, Purpose};
use crate::history::{Node, Person};
use crate::world::World;
use crate::world::calls::boxed;
use crate::world::coverage::Event;
use crate::world::run::{CLIENTS, RECOVER_MAX};
use crate::world::workload::clients::Workload;
use crate::world::workload::names;

const PERSON: Person = Person(100);

/// A read that a node has served.
#[derive(Debug)]
struct Read {
    country: Country,
    node: Node,
    /// From the call to its answer, by the cluster's time on that node.
    period: (TimeMs, TimeMs),
}

impl Read {
    fn is_in(&self, gap: &LedgerGap) -> bool {
        let until = gap
            .until_time
            .map_or(TimeMs(u64::MAX), |_| stored_time(gap.until_time));
        let overlaps = stored_time(gap.since_time) <= self.period.1 && self.period.0 <= until;
        gap.node_id == u64::from(self.node.0) && overlaps
    }
}

/// The client of the workload.
pub(crate) struct Accesses(JoinHandle<(Workload, Vec<Read>)>);

async fn perform(workload: &mut Workload, case: &Case, act: Act) -> Option<Case> {
    workload.sleep(20..300).await;
    let node = workload.node();
    let mut case = case.clone();
    let result = workload.caller.call_services(node, move |services| {
        boxed(async move { case.perform(&services, act).await.map(|_| case) })
    });
    result.await.ok()??.ok()
}

async fn read(workload: &mut Workload, case: &Case, country: Country) -> Option<Read> {
    workload.sleep(10..90).await;
    let node = workload.node();
    let case = case.clone();
    let result = workload.caller.call_services(node, move |services| {
        boxed(async move {
            let received = services.ledger.now();
            let country = Some(country);
            let caller = Caller {
                country,
                ..Caller::PLATFORM
            };
            case.read(&services, &names::tenant(TENANT), &caller, Purpose::Support)
                .await?;
            let answered = services.ledger.now();
            Ok((received.min(answered), received.max(answered)))
        })
    });
    let period = result.await.ok()??.ok()?;
    Some(Read {
        country,
        node,
        period,
    })
}

async fn run(mut workload: Workload) -> (Workload, Vec<Read>) {
    let mut case = Case::of(PERSON, TimeMs(0));
    let mut reads = Vec::new();
    let is_running = |workload: &Workload| !workload.stop.load(Ordering::Relaxed);
    for act in [Act::PutPolicy, Act::Create] {
        while is_running(&workload) {
            if let Some(done) = Box::pin(perform(&mut workload, &case, act)).await {
                case = done;
                break;
            }
        }
    }
    let codes = ('a'..='z').flat_map(|first| ('a'..='z').map(move |second| format!("{first}{second}")));
    for country in codes.filter_map(|code| Country::from_lower_case(&code)) {
        if is_running(&workload) {
            reads.extend(Box::pin(read(&mut workload, &case, country)).await);
        }
    }
    (workload, reads)
}

/// Lists the ledger once every node confirms, so that no gap is open.
async fn list(mut workload: Workload) -> ListAccessesResponse {
    loop {
        workload.sleep(20..300).await;
        let node = workload.node();
        let result = workload.caller.call_services(node, |services| {
            let request = ListAccessesRequest {
                subject: names::reference(PERSON),
                page_size: 1_000,
                ..Default::default()
            };
            let tenant = names::tenant(TENANT);
            boxed(async move {
                services
                    .accountability
                    .list_accesses(&tenant, request, &Caller::PLATFORM)
                    .await
            })
        });
        if let Ok(Some(Ok(listed))) = result.await
            && listed.gaps.iter().all(|gap| gap.until_time.is_some())
        {
            return listed;
        }
    }
}

impl World {
    pub(crate) fn start_access_client(&mut self, seed: u64, stop: &Arc<AtomicBool>) -> Accesses {
        let workload = Workload::new(
            self.caller(CLIENTS + 20),
            seed,
            self.callable_nodes(),
            Arc::clone(stop),
        );
        Accesses(self.clients.spawn(Box::pin(run(workload))))
    }

    fn result_of<T>(&mut self, task: JoinHandle<T>) -> Option<T> {
        self.run_until_finished(RECOVER_MAX, &task);
        task.now_or_never()?.ok()
    }

    /// After all faults are healed, compares the reads with the ledger. Returns the violations.
    pub(crate) fn check_accesses(&mut self, client: Accesses) -> Vec<String> {
        let Some((workload, mut reads)) = self.result_of(client.0) else {
            return vec!["the access workload did not complete".to_owned()];
        };
        if reads.is_empty() {
            return Vec::new();
        }
        let listing = self.clients.spawn(Box::pin(list(workload)));
        let Some(ListAccessesResponse { accesses, gaps, .. }) = self.result_of(listing) else {
            return vec!["the access ledger was not listed, or a gap stayed open".to_owned()];
        };
        reads.retain(|read| accesses.iter().all(|entry| entry.country != read.country.code()));
        reads.iter().for_each(|_| self.net.count(Event::ReadInGap));
        reads.retain(|read| !gaps.iter().any(|gap| read.is_in(gap)));
        let gaps = Vec::from_iter(
            gaps.iter()
                .map(|it| (it.node_id, stored_time(it.since_time), stored_time(it.until_time))),
        );
        reads
            .iter()
            .map(|read| format!("{read:?} has no entry, and is in none of the gaps {gaps:?}"))
            .collect()
    }
}
