//! `eunoe cluster finish-restore`. Each step follows from the cluster's status, so a second run continues the first.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use eunoe_cli_common::context::operator_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output, list};
use eunoe_client::cluster_types::{
    AddNodeRequest, GetStatusResponse, GroupPhase, NodeState, SetReplicasRequest,
};
use eunoe_client::{ClientError, Cluster};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::CHANGE_TIMEOUT;
use crate::commands::setup::restore::Plan;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a step waits for a node that has just been started.
const START_TIMEOUT: Duration = Duration::from_mins(1);
/// A cluster has at most 64 data groups, and they never merge.
const SPLITS_MAX: usize = 63;

/// `eunoe cluster finish-restore`
#[derive(Args)]
pub(crate) struct FinishArgs {
    /// Directory in which `eunoe setup restore` has run
    dir: PathBuf,
    /// Number of voters, and of each data group's replicas if there are more nodes
    #[arg(long, default_value = "3", value_parser = PossibleValuesParser::new(["3", "5"]).try_map(|it| it.parse::<u8>()))]
    replicas: u8,
}

struct Steps<'a> {
    cluster: Cluster<'a>,
    plan: &'a Plan,
    output: Output,
}

pub(super) async fn run(global: &Global, args: &FinishArgs) -> Result<(), Failure> {
    let plan = Plan::read(&args.dir)?;
    let ids = Vec::from_iter(plan.nodes.iter().map(|node| node.id));
    if !plan.is_finished {
        // The context may still have the old nodes' addresses.
        let first = Global {
            endpoint: Vec::from_iter(plan.nodes.first().map(|node| node.client.clone())),
            node: None,
            ..global.clone()
        };
        let finished = finish(&first, args, &plan).await;
        if finished.is_err() && global.output == Output::Text {
            output::note("next: check that all new nodes run, and run the same command again");
        }
        finished?;
        plan.finish(&args.dir)?;
    }
    let next = "have each blocked tenant's DPO run `eunoe policy confirm-restore`; give your clients the new addresses, \
        which their contexts in the directory now have; \
        run `eunoe doctor`";
    output::result(global.output, &json!({"nodes": ids, "next": next}), || {
        format!(
            "the restore onto nodes {} is finished and was backed up\nnext: {next}",
            list(&ids)
        )
    })
}

async fn finish(global: &Global, args: &FinishArgs, plan: &Plan) -> Result<(), Failure> {
    let client = operator_client(global, Some(CHANGE_TIMEOUT)).await?;
    let steps = Steps {
        cluster: client.cluster(),
        plan,
        output: global.output,
    };
    steps.add_nodes(&args.dir).await?;
    steps.promote(args.replicas).await?;
    steps.load(args.replicas).await?;
    steps.note("backing up");
    let backup = despite_splits(async || steps.cluster.create_backup(|_| ()).await).await?;
    for warning in backup.warnings {
        output::warn(global.output, &warning);
    }
    Ok(())
}

/// Repeats a backup that a split has interrupted. With more nodes than replicas, the restore itself makes the
/// balancer split groups.
async fn despite_splits<T>(
    mut back_up: impl AsyncFnMut() -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    for _ in 0..SPLITS_MAX {
        match back_up().await {
            Err(error) if error.reason == "GROUP_SPLIT" => {}
            result => return result,
        }
    }
    back_up().await
}

impl Steps<'_> {
    fn note(&self, line: &str) {
        if self.output == Output::Text {
            output::note(line);
        }
    }

    /// Waits until `obstacle` finds none, and fails with it after `limit`.
    async fn wait(
        &self,
        limit: Duration,
        obstacle: impl Fn(&GetStatusResponse) -> Option<String>,
    ) -> Result<(), Failure> {
        let started = Instant::now();
        let mut noted = String::new();
        while let Some(found) = obstacle(&self.cluster.status().await?) {
            if started.elapsed() >= limit {
                return Err(Failure::local(found));
            } else if found != noted {
                self.note(&format!("waiting: {found}"));
            }
            noted = found;
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn add_nodes(&self, dir: &Path) -> Result<(), Failure> {
        let status = self.cluster.status().await?;
        if self
            .plan
            .nodes
            .first()
            .is_none_or(|first| first.id != status.node_id)
        {
            return Err(Failure::local(format!(
                "the first new node's address belongs to node {}",
                status.node_id
            )));
        }
        for node in self
            .plan
            .nodes
            .iter()
            .filter(|new| status.nodes.iter().all(|it| it.id != new.id))
        {
            self.note(&format!("adding node {}, which must be running", node.id));
            let request = AddNodeRequest {
                client_address: node.client.clone(),
                peer_address: node.peer.clone(),
                recovery: false,
                certificate: files::read_certificate(&Plan::certificate(dir, node))?,
            };
            let started = Instant::now();
            // The node that was added before may not be able to approve another yet.
            while let Err(error) = self.cluster.add_node(request.clone()).await {
                if error.reason != "NOT_JUDGED" || started.elapsed() >= START_TIMEOUT {
                    return Err(error.into());
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        self.wait(START_TIMEOUT, |status| {
            let is_ready = |id| {
                status
                    .nodes
                    .iter()
                    .any(|it| it.id == id && it.unsealed == Some(true))
            };
            let late = self.plan.nodes.iter().find(|node| !is_ready(node.id))?;
            Some(format!("node {} does not run, or is not unsealed yet", late.id))
        })
        .await
    }

    async fn promote(&self, count: u8) -> Result<(), Failure> {
        let status = self.cluster.status().await?;
        let voters = Vec::from_iter(self.plan.nodes.iter().map(|node| node.id).take(count.into()));
        for id in &voters {
            if status
                .nodes
                .iter()
                .any(|it| it.id == *id && it.state() == NodeState::Learner)
            {
                self.note(&format!("promoting node {id}"));
                self.cluster.promote_node(*id).await?;
            }
        }
        self.wait(START_TIMEOUT, |status| {
            let present = status.root.as_ref().map_or(0, |root| root.present.len());
            (present < voters.len()).then(|| {
                format!(
                    "{present} of {} voters have a share of the root key",
                    voters.len()
                )
            })
        })
        .await
    }

    /// Sets the replicas if that is needed or adds capacity, and waits until every group has them.
    async fn load(&self, replicas: u8) -> Result<(), Failure> {
        let status = self.cluster.status().await?;
        let nodes = self.plan.nodes.len();
        let is_unloaded = status.groups.iter().any(|it| it.phase() == GroupPhase::Unloaded);
        if is_unloaded
            || nodes > replicas.into()
            || (status.replication.is_some() && nodes == usize::from(replicas))
        {
            let request = SetReplicasRequest {
                replicas: replicas.into(),
                ..SetReplicasRequest::default()
            };
            self.cluster.set_replicas(request).await?;
        }
        // Loading takes as long as the data needs.
        self.wait(Duration::MAX, |status| {
            let mut groups = status.groups.iter().filter(|it| it.id != 0);
            let late =
                groups.find(|it| it.leader.is_none() || it.voters.len() < nodes.min(replicas.into()))?;
            Some(format!(
                "group {} is not on all of its nodes yet; their logs name any failure",
                late.id
            ))
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the reason of the final failure, and the number of attempts.
    async fn back_up(failures: &[&'static str]) -> (Option<String>, usize) {
        let mut attempts = 0;
        let result = despite_splits(async || {
            attempts += 1;
            let Some(reason) = failures.get(attempts - 1) else {
                return Ok(());
            };
            let mut error = ClientError::from(tonic::Status::unavailable("try again"));
            error.reason = (*reason).into();
            Err(error)
        })
        .await;
        (result.err().map(|error| error.reason.into_owned()), attempts)
    }

    #[tokio::test]
    async fn only_a_split_repeats_the_backup_and_not_for_ever() {
        assert_eq!(back_up(&["GROUP_SPLIT"; 2]).await, (None, 3));
        assert_eq!(
            back_up(&["GROUP_SPLIT", "PLACEMENT"]).await,
            (Some("PLACEMENT".into()), 2)
        );
        assert_eq!(
            back_up(&["GROUP_SPLIT"; 100]).await,
            (Some("GROUP_SPLIT".into()), 64)
        );
    }
}
