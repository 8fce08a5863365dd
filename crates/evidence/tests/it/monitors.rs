//! A monitor raises no alarm for a consistent log and reports each contradiction. A leaked key disproves a
//! destruction claim.

use eunoe_evidence::{
    AttestationError, Checkpoint, Monitor, MonitorError, Problem, Surfaced, Suspicion, surfaced_bytes,
};

use crate::log_fixture::{
    KEY, NEW_ROOT, OLD_ROOT, ORIGIN, Story, aborted, attest_key, attested, attested_by, base64, clean,
    commit, created, decommissioned, destroyed, erased, expired, expired_after, expired_by, granted,
    key_commit, node_keys, node_keys_by, purged, restored, rolled_back, root_commit, switched, unsaid,
};

pub(crate) fn watched(story: &Story) -> (Monitor, Vec<Problem>) {
    let mut monitor = Monitor::new(ORIGIN).unwrap();
    let mut problems = Vec::new();
    for (index, leaf) in (0..).zip(story.leaves()) {
        let alarms = monitor.feed(index, &leaf).unwrap();
        problems.extend(alarms.into_iter().map(|alarm| {
            assert_eq!(alarm.index, index);
            assert!(alarm.to_string().starts_with(&format!("entry {index}: ")));
            alarm.problem
        }));
    }
    (monitor, problems)
}

fn problems(story: &Story) -> Vec<Problem> {
    watched(story).1
}

#[test]
fn an_honest_log_is_quiet() {
    for (story, full) in [(Story::at_threshold(), 0), (Story::in_full(), 1)] {
        let (monitor, problems) = watched(&story);
        assert_eq!(problems, []);
        let summary = monitor.summary();
        assert_eq!((summary.keys, summary.erased, summary.unknown), (0, 1, 0));
        assert_eq!(
            (summary.epoch, summary.destroyed_before, summary.full_before),
            (Some(1), 1, full)
        );
        monitor.reach(&story.checkpoint()).unwrap();
    }
    let new_type = Story::in_full().and(r#"{"t":"eunoe/tide@v1"}"#.to_owned());
    let (monitor, problems) = watched(&new_type);
    assert_eq!((problems, monitor.summary().unknown), (Vec::new(), 1));
}

#[test]
fn keys_live_once() {
    let c = commit();
    let story = Story::in_full;
    assert_eq!(problems(&story().and(created(&c, 1))), [Problem::Returned(c)]);
    assert_eq!(
        problems(&story().before("fenced", created(&c, 0))),
        [Problem::CreatedTwice(c)]
    );
    let miscounted = Problem::WrongCount { said: 1, shown: 2 };
    assert_eq!(
        problems(&story().before("switch", erased(&c, 0))),
        [Problem::ErasedTwice(c), miscounted.clone()]
    );
    let other = [1; 32];
    assert_eq!(
        problems(&story().before("switch", erased(&other, 0))),
        [Problem::NeverCreated(other), miscounted]
    );
    let fenced = story().0[14].1.clone();
    assert_eq!(problems(&story().and(fenced)), [Problem::Returned(c)]);
    let unasked = story().put("fenced", created(&other, 0));
    assert_eq!(problems(&unasked), [Problem::NotAskedFor(c)]);
    let taken_back = story().0[14].1.replace("erase-fenced", "erase-cancelled");
    let taken_back = taken_back.replace(r#""reason":2,"#, "");
    let nonce = taken_back.find(r#""nonce""#).unwrap()..taken_back.find(r#""request""#).unwrap();
    let taken_back = [&taken_back[..nonce.start], &taken_back[nonce.end..]].concat();
    assert_eq!(
        problems(&story().before("erased", taken_back)),
        [Problem::NotAskedFor(c)]
    );
    let swapped = erased(&c, 0).replace(&key_commit(&c), &base64(&[5; 32]));
    assert_eq!(problems(&story().put("erased", swapped)), [Problem::OtherKey(c)]);
}

#[test]
fn no_key_comes_back_under_another_commitment() {
    let other = [3; 32];
    let again = |epoch| created(&other, epoch).replace(&key_commit(&other), &key_commit(&commit()));
    // While the key is live, and after its erasure.
    for story in [
        Story::in_full().before("fenced", again(0)),
        Story::in_full().and(again(1)),
    ] {
        assert_eq!(problems(&story), [Problem::SameKey(other)]);
    }
}

/// Holders would destroy their shares for the earlier epoch and keep the same shares for the later one.
#[test]
fn no_root_counts_twice() {
    let again = |epoch| {
        let switch = switched(epoch, "[1,2,3]", &[1, 2, 3, 4]);
        switch.replace(&root_commit(epoch), &root_commit(0))
    };
    for (epoch, story) in [
        (1, Story::in_full().put("switch", again(1))),
        (2, Story::in_full().and(again(2))),
    ] {
        assert_eq!(problems(&story), [Problem::SameRoot { epoch }]);
    }
}

#[test]
fn destruction_is_not_stated_early() {
    let early = |shown| Problem::EarlyDestroyed { said: 1, shown };
    // One holder of three, no holder at all, and a process whose memory is unaccounted for.
    let story = Story::at_threshold;
    assert_eq!(problems(&story().put("attest2", expired(2, 1))), [early(0)]);
    let alone = story()
        .put("attest1", expired(1, 1))
        .put("attest2", expired(2, 1));
    assert_eq!(problems(&alone), [early(0)]);
    assert_eq!(problems(&story().without("lease4")), [early(0)]);
    assert_eq!(problems(&story().before("attest2", destroyed(1, 0))), [early(0)]);
    // The summary claims that all nodes attested, but one did not.
    let full = story().put("summary", destroyed(1, 1));
    assert_eq!(problems(&full), [Problem::EarlyFull { said: 1, shown: 0 }]);
    // The current epoch.
    let ahead = Story::in_full().and(destroyed(2, 1));
    assert_eq!(problems(&ahead), [Problem::EarlyDestroyed { said: 2, shown: 1 }]);
}

/// Node 3 does not attest for epoch 0. Epoch 1 has different holders, which all destroy their shares. Two
/// holders of epoch 0's root key have then not attested, and can reconstruct it.
#[test]
fn replaced_holders_of_an_older_root_are_not_forgotten() {
    let mut story = Story::until_switch().put("switch", switched(1, "[1,4]", &[1, 2, 3, 4]));
    for node in 1..=4 {
        story.add("granted", granted(2, node));
    }
    story.add("second", switched(2, "[1,4]", &[1, 2, 3, 4]));
    for node in [1, 4] {
        story.add("attest", attested(node, 2));
    }
    for node in [2, 3] {
        story.add("lease", expired(node, 2));
    }
    // Both holders of epoch 1's root key have destroyed their shares, but two of the three holders of epoch
    // 0's have not.
    let (monitor, quiet) = watched(&story);
    assert_eq!((quiet, monitor.summary().destroyed_before), (Vec::new(), 0));
    let stated = story.clone().and(destroyed(2, 0));
    assert_eq!(problems(&stated), [Problem::EarlyDestroyed { said: 2, shown: 0 }]);
    let gone = story.and(decommissioned(2));
    let told = gone.clone().and(unsaid(&destroyed(2, 0), 3, 3));
    assert_eq!(problems(&told), []);
    // The summary hides that it relies on evidence, or that a node did not attest.
    let hidden = |said| [Problem::HiddenEvidence { said, shown: 3 }];
    assert_eq!(problems(&gone.clone().and(destroyed(2, 0))), hidden(0));
    assert_eq!(problems(&gone.and(unsaid(&destroyed(2, 0), 3, 2))), hidden(2));
}

#[test]
fn rules_that_were_replaced_do_not_come_back() {
    let raised = |version: u64| format!(r#"{{"t":"eunoe/version-raised@v1","version":{version}}}"#);
    let story = Story::in_full().and(raised(3));
    assert_eq!(problems(&story), []);
    for said in [3, 1] {
        let replaced = Problem::NotRaised { said, version: 3 };
        assert_eq!(problems(&story.clone().and(raised(said))), [replaced]);
    }
}

#[test]
fn an_attempt_that_came_to_nothing_leads_to_what_was_alive() {
    // The attempt had different holders, and two nodes do not attest.
    let attempt = aborted(1, "[2,3]", &[1, 2, 3, 4]);
    let story = Story::at_threshold().before("new1", attempt);
    let (monitor, problems) = watched(&story.clone().without("summary"));
    assert_eq!(problems, []);
    // Both of the two shares are needed, and node 2 destroyed its share.
    assert_eq!(monitor.summary().destroyed_before, 1);
    let silent = story.put("attest2", expired(2, 1)).put("attest1", attested(1, 1));
    assert_eq!(watched(&silent).0.summary().destroyed_before, 0);
}

#[test]
fn files_are_not_called_purged_early() {
    let story = Story::until_purged;
    assert_eq!(problems(&story()), []);
    let early = |node| Problem::EarlyPurged { node, keys: 1 };
    assert_eq!(problems(&story().without("clean2")), [early(2)]);
    assert_eq!(problems(&story().put("clean2", clean(2, 0))), [early(2)]);
    // An admitted node is omitted.
    assert_eq!(problems(&story().put("purged", purged(1, "[1,2,3]"))), [early(4)]);
}

#[test]
fn words_are_signed_and_in_time() {
    let forged = attested_by(&attest_key(1), 2, Some(1), "file");
    let story = Story::in_full().put("summary", destroyed(0, 0));
    let error = AttestationError::Signature;
    assert_eq!(
        problems(&story.clone().put("attest2", forged)),
        [Problem::Forged { node: 2, error }]
    );
    assert_eq!(
        problems(&story.clone().without("keys2")),
        [Problem::AttestedWithoutKey { node: 2 }]
    );
    assert_eq!(
        problems(&story.clone().and(attested(2, 2))),
        [Problem::AttestedAhead { node: 2 }]
    );
    // A forged attestation has no effect.
    let stated = Story::at_threshold().put("attest2", attested_by(&attest_key(1), 2, Some(1), "file"));
    let stated = stated.before("summary", expired(2, 1));
    assert!(problems(&stated).contains(&Problem::EarlyDestroyed { said: 1, shown: 0 }));
    assert_eq!(
        problems(&story.clone().and(expired(9, 1))),
        [Problem::NoSuchLease { node: 9 }]
    );
    // No wait at all, and a wait just shorter than the lease can last.
    for waited_ms in [0, 32_299] {
        assert_eq!(
            problems(&story.clone().and(expired_after(4, 1, waited_ms))),
            [Problem::NoSuchLease { node: 4 }]
        );
    }
    // The process reported a longer lease earlier, which it may still hold.
    let patient = granted(1, 4).replace("30000", "60000");
    let shortened = story.clone().and(patient).and(granted(1, 4));
    assert_eq!(
        problems(&shortened.clone().and(expired(4, 1))),
        [Problem::NoSuchLease { node: 4 }]
    );
    assert_eq!(problems(&shortened.and(expired_after(4, 1, 62_600))), []);
    // Another node signs the claim that node 1 waited.
    let forged = expired_by(&attest_key(2), 4, 1, 32_300);
    assert_eq!(problems(&story.and(forged)), [Problem::Forged { node: 1, error }]);
}

#[test]
fn a_node_has_one_key_for_life() {
    let story = Story::in_full;
    let again = story().and(node_keys(2, &attest_key(2)));
    assert_eq!(problems(&again), []);
    let error = AttestationError::OtherKey;
    let replaced = story().and(node_keys(2, &attest_key(3)));
    assert_eq!(problems(&replaced), [Problem::Forged { node: 2, error }]);
    // An attestation signed with that key does not count as the node's.
    let spoken = Story::until_switch()
        .and(node_keys(2, &attest_key(3)))
        .and(attested_by(&attest_key(3), 2, Some(1), "file"));
    assert_eq!(problems(&spoken).len(), 2);
    // A key cannot be registered without its secret.
    let error = AttestationError::Signature;
    let foreign = story().and(node_keys_by(&attest_key(1), 9, &attest_key(9)));
    assert_eq!(problems(&foreign), [Problem::Forged { node: 9, error }]);
}

#[test]
fn roots_go_to_those_who_may_have_them() {
    let story = Story::in_full;
    assert_eq!(
        problems(&story().and(granted(1, 9))),
        [Problem::NotAdmitted { node: 9 }]
    );
    let removed = story()
        .and(r#"{"node":4,"t":"eunoe/node-removed@v1"}"#.to_owned())
        .and(granted(1, 4));
    assert_eq!(problems(&removed), [Problem::NotAdmitted { node: 4 }]);
    let retired = story()
        .and(attested_by(&attest_key(4), 4, None, "file"))
        .and(granted(1, 4));
    assert_eq!(problems(&retired), [Problem::Retired { node: 4 }]);
    let holder = story().put("switch", switched(1, "[1,2,9]", &[1, 2, 3, 4]));
    assert!(problems(&holder).contains(&Problem::NotAdmitted { node: 9 }));
    let unnamed = story().put("switch", switched(1, "[1,2,3]", &[1, 2, 3]));
    assert_eq!(problems(&unnamed), [Problem::Unnamed { node: 4, epoch: 0 }]);
}

#[test]
fn epochs_follow_each_other() {
    let story = Story::in_full;
    let skipped = story().and(switched(3, "[1,2,3]", &[1, 2, 3, 4]));
    assert!(problems(&skipped).contains(&Problem::WrongEpoch { said: 3, wanted: 2 }));
    assert_eq!(
        problems(&story().and(granted(3, 1))),
        [Problem::WrongEpoch { said: 3, wanted: 1 }]
    );
    assert_eq!(
        problems(&story().and(created(&[3; 32], 0))),
        [Problem::WrongEpoch { said: 0, wanted: 1 }]
    );
    let begun = story().0[0].1.clone();
    assert_eq!(problems(&story().and(begun)), [Problem::SecondGenesis]);
    assert_eq!(problems(&story().without("genesis"))[0], Problem::NoGenesis);
    assert_eq!(
        problems(&story().and(rolled_back(1, 0))),
        [Problem::VaultRolledBack { node: 1, epoch: 0 }]
    );
    let malformed = destroyed(1, 1).replace("}", ",\"u\":1}");
    assert!(matches!(
        problems(&story().and(malformed))[..],
        [Problem::Malformed(_)]
    ));
}

/// Monitors a fixture as the log `origin`, with checkpoints that were seen earlier.
fn watched_after(origin: &str, seen: &[&Checkpoint], story: &Story) -> (Monitor, Vec<Problem>) {
    let mut monitor = Monitor::new(origin).unwrap();
    seen.iter().for_each(|seen| monitor.remember(seen).unwrap());
    let mut problems = Vec::new();
    for (index, leaf) in (0..).zip(story.leaves()) {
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
    Story::in_full().0[14].1.replace(r#""reason":2"#, r#""reason":3"#)
}

#[test]
fn a_fork_is_noticed() {
    let seen = Story::until_switch().checkpoint();
    let (monitor, quiet) = watched_after(ORIGIN, &[&seen], &Story::in_full());
    assert_eq!(
        (quiet, monitor.reach(&Story::in_full().checkpoint())),
        (Vec::new(), Ok(()))
    );
    // One entry has changed. Monitoring continues for the rest.
    let other = Story::in_full()
        .put("fenced", for_another_reason())
        .and(granted(1, 9));
    let size = seen.size();
    let (_, forked) = watched_after(ORIGIN, &[&seen], &other);
    assert_eq!(
        forked,
        [Problem::Forked { size }, Problem::NotAdmitted { node: 9 }]
    );
    // Checkpoints of different entries, of fewer entries, and of a different log.
    let (mut monitor, _) = watched(&Story::in_full());
    let size = Story::in_full().0.len() as u64;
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
    let longer = Story::in_full().checkpoint();
    let (monitor, _) = watched_after(ORIGIN, &[&longer], &Story::until_switch());
    assert_eq!(monitor.reach(&seen), Err(MonitorError::Shorter(longer.size())));
}

/// Restored data continues in a log with a new origin, which has the previous log as its prefix.
#[test]
fn a_monitor_follows_to_the_next_life_of_the_data() {
    let next = format!("{ORIGIN}/2");
    let (first, last) = (Story::until_switch().checkpoint(), Story::in_full().checkpoint());
    let as_next = |story: &Story| {
        let checkpoint = story.checkpoint();
        Checkpoint::new(&next, checkpoint.size(), *checkpoint.root(), Vec::new()).unwrap()
    };
    // The new log contains everything that was seen.
    let whole = Story::in_full().and(restored(2));
    let (monitor, quiet) = watched_after(&next, &[&first, &last], &whole);
    assert_eq!((quiet, monitor.reach(&as_next(&whole))), (Vec::new(), Ok(())));
    // The backup predates the last checkpoint seen, and is still checked against the first.
    let early = Story::until_switch().and(restored(2));
    let (monitor, lost) = watched_after(&next, &[&first, &last], &early);
    let (size, seen) = (first.size(), last.size());
    assert_eq!(lost, [Problem::Lost { life: 2, size, seen }]);
    assert_eq!(monitor.reach(&as_next(&early)), Ok(()));
    let (_, forked) = watched_after(&next, &[&first], &early.put("fenced", for_another_reason()));
    assert_eq!(forked, [Problem::Forked { size }]);
    // An incarnation without a restore entry, and one that is skipped.
    let (monitor, _) = watched_after(&next, &[], &Story::in_full());
    assert_eq!(
        monitor.reach(&as_next(&Story::in_full())),
        Err(MonitorError::OtherLife { named: 2, shown: 1 })
    );
    let (_, skipped) = watched_after(&next, &[], &Story::in_full().and(restored(3)));
    assert_eq!(skipped, [Problem::WrongLife { said: 3, wanted: 2 }]);
    // An old-cluster node's attestation does not apply to the new epoch with the same number.
    let again = Story::until_switch().and(restored(2)).and(attested(1, 1));
    let (node, error) = (1, AttestationError::FormerLife);
    assert_eq!(
        watched_after(&next, &[], &again).1,
        [Problem::Forged { node, error }]
    );
}

fn suspect(story: &Story, bytes: &[u8; 32]) -> (bool, Option<(Surfaced, u64, String)>) {
    let mut suspicion = Suspicion::new(bytes);
    for (index, leaf) in (0..).zip(story.leaves()) {
        suspicion.look_at(index, &leaf).unwrap();
    }
    let is_known = suspicion.is_known();
    let convicted = suspicion.finish().map(|conviction| {
        assert!(conviction.destroyed_index > conviction.index);
        (
            conviction.surfaced,
            conviction.epoch,
            String::from_utf8(conviction.leaf).unwrap(),
        )
    });
    (is_known, convicted)
}

#[test]
fn p6_a_surfaced_key_or_root_convicts() {
    let story = Story::at_threshold();
    let leaf = |name| story.0.iter().find(|(other, _)| other == name).unwrap().1.clone();
    assert_eq!(
        suspect(&story, &KEY),
        (true, Some((Surfaced::Key, 0, leaf("erased"))))
    );
    assert_eq!(
        suspect(&story, &OLD_ROOT),
        (true, Some((Surfaced::Root, 0, leaf("genesis"))))
    );
}

#[test]
fn p6_what_is_in_use_or_unknown_convicts_nobody() {
    let story = Story::at_threshold();
    // The current root key, a key not yet claimed as destroyed, and bytes that no entry commits to.
    assert_eq!(suspect(&story, &NEW_ROOT), (true, None));
    assert_eq!(suspect(&Story::until_switch(), &KEY), (true, None));
    assert_eq!(suspect(&story, &[0; 32]), (false, None));
}

#[test]
fn p6_what_surfaced_is_read_in_three_spellings() {
    let key = [0xab; 32];
    for file in [
        key.to_vec(),
        "ab".repeat(32).into_bytes(),
        format!("{}\n", "AB".repeat(32)).into_bytes(),
        format!("{}\n", base64(&key)).into_bytes(),
    ] {
        assert_eq!(surfaced_bytes(&file), Some(key));
    }
    for file in [
        &b"ab"[..],
        &[0; 31],
        "ä".repeat(32).as_bytes(),
        "+a".repeat(32).as_bytes(),
    ] {
        assert_eq!(surfaced_bytes(file), None);
    }
}
