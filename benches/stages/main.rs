//! Counts what a message of the watched live chat costs three nodes, by stage (benches/README.md#counts-by-stage). The
//! program runs itself under Callgrind, and fails if a stage exceeds its limit.

// The first crate is linked last. RocksDB's `operator new` would otherwise clash with mimalloc's.
extern crate eunoe_store as _;

mod profile;
mod turns;

use std::io::Write as _;

use std::process::Command;
use std::time::Duration;

use eunoe_benches::cluster::{Cluster, NODES, setup};
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;
use eunoe_benches::{Failure, setting};
use eunoe_client::Client;
use eunoe_client::types::DescribeSubjectRequest;
use eunoe_harness::cluster::Setup;
use profile::{Cost, Profile};
use turns::Turns;
use valgrind_requests::{callgrind, valgrind};

/// Their state is many times as large as the simulated cache.
const CONVERSATIONS: usize = 2_000;
const RATE: f64 = 3_000.0;
const WARM_UP: Duration = Duration::from_secs(2);

const LENGTH: Duration = Duration::from_secs(1);
const CALLGRIND: &str = "--tool=callgrind --quiet --instr-atstart=no --fair-sched=yes --separate-recs=1 --cache-sim=yes \
    --I1=32768,8,64 --D1=32768,8,64 --LL=2097152,16,64 --compress-strings=no --compress-pos=no";

/// A part of the work for a message.
struct Stage {
    name: &'static str,
    /// The functions whose names contain one of these belong to it, with all that they call.
    functions: &'static [&'static str],
    /// Thousands of instructions for each message. It is about a tenth above the count, which varies a little.
    limit: u32,
}

const fn stage(name: &'static str, limit: u32, functions: &'static [&'static str]) -> Stage {
    Stage {
        name,
        functions,
        limit,
    }
}

const STAGES: [Stage; 10] = [
    stage("`apply`", 230, &["StateMachine>::apply_batch"]),
    stage(
        "Inbox watches",
        135,
        &[
            "Watch>::next",
            "follower::run",
            "follower::keep",
            "WatchInboxResponse as",
        ],
    ),
    stage(
        "Feeds",
        75,
        &["tail::feed::Feed>::spawn", "TailConversationsResponse as"],
    ),
    stage(
        "Appends",
        60,
        &[
            "ChatService>::encrypt_message",
            "ChatService>::submit",
            "Sequencer>::",
            "grpc::append::",
        ],
    ),
    stage(
        "New people",
        44,
        &["RightsService>::start_conversation", "keys::creator::run"],
    ),
    stage(
        "Pages",
        20,
        &["ChatService>::messages", "ListMessagesResponse as"],
    ),
    stage("Access ledger's writes", 8, &["AccessLedger>::flush_over"]),
    stage(
        "Raft and its log",
        100,
        &[
            "<openraft::",
            "eunoe_raft::network::",
            "frames::serve",
            "batcher::run",
            "Confirmer>::run",
            "segment::writer::",
        ],
    ),
    stage("The scrub", 20, &["Pass>::step"]),
    stage("gRPC, TLS and the rest", 106, &[]),
];

fn main() -> Result<(), Failure> {
    if valgrind::running_on_valgrind() > 0 {
        return run_live_chat();
    }
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let output = dir.path().join("callgrind");
    let mut valgrind = Command::new("valgrind");
    valgrind.args(CALLGRIND.split_whitespace());
    valgrind.arg(format!("--callgrind-out-file={}", output.display()));
    // A sync in memory takes no time.
    valgrind.arg(std::env::current_exe()?).env("TMPDIR", "/dev/shm");
    let run = valgrind.output()?;
    if !run.status.success() {
        std::io::stderr().write_all(&run.stderr)?;
        return Err("the live chat has failed".into());
    }
    let dump = output.with_added_extension("1");
    let text = std::fs::read_to_string(&dump)?;
    std::fs::rename(dump, dir.path().with_file_name("stages.callgrind"))?;
    let stage_of = |function: &str| {
        let has = |stage: &Stage| stage.functions.iter().any(|it| function.contains(it));
        STAGES.iter().position(has)
    };
    report(Profile::parse(&text)?.by_stage(stage_of))
}

fn run_live_chat() -> Result<(), Failure> {
    let (cluster, population) = tokio::runtime::Runtime::new()?.block_on(async {
        let mut cluster = Cluster::start(Setup {
            data_groups: Some(4),
            ..setup()
        })
        .await;
        let population = match setting("EUNOE_BENCH_INBOX", 1) {
            0 => Population::create(&cluster, CONVERSATIONS, 10).await?,
            _ => Population::create_with_agents(&cluster, CONVERSATIONS, 10).await?,
        };
        cluster.stop().await;
        Ok::<_, Failure>((cluster, population))
    })?;

    let mut turns = Turns::start(&cluster.configs())?;
    let chat = turns.run(population.subscribe(&cluster, Subscribers::Feeds))?;
    turns.run(chat.run_alone(RATE, WARM_UP))?;
    let dpo = turns.run(async { Ok(Client::connect(cluster.context_of("dpo", "bench")).await?) })?;
    turns.run(store_ledgers(&dpo, "live/0"))?;
    callgrind::start_instrumentation();
    let step = turns.run(chat.run_alone(RATE, LENGTH))?;
    turns.run(store_ledgers(&dpo, "live/1"))?;
    callgrind::dump_stats();
    callgrind::stop_instrumentation();

    if let Some(fault) = step
        .fault
        .or(step.is_overloaded.then(|| "the messages were late".to_owned()))
    {
        return Err(fault.into());
    }
    drop(chat);
    drop(cluster);
    // Exit handlers would tear down RocksDB under the nodes.
    signal_hook::low_level::exit(0)
}

/// A node otherwise stores its access ledger every few seconds, which a count would include only by chance. The first lookup
/// of a person makes it do so at once, and the client calls the nodes in turn.
async fn store_ledgers(dpo: &Client, subject: &str) -> Result<(), Failure> {
    for _ in 0..NODES {
        let request = DescribeSubjectRequest {
            subject: subject.to_owned(),
            ..DescribeSubjectRequest::default()
        };
        dpo.describe_subject(request).await?;
    }
    Ok(())
}

#[expect(
    clippy::print_stdout,
    reason = "printing the figures is the program's purpose"
)]
fn report(costs: [Cost; STAGES.len()]) -> Result<(), Failure> {
    let costs = costs.map(|cost| cost * (RATE * LENGTH.as_secs_f64()).recip());
    let row = |name: &str, cost: Cost, limit: u32| {
        let thousands = cost.instructions / 1e3;
        println!(
            "| {name} | {thousands:.1} | {limit} | {:.0} | {:.1} |",
            cost.misses, cost.allocations
        );
    };
    println!(
        "| Stage | Thousands of instructions | Limit | Cache misses | Allocations |\n|---|--:|--:|--:|--:|"
    );
    let mut total = Cost::default();
    let mut exceeding = Vec::new();
    for (stage, cost) in STAGES.iter().zip(costs) {
        row(stage.name, cost, stage.limit);
        total += cost;
        exceeding.extend((cost.instructions > f64::from(stage.limit) * 1e3).then_some(stage.name));
    }
    row("All", total, STAGES.iter().map(|stage| stage.limit).sum());
    match exceeding.is_empty() {
        true => Ok(()),
        false => Err(format!("over the limit: {}", exceeding.join(", ")).into()),
    }
}
