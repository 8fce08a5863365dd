//! Decides, without any I/O, whether a requested change is safe.

use std::collections::BTreeSet;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::list;

use super::record::Record;
use super::release::Release;

/// The fewest voters that tolerate a failure.
const VOTERS_WITH_SPARE: usize = 3;

/// Refuses the image of another release, which may ignore values or lack commands that the chart uses.
pub(super) fn check_image(required: &str, own: &str) -> Result<(), Failure> {
    match required.split('.').take(2).eq(own.split('.').take(2)) {
        true => Ok(()),
        false => Err(Failure::usage(format!(
            "the chart is for version {required}, but the image has version {own}. Set image.tag to a new tag of \
             that version"
        ))),
    }
}

/// Returns the nodes that a bootstrap does not need as voters. The last job adds them.
pub(super) fn joining(release: &Release) -> BTreeSet<u64> {
    if release.operator_secret.is_none() {
        return BTreeSet::new();
    }
    let bootstrapping = release.nodes.iter().filter(|node| !node.join);
    bootstrapping
        .skip(release.voters_max())
        .map(|node| node.id)
        .collect()
}

/// Refuses a change that contradicts the cluster's history or endangers it. `ready` are the nodes that serve.
pub(super) fn check(release: &Release, record: &Record, ready: &BTreeSet<u64>) -> Result<(), Failure> {
    let problem = identity_problem(release, record).or_else(|| match release.is_restore() {
        true => restore_problem(release, record, ready),
        false => membership_problem(release, record, ready),
    });
    problem.map_or(Ok(()), |problem| Err(Failure::usage(problem)))
}

fn identity_problem(release: &Release, record: &Record) -> Option<String> {
    if !release.realm.is_empty() && !record.realm.is_empty() && release.realm != record.realm {
        return Some(format!("realm cannot change: this release has {}", record.realm));
    }
    if record.bootstrapped && ![0, release.data_groups].contains(&record.data_groups) {
        return Some(format!(
            "dataGroups cannot change: this release has {}",
            record.data_groups
        ));
    }
    release.nodes.iter().find_map(|node| {
        let id = node.id;
        if record.removed.contains(&id) {
            return Some(format!(
                "node {id} was removed, and an id is never reused. Choose a new id"
            ));
        }
        let member = record
            .member(id)
            .filter(|member| !member.site.is_empty() && member.site != node.site)?;
        Some(format!(
            "node {id} is at {} and cannot move. Add a node with a new id instead",
            member.site
        ))
    })
}

fn restore_problem(release: &Release, record: &Record, ready: &BTreeSet<u64>) -> Option<String> {
    if let Some(id) = ready.first() {
        return Some(format!(
            "node {id} serves, so there is nothing to restore. Remove the value restore"
        ));
    }
    let reused = release
        .nodes
        .iter()
        .find(|node| record.member(node.id).is_some())?;
    Some(format!(
        "a restore needs new ids in nodes, but {} has served. If that was after this restore, remove the value \
         restore",
        reused.id
    ))
}

/// Without an operator's certificate, the user removes members. The templates check this too, but a rollback
/// renders none.
fn manual_removal_problem(release: &Release, record: &Record) -> Option<String> {
    let ids = record.nodes.keys().copied();
    let members = ids.filter(|id| record.member(*id).is_some() && !release.removed_nodes.contains(id));
    let (kept, dropped): (Vec<u64>, Vec<u64>) = members.partition(|id| release.lists(*id));
    (dropped.len() > 1 || (dropped.len() == 1 && kept.len() < 2)).then(|| {
        format!(
            "dropping {} endangers the majority. Run `eunoe cluster remove` for each, and upgrade with them in \
             removedNodes",
            list(&dropped)
        )
    })
}

fn membership_problem(release: &Release, record: &Record, ready: &BTreeSet<u64>) -> Option<String> {
    if release.operator_secret.is_none() {
        return manual_removal_problem(release, record);
    }
    if let Some(id) = release.lost_nodes.iter().find(|id| ready.contains(id)) {
        return Some(format!(
            "node {id} serves, so it is not lost. Remove it from lostNodes"
        ));
    }
    let members = record
        .nodes
        .keys()
        .copied()
        .filter(|id| record.member(*id).is_some());
    let (kept, dropped): (Vec<u64>, Vec<u64>) = members.partition(|id| release.lists(*id));
    let healthy: Vec<u64> = dropped.into_iter().filter(|id| ready.contains(id)).collect();
    if healthy.is_empty() {
        return None;
    }
    let loses_spare = kept.len() < VOTERS_WITH_SPARE && kept.len() + healthy.len() >= VOTERS_WITH_SPARE;
    if kept.is_empty() || (loses_spare && !release.allow_no_spare) {
        return Some(format!(
            "removing {} leaves {} of the current voters, so one failure would stop the cluster. Add new nodes \
             first and remove these in a second upgrade, or accept the risk with automation.allowNoSpare",
            list(&healthy),
            kept.len()
        ));
    }
    let down = kept.iter().find(|id| !ready.contains(id))?;
    Some(format!(
        "node {down} is not ready, so no healthy node is removed. Start it, or replace it first"
    ))
}

#[cfg(test)]
mod tests {
    use super::super::release::{Node, Replicas};
    use super::*;

    fn nodes(ids: &[u64]) -> Vec<Node> {
        let site = "de/fra/fra1".to_owned();
        ids.iter()
            .map(|&id| Node {
                id,
                site: site.clone(),
                ..Node::default()
            })
            .collect()
    }

    /// Returns the refusal when `members`, of which `ready` serve, are changed to `listed`.
    fn refusal(members: &[u64], ready: &[u64], listed: &[u64], edit: fn(&mut Release)) -> String {
        let mut record = Record {
            realm: "a".to_owned(),
            removed: [9].into(),
            ..Record::default()
        };
        for node in nodes(members) {
            let member = record.node_mut(node.id);
            member.site = node.site;
            member.admitted = true;
        }
        let mut release = Release {
            nodes: nodes(listed),
            operator_secret: Some(String::new()),
            ..Release::default()
        };
        edit(&mut release);
        let checked = check(&release, &record, &ready.iter().copied().collect());
        checked
            .err()
            .map(|failure| failure.to_string())
            .unwrap_or_default()
    }

    const THREE: &[u64] = &[1, 2, 3];
    const FIVE: &[u64] = &[1, 2, 3, 4, 5];
    const NINE: &[u64] = &[1, 2, 3, 4, 5, 6, 7, 8, 10];

    #[test]
    fn a_bootstrap_has_at_most_seven_voters_and_five_with_replicas() {
        let mut release = Release {
            nodes: nodes(NINE),
            ..Release::default()
        };
        assert_eq!(joining(&release), [].into(), "no job could add them");
        release.operator_secret = Some(String::new());
        assert_eq!(joining(&release), [8, 10].into());
        release.replicas = Some(Replicas::default());
        release.nodes[0].join = true;
        assert_eq!(joining(&release), [7, 8, 10].into());
    }

    #[test]
    fn only_the_patch_version_of_the_image_may_differ() {
        assert!(check_image("0.2.0", "0.2.3").is_ok());
        for own in ["0.1.0", "0.20.0", "1.2.0"] {
            assert!(check_image("0.2.0", own).unwrap_err().to_string().contains(own));
        }
    }

    #[test]
    fn safe_changes_pass() {
        assert_eq!(refusal(&[], &[], THREE, |_| ()), "");
        assert_eq!(refusal(THREE, THREE, FIVE, |_| ()), "");
        assert_eq!(refusal(THREE, THREE, NINE, |_| ()), "");
        assert_eq!(refusal(FIVE, FIVE, THREE, |_| ()), "");
        assert_eq!(refusal(THREE, &[], THREE, |_| ()), "");
        assert_eq!(
            refusal(THREE, &[1, 3], &[1, 3, 4], |release| release.lost_nodes = vec![2]),
            ""
        );
        assert_eq!(
            refusal(THREE, THREE, &[1], |release| release.allow_no_spare = true),
            ""
        );
        assert_eq!(
            refusal(THREE, &[], &[4], |release| release.restore_from = nodes(THREE)),
            ""
        );
    }

    #[test]
    fn without_an_operator_only_confirmed_removals_drop_several_nodes() {
        let manual = |release: &mut Release| release.operator_secret = None;
        assert!(refusal(THREE, THREE, &[1], manual).contains("3 endangers"));
        assert!(refusal(&[1, 2], &[1, 2], &[1], manual).starts_with("dropping 2 endangers"));
        assert_eq!(refusal(THREE, THREE, &[1, 2], manual), "");
        let confirmed = |release: &mut Release| {
            release.operator_secret = None;
            release.removed_nodes = vec![2, 3];
        };
        assert_eq!(refusal(THREE, &[1], &[1], confirmed), "");
    }

    #[test]
    fn the_number_of_data_groups_outlives_an_uninstall() {
        let record = Record {
            bootstrapped: true,
            data_groups: 8,
            ..Record::default()
        };
        let with = |data_groups| {
            check(
                &Release {
                    data_groups,
                    ..Release::default()
                },
                &record,
                &BTreeSet::new(),
            )
        };
        assert!(with(8).is_ok());
        assert_eq!(
            with(4).unwrap_err().to_string(),
            "dataGroups cannot change: this release has 8"
        );
    }

    #[test]
    fn unsafe_changes_are_refused_with_their_cause() {
        let cases = [
            (refusal(THREE, THREE, &[1, 2], |_| ()), "removing 3 leaves 2"),
            (refusal(THREE, THREE, &[1, 2, 4], |_| ()), "removing 3 leaves 2"),
            (
                refusal(THREE, THREE, &[4], |release| release.allow_no_spare = true),
                "leaves 0",
            ),
            (refusal(FIVE, &[1, 2, 4, 5], THREE, |_| ()), "node 3 is not ready"),
            (refusal(THREE, THREE, &[1, 2, 3, 9], |_| ()), "node 9 was removed"),
            (
                refusal(THREE, THREE, THREE, |release| release.realm = "b".into()),
                "realm cannot change",
            ),
            (
                refusal(THREE, THREE, THREE, |release| {
                    release.nodes[1].site = "nl/a/a".into()
                }),
                "node 2 is at de/",
            ),
            (
                refusal(THREE, THREE, &[1, 3], |release| release.lost_nodes = vec![2]),
                "node 2 serves",
            ),
            (
                refusal(THREE, &[2], &[4], |release| release.restore_from = nodes(THREE)),
                "node 2 serves",
            ),
            (
                refusal(THREE, &[], &[3], |release| release.restore_from = nodes(&[1, 2])),
                "3 has served",
            ),
        ];
        for (refusal, expected) in cases {
            assert!(refusal.contains(expected), "{expected}: {refusal}");
        }
    }
}
