//! `eunoe cluster recover-group`

use std::time::Duration;

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output, list};
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{
    GetStatusResponse, RecoverGroupRequest, RecoverGroupResponse, RecoveryStage,
};
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

/// One call waits for an election, for all nodes and for the backup destination.
pub(super) const TIMEOUT: Duration = Duration::from_secs(45);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const NOTE_INTERVAL: Duration = Duration::from_secs(90);

const EFFECTS: &str = "The other groups and the keys lose nothing, and no erasure is undone. Readers of this group and \
    of inboxes must start again. Each tenant with a policy, restrictions or holds is blocked until its DPO runs `eunoe \
    policy confirm-restore`.";

/// `eunoe cluster recover-group`
#[derive(Args)]
pub(crate) struct RecoverArgs {
    /// Id of the data group
    group: u32,
    /// Ids of its nodes that do not respond, such as 4,5. One that returns deletes its replica
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    lost: Vec<u64>,
    /// Recover the group, and wait until it runs. This cannot be undone
    #[arg(long)]
    accept_data_loss: bool,
    /// `replica`, or the name of a backup set of data [default: whichever has more]
    #[arg(long, value_name = "SOURCE", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    from: Option<String>,
}

pub(super) async fn run(global: &Global, cluster: &Cluster<'_>, args: RecoverArgs) -> Result<(), Failure> {
    let group = args.group;
    let from_replica = args.from.as_deref() == Some("replica");
    let request = RecoverGroupRequest {
        group,
        lost_node_ids: args.lost.clone(),
        accept_data_loss: args.accept_data_loss,
        from_replica,
        backup_set: args.from.clone().filter(|_| !from_replica).unwrap_or_default(),
    };
    let found = cluster.recover_group(request).await?;
    if found.from_backup && args.from.is_some() {
        let replica = found
            .node_id
            .map(|node| format!("the replica on node {node}, which this deletes, or "));
        let replica = replica.unwrap_or_default();
        let warning = format!(
            "{replica}another set may have more, also under a legal hold; without --from, the furthest is used"
        );
        output::warn(global.output, &warning);
    }
    let note = |line: &str| (global.output == Output::Text).then(|| output::note(line));
    let (stage, text, next) = match found.stage() {
        RecoveryStage::Planned => (
            "PLANNED",
            format!("{}\nNothing was changed.", plan_text(group, &found)),
            accept_command(&args, &found),
        ),
        RecoveryStage::Loading if !args.accept_data_loss => {
            ("LOADING", loading_text(group, &found), "wait".to_owned())
        }
        RecoveryStage::Started | RecoveryStage::Loading => {
            (found.stage() == RecoveryStage::Started).then(|| note(&plan_text(group, &found)));
            note("waiting for one key lease and the loading; you can interrupt this and run it again");
            wait_for_quorum(cluster, group, |line| _ = note(line)).await?;
            (
                "RECOVERED",
                format!("group {group} runs again"),
                next_step(&cluster.status().await?, true),
            )
        }
        RecoveryStage::HasQuorum | RecoveryStage::Unspecified => (
            "HAS_QUORUM",
            format!("group {group} has a quorum, so nothing was changed"),
            next_step(&cluster.status().await?, false),
        ),
    };
    let json = json!({
        "group": group,
        "stage": stage,
        "lost": found.lost_node_ids,
        "node": found.node_id,
        "backup_set": Some(&found.backup_set).filter(|name| !name.is_empty()).map_or(Value::Null, |name| json!(name)),
        "from_backup": found.from_backup,
        "saved_ms": found.saved_ms,
        "next": next,
    });
    output::result(global.output, &json, || format!("{text}\nnext: {next}"))
}

async fn wait_for_quorum(cluster: &Cluster<'_>, group: u32, note: impl Fn(&str)) -> Result<(), Failure> {
    let request = RecoverGroupRequest {
        group,
        ..Default::default()
    };
    let mut noted = Instant::now();
    loop {
        sleep(POLL_INTERVAL).await;
        let found = cluster.recover_group(request.clone()).await?;
        match found.stage() {
            RecoveryStage::HasQuorum => return Ok(()),
            RecoveryStage::Planned => {
                return Err(Failure::local(format!(
                    "node {} has stopped responding: start it, and the recovery of group {group} continues",
                    list(&found.lost_node_ids)
                )));
            }
            RecoveryStage::Loading | RecoveryStage::Started | RecoveryStage::Unspecified => {}
        }
        if noted.elapsed() >= NOTE_INTERVAL {
            note(&loading_text(group, &found));
            noted = Instant::now();
        }
    }
}

fn loading_text(group: u32, found: &RecoverGroupResponse) -> String {
    match found.node_id {
        Some(node) => format!(
            "node {node} is loading group {group}; its log names any failure, and --from selects another source"
        ),
        None => format!("group {group} waits for a node with free disk space"),
    }
}

fn plan_text(group: u32, found: &RecoverGroupResponse) -> String {
    let saved = found
        .saved_ms
        .and_then(|ms| Timestamp::from_second(i64::try_from(ms / 1_000).ok()?).ok());
    let set = output::printable(&found.backup_set);
    let node = found.node_id.unwrap_or_default();
    let unknown = "the writes that had not reached it. Their number is unknown";
    let (source, loss) = match (found.from_backup, saved) {
        (true, Some(saved)) => (
            format!("backup set {set}"),
            format!("this group's writes since {saved}"),
        ),
        (_, Some(saved)) => (
            format!("the replica on node {node}, which has all of backup set {set}"),
            format!("{unknown}, but none is from before {saved}"),
        ),
        (_, None) => (format!("the replica on node {node}"), unknown.to_owned()),
    };
    let absent = match found.lost_node_ids.as_slice() {
        [] => String::new(),
        ids => format!(" Its nodes that do not respond: {}.", list(ids)),
    };
    format!("Group {group} has no quorum.{absent}\nsource: {source}\nlost: {loss}\n{EFFECTS}")
}

fn accept_command(args: &RecoverArgs, found: &RecoverGroupResponse) -> String {
    let ids = Vec::from_iter(found.lost_node_ids.iter().map(u64::to_string)).join(",");
    let lost = match ids.is_empty() {
        true => String::new(),
        false => format!(" --lost {ids}"),
    };
    let from = args
        .from
        .iter()
        .map(|it| format!(" --from {it}"))
        .collect::<String>();
    format!(
        "start those nodes if you can, which loses nothing. Otherwise run `eunoe cluster recover-group {}{lost}{from} --accept-data-loss`",
        args.group
    )
}

fn next_step(status: &GetStatusResponse, was_recovered: bool) -> String {
    let is_away = |id: &u64| status.nodes.iter().any(|node| node.id == *id && !node.reachable);
    let mut steps = Vec::new();
    for group in status.groups.iter().filter(|group| group.id != 0) {
        if 2 * group.replicas.iter().filter(|id| is_away(id)).count() >= group.replicas.len().max(1) {
            return format!("run `eunoe cluster recover-group {}`", group.id);
        }
        for id in group.deleting.iter().filter(|id| is_away(id)) {
            steps.push(format!("run `eunoe cluster remove {id} --lost`"));
        }
    }
    steps.sort_unstable();
    steps.dedup();
    if was_recovered || !steps.is_empty() {
        steps.push("have each blocked tenant's DPO run `eunoe policy confirm-restore`".to_owned());
    }
    steps.push("run `eunoe doctor`".to_owned());
    steps.join("; ")
}
