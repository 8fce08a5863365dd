//! Revoked keys and tokens.

use eunoe_core::control::{
    self, BackupSetKind, Command, Rejection, Reply, RevocationCommand, RevokedTokens, TlsKeyStatus,
};
use eunoe_types::limits::REVOCATIONS_MAX;
use eunoe_types::{NodeId, TimeMs};

use crate::control::backups::{backup, start_incarnation};
use crate::control::group::{GENESIS_TIME, Group, node};
use crate::support::run_from;

const SUBJECT: [u8; 32] = [0x53; 32];

fn group_at(version: u32) -> Group {
    let mut group = Group::bootstrapped();
    assert_eq!(group.propose(&Command::RaiseVersion(version)), Reply::Done);
    group
}

fn key(spki_sha256: [u8; 32], after: u64) -> Command<'static> {
    Command::Revocation(RevocationCommand::Key {
        spki_sha256,
        after,
        time: GENESIS_TIME,
    })
}

fn tokens(subject: [u8; 32], issued_before: u64, end: u64) -> Command<'static> {
    let revoked = RevokedTokens {
        issued_before: TimeMs(issued_before),
        end: TimeMs(end),
        time: GENESIS_TIME,
    };
    Command::Revocation(RevocationCommand::Tokens(subject, revoked))
}

fn expire(time: u64) -> Command<'static> {
    Command::Revocation(RevocationCommand::Expire(TimeMs(time)))
}

fn assert_no_effect(group: &mut Group, command: &Command<'_>, reply: Reply) {
    let before = group.rows.clone();
    assert_eq!(group.propose(command), reply);
    assert_eq!(group.rows, before);
}

#[test]
fn nothing_is_revoked_before_version_8() {
    let mut group = group_at(7);
    for command in [key([9; 32], 0), tokens(SUBJECT, 1, 2), expire(3)] {
        assert_no_effect(&mut group, &command, Reply::Rejected(Rejection::WrongVersion));
    }
}

#[test]
fn a_repeated_revocation_is_harmless_and_a_concurrent_one_is_rejected() {
    let mut group = group_at(8);
    assert_eq!(group.propose(&key([1; 32], 0)), Reply::Done);
    assert_no_effect(&mut group, &key([1; 32], 0), Reply::Done);
    assert_no_effect(
        &mut group,
        &key([2; 32], 0),
        Reply::Rejected(Rejection::RevocationRaced),
    );
    assert_eq!(group.propose(&key([2; 32], 1)), Reply::Done);
    assert_eq!(control::revoked_keys(&group.rows).unwrap().len(), 2);
}

#[test]
fn a_revoked_key_never_becomes_a_nodes_key() {
    let mut group = group_at(8);
    let time = GENESIS_TIME;
    let node = node(9);
    let status =
        |group: &Group, key: u8| control::tls_key_status(&group.rows, NodeId(2), &[key; 32]).unwrap();
    assert_eq!(status(&group, 9), TlsKeyStatus::New);
    assert_eq!(group.propose(&key(node.spki_sha256, 0)), Reply::Done);
    assert_eq!(group.propose(&key([2; 32], 1)), Reply::Done);
    assert_eq!([status(&group, 9), status(&group, 2)], [TlsKeyStatus::Used; 2]);
    assert_eq!(status(&group, 10), TlsKeyStatus::New);
    for command in [
        Command::AdmitNode {
            time,
            node: node.clone(),
        },
        Command::AdmitRecovery { time, node },
        start_incarnation(9, false),
    ] {
        assert_no_effect(&mut group, &command, Reply::Rejected(Rejection::KeyRevoked));
    }
}

#[test]
fn a_revocation_of_tokens_only_grows_until_it_ends() {
    let mut group = group_at(8);
    assert_eq!(group.propose(&tokens(SUBJECT, 10, 100)), Reply::Done);
    assert_no_effect(&mut group, &tokens(SUBJECT, 9, 100), Reply::Done);
    assert_eq!(group.propose(&tokens(SUBJECT, 20, 50)), Reply::Done);
    let row = control::revoked_subject(&group.rows, &SUBJECT).unwrap().unwrap();
    assert_eq!((row.issued_before, row.end), (TimeMs(20), TimeMs(100)));
    let covered = [None, Some(19), Some(20)].map(|issued| row.covers(issued.map(TimeMs)));
    assert_eq!(covered, [true, true, false]);

    assert_no_effect(&mut group, &expire(99), Reply::Done);
    assert_eq!(group.propose(&expire(100)), Reply::Done);
    assert!(control::revoked_subjects(&group.rows).unwrap().is_empty());
    let counts = control::revocation_counts(&group.rows).unwrap();
    assert_eq!((counts.changes, counts.subjects), (3, 0));
}

#[test]
fn each_kind_has_its_own_limit() {
    let mut group = group_at(8);
    let hash = |number: u64| {
        let mut hash = [0xee; 32];
        hash[..8].copy_from_slice(&number.to_be_bytes());
        hash
    };
    let both = |number: u64| [key(hash(number), number), tokens(hash(number), 1, 2)];
    let all = Vec::from_iter(
        (0..REVOCATIONS_MAX)
            .flat_map(both)
            .map(|command| command.encode()),
    );
    run_from(&control::ControlMachine, &mut group.rows, &all, all.len(), 100);
    let counts = control::revocation_counts(&group.rows).unwrap();
    assert_eq!([counts.keys, counts.subjects], [REVOCATIONS_MAX; 2]);
    for command in both(REVOCATIONS_MAX) {
        assert_no_effect(
            &mut group,
            &command,
            Reply::Rejected(Rejection::TooManyRevocations),
        );
    }
    assert_eq!(group.propose(&tokens(hash(0), 2, 3)), Reply::Done);
}

#[test]
fn a_revocation_needs_a_new_epoch_and_its_export() {
    let mut group = group_at(8);
    let needs = |group: &Group| {
        let epoch = control::has_unsaved_revocation(&group.rows).unwrap();
        (epoch, control::revocation_awaits_export(&group.rows).unwrap())
    };
    let export = |epoch: u64| Command::RecordBackup(backup(BackupSetKind::Keys, epoch, epoch + 1));
    assert_eq!(group.propose(&export(0)), Reply::Done);
    assert_eq!(needs(&group), (false, false));
    assert_eq!(group.propose(&key([9; 32], 0)), Reply::Done);
    assert_eq!(needs(&group), (true, true));
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    group.switch();
    assert_eq!(needs(&group), (false, true));
    assert_eq!(group.propose(&export(1)), Reply::Done);
    assert_eq!(needs(&group), (false, false));
}
