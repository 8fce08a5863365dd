//! Whether a node can be relied on while another restarts. It asks the admin port, which needs no credential.

use std::time::Duration;

use eunoe_cli_common::https;
use ureq::Agent;
use ureq::http::StatusCode;

use super::manager::Manager;
use super::release::ADMIN_PORT;
use super::workloads::Workloads;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns why one of these nodes cannot be relied on, or `None` if all can. A node that knows more than
/// `voters_max` voters counts on one that the caller does not watch.
pub(super) fn obstacle(
    manager: &Manager,
    workloads: &Workloads,
    ids: &[u64],
    voters_max: usize,
) -> Option<String> {
    let agent = agent();
    ids.iter().find_map(|id| {
        let address = manager.release.address(*id, ADMIN_PORT);
        let why = match workloads.get(id) {
            None => Some("it has no StatefulSet".to_owned()),
            Some(workload) if !workload.is_running() || workload.is_terminating() => {
                Some(workload.obstacle())
            }
            Some(workload) => ask(&agent, &address, voters_max)
                .unwrap_or_else(|error| Some(format!("{address} does not respond: {error}")))
                .or_else(|| (!workload.is_ready()).then(|| workload.obstacle())),
        };
        why.map(|why| format!("node {id}: {why}"))
    })
}

/// Returns why the pod of `next` must not be replaced now. The cluster decides that. Voters are counted here only if
/// it does not know the node, or is too small for any restart.
pub(super) fn restart_obstacle(
    manager: &Manager,
    workloads: &Workloads,
    members: &[u64],
    next: u64,
) -> Option<String> {
    let others = Vec::from_iter(members.iter().copied().filter(|id| *id != next));
    let address = manager.release.address(*others.first()?, ADMIN_PORT);
    obstacle(manager, workloads, &others, usize::MAX).or_else(|| {
        let answer = agent().get(format!("http://{address}/ok-to-stop/{next}")).call();
        match answer.and_then(|mut it| Ok((it.status(), it.body_mut().read_to_string()?))) {
            Ok((StatusCode::OK, _)) => None,
            Ok((StatusCode::NOT_FOUND | StatusCode::CONFLICT, _)) => {
                obstacle(manager, workloads, &others, members.len())
            }
            Ok((_, why)) => Some(format!("node {next} cannot restart: {why}")),
            Err(error) => Some(format!("{address} does not respond: {error}")),
        }
    })
}

fn agent() -> Agent {
    https::agent(Vec::new(), TIMEOUT).proxy(None).build().into()
}

fn ask(agent: &Agent, address: &str, voters_max: usize) -> Result<Option<String>, ureq::Error> {
    let mut ready = agent.get(format!("http://{address}/readyz")).call()?;
    if !ready.status().is_success() {
        return Ok(Some(ready.body_mut().read_to_string()?));
    }
    let metrics = agent
        .get(format!("http://{address}/metrics"))
        .call()?
        .body_mut()
        .read_to_string()?;
    Ok(obstacle_in(&metrics, voters_max).map(str::to_owned))
}

fn obstacle_in(metrics: &str, voters_max: usize) -> Option<&'static str> {
    // The labels and the value of each sample.
    let samples = |name: &'static str| {
        let rests = metrics.lines().filter_map(move |line| line.strip_prefix(name));
        rests
            .filter(|rest| rest.starts_with([' ', '{']))
            .filter_map(|rest| {
                let (labels, value) = rest.rsplit_once(' ')?;
                Some((labels, value.parse::<usize>().ok()?))
            })
    };
    let highest = |name| samples(name).map(|(_, value)| value).max().unwrap_or(0);
    let is_set = |name| highest(name) > 0;
    let is_control = |labels: &str| labels.contains("group=\"0\"");
    let holds_share = samples("eunoe_group_votes").any(|(labels, votes)| is_control(labels) && votes > 0);
    // Only a restart waits for repairs. A replica that is being received knows no voters yet.
    let replicas = highest("eunoe_replicas_per_group").min(voters_max);
    let lacks_replica = voters_max != usize::MAX
        && samples("eunoe_group_voters")
            .any(|(labels, voters)| !is_control(labels) && (1..replicas).contains(&voters));
    if highest("eunoe_group_voters") > voters_max {
        Some("it has a voter that is not listed in nodes or is not ready")
    } else if is_set("eunoe_group_joint") {
        Some("a change of voters is in progress")
    } else if lacks_replica {
        Some("one of its groups lacks a replica")
    } else if !is_set("eunoe_unsealed") {
        Some("it does not hold the root key")
    } else if holds_share && !is_set("eunoe_root_share_kept") {
        Some("its vault has no share of the root key")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_needs_its_share_and_a_settled_membership() {
        let metrics = |votes: u8, share: u8, joint: u8| {
            format!(
                "# TYPE eunoe_root_share_kept gauge\neunoe_unsealed 1\neunoe_group_voters 3\n\
                 eunoe_root_share_kept {share}\n\
                 eunoe_group_votes{{group=\"0\"}} {votes}\neunoe_group_joint{{group=\"0\"}} 0\n\
                 eunoe_group_joint{{group=\"1\"}} {joint}\n"
            )
        };
        assert_eq!(obstacle_in(&metrics(1, 1, 0), 3), None);
        assert!(obstacle_in(&metrics(1, 1, 0), 2).unwrap().contains("not listed"));
        assert_eq!(obstacle_in(&metrics(0, 0, 0), 3), None);
        assert_eq!(
            obstacle_in(&metrics(1, 0, 0), 3),
            Some("its vault has no share of the root key")
        );
        assert_eq!(
            obstacle_in(&metrics(1, 1, 1), 3),
            Some("a change of voters is in progress")
        );
        assert_eq!(obstacle_in("", 3), Some("it does not hold the root key"));
    }

    #[test]
    fn with_a_replica_table_a_learner_needs_no_share_and_a_restart_needs_all_replicas() {
        let metrics = |voters: u8| {
            format!(
                "eunoe_unsealed 1\neunoe_replicas_per_group 3\neunoe_group_votes{{group=\"0\"}} 0\n\
                 eunoe_group_votes{{group=\"1\"}} 1\neunoe_group_voters{{group=\"1\"}} {voters}\n"
            )
        };
        assert_eq!(obstacle_in(&metrics(3), 8), None);
        assert_eq!(
            obstacle_in(&metrics(2), 8),
            Some("one of its groups lacks a replica")
        );
        assert_eq!(obstacle_in(&metrics(2), 2), None);
        assert_eq!(obstacle_in(&metrics(2), usize::MAX), None);
    }
}
