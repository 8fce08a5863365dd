//! Holders that are away during a re-key.

use eunoe_core::StateView as _;
use eunoe_core::control::{
    self, BackupSetKind, Command, DestructionStatus, RecordBackup, Rejection, Reply, ShareKey, ShareKeys,
    StartEpoch, Suspend, SuspensionReason,
};
use eunoe_types::{NodeId, TimeMs};

use crate::control::group::{BOOT, Group, among, node, process};
use crate::support::table::unhex;

const BAD: Reply = Reply::Rejected(Rejection::BadSharing);

/// Makes share keys invalid, given a root that node 3 missed.
type Change = fn(&mut ShareKeys, (u64, u32));

fn group() -> Group {
    let mut group = Group::with_subjects(0);
    assert_eq!(group.propose(&Command::RaiseVersion(8)), Reply::Done);
    group
}

fn key(node: u64, root: (u64, u32)) -> ShareKey {
    ShareKey {
        node: NodeId(node),
        root,
        public: [node as u8; 32],
    }
}

fn current(group: &Group) -> (u64, u32) {
    (group.epoch().epoch, group.epoch().attempt as u32)
}

/// Starts an attempt whose root only nodes 1 and 2 receive, and returns its keys. Node 3's is of `earlier`,
/// or else of the attempt.
fn start(group: &mut Group, earlier: Option<(u64, u32)>) -> ShareKeys {
    let root = (group.epoch().epoch + 1, group.epoch().last_attempt + 1);
    let start = StartEpoch {
        epoch: root.0,
        attempt: root.1,
        keys: Vec::new(),
        pages: Vec::new(),
        recipients: [1, 2].map(|node| process(NodeId(node), BOOT)).to_vec(),
        sharing: among(1..=3),
    };
    assert_eq!(group.propose(&Command::StartEpoch(start)), Reply::Done);
    let keys = vec![key(1, root), key(2, root), key(3, earlier.unwrap_or(root))];
    ShareKeys {
        root,
        keys,
        reserve: Vec::new(),
    }
}

fn record(group: &mut Group, keys: &ShareKeys) -> Reply {
    group.propose(&Command::RecordShareKeys(keys.clone()))
}

fn rekey(group: &mut Group, earlier: Option<(u64, u32)>) {
    let keys = start(group, earlier);
    let stored: &[u64] = if earlier.is_some() { &[1, 2] } else { &[1, 2, 3] };
    let replies = [
        record(group, &keys),
        group.share(stored),
        group.verify(1),
        group.verify(2),
    ];
    assert!(replies.iter().all(|reply| *reply == Reply::Done), "{replies:?}");
    assert_eq!(group.switch_to(group.digest()), Reply::Done);
}

fn last_absence(group: &Group) -> Option<String> {
    let index = control::absence_before(&group.rows, u64::MAX).expect("reads")?;
    String::from_utf8(control::event(&group.rows, index).expect("reads")?).ok()
}

#[test]
fn share_keys_need_version_8() {
    let mut group = Group::with_subjects(0);
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    let keys = ShareKeys {
        root: (1, 1),
        keys: [1, 2, 3].map(|node| key(node, (1, 1))).to_vec(),
        reserve: Vec::new(),
    };
    assert_eq!(
        record(&mut group, &keys),
        Reply::Rejected(Rejection::WrongVersion)
    );
}

#[test]
fn a_share_is_deferred_only_to_the_key_that_its_holder_retains() {
    let mut group = group();
    let first = current(&group);
    let unknown = start(&mut group, Some((0, first.1 + 1)));
    assert_eq!(record(&mut group, &unknown), BAD);
    rekey(&mut group, Some(first));
    let missed = current(&group);
    let valid = start(&mut group, Some(first));
    let changes: [Change; 6] = [
        |keys, _| keys.reserve.push(keys.keys[2]),
        |keys, missed| keys.reserve.push(key(4, missed)),
        |keys, missed| keys.keys[2].root = missed,
        |keys, _| keys.keys[2].public = [9; 32],
        |keys, _| keys.keys.truncate(2),
        |keys, _| keys.keys.swap(0, 1),
    ];
    for change in changes {
        let mut keys = valid.clone();
        change(&mut keys, missed);
        assert_eq!(record(&mut group, &keys), BAD, "{keys:?}");
    }
    assert_eq!(
        record(&mut group, &unknown),
        Reply::Rejected(Rejection::WrongAttempt)
    );
    for _ in 0..2 {
        assert_eq!(record(&mut group, &valid), Reply::Done);
    }
    let mut other = valid.clone();
    other.keys[2] = key(3, valid.root);
    assert_eq!(record(&mut group, &other), BAD, "the keys cannot be replaced");
}

#[test]
fn every_holder_has_a_stored_or_a_deferred_share_before_the_switch() {
    let mut group = group();
    let keys = start(&mut group, None);
    assert_eq!(record(&mut group, &keys), Reply::Done);
    assert_eq!(group.share(&[1, 2]), Reply::Rejected(Rejection::TooFewHolders));
    let first = current(&group);
    let keys = start(&mut group, Some(first));
    assert_eq!(record(&mut group, &keys), Reply::Done);
    assert_eq!(group.share(&[1, 3]), Reply::Rejected(Rejection::TooFewHolders));
    assert_eq!(group.share(&[1, 2]), Reply::Done);
}

#[test]
fn an_absent_holder_counts_against_the_destruction_of_the_epochs_that_it_missed() {
    let mut group = group();
    let first = current(&group);
    for _ in 0..2 {
        rekey(&mut group, Some(first));
    }
    let blocking = |group: &Group| DestructionStatus::read(&group.rows).unwrap().blocking_holders(1);
    assert_eq!(group.attest(1, 2), Reply::Done);
    assert_eq!(group.attest(2, 1), Reply::Done);
    assert_eq!(blocking(&group), [NodeId(2), NodeId(3)]);
    assert_eq!(group.attest(2, 2), Reply::Done);
    assert_eq!(blocking(&group), []);
}

#[test]
fn a_holder_retains_its_key_until_neither_the_current_nor_the_exported_root_needs_it() {
    let mut group = group();
    let retained = |group: &Group, node| control::retained_shares(&group.rows, NodeId(node)).unwrap();
    let export = |group: &mut Group| {
        let export = RecordBackup {
            kind: BackupSetKind::Keys,
            epoch: group.epoch().epoch,
            manifest: [group.epoch().epoch as u8; 32],
            site: node(1).site,
            index: 1,
            time: TimeMs(5),
        };
        assert_eq!(group.propose(&Command::RecordBackup(export)), Reply::Done);
    };
    let first = current(&group);
    // The share of an aborted attempt is of no use to a restore.
    start(&mut group, Some(first));
    rekey(&mut group, Some(first));
    let exported = current(&group);
    assert_eq!(retained(&group, 3), [first]);
    export(&mut group);
    rekey(&mut group, None);
    let last = current(&group);
    assert_eq!(retained(&group, 1), [last, exported]);
    assert_eq!(retained(&group, 3), [last, first]);
    export(&mut group);
    assert_eq!(retained(&group, 3), [last, last]);
}

#[test]
fn an_absent_node_that_one_root_does_not_need_keeps_its_key_for_the_next() {
    let mut group = group();
    let first = current(&group);
    assert_eq!(group.start_rekey_for(1..=2, Vec::new(), Vec::new()), Reply::Done);
    let keys = ShareKeys {
        root: (1, 1),
        keys: vec![key(1, (1, 1)), key(2, (1, 1))],
        reserve: vec![key(3, first)],
    };
    assert_eq!(record(&mut group, &keys), Reply::Done);
    group.switch();
    assert_eq!(last_absence(&group), None);
    assert_eq!(control::retained_shares(&group.rows, NodeId(3)).unwrap(), [first]);
    rekey(&mut group, Some(first));
}

#[test]
fn the_log_names_absent_holders_also_if_their_removal_aborts_the_attempt() {
    let mut group = group();
    rekey(&mut group, None);
    assert_eq!(last_absence(&group), None);
    let stored = current(&group);
    rekey(&mut group, Some(stored));
    let leaf = |number| {
        format!(r#"{{"absent":[3],"attempt":{number},"epoch":{number},"t":"eunoe/holders-absent@v1"}}"#)
    };
    assert_eq!(last_absence(&group), Some(leaf(2)));
    let switched = control::epoch_event(&group.rows, 2).unwrap().unwrap();
    assert_eq!(control::absence_before(&group.rows, switched).unwrap(), None);
    let keys = start(&mut group, Some(stored));
    assert_eq!(record(&mut group, &keys), Reply::Done);
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    assert_eq!(
        (group.epoch().pending, last_absence(&group)),
        (None, Some(leaf(3)))
    );
}

#[test]
fn a_leaving_node_is_a_holder_while_an_attempt_shares_its_root_with_it() {
    let mut group = Group::with_subjects(0);
    let without_it = StartEpoch {
        epoch: 1,
        attempt: 1,
        keys: Vec::new(),
        pages: Vec::new(),
        recipients: [1, 2].map(|node| process(NodeId(node), BOOT)).to_vec(),
        sharing: among(1..=2),
    };
    let replies = [
        group.propose(&Command::StartEpoch(without_it)),
        group.share(&[1, 2]),
        group.verify(1),
        group.verify(2),
        group.switch_to(group.digest()),
    ];
    assert!(replies.iter().all(|reply| *reply == Reply::Done), "{replies:?}");
    let is_holder = |group: &Group| control::shares_root(&group.rows, NodeId(3)).unwrap();
    assert!(!is_holder(&group));
    assert_eq!(group.propose(&Command::RaiseVersion(8)), Reply::Done);
    start(&mut group, None);
    assert_eq!(group.propose(&Command::MarkLeaving(NodeId(3))), Reply::Done);
    assert!(is_holder(&group));
    assert_eq!(group.propose(&Command::AbortEpoch { attempt: 2 }), Reply::Done);
    assert!(!is_holder(&group));
}

#[test]
fn share_keys_match_golden_bytes() {
    let mut group = group();
    rekey(&mut group, None);
    let keys = start(&mut group, Some((1, 1)));
    assert_eq!(record(&mut group, &keys), Reply::Done);
    let [one, two, three] = ["01", "02", "03"].map(|byte| byte.repeat(32));
    let fields = format!("020203010202{one}020202{two}030101{three}00");
    let command = Command::RecordShareKeys(keys);
    assert_eq!(command.encode(), unhex(&format!("011b{fields}")));
    assert_eq!(Command::decode(&command.encode()), Ok(command));
    assert_eq!(group.propose(&Command::AbortEpoch { attempt: 2 }), Reply::Done);
    let row = |key: &str| group.rows.get(&unhex(key)).unwrap();
    assert_eq!(
        row("4a00000000000000020000000000000002"),
        Some(unhex(&format!("01{fields}")))
    );
    let leaf = control::event_count(&group.rows).unwrap() - 1;
    assert_eq!(row(&format!("4b{leaf:016x}")), Some(Vec::new()));
}

#[test]
fn a_suspended_node_is_a_holder_only_with_a_deferred_share_and_from_version_15() {
    let mut group = group();
    let first = current(&group);
    let suspend = Suspend {
        node: NodeId(3),
        reason: SuspensionReason::Moved,
        evidence: [1; 32],
        time: TimeMs(5),
    };
    assert_eq!(group.propose(&Command::Suspend(suspend)), Reply::Done);
    let attempt = |group: &Group, recipients: u64| {
        Command::StartEpoch(StartEpoch {
            epoch: 1,
            attempt: group.epoch().last_attempt + 1,
            keys: Vec::new(),
            pages: Vec::new(),
            recipients: (1..=recipients).map(|node| process(NodeId(node), BOOT)).collect(),
            sharing: among(1..=3),
        })
    };
    let refused = Reply::Rejected(Rejection::NoSuchNode);
    assert_eq!(group.propose(&attempt(&group, 2)), refused);
    assert_eq!(group.propose(&Command::RaiseVersion(15)), Reply::Done);
    assert_eq!(
        group.propose(&attempt(&group, 3)),
        refused,
        "it would get the root"
    );
    let sent = start(&mut group, None);
    assert_eq!(record(&mut group, &sent), BAD, "it would get its share");
    rekey(&mut group, Some(first));
    assert_eq!(
        control::retained_shares(&group.rows, NodeId(3)).expect("reads"),
        [first]
    );
}

#[test]
fn the_keys_of_the_first_root_are_recorded_once_from_version_15() {
    let mut group = group();
    let root = current(&group);
    let valid = ShareKeys {
        root,
        keys: [1, 2, 3].map(|node| key(node, root)).to_vec(),
        reserve: Vec::new(),
    };
    assert_eq!(
        record(&mut group, &valid),
        Reply::Rejected(Rejection::WrongAttempt)
    );
    assert_eq!(group.propose(&Command::RaiseVersion(15)), Reply::Done);
    let changes: [Change; 3] = [
        |keys, _| keys.keys.truncate(2),
        |keys, other| keys.keys[2].root = other,
        |keys, _| keys.reserve.push(key(4, keys.root)),
    ];
    for change in changes {
        let mut keys = valid.clone();
        change(&mut keys, (0, root.1 + 1));
        assert_eq!(record(&mut group, &keys), BAD, "{keys:?}");
    }
    for _ in 0..2 {
        assert_eq!(record(&mut group, &valid), Reply::Done);
    }
    let mut other = valid.clone();
    other.keys[2].public = [9; 32];
    assert_eq!(record(&mut group, &other), BAD, "the keys cannot be replaced");
    assert_eq!(
        control::current_share_keys(&group.rows).expect("reads"),
        Some(valid)
    );
    rekey(&mut group, Some(root));
}
