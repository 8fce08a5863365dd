//! The CPU time of a live-chat message with more data groups.

use eunoe_benches::cluster::Cluster;
use eunoe_benches::record::Record;
use eunoe_harness::cluster::Setup;

use super::table::{self, Measured};
use crate::plan::{Part, Plan};
use crate::system::Failure;
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

const RATE: f64 = 3_000.0;
const GROUPS: [usize; 3] = [1, 4, 16];

/// The server CPU time with 4 and with 16 groups, divided by that with one.
pub(crate) struct GroupCosts {
    pub(crate) ratios: [f64; 2],
    /// The clusters that were too slow. A saturated machine hides a difference in cost.
    pub(crate) shortfalls: Vec<String>,
}

/// Returns `None` if the plan excludes it.
pub(crate) async fn group_costs(plan: &Plan, record: &mut Record) -> Result<Option<GroupCosts>, Failure> {
    if !plan.includes(Part::Groups) {
        return Ok(None);
    }
    let mut clusters = Vec::new();
    let mut cpu_us = Vec::new();
    let mut shortfalls = Vec::new();
    for groups in GROUPS {
        let cluster = Cluster::start(Setup {
            data_groups: Some(groups),
            ..plan.live_setup()
        })
        .await;
        let population = Population::create(&cluster, plan.conversations, 1).await?;
        let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
        let warm_up = chat.run(RATE / 2.0, plan.length).await?;
        let step = chat.run(RATE, plan.round_length).await?;
        let name = format!("data_groups = {groups}");
        shortfalls.extend((!step.passes()).then(|| format!("{name} fails at {RATE}/s")));
        cpu_us.push(step.server_cpu_us);
        clusters.push(Measured {
            others: vec![("warm-up", warm_up), ("measured", step)],
            ..Measured::new(&name)
        });
    }
    table::print("live chat by data groups", &Vec::from_iter(&clusters));
    record.add("data_groups", clusters.iter().map(Measured::figures).collect())?;
    let ratios = [cpu_us[1] / cpu_us[0], cpu_us[2] / cpu_us[0]];
    Ok(Some(GroupCosts { ratios, shortfalls }))
}
