//! Searches all histories within bounds, with and without injected bugs.

use super::{
    BLOCKED, Bounds, CURRENT_LOST, EXPORT_LOST, Entry, History, InjectedBug, Node, ROOT_RETAINED,
    SHARE_RETAINED, has,
};

/// The result of an exhaustive search.
#[derive(Debug, Default)]
struct SearchResult {
    logs: usize,
    /// The most epochs that were DESTROYED while as many nodes as possible missed all of them.
    destroyed_while_away: u8,
    /// The most epochs that a node missed before every node attested the current one (the grade `full`).
    missed_before_full: usize,
    /// A log and node states that violate a property, and the violation.
    found: Option<(Vec<Entry>, Vec<Node>, &'static str)>,
}

impl SearchResult {
    fn record_progress(&mut self, history: &History) {
        let Some(nodes) = history.settled() else { return };
        let view = history.view();
        let dealt = &history.roots[1..];
        let ever_present = dealt.iter().fold(0, |nodes, root| nodes | root.present);
        if ever_present.count_ones() as usize == nodes.len() / 2 + 1 {
            self.destroyed_while_away = self.destroyed_while_away.max(history.destroyed_before(&nodes));
        }
        if nodes
            .iter()
            .all(|node| node.attested == history.roots[view.current].epoch)
        {
            let is_missed = |root: &usize| {
                has(view.switched, *root) && !has(history.roots[*root].present, nodes.len() - 1)
            };
            let missed = (0..history.roots.len()).filter(is_missed).count();
            self.missed_before_full = self.missed_before_full.max(missed);
        }
    }
}

fn search(bounds: Bounds, bug: Option<InjectedBug>) -> SearchResult {
    let mut pending = vec![History::first(bounds, bug)];
    let mut result = SearchResult::default();
    while let Some(history) = pending.pop() {
        result.logs += 1;
        if let Some((nodes, wrong)) = history.violation() {
            result.found = Some((history.log, nodes, wrong));
            break;
        }
        result.record_progress(&history);
        pending.extend(
            history
                .next_entries()
                .into_iter()
                .map(|entry| history.with_entry(entry)),
        );
    }
    result
}

fn assert_holds(nodes: usize, attempts: usize, aborts: usize, has_backups: bool) {
    let bounds = Bounds {
        nodes,
        attempts,
        aborts,
        has_backups,
        suspends: false,
    };
    let result = search(bounds, None);
    eprintln!("{bounds:?}: {} logs", result.logs);
    assert!(result.found.is_none(), "{:?}", result.found);
    assert_eq!(usize::from(result.destroyed_while_away), attempts);
    assert_eq!(result.missed_before_full, attempts - 1);
}

#[test]
fn e26_any_two_of_three_vaults_keep_the_root_after_any_absence() {
    assert_holds(3, 5, 2, false);
}

#[test]
fn e26_any_two_of_three_vaults_keep_the_exported_root_after_any_absence() {
    assert_holds(3, 4, 1, true);
}

#[test]
fn e26_any_three_of_five_vaults_keep_both_roots_after_any_absence() {
    assert_holds(5, 3, 1, false);
    assert_holds(5, 2, 1, true);
}

#[test]
#[ignore = "slow: takes about 90 seconds"]
fn e26_longer_histories_with_absent_holders_keep_both_roots() {
    assert_holds(3, 5, 2, true);
    assert_holds(5, 4, 1, false);
    assert_holds(5, 3, 1, true);
}

#[test]
fn e26_every_rule_for_absent_holders_is_needed() {
    use InjectedBug::*;
    for (bug, has_backups, wrong) in [
        (DealtToPresentOnly, false, CURRENT_LOST),
        (SwitchWithoutShare, false, CURRENT_LOST),
        (KeyNotCarriedForward, false, CURRENT_LOST),
        (KeyOfAbortedAttempt, false, CURRENT_LOST),
        (KeySlotDestroyed, false, CURRENT_LOST),
        (ExportKeySlotDestroyed, true, EXPORT_LOST),
        (ExportSlotFoundByEpoch, true, EXPORT_LOST),
        (LaterEpochDestroyed, false, CURRENT_LOST),
        (AttestWithKeySlot, false, ROOT_RETAINED),
        (AbsentNotCounted, false, ROOT_RETAINED),
        (DeferredInLog, false, SHARE_RETAINED),
        (KeySlotNeverDestroyed, false, BLOCKED),
    ] {
        let bounds = Bounds {
            nodes: 3,
            attempts: 3,
            aborts: 1,
            has_backups,
            suspends: false,
        };
        let found = search(bounds, Some(bug)).found;
        eprintln!("{bug:?}: {found:?}");
        assert_eq!(found.map(|(_, _, found)| found), Some(wrong), "{bug:?}");
    }
}

#[test]
fn e26_a_suspended_nodes_vault_keeps_both_roots() {
    let bounds = Bounds {
        nodes: 3,
        attempts: 2,
        aborts: 1,
        has_backups: true,
        suspends: true,
    };
    let found = |bug| search(bounds, bug).found.map(|(_, _, found)| found);
    assert_eq!(found(None), None);
    assert_eq!(found(Some(InjectedBug::SuspendedLeftOut)), Some(CURRENT_LOST));
}
