//! The load from which scripts/dist/pgo.sh collects the compiler's profile: the live chat, an erasure, and the
//! appends and pages of the comparison. It needs no other system.

use std::time::Duration;

use eunoe_benches::cluster::Cluster;

use crate::eunoe::{Calls, Eunoe};
use crate::plan::Plan;
use crate::report::Report;
use crate::system::{Failure, Workload};
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

/// A rate that instrumented nodes sustain on two cores.
const RATE: f64 = 800.0;
/// Short, because these cases are much faster than the live chat and would outweigh it.
const CASE_LENGTH: Duration = Duration::from_secs(1);

pub(crate) async fn run(plan: &Plan) -> Result<(), Failure> {
    let cluster = Cluster::start(plan.live_setup()).await;
    let population = Population::create(&cluster, plan.conversations, plan.history()).await?;
    let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
    let steps = chat.around_epoch(RATE, plan.length).await?;
    drop(chat);
    if let Some(fault) = steps.into_iter().find_map(|step| step.fault) {
        return Err(fault.into());
    }
    // A killed process writes no profile.
    cluster.terminate();

    let eunoe = Eunoe::start(plan.data_groups).await?;
    let mut report = Report::default();
    for calls in [Calls::Streamed, Calls::Unary, Calls::Batched] {
        let system = eunoe.variant(calls);
        for work in Workload::ALL {
            report.measure(&system, work, CASE_LENGTH).await?;
        }
    }
    Ok(())
}
