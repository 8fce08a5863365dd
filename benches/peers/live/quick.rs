//! The live chat at one rate, for comparing the CPU time of builds.

use std::fs;
use std::os::unix::fs::symlink;

use eunoe_benches::cluster::Cluster;
use eunoe_benches::setting;
use eunoe_harness::cluster::Setup;

use super::eunoe::Population;
use super::subscribers::Subscribers;
use super::table::{self, Measured};
use crate::plan::Plan;
use crate::system::Failure;

/// Few enough to be created within a minute, and too many for a flush of the ledger to merge their reads.
const CONVERSATIONS: usize = 30_000;
/// Two cores must sustain it. On a saturated machine every build takes all the CPU time there is.
const RATE: usize = 1_000;

/// Measures each of these `eunoed` programs in turn, on the same data. The last one stores it.
#[expect(clippy::print_stdout, reason = "printing the ratios is the program's purpose")]
pub(crate) async fn run(mut plan: Plan, programs: impl Iterator<Item = String>) -> Result<(), Failure> {
    plan.conversations = setting("EUNOE_BENCH_CONVERSATIONS", CONVERSATIONS).max(1);
    let programs = Vec::from_iter(programs.filter(|argument| !argument.starts_with('-')));
    let dir = tempfile::tempdir()?;
    let (eunoed, next) = (dir.path().join("eunoed"), dir.path().join("next"));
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
    let population = Population::create(&cluster, plan.conversations, plan.history()).await?;
    let (rate, mut builds, mut cpu_us) = (
        setting("EUNOE_BENCH_RATE", RATE).max(1) as f64,
        Vec::new(),
        Vec::new(),
    );
    for program in &programs {
        cluster.stop().await;
        select(program)?;
        cluster.start_again().await;
        let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
        let warm_up = chat.run(rate, 2 * plan.length).await?;
        eprintln!("measuring the processes {:?}", cluster.pids());
        let step = chat.run(rate, plan.round_length).await?;
        cpu_us.push(step.server_cpu_us);
        builds.push(Measured {
            others: vec![("warm-up", warm_up), ("measured", step)],
            ..Measured::new(program)
        });
    }
    let title = format!("live chat at one rate, {} conversations", plan.conversations);
    table::print(&title, &Vec::from_iter(&builds));
    for (build, own_us) in builds.iter().zip(&cpu_us).skip(1) {
        println!(
            "\nserver CPU of {} ÷ the first: {:.2}",
            build.name,
            own_us / cpu_us[0]
        );
    }
    Ok(())
}
