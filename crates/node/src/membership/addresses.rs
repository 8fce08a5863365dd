//! Makes a node's stored addresses follow an edit of its own entry in `members`, and logs every member whose
//! configured addresses differ from the stored ones.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::config::{Config, Member};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::wait_changed;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::outcome::ProposeOutcome;
use eunoe_core::StateView;
use eunoe_core::control::{self, AddressCommand, Addresses, Command, NodeRow, Reply, ReportAddresses};
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, GroupId, NodeId};

/// Interval between attempts to report.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Longest interval between comparisons while there is nothing to report.
const IDLE_INTERVAL: Duration = Duration::from_mins(1);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum length of a stored address, in bytes.
const ADDRESS_BYTES_MAX: usize = 256;

/// Whether `text` is a `host:port` that others could connect to.
pub fn is_member_address(text: &str) -> bool {
    if text.len() > ADDRESS_BYTES_MAX {
        return false;
    }
    if let Ok(address) = text.parse::<SocketAddr>() {
        return address.port() != 0 && !address.ip().is_unspecified();
    }
    let Some((host, port)) = text.split_once(':') else {
        return false;
    };
    let is_name = host
        .bytes()
        .all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b));
    let is_numeric = host.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    let is_port = !port.starts_with('+') && port.parse::<u16>().is_ok_and(|port| port != 0);
    is_name && !is_numeric && is_port
}

/// Runs for as long as the groups do. It needs no leader to start, because a node that moved hears from none
/// until it has reported.
pub(crate) async fn follow_configuration(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let Some(own) = shared.config.member(shared.config.node_id) else {
        return Ok(());
    };
    let report = ReportAddresses {
        node: own.node_id,
        addresses: configured(own),
        has_joined: shared.config.join,
    };
    let mut changed = shared.control_changes.watch();
    let mut logged = BTreeMap::new();
    let mut is_reported = false;
    while let Some(control) = shared.group(GroupId::CONTROL) {
        changed.mark_unchanged();
        let (nodes, pending) = control
            .with_view(|view| Ok::<_, Fault>((control::nodes(view)?, unreported(view, &report)?)))??;
        log_differences(&shared.config, &nodes, &mut logged);
        let mut interval = IDLE_INTERVAL;
        // A process reports once, so that two with the same id cannot take turns.
        if let Some((stored, new)) = pending
            && !is_reported
        {
            is_reported = !shared.is_suspended()
                && is_usable(&shared, &stored, &new).await
                && propose(&shared, &control, &report).await;
            interval = RETRY_INTERVAL;
        }
        drop(control);
        wait_changed(&mut changed, interval).await;
    }
    Ok(())
}

fn configured(member: &Member) -> Addresses {
    Addresses {
        client: member.client.clone(),
        peer: member.peer.clone(),
    }
}

/// Returns the node's addresses before and after `report`, if the cluster accepts it and does not have it.
fn unreported(
    view: &dyn StateView,
    report: &ReportAddresses,
) -> Result<Option<(Addresses, Addresses)>, Fault> {
    let Some(row) = control::node(view, report.node)?.filter(|row| row.state.is_admitted()) else {
        return Ok(None);
    };
    Ok(report.outcome(view, &row)?.map(|new| (Addresses::of(&row), new)))
}

/// Whether the cluster may replace `stored` with `new`. A new peer address must lead to this node, so that a
/// mistyped or outdated file does not cut it off.
async fn is_usable(shared: &NodeContext, stored: &Addresses, new: &Addresses) -> bool {
    if new.client != stored.client && !is_member_address(&new.client) {
        return false;
    }
    new.peer == stored.peer
        || (is_member_address(&new.peer) && shared.peers.answers_at(shared.config.node_id, &new.peer).await)
}

/// Offers the report to each node in turn, because this node may not know the leader. Returns whether it was
/// recorded.
async fn propose(shared: &NodeContext, control: &GroupHandle, report: &ReportAddresses) -> bool {
    let command = Command::Addresses(AddressCommand::Report(report.clone()));
    let command = Bytes::from(command.encode());
    let is_done = |reply: &[u8]| matches!(Reply::decode(reply), Ok(Reply::Done));
    if control.leadership().is_leader {
        let Ok(groups) = shared.groups() else {
            return false;
        };
        let reply = groups.propose_control(command).await;
        return reply.is_ok_and(|reply| is_done(&reply));
    }
    let leader = control.leadership().leader;
    let mut others = shared.directory.nodes();
    others.retain(|node| *node != report.node);
    others.sort_by_key(|node| Some(*node) != leader);
    for node in others {
        let peers = &shared.peers;
        let outcome = peers.propose(node, GroupId::CONTROL, command.clone(), PROPOSE_TIMEOUT);
        if let ProposeOutcome::Reply(reply) = outcome.await {
            return is_done(&reply);
        }
    }
    false
}

/// Logs each difference once, and its end. `logged` holds the stored addresses that were last logged.
fn log_differences(config: &Config, nodes: &[NodeRow], logged: &mut BTreeMap<NodeId, Addresses>) {
    for row in nodes.iter().filter(|row| row.state.is_admitted()) {
        let Some(member) = config.member(row.id) else {
            continue;
        };
        let stored = Addresses::of(row);
        if stored == configured(member) {
            if logged.remove(&row.id).is_some() {
                tracing::info!(node = %row.id, "a member's stored addresses now match the configured ones");
            }
        } else if logged.get(&row.id) != Some(&stored) {
            tracing::warn!(
                node = %row.id,
                stored_client = %stored.client,
                stored_peer = %stored.peer,
                configured_client = %member.client,
                configured_peer = %member.peer,
                "a member's configured addresses differ from the stored ones; if that lasts, correct \
                 `members` or run `eunoe cluster set-address`"
            );
            logged.insert(row.id, stored);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_address_is_a_host_and_a_port_that_others_can_call() {
        for valid in ["10.0.0.1:7401", "[::1]:7401", "node4:1", "n-4.eunoe_a.svc.:65535"] {
            assert!(is_member_address(valid), "{valid}");
        }
        let long = format!("{}:1", "x".repeat(255));
        #[rustfmt::skip]
        let invalid = [
            "", "node4", ":7401", "node4:", "node4:0", "node4:+1", "node4:65536", "https://node4:7401",
            "node 4:7401", "0.0.0.0:7401", "[::]:7401", "::1:7401", "10.0.0.1:0", "10.0.0.256:1",
            long.as_str(),
        ];
        for text in invalid {
            assert!(!is_member_address(text), "{text}");
        }
    }
}
