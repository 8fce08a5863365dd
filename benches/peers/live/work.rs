//! The work for a message of the live chat and the time in its stages, from the nodes' metrics.

use std::collections::BTreeMap;

use eunoe_benches::cluster::Cluster;
use eunoe_benches::live_chat::load::Step;
use eunoe_benches::to_failure;

use crate::system::Failure;

const COUNTERS: [(&str, &str); 5] = [
    ("lookups", "eunoe_state_lookups_total"),
    ("rows written", "eunoe_state_written_rows_total"),
    ("decryptions", "eunoe_decrypted_messages_total"),
    ("rounds", "eunoe_raft_rounds_total"),
    ("syncs", "eunoe_log_syncs_total"),
];
const STAGES: [&str; 6] = ["encrypt", "round", "sync", "replicate", "apply", "feed"];
const HISTOGRAM: &str = "eunoe_message_stage_duration_seconds";

/// How much each series grew during a run.
pub(super) struct Work(BTreeMap<String, f64>);

impl Work {
    pub(super) async fn during(
        cluster: &Cluster,
        run: impl Future<Output = Result<Step, Failure>>,
    ) -> Result<(Step, Self), Failure> {
        let before = cluster.series().await.map_err(to_failure)?;
        let step = run.await?;
        let mut grown = cluster.series().await.map_err(to_failure)?;
        for (name, value) in &mut grown {
            *value -= before.get(name).unwrap_or(&0.0);
        }
        Ok((step, Self(grown)))
    }

    /// Returns the mean in milliseconds, and the share above 20 ms.
    fn stage(&self, stage: &str) -> Option<(f64, f64)> {
        let of = |part, bound| {
            self.0
                .get(&format!("{HISTOGRAM}_{part}{{stage=\"{stage}\"{bound}}}"))
        };
        let count = of("count", "")?;
        Some((
            1e3 * of("sum", "")? / count,
            1.0 - of("bucket", ",le=\"0.02\"")? / count,
        ))
    }
}

/// An older build lacks some of the metrics.
#[expect(clippy::print_stdout, reason = "printing the table is the program's purpose")]
pub(super) fn print(runs: &[(&str, Step, Work)]) {
    let names = Vec::from_iter(COUNTERS.map(|(name, _)| name).into_iter().chain(STAGES));
    println!(
        "\n### counts for each message; mean ms of each stage (% above 20 ms)\n\n| build | per second | {} |\n|{}",
        names.join(" | "),
        "---|".repeat(names.len() + 2)
    );
    for (build, step, work) in runs {
        let each = |count: &f64| format!("{:.2}", count / step.delivered.max(1) as f64);
        let counts = COUNTERS.map(|(_, name)| work.0.get(name).map(each));
        let times = STAGES.map(|it| {
            work.stage(it)
                .map(|(ms, slow)| format!("{ms:.2} ({:.1})", 100.0 * slow))
        });
        let cells = Vec::from_iter(counts.iter().chain(&times).map(|it| it.as_deref().unwrap_or("–")));
        println!("| {build} | {:.0} | {} |", step.rate, cells.join(" | "));
    }
}
