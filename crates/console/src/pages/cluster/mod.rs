//! The cluster: a verdict, a drawing and graphs, and then the details of nodes, key shares, groups and backups.

mod graphs;
mod load;
mod map;
mod verdict;

use std::collections::BTreeMap;

use eunoe_cli_common::context::operator_client;
use eunoe_cli_common::options::Global;
use eunoe_client::cluster_types::{
    BackupSet, GetStatusResponse, Group, ListBackupsResponse, Node, NodeState,
};
use eunoe_views::cluster::replicas::{move_text, replication_text};
use eunoe_views::cluster::status::{OUTDATED, joint_text, reason_name, root_text, state_name};
use eunoe_views::cluster::{backup, clock, key_export};
use eunoe_views::page::country;
use eunoe_views::page::wording::{capitalized, or_else, timestamp};
use eunoe_views::ropa::terms::placement;
use indicatif::BinaryBytes;
use maud::{Html, html};

use crate::forms::refresh;
use crate::problem::{Problem, ask};
use crate::widgets::{Tone, aside, badge, card, code, facts, ids, sentence, table, text, time, words};

/// The number of backup sets of each kind that the page lists.
const SETS_MAX: usize = 5;

pub(crate) async fn page(global: &Global) -> Result<Html, Problem> {
    let client = ask(operator_client(global, None)).await?;
    let cluster = client.cluster();
    let (status, findings, history, listed) = tokio::join!(
        ask(cluster.status()),
        ask(cluster.check()),
        ask(cluster.load_history()),
        ask(cluster.backups())
    );
    let status = status?;
    let nodes = Vec::from_iter(
        status
            .nodes
            .iter()
            .filter(|node| node.state() != NodeState::Removed),
    );
    let mut countries: BTreeMap<String, Vec<&Node>> = BTreeMap::new();
    for node in &nodes {
        countries
            .entry(country::of_site(&node.site))
            .or_default()
            .push(node);
    }
    let columns = [
        "Group",
        "Leader",
        "Voters",
        "Term",
        "Applied entries",
        "Log",
        "State",
    ];
    let groups = status.groups.iter().map(|group| group_row(group, &status));
    Ok(html! {
        (verdict::banner(&status, findings))
        (card("Sites and round trips", map::drawing(&status, &nodes)))
        (card("The last hour", history.map_or_else(|problem| problem.notice(), |it| graphs::all(&it))))
        (refresh("Update every five seconds", 5))
        (load::load(&nodes))
        (card("Nodes by country", html! {
            @for (country, nodes) in &countries {
                h3 { (text(country)) }
                div.even {
                    (table(
                        &["Node", "Site", "Status", "Key share", "Leads groups"],
                        nodes.iter().map(|node| node_row(node)),
                        "",
                    ))
                }
            }
        }))
        (card("Key shares", shares(&status)))
        (card("Raft groups", html! {
            @if let Some(replication) = &status.replication { p.soft { (replication_text(replication)) } }
            (table(&columns, groups, "No group has started."))
        }))
        (card("Backups", backups(&status, listed)))
        (card("About this cluster", about(&status)))
    })
}

/// A node that has lost its majority may still report itself as the leader.
fn has_quorum(group: &Group, status: &GetStatusResponse) -> bool {
    let mut all = status.survival.iter().flat_map(|it| &it.tolerances);
    all.find(|it| it.group == Some(group.id))
        .is_none_or(|it| it.losses_left.is_some())
}

/// Returns whether a node works, in a few words.
fn condition(node: &Node) -> (Tone, String) {
    let (tone, label) = match &node.suspension {
        Some(suspension) => {
            return (
                Tone::Bad,
                format!("Suspended: {}", words(reason_name(suspension))),
            );
        }
        None if !node.reachable => (Tone::Bad, "Unreachable"),
        // A recovery holder never has the root key, so it is not sealed.
        None if node.recovery => (Tone::Good, "Reachable"),
        None if node.unsealed == Some(false) => (Tone::Warn, "Sealed"),
        None if node.lease_left_ms == Some(0) => (Tone::Warn, "Key lease expired"),
        None => (Tone::Good, "Reachable"),
    };
    (tone, label.to_owned())
}

fn node_row(node: &Node) -> [Html; 5] {
    let (tone, label) = condition(node);
    let share = match node.share_kept {
        Some(true) => badge(Tone::Good, "Held"),
        Some(false) => badge(Tone::Warn, "Not held"),
        None => badge(Tone::Plain, "Unknown"),
    };
    let role = if node.recovery {
        "recovery holder"
    } else {
        state_name(node)
    };
    [
        html! { strong { "Node " (node.id) } (aside(&words(role))) },
        html! { (text(&node.site)) (aside(&node.client_address)) },
        badge(tone, &label),
        html! { (share) (aside(&format!("Vault: {}", or_else(&node.vault_class, "unknown")))) },
        text(&if node.reachable {
            ids(&node.leader_of)
        } else {
            "unknown".to_owned()
        }),
    ]
}

fn shares(status: &GetStatusResponse) -> Html {
    let Some(root) = &status.root else {
        return html! { p.empty { "The cluster has no root key yet." } };
    };
    html! {
        @if status.outdated { p { (sentence(OUTDATED)) } }
        p { (sentence(&root_text(root, &status.nodes))) }
        (facts([
            ("Nodes that were given a share", text(&ids(&root.holders))),
            ("Nodes that confirm their share", text(&ids(&root.present))),
        ]))
    }
}

fn group_row(group: &Group, status: &GetStatusResponse) -> [Html; 7] {
    let leader = match group.leader {
        _ if !has_quorum(group, status) => badge(Tone::Bad, "No quorum"),
        Some(id) => text(&format!("Node {id}")),
        None => badge(Tone::Bad, "None reachable"),
    };
    [
        html! { strong { (group.id) } " " span.soft { (text(&group.kind)) } },
        leader,
        html! {
            (ids(&group.voters)) (joint_text(&group.joint)) (move_text(group))
            @if !group.learners.is_empty() { (aside(&format!("Learners: {}", ids(&group.learners)))) }
        },
        html! { (group.term) },
        html! { (group.applied) " of " (group.last_log) },
        html! { (BinaryBytes(group.log_bytes)) },
        html! { (BinaryBytes(group.state_bytes)) },
    ]
}

fn backups(status: &GetStatusResponse, listed: Result<ListBackupsResponse, Problem>) -> Html {
    let Some(export) = &status.backups else {
        let line = "This cluster does not use backups. Add a `[backup]` section to the nodes' configuration";
        return html! { p.empty { (sentence(line)) } };
    };
    let export = key_export::to_text(export, &status.nodes);
    html! {
        p { (sentence(export.trim_start_matches("backups: "))) }
        @match listed {
            Err(problem) => (problem.notice()),
            Ok(listed) => (sets(&listed)),
        }
    }
}

fn sets(listed: &ListBackupsResponse) -> Html {
    let kinds = listed.sets.chunk_by(|one, next| one.kind == next.kind);
    let newest = Vec::from_iter(kinds.flat_map(|sets| sets.iter().take(SETS_MAX)).map(set_row));
    let more = (newest.len() < listed.sets.len()).then_some(listed.sets.len());
    let survival = listed.survival.iter().flat_map(backup::survival_text);
    html! {
        ul { @for line in survival { li { (sentence(&line)) } } }
        (table(
            &["Backup set", "Contains", "Saved", "Size"],
            newest,
            "There is no backup set yet. `eunoe cluster backup` creates one.",
        ))
        @if let Some(all) = more {
            p.soft { (sentence(&format!("`eunoe cluster backups` lists all {all} sets"))) }
        }
    }
}

fn set_row(set: &BackupSet) -> [Html; 4] {
    let (saved, size) = match set.complete {
        true => (
            time(Some(timestamp(set.created_ms))),
            BinaryBytes(set.bytes).to_string(),
        ),
        false => (badge(Tone::Bad, "Unfinished or damaged"), "unknown".to_owned()),
    };
    [
        text(&set.name),
        text(&capitalized(backup::kind(set))),
        saved,
        text(&size),
    ]
}

fn about(status: &GetStatusResponse) -> Html {
    let version = format!(
        "{} (cluster version {})",
        status.program_version, status.cluster_version
    );
    let clocks = status.clock.as_ref().map(clock::clock_text);
    facts([
        ("Permitted area", text(&placement(&status.placement_policy))),
        ("Clocks", sentence(clocks.as_deref().unwrap_or("not read yet"))),
        ("Version", text(&version)),
        ("Realm", code(&status.realm)),
        ("Reported by", text(&format!("Node {}", status.node_id))),
    ])
}

#[cfg(test)]
mod tests {
    use eunoe_client::cluster_types::{Survival, Tolerance};

    use super::*;

    #[test]
    fn a_group_without_a_quorum_shows_no_leader() {
        let group = Group {
            leader: Some(1),
            ..Default::default()
        };
        for (losses_left, shown) in [(Some(0), "Node 1"), (None, "No quorum")] {
            let tolerances = vec![Tolerance {
                group: Some(0),
                losses_left,
                ..Default::default()
            }];
            let survival = Some(Survival {
                tolerances,
                ..Default::default()
            });
            let status = GetStatusResponse {
                survival,
                ..Default::default()
            };
            let cell = group_row(&group, &status)[1].clone().into_string();
            assert!(cell.contains(shown), "{cell}");
        }
    }
}
