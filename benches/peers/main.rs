//! Compares Eunoe with the systems that a team might pick instead, and with its performance targets. Each
//! system runs three nodes on this machine, and a majority syncs every write before its ack.
//!
//! For appends and pages, the messages are 512-byte texts spread over many conversations. All systems run
//! concurrently and are measured in turn, so drift in the machine's speed favours none. The report gives the
//! median and the range of the rounds. Only Eunoe and PostgreSQL use TLS.
//!
//! benches/README.md describes the live chat and the `EUNOE_BENCH_*` settings. `EUNOE_ETCD`,
//! `EUNOE_NATS_SERVER`, `EUNOE_REDIS_SERVER` and `EUNOE_POSTGRES_BIN` locate the servers; `make bench-peers`
//! installs them. The argument `training` runs the load for profile-guided optimisation instead,
//! `quick` the live chat at one rate, `scale` that on 3, 6 and 9 nodes, `backups` that with scheduled backups, and
//! `purge` that during a purge.

mod disk;
mod etcd;
mod eunoe;
mod live;
mod nats;
mod plan;
mod postgres;
mod ratios;
mod redis;
mod report;
mod search;
mod system;
mod targets;
mod tls;
mod training;

use disk::Files;
use etcd::Etcd;
use eunoe::{Calls, Eunoe};
use eunoe_benches::plot;
use eunoe_benches::record::Record;
use nats::Nats;
use plan::{Part, Plan};
use postgres::{Postgres, StorageFormat};
use redis::Redis;
use report::Report;
use system::{Failure, Workload};
use tls::Certificates;

/// Number of systems that are measured in turn.
const SYSTEMS: usize = 8;

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let plan = Plan::from_env()?;
    if std::env::args().any(|argument| argument == "training") {
        return Box::pin(training::run(&plan)).await;
    }
    if std::env::args().any(|argument| argument == "scale") {
        return Box::pin(live::scale::run(&plan)).await;
    }
    if std::env::args().any(|argument| argument == "backups") {
        return Box::pin(live::backups::run(&plan)).await;
    }
    if std::env::args().any(|argument| argument == "purge") {
        return Box::pin(live::purge::run(&plan)).await;
    }
    let mut arguments = std::env::args().skip_while(|argument| argument != "quick");
    if arguments.next().is_some() {
        return Box::pin(live::quick::run(plan, arguments)).await;
    }
    let mut record = Record::from_env();
    // The workloads take turns, so that the idle servers of one take no CPU from another.
    let live = Box::pin(live::run(&plan, &mut record)).await?;
    Box::pin(live::overload::run(&plan, &mut record)).await?;
    Box::pin(live::with_own_connections(&plan, &mut record)).await?;
    Box::pin(live::cities::run(&plan, &mut record)).await?;
    let groups = Box::pin(live::group_costs(&plan, &mut record)).await?;
    let ratios = Box::pin(ratios::run(&plan, &mut record)).await?;
    if plan.includes(Part::Search) {
        Box::pin(search::run(&plan, &mut record))
            .await
            .map_err(|it| it.to_string())?;
    }
    let mut report = Report::default();
    let mut eunoe = None;
    if plan.includes(Part::Calls) {
        let eunoe = eunoe.insert(Eunoe::start(plan.data_groups).await?);
        report = Box::pin(compare_calls(eunoe, &plan, &mut record)).await?;
    }
    record.add(
        "targets",
        targets::print(&plan, live.as_ref(), groups, &report, &ratios),
    )?;
    let Some(mut eunoe) = eunoe else { return Ok(()) };
    let killed = eunoe.survives_kill().await?;
    record.add("killed", killed.figures())?;
    killed.check()
}

/// Runs the appends and pages on all systems, and prints their tables.
async fn compare_calls(eunoe: &Eunoe, plan: &Plan, record: &mut Record) -> Result<Report, Failure> {
    let rounds = plan.rounds;
    let length = plan.length;
    let dir = tempfile::Builder::new().prefix("eunoe-peers-").tempdir()?;
    let etcd = Etcd::start(dir.path()).await?;
    let nats = Nats::start(dir.path()).await?;
    let redis = Redis::start(dir.path()).await?;
    let certificates = Certificates::of_node(eunoe.dir())?;
    let postgres = postgres::Cluster::start_with_tls("", &certificates, postgres::Links::Direct).await?;
    let plain = Postgres::prepare(&postgres, &certificates, StorageFormat::Plain).await?;
    let encrypted = Postgres::prepare(&postgres, &certificates, StorageFormat::Aes).await?;
    let streamed = eunoe.variant(Calls::Streamed);
    let unary = eunoe.variant(Calls::Unary);
    let batched = eunoe.variant(Calls::Batched);
    let files = [
        Files::find("Eunoe", eunoe.dir(), "node-", Some("log"))?,
        Files::find("etcd", dir.path(), "etcd-", Some("member/wal"))?,
        Files::find("PostgreSQL", postgres.dir(), "data-", Some("pg_wal"))?,
        Files::find("NATS JetStream", dir.path(), "nats-", Some("jetstream/$SYS"))?,
        Files::find("Redis", dir.path(), "redis-", None)?,
    ];

    let mut report = Report::default();
    for round in 0..rounds {
        for work in Workload::ALL {
            for turn in 0..SYSTEMS {
                // Reverse the order in every other round, so that no system always runs after the same one.
                let system = if round % 2 == 0 { turn } else { SYSTEMS - 1 - turn };
                match system {
                    0 => report.measure(&streamed, work, length).await?,
                    1 => report.measure(&unary, work, length).await?,
                    2 => report.measure(&batched, work, length).await?,
                    3 => report.measure(&etcd, work, length).await?,
                    4 => report.measure(&plain, work, length).await?,
                    5 => report.measure(&encrypted, work, length).await?,
                    6 => report.measure(&nats, work, length).await?,
                    _ => report.measure(&redis, work, length).await?,
                }
            }
        }
        eprintln!("round {} of {rounds} done", round + 1);
    }
    report.print(&files, record)?;
    if let Some(dir) = plot::output_dir() {
        report.plot(&dir)?;
    }
    Ok(report)
}
