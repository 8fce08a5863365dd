//! The watched live chat at twice its highest rate, and afterwards.

use std::time::Duration;

use eunoe_benches::cluster::Cluster;
use eunoe_benches::record::Record;
use eunoe_benches::to_failure;
use serde_json::json;

use super::comparison::turn;
use super::table::{self, Measured};
use crate::plan::{Part, Plan};
use crate::system::Failure;
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

const LENGTH: Duration = Duration::from_mins(1);
/// The time in which the cluster must have recovered.
const RECOVERY: Duration = Duration::from_secs(5);
const REFUSALS: &str = "eunoe_refusals_total{reason=\"OVERLOADED\"}";

#[expect(
    clippy::print_stdout,
    reason = "printing the figures is the program's purpose"
)]
pub(crate) async fn run(plan: &Plan, record: &mut Record) -> Result<(), Failure> {
    if !plan.includes(Part::Overload) {
        return Ok(());
    }
    let cluster = Cluster::start(plan.live_setup()).await;
    let population = Population::create_with_agents(&cluster, plan.conversations, plan.history()).await?;
    let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
    let mut eunoe = Measured::new("Eunoe");
    turn(&mut eunoe, plan, async |pace, length| {
        chat.run(pace, length).await
    })
    .await;
    let highest = eunoe.ramp.score().ok_or("no rate has passed")?.rate;

    let (overload, fenced) = chat.overload(2.0 * highest, LENGTH).await?;
    let refusals = cluster
        .series()
        .await
        .map_err(to_failure)?
        .remove(REFUSALS)
        .unwrap_or_default();
    let kept = overload.rate / highest;
    let recovery = chat
        .run(highest / 2.0, RECOVERY.saturating_sub(overload.drain))
        .await?;
    let after = chat.run(highest / 2.0, plan.round_length).await?;
    eunoe
        .others
        .extend([("overload", overload), ("recovery", recovery), ("after", after)]);
    table::print("live chat at twice its highest rate", &[&eunoe]);
    let fenced_ms = fenced.as_millis();
    println!(
        "\ndelivered ÷ highest rate: {kept:.2}; refusals: {refusals}; longest time to FENCED: {fenced_ms} ms"
    );
    let figures =
        json!({"eunoe": eunoe.figures(), "kept": kept, "refusals": refusals, "fenced_ms": fenced_ms});
    Ok(record.add("overload", figures)?)
}
