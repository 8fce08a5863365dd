//! The transparency log's signing key changes with the root after it is exposed to a party that should not
//! have it.

use eunoe_core::control::{self, Command, NextLogKey, Reply};
use eunoe_types::NodeId;

use super::group::{Group, root_commitments};

fn next(key: u8) -> Option<NextLogKey> {
    Some(NextLogKey {
        key: [key; 32],
        signature: [0x53; 64],
    })
}

/// Starts and shares an attempt among nodes `1..=nodes` that introduces `log_key`, and stops before the
/// switch.
fn share(group: &mut Group, nodes: u64, log_key: Option<NextLogKey>) {
    assert_eq!(
        group.start_rekey_for(1..=nodes, Vec::new(), Vec::new()),
        Reply::Done
    );
    let root = root_commitments(&group.sharing(), super::group::ROOT);
    assert_eq!(group.share_with(root, log_key), Reply::Done);
}

fn switch(group: &mut Group) {
    for node in 1..=2 {
        assert_eq!(group.verify(node), Reply::Done);
    }
    let digest = group.digest();
    assert_eq!(group.switch_to(digest), Reply::Done);
}

/// Returns the current signing key, and whether the next attempt must replace it.
fn key_status(group: &Group) -> ([u8; 32], bool) {
    let row = control::log_key_row(&group.rows).expect("decodes");
    let key = control::log_key(&group.rows)
        .expect("decodes")
        .expect("the genesis is applied");
    (key, row.is_due(group.epoch().last_attempt + 1))
}

fn last_leaf(group: &Group) -> String {
    let count = control::event_count(&group.rows).expect("decodes");
    let leaf = control::event(&group.rows, count - 1).expect("reads");
    String::from_utf8(leaf.expect("the leaf exists")).expect("ASCII")
}

#[test]
fn log_key_changes_with_the_next_root_after_a_node_is_removed() {
    let mut group = Group::with_subjects(0);
    let first = key_status(&group).0;

    assert_eq!(key_status(&group), (first, false));
    // The removed node also knows the key of an attempt that started before its removal.
    share(&mut group, 3, next(0x61));
    assert_eq!(group.propose(&Command::MarkLeaving(NodeId(3))), Reply::Done);
    assert_eq!(key_status(&group), (first, false));
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    assert_eq!(key_status(&group), (first, true));
    switch(&mut group);
    assert_eq!(key_status(&group), ([0x61; 32], true));
    share(&mut group, 2, next(0x62));
    switch(&mut group);
    assert_eq!(key_status(&group), ([0x62; 32], false));
    let key = r#"{"epoch":2,"key":"YmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmI=","sig":"U1NT"#;
    let leaf = last_leaf(&group);
    assert!(
        leaf.starts_with(key) && leaf.ends_with(r#","t":"eunoe/log-key@v1"}"#),
        "{leaf}"
    );
    // Removing the same node again exposes nothing new, so no change is due.
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    assert_eq!(key_status(&group), ([0x62; 32], false));
}

#[test]
fn log_key_is_unchanged_unless_a_completed_attempt_replaces_it() {
    let mut group = Group::with_subjects(0);
    let first = key_status(&group).0;
    share(&mut group, 3, next(0x61));
    let attempt = group.epoch().last_attempt;
    assert_eq!(group.propose(&Command::AbortEpoch { attempt }), Reply::Done);
    assert_eq!(group.propose(&Command::ReplaceLogKey), Reply::Done);
    assert_eq!(key_status(&group), (first, true));
    share(&mut group, 3, None);
    switch(&mut group);
    assert_eq!(key_status(&group), (first, true));
    assert!(last_leaf(&group).contains("eunoe/epoch-switch@v1"));
}
