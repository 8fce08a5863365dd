//! The live chat at fixed rates, for comparing the CPU time of builds.

use std::fs;
use std::os::unix::fs::symlink;

use eunoe_benches::cluster::Cluster;
use eunoe_benches::setting;
use eunoe_harness::cluster::Setup;

use super::table::{self, Measured};
use super::work::{self, Work};
use crate::plan::Plan;
use crate::system::Failure;
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

/// Few enough to be created within a minute, and too many for a flush of the ledger to merge their reads.
const CONVERSATIONS: usize = 30_000;
/// Two cores must sustain it. On a saturated machine every build takes all the CPU time there is.
const RATE: &str = "1000";

/// Measures each of these `eunoed` programs in turn, on the same data. The last one stores it.
#[expect(clippy::print_stdout, reason = "printing the ratios is the program's purpose")]
pub(crate) async fn run(mut plan: Plan, programs: impl Iterator<Item = String>) -> Result<(), Failure> {
    plan.conversations = setting("EUNOE_BENCH_CONVERSATIONS", CONVERSATIONS).max(1);
    let programs = Vec::from_iter(programs.filter(|argument| !argument.starts_with('-')));
    let dir = tempfile::tempdir()?;
    let eunoed = dir.path().join("eunoed");
    let next = dir.path().join("next");
    let select = |program: &String| {
        symlink(fs::canonicalize(program)?, &next).and_then(|()| fs::rename(&next, &eunoed))
    };
    select(programs.last().ok_or("name at least one program")?)?;
    let setup = Setup {
        eunoed: eunoed.clone(),
        kill_on_drop: true,
        ..plan.live_setup()
    };
    let mut cluster = Cluster::start(setup).await;
    let population = match setting("EUNOE_BENCH_INBOX", 0) {
        0 => Population::create(&cluster, plan.conversations, plan.history()).await?,
        _ => Population::create_with_agents(&cluster, plan.conversations, plan.history()).await?,
    };
    let rates = std::env::var("EUNOE_BENCH_RATE").unwrap_or_else(|_| RATE.to_owned());
    let rates: Vec<f64> = rates.split(',').map(str::parse).collect::<Result<_, _>>()?;
    let mut builds = Vec::new();
    let mut runs = Vec::new();
    for program in &programs {
        cluster.stop().await;
        select(program)?;
        cluster.start_again().await;
        let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
        let mut build = Measured::new(program);
        build
            .others
            .push(("warm-up", chat.run(rates[0], 2 * plan.length).await?));
        for rate in &rates {
            eprintln!("measuring the processes {:?}", cluster.pids());
            let (step, work) = Work::during(&cluster, chat.run(*rate, plan.round_length)).await?;
            build.others.push(("measured", step.clone()));
            runs.push((program.as_str(), step, work));
        }
        builds.push(build);
    }
    let title = format!("live chat at fixed rates, {} conversations", plan.conversations);
    table::print(&title, &Vec::from_iter(&builds));
    work::print(&runs);
    let (firsts, others) = runs.split_at(rates.len());
    for ((build, own, _), (_, first, _)) in others.iter().zip(firsts.iter().cycle()) {
        let ratio = own.server_cpu_us / first.server_cpu_us;
        println!(
            "\nserver CPU of {build} ÷ the first, at {:.0}: {ratio:.2}",
            own.rate
        );
    }
    Ok(())
}
