//! Counts the instructions that a node executes for an append, with and without the activity index, and fails
//! if the index adds more than 10%. An index covers a whole cluster and is never dropped, so two nodes run
//! under Callgrind and take turns.

use eunoe_benches::cases::{self, PURPOSE};
use eunoe_benches::node::{NodeProcess, SingleNode};
use eunoe_benches::record::Record;
use eunoe_benches::{median, range, setting};
use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, input};
use serde_json::json;

use crate::desk::{self, Outcome, TENANT};
use crate::policy::print;

/// The highest accepted cost, as a multiple of the cost without the index.
const RATIO_MAX: f64 = 1.10;
const ROUNDS: usize = 7;
/// Calls per node and round.
const CALLS: usize = 100;

/// Measures a conversation without an agent and one with an agent, under whom it is listed too.
pub(crate) async fn run(record: &mut Record) -> Outcome<()> {
    let plain_node = SingleNode::create("").await;
    let plain = plain_node.start_counted().await?;
    let indexed_node = SingleNode::create("").await;
    let mut processes = [plain, indexed_node.start_counted().await?];
    let mut figures = Vec::new();
    let mut is_within_limit = true;
    print(
        "\n| agents | instructions per append without the index | with | ratio | lowest and highest round |\n\
         |--:|--:|--:|--:|--:|",
    );
    for agents in [0, 1] {
        let writers = [
            Writer::create(&processes[0], agents).await?,
            Writer::create(&processes[1], agents).await?,
        ];
        desk::build_index(&writers[1].client).await?;
        let [without, with] = measure(&mut processes, &writers).await?;
        let ratios: Vec<f64> = with.iter().zip(&without).map(|(own, base)| own / base).collect();
        let (lowest, highest) = range(&ratios);
        let without = median(without);
        let with = median(with);
        let ratio = median(ratios);
        print(&format!(
            "| {agents} | {without:.0} | {with:.0} | {ratio:.3} | {lowest:.3} to {highest:.3} |"
        ));
        figures.push(json!({"agents": agents, "without": without, "with": with, "ratio": ratio}));
        is_within_limit &= without > 0.0 && with > 0.0 && ratio <= RATIO_MAX;
    }
    record.add("indexing", figures.into())?;
    if !is_within_limit {
        return Err(
            format!("an append with the index costs more than {RATIO_MAX} times the baseline").into(),
        );
    }
    Ok(())
}

/// Returns the instructions per append for each node and round, without the node's idle work.
async fn measure(processes: &mut [NodeProcess<'_>; 2], writers: &[Writer; 2]) -> Outcome<[Vec<f64>; 2]> {
    let calls = setting("EUNOE_BENCH_CALLS", CALLS).max(1);
    // Fills the caches, and makes Valgrind translate the code.
    for writer in writers {
        writer.repeat(10).await?;
    }
    let mut counts = [Vec::new(), Vec::new()];
    for round in 0..setting("EUNOE_BENCH_ROUNDS", ROUNDS).max(1) {
        for turn in [round % 2, (round + 1) % 2] {
            let process = &mut processes[turn];
            let work = writers[turn].repeat(calls);
            let idle_rate = process.idle_rate().await?;
            counts[turn].push(process.instructions_of(idle_rate, work).await? / calls as f64);
        }
    }
    Ok(counts)
}

struct Writer {
    client: Client,
    conversation: String,
}

impl Writer {
    async fn create(process: &NodeProcess<'_>, agents: usize) -> Outcome<Self> {
        let client = process.client("platform", TENANT).await?;
        let mut request = input::support(agents.to_string(), desk::visitor(0), PURPOSE);
        let agent = |number: usize| input::participant(ParticipantKind::Agent, format!("agent/{number}"));
        request.participants.extend((0..agents).map(agent));
        let conversation = client.create_conversation(request).await?.conversation.id;
        Ok(Self { client, conversation })
    }

    /// Makes one call after another, so that every append pays for a move in the index.
    async fn repeat(&self, times: usize) -> Outcome<()> {
        for number in 0..times as u64 {
            let text = cases::text(number);
            let message = input::text_message(&self.conversation, desk::visitor(0), PURPOSE, text);
            self.client.append(message).await?;
        }
        Ok(())
    }
}
