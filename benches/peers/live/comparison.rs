//! Runs the live chat on the systems in turn. Eunoe's nodes are stopped between their turns, so that their
//! timers take no CPU from PostgreSQL.

use std::time::Duration;

use eunoe_benches::cluster::Cluster;
use eunoe_benches::live_chat::deliveries::SUBSCRIBERS;
use eunoe_benches::live_chat::load::{Pace, Step};
use eunoe_benches::live_chat::ramp::{FIRST_RATE, Ramp};
use eunoe_benches::plot;
use eunoe_benches::record::Record;
use rustix::process::{Resource, getrlimit, setrlimit};
use serde_json::json;

use super::competition::{Competition, Sessions};
use super::postgres::Postgres;
use super::table::{self, Measured};
use crate::plan::{Part, Plan};
use crate::postgres::Links;
use crate::system::Failure;
use crate::tls::Certificates;
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

/// The rates at which the medians are compared.
pub(crate) const LIGHT_RATES: [f64; 2] = [100.0, 400.0];
/// Enough callers to saturate any of the systems, at a rate that none reaches.
const SATURATION: Pace = Pace::Limited(100_000.0, 512);
/// The subscribers that each have a connection.
const CONNECTIONS: usize = 5_000;

pub(crate) struct Comparison {
    pub(crate) eunoe: Measured,
    /// Eunoe without agents.
    pub(crate) unwatched: Measured,
    pub(crate) postgres: Measured,
    pub(crate) batched: Measured,
}

/// Returns `None` if the plan excludes the live chat.
pub(crate) async fn run(plan: &Plan, record: &mut Record) -> Result<Option<Comparison>, Failure> {
    if !plan.includes(Part::Live) {
        return Ok(None);
    }
    // An inbox's index stays, so the chat without agents needs a cluster of its own.
    let mut plain_cluster = Cluster::start(plan.live_setup()).await;
    let plain = Population::create(&plain_cluster, plan.conversations, plan.history()).await?;
    plain_cluster.stop().await;
    let mut cluster = Cluster::start(plan.live_setup()).await;
    let population = Population::create_with_agents(&cluster, plan.conversations, plan.history()).await?;
    cluster.stop().await;
    let peer = Postgres::start(&Certificates::of_node(cluster.dir())?, plan, Links::Direct).await?;
    let [mut eunoe, mut unwatched, mut postgres, mut batched] =
        ["Eunoe", "Eunoe, unwatched", "PostgreSQL", "PostgreSQL, batched"].map(Measured::new);
    for round in 1..=plan.rounds {
        cluster.start_again().await;
        match population.subscribe(&cluster, Subscribers::Feeds).await {
            Ok(chat) => {
                turn(&mut eunoe, plan, async |rate, length| {
                    chat.run(rate, length).await
                })
                .await;
                if let Some(score) = eunoe.ramp.score().filter(|_| round == plan.rounds) {
                    let steps = chat.around_epoch((score.rate / 2.0).round(), plan.length).await?;
                    eunoe
                        .others
                        .extend(["before an epoch", "after an epoch"].into_iter().zip(steps));
                }
            }
            Err(error) => eunoe.ramp.obstacle = Some(error.to_string()),
        }
        cluster.stop().await;
        Box::pin(turn_of_eunoe(&mut unwatched, plan, &mut plain_cluster, &plain)).await;
        turn(&mut postgres, plan, async |rate, length| {
            peer.single.run(rate, length).await
        })
        .await;
        turn(&mut batched, plan, async |rate, length| {
            peer.batched.run(rate, length).await
        })
        .await;
    }
    Box::pin(with_competition(plan, record, &mut cluster, &population, &peer)).await?;
    let systems = [&eunoe, &unwatched, &postgres, &batched];
    table::print(
        &format!("live chat, {} conversations", plan.conversations),
        &systems,
    );
    let figures = json!({
        "conversations": plan.conversations,
        "history": plan.history(),
        "systems": systems.map(Measured::figures),
    });
    record.add("live_chat", figures)?;
    if let Some(dir) = plot::output_dir() {
        table::plot(&dir.join("live-chat.svg"), &systems)?;
    }
    Ok(Some(Comparison {
        eunoe,
        unwatched,
        postgres,
        batched,
    }))
}

async fn turn_of_eunoe(system: &mut Measured, plan: &Plan, cluster: &mut Cluster, population: &Population) {
    cluster.start_again().await;
    match population.subscribe(cluster, Subscribers::Feeds).await {
        Ok(chat) => turn(system, plan, async |rate, length| chat.run(rate, length).await).await,
        Err(error) => system.ramp.obstacle = Some(error.to_string()),
    }
    cluster.stop().await;
}

/// Runs one more round of Eunoe and PostgreSQL while another load slows all cores.
#[expect(clippy::print_stdout, reason = "printing the ratio is the program's purpose")]
async fn with_competition(
    plan: &Plan,
    record: &mut Record,
    cluster: &mut Cluster,
    population: &Population,
    peer: &Postgres,
) -> Result<(), Failure> {
    let [mut eunoe, mut postgres] = ["Eunoe", "PostgreSQL"].map(Measured::new);
    cluster.start_again().await;
    match population.subscribe(cluster, Subscribers::Feeds).await {
        Ok(chat) => {
            let _competition = Competition::start(Sessions::Shared)?;
            turn(&mut eunoe, plan, async |rate, length| {
                chat.run(rate, length).await
            })
            .await;
        }
        Err(error) => eunoe.ramp.obstacle = Some(error.to_string()),
    }
    cluster.stop().await;
    let _competition = Competition::start(Sessions::OneEach)?;
    turn(&mut postgres, plan, async |rate, length| {
        peer.single.run(rate, length).await
    })
    .await;
    table::print("live chat with a busy process on each core", &[&eunoe, &postgres]);
    if let Some((ours, theirs)) = eunoe.ramp.score().zip(postgres.ramp.score()) {
        println!("\nEunoe's score ÷ PostgreSQL's: {:.2}", ours.rate / theirs.rate);
    }
    Ok(record.add("competition", json!([eunoe.figures(), postgres.figures()]))?)
}

/// Runs the live chat with a connection for each subscriber, as browsers have. PostgreSQL takes no part, because
/// it would need a process for each.
pub(crate) async fn with_own_connections(plan: &Plan, record: &mut Record) -> Result<(), Failure> {
    if !plan.includes(Part::Connections) {
        return Ok(());
    }
    // The nodes inherit it, as they would get it from their service manager.
    let mut files = getrlimit(Resource::Nofile);
    files.current = files.maximum;
    setrlimit(Resource::Nofile, files)?;
    let cluster = Cluster::start(plan.live_setup()).await;
    let population = Population::create(&cluster, CONNECTIONS / SUBSCRIBERS, 1).await?;
    let mut eunoe = Measured::new("Eunoe");
    match population.subscribe(&cluster, Subscribers::OwnConnections).await {
        Ok(chat) => {
            for _ in 0..plan.rounds {
                turn(&mut eunoe, plan, async |rate, length| {
                    chat.run(rate, length).await
                })
                .await;
            }
        }
        Err(error) => eunoe.ramp.obstacle = Some(error.to_string()),
    }
    table::print(
        &format!("live chat, {CONNECTIONS} subscribers on their own connections"),
        &[&eunoe],
    );
    Ok(record.add("own_connections", eunoe.figures())?)
}

/// Runs one round of a system. The probes and the light rates precede its first one, and a warm-up
/// the others.
pub(super) async fn turn(
    system: &mut Measured,
    plan: &Plan,
    run: impl AsyncFn(Pace, Duration) -> Result<Step, Failure>,
) {
    eprintln!(
        "live chat on {}, round {}",
        system.name,
        system.ramp.rounds.len() + 1
    );
    let ramp: &mut Ramp = &mut system.ramp;
    if ramp.probes.is_empty() {
        ramp.probe(async |rate| run(Pace::Fixed(rate), plan.length).await)
            .await;
        for rate in LIGHT_RATES {
            match run(Pace::Fixed(rate), plan.length).await {
                Ok(step) => system.others.push((table::LIGHT, step)),
                Err(error) => ramp.obstacle = Some(error.to_string()),
            }
        }
    } else if ramp.obstacle.is_none()
        && let Err(error) = run(Pace::Fixed(ramp.next_rate()), 2 * plan.length).await
    {
        ramp.obstacle = Some(error.to_string());
    }
    ramp.round(async |rate| run(Pace::Fixed(rate), plan.round_length).await)
        .await;
    match run(SATURATION, plan.round_length).await {
        Ok(step) => system.others.push((table::SATURATED, step)),
        Err(error) => ramp.obstacle = Some(error.to_string()),
    }
}

impl Comparison {
    /// Why a system has no score, or one that may be too low.
    pub(crate) fn obstacles(&self) -> Vec<String> {
        let obstacle = |Measured { name, ramp, .. }: &Measured| match &ramp.obstacle {
            Some(obstacle) => Some(format!("{name}: {obstacle}")),
            None if ramp.score().is_none() => {
                Some(format!("{name} fails at {FIRST_RATE} messages per second"))
            }
            None => None,
        };
        [&self.eunoe, &self.unwatched, &self.postgres, &self.batched]
            .into_iter()
            .filter_map(obstacle)
            .collect()
    }
}
