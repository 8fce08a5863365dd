//! A monitor raises no alarm for a consistent log and reports each contradiction.

mod leaks;

use std::assert_matches;

use eunoe_evidence::{
    AttestationError, Checkpoint, LeakScanner, LeakedKind, Monitor, MonitorError, Problem, parse_secret,
};

use crate::log_fixture::{
    KEY, LogFixture, NEW_ROOT, OLD_ROOT, ORIGIN, aborted, attest_key, attested, attested_by, base64, clean,
    commit, created, decommissioned, destroyed, erased, expired, expired_after, expired_by, granted,
    holders_absent, key_commit, node_keys, node_keys_by, purged, restored, rolled_back, root_commit,
    switched, with_unattested,
};

pub(crate) fn run_monitor(fixture: &LogFixture) -> (Monitor, Vec<Problem>) {
    let mut monitor = Monitor::new(ORIGIN).unwrap();
    let mut problems = Vec::new();
    for (index, leaf) in (0..).zip(fixture.leaves()) {
        let alarms = monitor.feed(index, &leaf).unwrap();
        problems.extend(alarms.into_iter().map(|alarm| {
            assert_eq!(alarm.index, index);
            assert!(alarm.to_string().starts_with(&format!("entry {index}: ")));
            alarm.problem
        }));
    }
    (monitor, problems)
}

fn problems(fixture: &LogFixture) -> Vec<Problem> {
    run_monitor(fixture).1
}

#[test]
fn honest_log_raises_no_alarm() {
    for (fixture, full) in [(LogFixture::at_threshold(), 0), (LogFixture::in_full(), 1)] {
        let (monitor, problems) = run_monitor(&fixture);
        assert_eq!(problems, []);
        let summary = monitor.summary();
        assert_eq!((summary.keys, summary.erased, summary.unknown), (0, 1, 0));
        assert_eq!(
            (summary.epoch, summary.destroyed_before, summary.full_before),
            (Some(1), 1, full)
        );
        monitor.reach(&fixture.checkpoint()).unwrap();
    }
    let new_type = LogFixture::in_full().and(r#"{"t":"eunoe/tide@v1"}"#.to_owned());
    let (monitor, problems) = run_monitor(&new_type);
    assert_eq!((problems, monitor.summary().unknown), (Vec::new(), 1));
}

/// Node 3 is granted no root key of epoch 1, but is one of its holders.
#[test]
fn absent_holder_raises_no_alarm_and_still_counts_as_a_holder() {
    let mut fixture = LogFixture::at_threshold()
        .without("new3")
        .before("attest1", holders_absent(1, "[3]"));
    for node in [1, 2, 4] {
        fixture.add("granted", granted(2, node));
    }
    fixture.add("second", switched(2, "[1,2,3]", &[1, 2, 4]));
    fixture.add("absent", holders_absent(2, "[3]"));
    fixture.add("attest", attested(1, 2));
    for node in [2, 3, 4] {
        fixture.add("lease", expired(node, 2));
    }
    // Nodes 2 and 3 could still reconstruct the root key of epoch 1.
    let early = fixture.clone().and(destroyed(2, 0));
    assert_eq!(problems(&early), [Problem::EarlyDestroyed { said: 2, shown: 1 }]);
    let (monitor, quiet) = run_monitor(&fixture.and(attested(2, 2)).and(destroyed(2, 0)));
    assert_eq!(quiet, []);
    let summary = monitor.summary();
    assert_eq!((summary.destroyed_before, summary.unknown), (2, 0));
}

#[test]
fn keys_are_created_and_erased_once() {
    let c = commit();
    let fixture = LogFixture::in_full;
    assert_eq!(problems(&fixture().and(created(&c, 1))), [Problem::Returned(c)]);
    assert_eq!(
        problems(&fixture().before("fenced", created(&c, 0))),
        [Problem::CreatedTwice(c)]
    );
    let miscounted = Problem::WrongCount { said: 1, shown: 2 };
    assert_eq!(
        problems(&fixture().before("switch", erased(&c, 0))),
        [Problem::ErasedTwice(c), miscounted.clone()]
    );
    let other = [1; 32];
    assert_eq!(
        problems(&fixture().before("switch", erased(&other, 0))),
        [Problem::NeverCreated(other), miscounted]
    );
    let fenced = fixture().0[14].1.clone();
    assert_eq!(problems(&fixture().and(fenced)), [Problem::Returned(c)]);
    let unrequested = fixture().put("fenced", created(&other, 0));
    assert_eq!(problems(&unrequested), [Problem::NotAskedFor(c)]);
    let cancelled = fixture().0[14].1.replace("erase-fenced", "erase-cancelled");
    let cancelled = cancelled.replace(r#""reason":2,"#, "");
    let nonce = cancelled.find(r#""nonce""#).unwrap()..cancelled.find(r#""request""#).unwrap();
    let cancelled = [&cancelled[..nonce.start], &cancelled[nonce.end..]].concat();
    assert_eq!(
        problems(&fixture().before("erased", cancelled)),
        [Problem::NotAskedFor(c)]
    );
    let swapped = erased(&c, 0).replace(&key_commit(&c), &base64(&[5; 32]));
    assert_eq!(
        problems(&fixture().put("erased", swapped)),
        [Problem::OtherKey(c)]
    );
}

#[test]
fn key_reuse_under_another_commitment_is_detected() {
    let other = [3; 32];
    let again = |epoch| created(&other, epoch).replace(&key_commit(&other), &key_commit(&commit()));
    // While the key is live, and after its erasure.
    for fixture in [
        LogFixture::in_full().before("fenced", again(0)),
        LogFixture::in_full().and(again(1)),
    ] {
        assert_eq!(problems(&fixture), [Problem::SameKey(other)]);
    }
}

/// Holders would destroy their shares for the earlier epoch and keep the same shares for the later one.
#[test]
fn root_key_reuse_is_detected() {
    let again = |epoch| {
        let switch = switched(epoch, "[1,2,3]", &[1, 2, 3, 4]);
        switch.replace(&root_commit(epoch), &root_commit(0))
    };
    for (epoch, fixture) in [
        (1, LogFixture::in_full().put("switch", again(1))),
        (2, LogFixture::in_full().and(again(2))),
    ] {
        assert_eq!(problems(&fixture), [Problem::SameRoot { epoch }]);
    }
}

#[test]
fn destruction_is_not_stated_early() {
    let early = |shown| Problem::EarlyDestroyed { said: 1, shown };
    // One holder of three, no holder at all, and a process whose memory is unaccounted for.
    let fixture = LogFixture::at_threshold;
    assert_eq!(problems(&fixture().put("attest2", expired(2, 1))), [early(0)]);
    let alone = fixture()
        .put("attest1", expired(1, 1))
        .put("attest2", expired(2, 1));
    assert_eq!(problems(&alone), [early(0)]);
    assert_eq!(problems(&fixture().without("lease4")), [early(0)]);
    assert_eq!(
        problems(&fixture().before("attest2", destroyed(1, 0))),
        [early(0)]
    );
    // The summary claims that all nodes attested, but one did not.
    let full = fixture().put("summary", destroyed(1, 1));
    assert_eq!(problems(&full), [Problem::EarlyFull { said: 1, shown: 0 }]);
    // The current epoch.
    let ahead = LogFixture::in_full().and(destroyed(2, 1));
    assert_eq!(problems(&ahead), [Problem::EarlyDestroyed { said: 2, shown: 1 }]);
}

/// Node 3 does not attest for epoch 0. Epoch 1 has different holders, which all destroy their shares. Two
/// holders of epoch 0's root key have then not attested, and can reconstruct it.
#[test]
fn replaced_holders_of_an_older_root_are_not_forgotten() {
    let mut fixture = LogFixture::until_switch().put("switch", switched(1, "[1,4]", &[1, 2, 3, 4]));
    for node in 1..=4 {
        fixture.add("granted", granted(2, node));
    }
    fixture.add("second", switched(2, "[1,4]", &[1, 2, 3, 4]));
    for node in [1, 4] {
        fixture.add("attest", attested(node, 2));
    }
    for node in [2, 3] {
        fixture.add("lease", expired(node, 2));
    }
    // Both holders of epoch 1's root key have destroyed their shares, but two of the three holders of epoch
    // 0's have not.
    let (monitor, quiet) = run_monitor(&fixture);
    assert_eq!((quiet, monitor.summary().destroyed_before), (Vec::new(), 0));
    let stated = fixture.clone().and(destroyed(2, 0));
    assert_eq!(problems(&stated), [Problem::EarlyDestroyed { said: 2, shown: 0 }]);
    let gone = fixture.and(decommissioned(2));
    let disclosed = gone.clone().and(with_unattested(&destroyed(2, 0), 3, 3));
    assert_eq!(problems(&disclosed), []);
    assert_eq!(
        [monitor, run_monitor(&disclosed).0].map(|it| it.summary().unattested_nodes),
        [0, 1]
    );
    // The summary hides that it relies on evidence, or that a node did not attest.
    let hidden = |stated_value| {
        [Problem::HiddenEvidence {
            said: stated_value,
            shown: 3,
        }]
    };
    assert_eq!(problems(&gone.clone().and(destroyed(2, 0))), hidden(0));
    assert_eq!(
        problems(&gone.and(with_unattested(&destroyed(2, 0), 3, 2))),
        hidden(2)
    );
}

#[test]
fn rules_version_must_increase() {
    let raised = |version: u64| format!(r#"{{"t":"eunoe/version-raised@v1","version":{version}}}"#);
    let fixture = LogFixture::in_full().and(raised(3));
    assert_eq!(problems(&fixture), []);
    for stated_value in [3, 1] {
        let replaced = Problem::NotRaised {
            said: stated_value,
            version: 3,
        };
        assert_eq!(problems(&fixture.clone().and(raised(stated_value))), [replaced]);
    }
}

#[test]
fn root_key_of_an_aborted_attempt_must_be_destroyed_too() {
    // The attempt had different holders, and two nodes do not attest.
    let attempt = aborted(1, "[2,3]", &[1, 2, 3, 4]);
    let fixture = LogFixture::at_threshold().before("new1", attempt);
    let (monitor, problems) = run_monitor(&fixture.clone().without("summary"));
    assert_eq!(problems, []);
    // Both of the two shares are needed, and node 2 destroyed its share.
    assert_eq!(monitor.summary().destroyed_before, 1);
    let unattested = fixture
        .put("attest2", expired(2, 1))
        .put("attest1", attested(1, 1));
    assert_eq!(run_monitor(&unattested).0.summary().destroyed_before, 0);
}

#[test]
fn premature_purge_claim_is_detected() {
    let fixture = LogFixture::until_purged;
    assert_eq!(problems(&fixture()), []);
    let early = |node| Problem::EarlyPurged { node, keys: 1 };
    assert_eq!(problems(&fixture().without("clean2")), [early(2)]);
    assert_eq!(problems(&fixture().put("clean2", clean(2, 0))), [early(2)]);
    // An admitted node is omitted.
    assert_eq!(
        problems(&fixture().put("purged", purged(1, "[1,2,3]"))),
        [early(4)]
    );
}

#[test]
fn attestations_must_be_signed_and_not_premature() {
    let forged = attested_by(&attest_key(1), 2, Some(1), "file");
    let fixture = LogFixture::in_full().put("summary", destroyed(0, 0));
    let error = AttestationError::Signature;
    assert_eq!(
        problems(&fixture.clone().put("attest2", forged)),
        [Problem::Forged { node: 2, error }]
    );
    assert_eq!(
        problems(&fixture.clone().without("keys2")),
        [Problem::AttestedWithoutKey { node: 2 }]
    );
    assert_eq!(
        problems(&fixture.clone().and(attested(2, 2))),
        [Problem::AttestedAhead { node: 2 }]
    );
    // A forged attestation has no effect.
    let stated = LogFixture::at_threshold().put("attest2", attested_by(&attest_key(1), 2, Some(1), "file"));
    let stated = stated.before("summary", expired(2, 1));
    assert!(problems(&stated).contains(&Problem::EarlyDestroyed { said: 1, shown: 0 }));
    assert_eq!(
        problems(&fixture.clone().and(expired(9, 1))),
        [Problem::NoSuchLease { node: 9 }]
    );
    // No wait at all, and a wait just shorter than the lease can last.
    for waited_ms in [0, 32_299] {
        assert_eq!(
            problems(&fixture.clone().and(expired_after(4, 1, waited_ms))),
            [Problem::NoSuchLease { node: 4 }]
        );
    }
    // The process reported a longer lease earlier, which it may still hold.
    let long_lease = granted(1, 4).replace("30000", "60000");
    let shortened = fixture.clone().and(long_lease).and(granted(1, 4));
    assert_eq!(
        problems(&shortened.clone().and(expired(4, 1))),
        [Problem::NoSuchLease { node: 4 }]
    );
    assert_eq!(problems(&shortened.and(expired_after(4, 1, 62_600))), []);
    // Another node signs the claim that node 1 waited.
    let forged = expired_by(&attest_key(2), 4, 1, 32_300);
    assert_eq!(
        problems(&fixture.and(forged)),
        [Problem::Forged { node: 1, error }]
    );
}

#[test]
fn node_key_cannot_change() {
    let fixture = LogFixture::in_full;
    let again = fixture().and(node_keys(2, &attest_key(2)));
    assert_eq!(problems(&again), []);
    let error = AttestationError::OtherKey;
    let replaced = fixture().and(node_keys(2, &attest_key(3)));
    assert_eq!(problems(&replaced), [Problem::Forged { node: 2, error }]);
    // An attestation signed with that key does not count as the node's.
    let impersonated = LogFixture::until_switch()
        .and(node_keys(2, &attest_key(3)))
        .and(attested_by(&attest_key(3), 2, Some(1), "file"));
    assert_eq!(problems(&impersonated).len(), 2);
    // A key cannot be registered without its secret.
    let error = AttestationError::Signature;
    let foreign = fixture().and(node_keys_by(&attest_key(1), 9, &attest_key(9)));
    assert_eq!(problems(&foreign), [Problem::Forged { node: 9, error }]);
}

#[test]
fn root_keys_are_granted_only_to_eligible_nodes() {
    let fixture = LogFixture::in_full;
    assert_eq!(
        problems(&fixture().and(granted(1, 9))),
        [Problem::NotAdmitted { node: 9 }]
    );
    let removed = fixture()
        .and(r#"{"node":4,"t":"eunoe/node-removed@v1"}"#.to_owned())
        .and(granted(1, 4));
    assert_eq!(problems(&removed), [Problem::NotAdmitted { node: 4 }]);
    let retired = fixture()
        .and(attested_by(&attest_key(4), 4, None, "file"))
        .and(granted(1, 4));
    assert_eq!(problems(&retired), [Problem::Retired { node: 4 }]);
    let holder = fixture().put("switch", switched(1, "[1,2,9]", &[1, 2, 3, 4]));
    assert!(problems(&holder).contains(&Problem::NotAdmitted { node: 9 }));
    let unnamed = fixture().put("switch", switched(1, "[1,2,3]", &[1, 2, 3]));
    assert_eq!(problems(&unnamed), [Problem::Unnamed { node: 4, epoch: 0 }]);
}

#[test]
fn epochs_follow_each_other() {
    let fixture = LogFixture::in_full;
    let skipped = fixture().and(switched(3, "[1,2,3]", &[1, 2, 3, 4]));
    assert!(problems(&skipped).contains(&Problem::WrongEpoch { said: 3, wanted: 2 }));
    assert_eq!(
        problems(&fixture().and(granted(3, 1))),
        [Problem::WrongEpoch { said: 3, wanted: 1 }]
    );
    assert_eq!(
        problems(&fixture().and(created(&[3; 32], 0))),
        [Problem::WrongEpoch { said: 0, wanted: 1 }]
    );
    let genesis = fixture().0[0].1.clone();
    assert_eq!(problems(&fixture().and(genesis)), [Problem::SecondGenesis]);
    assert_eq!(problems(&fixture().without("genesis"))[0], Problem::NoGenesis);
    assert_eq!(
        problems(&fixture().and(rolled_back(1, 0))),
        [Problem::VaultRolledBack { node: 1, epoch: 0 }]
    );
    let malformed = destroyed(1, 1).replace("}", ",\"u\":1}");
    assert_matches!(problems(&fixture().and(malformed))[..], [Problem::Malformed(_)]);
}

/// Monitors a fixture as the log `origin`, with checkpoints that were seen earlier.
fn run_monitor_after(origin: &str, seen: &[&Checkpoint], fixture: &LogFixture) -> (Monitor, Vec<Problem>) {
    let mut monitor = Monitor::new(origin).unwrap();
    seen.iter().for_each(|seen| monitor.remember(seen).unwrap());
    let mut problems = Vec::new();
    for (index, leaf) in (0..).zip(fixture.leaves()) {
        problems.extend(
            monitor
                .feed(index, &leaf)
                .unwrap()
                .into_iter()
                .map(|alarm| alarm.problem),
        );
    }
    (monitor, problems)
}

fn for_another_reason() -> String {
    LogFixture::in_full().0[14]
        .1
        .replace(r#""reason":2"#, r#""reason":3"#)
}

#[test]
fn a_fork_is_noticed() {
    let seen = LogFixture::until_switch().checkpoint();
    let (monitor, quiet) = run_monitor_after(ORIGIN, &[&seen], &LogFixture::in_full());
    assert_eq!(
        (quiet, monitor.reach(&LogFixture::in_full().checkpoint())),
        (Vec::new(), Ok(()))
    );
    // One entry has changed. Monitoring continues for the rest.
    let other = LogFixture::in_full()
        .put("fenced", for_another_reason())
        .and(granted(1, 9));
    let size = seen.size();
    let (_, forked) = run_monitor_after(ORIGIN, &[&seen], &other);
    assert_eq!(
        forked,
        [Problem::Forked { size }, Problem::NotAdmitted { node: 9 }]
    );
    // Checkpoints of different entries, of fewer entries, and of a different log.
    let (mut monitor, _) = run_monitor(&LogFixture::in_full());
    let size = LogFixture::in_full().0.len() as u64;
    let forked = Checkpoint::new(ORIGIN, size, [1; 32], Vec::new()).unwrap();
    assert_eq!(monitor.reach(&forked), Err(MonitorError::OtherEntries));
    assert_eq!(monitor.reach(&seen), Err(MonitorError::OtherEntries));
    let other_log = Checkpoint::new("eunoe/other", size, [1; 32], Vec::new()).unwrap();
    assert_eq!(monitor.reach(&other_log), Err(MonitorError::Origin));
    assert_eq!(monitor.remember(&other_log), Err(MonitorError::Origin));
    assert_eq!(
        monitor.feed(0, b"{}"),
        Err(MonitorError::Next {
            wanted: size,
            given: 0
        })
    );
    // A log that is shorter than before hides entries.
    let longer = LogFixture::in_full().checkpoint();
    let (monitor, _) = run_monitor_after(ORIGIN, &[&longer], &LogFixture::until_switch());
    assert_eq!(monitor.reach(&seen), Err(MonitorError::Shorter(longer.size())));
}

/// Restored data continues in a log with a new origin, which has the previous log as its prefix.
#[test]
fn monitor_follows_the_log_into_the_next_incarnation() {
    let next = format!("{ORIGIN}/2");
    let first = LogFixture::until_switch().checkpoint();
    let last = LogFixture::in_full().checkpoint();
    let as_next = |fixture: &LogFixture| {
        let checkpoint = fixture.checkpoint();
        Checkpoint::new(&next, checkpoint.size(), *checkpoint.root(), Vec::new()).unwrap()
    };
    // The new log contains everything that was seen.
    let whole = LogFixture::in_full().and(restored(2));
    let (monitor, quiet) = run_monitor_after(&next, &[&first, &last], &whole);
    assert_eq!((quiet, monitor.reach(&as_next(&whole))), (Vec::new(), Ok(())));
    // The backup predates the last checkpoint seen, and is still checked against the first.
    let early = LogFixture::until_switch().and(restored(2));
    let (monitor, lost) = run_monitor_after(&next, &[&first, &last], &early);
    let size = first.size();
    let seen = last.size();
    assert_eq!(lost, [Problem::Lost { life: 2, size, seen }]);
    assert_eq!(monitor.reach(&as_next(&early)), Ok(()));
    let (_, forked) = run_monitor_after(&next, &[&first], &early.put("fenced", for_another_reason()));
    assert_eq!(forked, [Problem::Forked { size }]);
    // An incarnation without a restore entry, and one that is skipped.
    let (monitor, _) = run_monitor_after(&next, &[], &LogFixture::in_full());
    assert_eq!(
        monitor.reach(&as_next(&LogFixture::in_full())),
        Err(MonitorError::OtherLife { named: 2, shown: 1 })
    );
    let (_, skipped) = run_monitor_after(&next, &[], &LogFixture::in_full().and(restored(3)));
    assert_eq!(skipped, [Problem::WrongLife { said: 3, wanted: 2 }]);
    // An old-cluster node's attestation does not apply to the new epoch with the same number.
    let again = LogFixture::until_switch().and(restored(2)).and(attested(1, 1));
    let node = 1;
    let error = AttestationError::FormerLife;
    assert_eq!(
        run_monitor_after(&next, &[], &again).1,
        [Problem::Forged { node, error }]
    );
}
