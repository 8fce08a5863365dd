//! The live chat with each node in a city of its own, and the platform in the leader's. Both systems' links pass the same
//! kind of proxy in this process.

use std::time::Duration;

use eunoe_benches::cluster::Cluster;
use eunoe_benches::live_chat::load::Step;
use eunoe_benches::record::Record;
use eunoe_harness::cluster::Setup;
use serde_json::json;

use super::comparison::{LIGHT_RATES, turn};
use super::postgres::Postgres;
use super::table::{self, Measured};
use crate::plan::{Part, Plan};
use crate::postgres::Links;
use crate::system::Failure;
use crate::tls::Certificates;
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

const ROUND_TRIP: Duration = Duration::from_millis(20);
/// The rate at which the medians are compared.
const COMPARED_RATE: f64 = LIGHT_RATES[1];

pub(crate) async fn run(plan: &Plan, record: &mut Record) -> Result<(), Failure> {
    if !plan.includes(Part::Cities) {
        return Ok(());
    }
    let setup = Setup {
        cuttable: true,
        ..plan.live_setup()
    };
    let mut cluster = Cluster::start(setup).await;
    let population = Population::create_with_agents(&cluster, plan.conversations, plan.history()).await?;
    cluster.stop().await;
    let peer = Postgres::start(&Certificates::of_node(cluster.dir())?, plan, Links::Delayable).await?;
    peer.cluster.delay_links(ROUND_TRIP / 2)?;
    let [mut eunoe, mut postgres] = ["Eunoe", "PostgreSQL"].map(Measured::new);
    for _ in 0..plan.rounds {
        // The preparation is faster without the delay.
        cluster.delay_all_links(Duration::ZERO);
        cluster.start_again().await;
        let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
        cluster.delay_all_links(ROUND_TRIP / 2);
        turn(&mut eunoe, plan, async |rate, length| {
            chat.run(rate, length).await
        })
        .await;
        drop(chat);
        cluster.stop().await;
        turn(&mut postgres, plan, async |rate, length| {
            peer.single.run(rate, length).await
        })
        .await;
    }
    table::print(
        &format!("live chat with {ROUND_TRIP:?} between the nodes"),
        &[&eunoe, &postgres],
    );
    print_summary(&eunoe, &postgres);
    Ok(record.add("cities", json!([eunoe.figures(), postgres.figures()]))?)
}

#[expect(clippy::print_stdout, reason = "printing the table is the program's purpose")]
fn print_summary(eunoe: &Measured, postgres: &Measured) {
    println!(
        "\n### between cities: the score, and the medians in ms at {COMPARED_RATE} messages per second\n\n\
         | figure | Eunoe | PostgreSQL | ratio | target |\n|---|---|---|---|---|"
    );
    let row = |name: &str, target: &str, figure: &dyn Fn(&Measured) -> Option<f64>| match figure(eunoe)
        .zip(figure(postgres))
    {
        Some((ours, theirs)) => println!(
            "| {name} | {ours:.1} | {theirs:.1} | {:.2} | {target} |",
            ours / theirs
        ),
        None => println!("| {name} | not measured | | | {target} |"),
    };
    let median = |of: fn(&Step) -> f64| move |system: &Measured| system.light_step(COMPARED_RATE).map(of);
    row("score", "≥ 2", &|system| Some(system.ramp.score()?.rate));
    row("message", "≤ 1.2", &median(|step| step.p50_ms));
    row("page", "", &median(|step| step.page_p50_ms));
    row("new chat", "", &median(|step| step.new_chat_p50_ms));
}
