//! Compares Eunoe with the systems that a team might pick instead. Each runs three nodes on this machine, and
//! a majority syncs every write before its ack. The messages are 512-byte texts spread over many
//! conversations. All systems run concurrently and are measured in turn, so drift in the machine's speed
//! favours none. The report gives the median and the range of the rounds. Only Eunoe uses TLS.
//!
//! `EUNOE_BENCH_SECONDS` (default 5) is the duration of a case, `EUNOE_BENCH_ROUNDS` (default 3) the number
//! of runs per case, `EUNOE_BENCH_JSON` the output file for all figures, and `EUNOE_BENCH_PLOTS` the
//! directory for the plots. `EUNOE_ETCD`, `EUNOE_NATS_SERVER`, `EUNOE_REDIS_SERVER` and `EUNOE_POSTGRES_BIN`
//! locate the servers; `make bench-peers` installs them.

mod disk;
mod etcd;
mod eunoe;
mod nats;
mod postgres;
mod redis;
mod report;
mod system;
mod targets;

use std::time::Duration;

use disk::Files;
use etcd::Etcd;
use eunoe::{Calls, Eunoe};
use eunoe_benches::record::Record;
use eunoe_benches::{plot, setting};
use nats::Nats;
use postgres::{Postgres, StorageFormat};
use redis::Redis;
use report::Report;
use system::{Failure, Workload};

/// Number of systems that are measured in turn.
const SYSTEMS: usize = 7;

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let length = Duration::from_secs(setting("EUNOE_BENCH_SECONDS", 5) as u64);
    let rounds = setting("EUNOE_BENCH_ROUNDS", 3);
    let dir = tempfile::Builder::new().prefix("eunoe-peers-").tempdir()?;
    let mut eunoe = Eunoe::start().await?;
    let etcd = Etcd::start(dir.path()).await?;
    let nats = Nats::start(dir.path()).await?;
    let redis = Redis::start(dir.path()).await?;
    let postgres = postgres::Cluster::start().await?;
    let plain = Postgres::prepare(&postgres, StorageFormat::Plain).await?;
    let encrypted = Postgres::prepare(&postgres, StorageFormat::Aes).await?;
    let streamed = eunoe.variant(Calls::Streamed);
    let unary = eunoe.variant(Calls::Unary);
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
                    2 => report.measure(&etcd, work, length).await?,
                    3 => report.measure(&plain, work, length).await?,
                    4 => report.measure(&encrypted, work, length).await?,
                    5 => report.measure(&nats, work, length).await?,
                    _ => report.measure(&redis, work, length).await?,
                }
            }
        }
        eprintln!("round {} of {rounds} done", round + 1);
    }
    let mut record = Record::from_env();
    report.print(&files, &mut record)?;
    targets::print(&report);
    if let Some(dir) = plot::output_dir() {
        report.plot(&dir)?;
    }
    let killed = eunoe.survives_kill().await?;
    record.add("killed", killed.figures())?;
    killed.check()
}
