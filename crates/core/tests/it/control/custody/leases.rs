//! Lease expiry as evidence that an unresponsive process holds no root in memory.

use eunoe_core::control::{self, Command, ErasureState, Process, Rejection, Reply, StartEpoch};
use eunoe_evidence::Grade;
use eunoe_types::{BootId, NodeId, TimeMs, limits};

use super::holders::{attest_all_but, is_destroyed};
use crate::control::group::{BOOT, Group, TENANT, among, erasure_id, kid, process, request};

#[test]
fn one_unresponsive_node_of_three_stops_blocking_when_its_lease_expires() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(
        group.start_rekey_for(1..=3, vec![kid(0)], Vec::new()),
        Reply::Done
    );
    group.switch();
    attest_all_but(&mut group, 1..=3, 3);
    assert_eq!(group.expire_lease(3), Reply::Done);
    let state = group.erasure(erasure_id(0)).state;
    assert_eq!(
        state,
        ErasureState::Destroyed {
            epoch: 0,
            rekeyed: TimeMs(5),
            time: TimeMs(7),
            full: None,
            grade: Grade::Threshold,
        }
    );
    // The node becomes reachable again.
    assert_eq!(group.attest(3, 1), Reply::Done);
    let full = Some(TimeMs(6));
    let time = TimeMs(7);
    let rekeyed = TimeMs(5);
    assert_eq!(
        group.erasure(erasure_id(0)).state,
        ErasureState::Destroyed {
            epoch: 0,
            rekeyed,
            time,
            full,
            grade: Grade::Full,
        }
    );
}

#[test]
fn lease_expiry_does_not_cover_shares_in_vaults() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(group.start_rekey(vec![kid(0)], Vec::new()), Reply::Done);
    group.switch();
    for node in 1..=3 {
        assert_eq!(group.expire_lease(node), Reply::Done);
    }
    assert!(!is_destroyed(&group, 0));
    assert_eq!(group.missing(erasure_id(0)), [1, 2, 3].map(NodeId));
}

#[test]
fn lease_expiry_covers_only_the_last_granted_process_and_its_roots() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    let later = BootId([0xb1; 16]);
    assert_eq!(group.grant_to(3, later), Reply::Done);
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(
        group.start_rekey_for(1..=2, vec![kid(0)], Vec::new()),
        Reply::Done
    );
    group.switch();
    attest_all_but(&mut group, 1..=2, 0);
    let unknown = Reply::Rejected(Rejection::NoSuchNode);
    assert_eq!(
        group.expire_lease_of(3, BOOT, 1),
        unknown,
        "the node restarted and was granted the root again"
    );
    assert_eq!(group.expire_lease_of(9, later, 1), unknown);
    assert_eq!(
        group.expire_lease_of(3, later, 2),
        Reply::Rejected(Rejection::WrongEpoch),
        "the epoch is in the future"
    );
    assert_eq!(
        group.expire_lease_of(3, later, 0),
        Reply::Done,
        "an expiry attested before the switch has no effect"
    );
    assert!(!is_destroyed(&group, 0));
    assert_eq!(group.expire_lease_of(3, later, 1), Reply::Done);
    assert!(is_destroyed(&group, 0));

    // A root that is granted to the node after the expiry counts again.
    assert_eq!(group.grant_to(3, later), Reply::Done);
    let (_, held) = control::holders(&group.rows).expect("reads")[2];
    assert_eq!((held.memory, held.memory_by_lease, held.in_memory()), (0, 1, 1));
    group.create(kid(1), Some(TENANT), Vec::new());
    group.propose(&request(erasure_id(1), kid(1), 1, false));
    assert_eq!(
        group.start_rekey_for(1..=2, vec![kid(1)], Vec::new()),
        Reply::Done
    );
    group.switch();
    attest_all_but(&mut group, 1..=2, 0);
    assert_eq!(
        group.expire_lease_of(3, later, 1),
        Reply::Done,
        "this is the expiry of the previous lease"
    );
    assert!(!is_destroyed(&group, 1));
    assert_eq!(group.missing(erasure_id(1)), [NodeId(3)]);
    assert_eq!(group.expire_lease_of(3, later, 2), Reply::Done);
    assert!(is_destroyed(&group, 1));
}

#[test]
fn expiry_waits_for_the_lease_duration_of_the_process_itself() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    let long_lease = Process {
        lease_ms: 60_000,
        ..process(NodeId(3), BOOT)
    };
    let grant = |process, epoch| Command::GrantRoot { process, epoch };
    assert_eq!(group.propose(&grant(long_lease, 0)), Reply::Done);
    assert_eq!(
        group.grant(3),
        Reply::Done,
        "a later grant with a shorter lease does not shorten the wait"
    );
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(
        group.start_rekey_for(1..=2, vec![kid(0)], Vec::new()),
        Reply::Done
    );
    group.switch();
    attest_all_but(&mut group, 1..=3, 3);
    let before = group.rows.clone();
    // These waits are too short for this process, even those that would cover the waiting node's own lease.
    for waited_ms in [0, 32_300, 62_599] {
        assert_eq!(
            group.expire_lease_after(3, BOOT, 1, waited_ms),
            Reply::Rejected(Rejection::LeaseNotExpired)
        );
    }
    assert_eq!(group.rows, before);
    assert!(!is_destroyed(&group, 0));
    assert_eq!(group.expire_lease_after(3, BOOT, 1, 62_600), Reply::Done);
    assert!(is_destroyed(&group, 0));
}

#[test]
fn root_is_not_granted_with_a_zero_or_overlong_lease() {
    let mut group = Group::with_subjects(0);
    let before = group.rows.clone();
    let longest_ms = u64::from(limits::LEASE_S_MAX) * 1_000;
    let leased = |lease_ms| Process {
        lease_ms,
        ..process(NodeId(2), BOOT)
    };
    let propose_both = |group: &mut Group, process| {
        let granted = group.propose(&Command::GrantRoot { process, epoch: 0 });
        let started = group.propose(&Command::StartEpoch(StartEpoch {
            epoch: 1,
            attempt: 1,
            keys: Vec::new(),
            pages: Vec::new(),
            recipients: vec![process],
            sharing: among([2]),
        }));
        [granted, started]
    };
    for lease_ms in [0, longest_ms + 1, u64::MAX] {
        let refused = Reply::Rejected(Rejection::BadLease);
        assert_eq!(
            propose_both(&mut group, leased(lease_ms)),
            [refused.clone(), refused]
        );
        assert_eq!(group.rows, before);
    }
    assert_eq!(
        propose_both(&mut group, leased(longest_ms)),
        [Reply::Done, Reply::Done]
    );
}
