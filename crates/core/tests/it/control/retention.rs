//! Retention rules, which node clocks count, and what expires under the rules.

use eunoe_core::control::{
    self, Command, Expire, KeyOutcome, KeyState, KeyToExpire, NewKey, PutRetention, REASON_RETENTION,
    Rejection, Reply,
};
use eunoe_types::{
    Bucket, Day, ErasureId, KeyKind, Kid, NodeId, RetentionClass, RetentionPeriods, TimeMs, limits,
};

use super::custody::holders::events;
use super::group::{Group, TENANT};

const DAY_MS: u64 = 86_400_000;
const CLASS: RetentionClass = RetentionClass(0);

fn day(number: u64) -> TimeMs {
    TimeMs(number * DAY_MS)
}

fn group() -> Group {
    let mut group = Group::bootstrapped();
    assert_eq!(group.create(TENANT, None, Vec::new()), KeyOutcome::Created);
    group
}

fn put(
    name: &'static str,
    message_days: u32,
    closed_days: Option<u32>,
    time: TimeMs,
) -> PutRetention<'static> {
    PutRetention {
        tenant: TENANT,
        name,
        periods: RetentionPeriods {
            message_days,
            closed_days,
        },
        after: None,
        clocks: (1..=3).map(|node| (NodeId(node), time)).collect(),
    }
}

fn create_bucket(group: &mut Group, kid: u8, class: RetentionClass, day: u32) -> KeyOutcome {
    let key = NewKey {
        kind: KeyKind::Bucket.tag(),
        bucket: Some(Bucket { class, day: Day(day) }),
        ..group.new_key(Kid([kid; 16]), Some(TENANT))
    };
    group.create_key(key)
}

/// Creates the keys of one person and one conversation.
fn create_person_and_chat(group: &mut Group) -> (Kid, Kid) {
    let person = Kid([0x51; 16]);
    let chat = Kid([0x52; 16]);
    group.create(person, Some(TENANT), Vec::new());
    let key = NewKey {
        kind: KeyKind::Conv.tag(),
        ..group.new_key(chat, Some(person))
    };
    group.create_key(key);
    (person, chat)
}

/// Builds an `Expire` command from the clock readings of nodes 1 to 3 and the keys to expire.
fn expire(clocks: &[TimeMs], kids: &[u8]) -> Command<'static> {
    let clocks = (1..).map(NodeId).zip(clocks.iter().copied()).collect();
    let expired = |kid: &u8| KeyToExpire {
        id: ErasureId([*kid; 16]),
        target: Kid([*kid; 16]),
        closed: None,
    };
    Command::Expire(Expire {
        clocks,
        keys: kids.iter().map(expired).collect(),
    })
}

fn is_fenced(group: &Group, kid: u8) -> bool {
    let row = control::key_state(&group.rows, &Kid([kid; 16])).expect("decodes");
    matches!(row.expect("the key exists").state, KeyState::Fenced { .. })
}

#[test]
fn day_expires_when_a_majority_of_clocks_pass_its_period() {
    let mut group = group();
    group.propose(&Command::PutRetention(put("default", 30, None, day(0))));
    assert_eq!(create_bucket(&mut group, 0xb1, CLASS, 100), KeyOutcome::Created);
    // The day itself plus 30 days.
    let early = TimeMs(day(131).0 - 1);
    let late = day(131);
    // One clock is years ahead or behind, or a node does not respond.
    for clocks in [[early, early, day(9_999)], [early, TimeMs(0), late], [early; 3]] {
        assert_eq!(group.propose(&expire(&clocks, &[0xb1])), Reply::Done);
        assert!(!is_fenced(&group, 0xb1));
    }
    let single_clock = group.propose(&expire(&[day(9_999)], &[0xb1]));
    assert_eq!(single_clock, Reply::Rejected(Rejection::TooFewClocks));
    assert_eq!(
        group.propose(&expire(&[late, TimeMs(0), late], &[0xb1])),
        Reply::Done
    );
    assert!(is_fenced(&group, 0xb1));
    let row = group.erasure(ErasureId([0xb1; 16]));
    assert_eq!(
        (row.reason, row.kind, row.keys),
        (REASON_RETENTION, KeyKind::Bucket.tag(), 1)
    );
    // Repeating the command changes nothing.
    let before = group.rows.clone();
    group.propose(&expire(&[late, TimeMs(0), late], &[0xb1]));
    assert_eq!(group.rows, before);
}

/// The leaves contain neither the tenant's name nor its name for the class.
#[test]
fn log_records_which_rule_expired_a_day() {
    let mut group = group();
    assert_eq!(create_bucket(&mut group, 0xb1, CLASS, 100), KeyOutcome::Created);
    group.propose(&Command::PutRetention(put("sales", 3, None, day(0))));
    let first = events(&group).len();
    group.propose(&Command::PutRetention(put("default", 30, Some(7), day(0))));
    let leaves = events(&group);
    assert_eq!(leaves.len(), first + 1);
    assert!(
        leaves[first].ends_with(
            r#""class":0,"closed_days":7,"message_days":30,"t":"eunoe/retention@v1","version":1}"#
        ),
        "{}",
        leaves[first]
    );
    // Setting the same rule again appends no leaf.
    group.propose(&Command::PutRetention(put("default", 30, Some(7), day(1))));
    assert_eq!(events(&group).len(), first + 1);
    group.propose(&expire(&[day(9_999); 3], &[0xb1]));
    let expired = events(&group).pop().expect("a leaf exists");
    let by_rule = format!(r#""rule":{first},"t":"eunoe/erase-fenced@v1"}}"#);
    assert!(expired.ends_with(&by_rule), "{expired}");
    assert!(events(&group).iter().all(|leaf| !leaf.contains("sales")));
}

#[test]
fn only_admitted_nodes_clocks_count_and_each_once() {
    let mut group = group();
    create_bucket(&mut group, 0xb1, CLASS, 1);
    let far = day(9_999);
    for clocks in [
        vec![(NodeId(1), far), (NodeId(1), far), (NodeId(1), far)],
        vec![(NodeId(7), far), (NodeId(8), far), (NodeId(1), far)],
    ] {
        let keys = Vec::new();
        let reply = group.propose(&Command::Expire(Expire { clocks, keys }));
        assert_eq!(reply, Reply::Rejected(Rejection::TooFewClocks));
    }
}

#[test]
fn without_a_rule_messages_are_kept_for_a_year() {
    let mut group = group();
    create_bucket(&mut group, 0xb1, CLASS, 100);
    let end = day(101 + u64::from(limits::RETENTION_DAYS_DEFAULT));
    group.propose(&expire(&[TimeMs(end.0 - 1); 3], &[0xb1]));
    assert!(!is_fenced(&group, 0xb1));
    group.propose(&expire(&[end; 3], &[0xb1]));
    assert!(is_fenced(&group, 0xb1));
}

#[test]
fn shorter_rule_applies_after_a_day_and_longer_rule_immediately() {
    let mut group = group();
    create_bucket(&mut group, 0xb1, CLASS, 100);
    create_bucket(&mut group, 0xb2, CLASS, 101);
    let put_at = day(200);
    // The rule is shortened twice within a day: the longest of all the periods applies.
    for (days, time) in [(10, put_at), (5, TimeMs(put_at.0 + 1))] {
        group.propose(&Command::PutRetention(put("default", days, None, time)));
    }
    group.propose(&expire(&[TimeMs(put_at.after_days(1).0 - 1); 3], &[0xb1, 0xb2]));
    assert!(!is_fenced(&group, 0xb1));
    group.propose(&expire(&[put_at.after_days(1); 3], &[0xb1]));
    assert!(!is_fenced(&group, 0xb1));
    group.propose(&expire(&[TimeMs(put_at.after_days(1).0 + 1); 3], &[0xb1]));
    assert!(is_fenced(&group, 0xb1));
    group.propose(&Command::PutRetention(put("default", 300, None, day(202))));
    group.propose(&expire(&[day(202); 3], &[0xb2]));
    assert!(!is_fenced(&group, 0xb2));
}

#[test]
fn grace_day_starts_at_the_majority_time_and_is_never_backdated() {
    let mut group = group();
    create_bucket(&mut group, 0xb1, CLASS, 100);
    let put_with_clocks = |clocks: [TimeMs; 3]| {
        Command::PutRetention(PutRetention {
            clocks: (1..).map(NodeId).zip(clocks).collect(),
            ..put("default", 10, None, TimeMs(0))
        })
    };
    let set_at = |group: &Group| {
        let rule = control::retention(&group.rows, &TENANT, CLASS).expect("decodes");
        rule.expect("the rule was set").1.time
    };
    let single_clock = Command::PutRetention(PutRetention {
        clocks: vec![(NodeId(1), day(200))],
        ..put("default", 10, None, TimeMs(0))
    });
    assert_eq!(
        group.propose(&single_clock),
        Reply::Rejected(Rejection::TooFewClocks)
    );
    // One clock is days behind, or years ahead.
    group.propose(&put_with_clocks([day(1), day(200), day(200)]));
    assert_eq!(set_at(&group), day(200));
    let mut other = Group::bootstrapped();
    other.create(TENANT, None, Vec::new());
    other.propose(&put_with_clocks([day(9_999), day(200), day(200)]));
    assert_eq!(set_at(&other), day(200));
    // A majority of the clocks is behind the newest recorded time.
    let mut late = Group::bootstrapped();
    late.create(TENANT, None, Vec::new());
    late.propose(&expire(&[day(200); 3], &[]));
    late.propose(&put_with_clocks([day(190); 3]));
    assert_eq!(set_at(&late), day(200));
    group.propose(&expire(&[TimeMs(day(201).0 - 1); 3], &[0xb1]));
    assert!(!is_fenced(&group, 0xb1));
    group.propose(&expire(&[day(201); 3], &[0xb1]));
    assert!(is_fenced(&group, 0xb1));
}

#[test]
fn rules_are_versioned_and_an_identical_rule_adds_no_version() {
    let mut group = group();
    let named = |after, days| {
        Command::PutRetention(PutRetention {
            after,
            ..put("sales", days, Some(7), day(1))
        })
    };
    let other = Reply::Rejected(Rejection::RuleVersionMismatch);
    assert_eq!(group.propose(&named(Some(1), 30)), other);
    assert_eq!(group.propose(&named(Some(0), 30)), Reply::Done);
    assert_eq!(
        group.propose(&named(Some(0), 30)),
        Reply::Done,
        "a retry after a lost reply succeeds"
    );
    assert_eq!(group.propose(&named(Some(0), 31)), other);
    assert_eq!(group.propose(&named(Some(1), 31)), Reply::Done);
    let rules = control::retentions(&group.rows, &TENANT).expect("decode");
    let short: Vec<_> = rules
        .iter()
        .map(|(class, version, row)| (class.0, *version, row.name.as_str(), row.periods.message_days))
        .collect();
    assert_eq!(short, [(0, 0, "default", 365), (1, 2, "sales", 31)]);
    let found = control::retention_class(&group.rows, &TENANT, "sales").expect("decodes");
    assert_eq!(found, Some(RetentionClass(1)));
    assert_eq!(
        control::retention_class(&group.rows, &TENANT, "none").expect("decodes"),
        None
    );
}

#[test]
fn classes_are_limited_with_a_slot_reserved_for_the_default() {
    let mut group = group();
    let names: Vec<String> = (1..limits::RETENTION_CLASSES_MAX)
        .map(|number| format!("class-{number}"))
        .collect();
    for name in &names {
        let command = Command::PutRetention(PutRetention {
            name,
            ..put("", 1, None, day(1))
        });
        assert_eq!(group.propose(&command), Reply::Done);
    }
    let full = group.propose(&Command::PutRetention(put("one more", 1, None, day(1))));
    assert_eq!(full, Reply::Rejected(Rejection::TooManyRules));
    assert_eq!(
        group.propose(&Command::PutRetention(put("default", 1, None, day(1)))),
        Reply::Done
    );
}

#[test]
fn closed_conversation_expires_according_to_its_class() {
    let mut group = group();
    let (person, chat) = create_person_and_chat(&mut group);
    group.propose(&Command::PutRetention(put("sales", 30, Some(2), day(1))));
    let closed = |class, closed, target| KeyToExpire {
        id: ErasureId([0xc1; 16]),
        target,
        closed: Some((RetentionClass(class), closed)),
    };
    let mut expires_at = |now: TimeMs, key| {
        let clocks = (1..=3).map(|node| (NodeId(node), now)).collect();
        group.propose(&Command::Expire(Expire {
            clocks,
            keys: vec![key],
        }));
        is_fenced(&group, 0x52)
    };
    // Before cluster version 3, a closed conversation without a rule never expires. A person's key cannot
    // expire as a conversation.
    assert!(!expires_at(day(9_000), closed(0, day(10), chat)));
    assert!(!expires_at(day(9_000), closed(1, day(10), person)));
    assert!(!expires_at(TimeMs(day(12).0 - 1), closed(1, day(10), chat)));
    assert!(expires_at(day(12), closed(1, day(10), chat)));
}

#[test]
fn without_a_rule_a_closed_conversation_expires_after_a_year() {
    let mut group = group();
    let (_, chat) = create_person_and_chat(&mut group);
    group.propose(&Command::RaiseVersion(3));
    let end = day(10 + u64::from(limits::RETENTION_DAYS_DEFAULT));
    for (now, is_expired) in [(TimeMs(end.0 - 1), false), (end, true)] {
        let expired = KeyToExpire {
            id: ErasureId([0xc1; 16]),
            target: chat,
            closed: Some((CLASS, day(10))),
        };
        group.propose(&Command::Expire(Expire {
            clocks: (1..=3).map(|node| (NodeId(node), now)).collect(),
            keys: vec![expired],
        }));
        assert_eq!(is_fenced(&group, 0x52), is_expired);
    }
}

#[test]
fn key_for_an_expired_day_is_not_created() {
    let mut group = group();
    group.propose(&expire(&[day(1_000); 3], &[]));
    let last_expired_day = 1_000 - limits::RETENTION_DAYS_DEFAULT - 1;
    assert_eq!(
        create_bucket(&mut group, 0xb1, CLASS, last_expired_day),
        KeyOutcome::DayExpired
    );
    assert_eq!(
        create_bucket(&mut group, 0xb2, CLASS, last_expired_day + 1),
        KeyOutcome::Created
    );
}

#[test]
fn day_counts_as_expired_before_its_key_is_erased() {
    let mut group = group();
    assert_eq!(create_bucket(&mut group, 0xb1, CLASS, 100), KeyOutcome::Created);
    let bucket = Bucket {
        class: CLASS,
        day: Day(100),
    };
    let is_expired = |group: &Group| control::is_day_expired(&group.rows, &TENANT, bucket).expect("decodes");
    let end = day(101 + u64::from(limits::RETENTION_DAYS_DEFAULT));
    group.propose(&expire(&[TimeMs(end.0 - 1); 3], &[]));
    assert!(!is_expired(&group));
    group.propose(&expire(&[end; 3], &[]));
    assert!(is_expired(&group) && !is_fenced(&group, 0xb1));
    assert_eq!(control::newest_time(&group.rows).expect("decodes"), end);
}

#[test]
fn buckets_are_listed_by_class_and_day_until_they_are_erased() {
    let mut group = group();
    for (kid, class, day) in [(0xb1, 1, 7), (0xb2, 0, 9), (0xb3, 0, 8)] {
        create_bucket(&mut group, kid, RetentionClass(class), day);
    }
    let first = control::next_bucket_class(&group.rows, None).expect("decodes");
    assert_eq!(first, Some((TENANT, CLASS)));
    let second = control::next_bucket_class(&group.rows, first).expect("decodes");
    assert_eq!(second, Some((TENANT, RetentionClass(1))));
    assert_eq!(
        control::next_bucket_class(&group.rows, second).expect("decodes"),
        None
    );
    let listed = |group: &Group, after| {
        let page = control::buckets(&group.rows, TENANT, CLASS, after, 1).expect("decode");
        page.first().copied()
    };
    let oldest = listed(&group, None).expect("a bucket exists");
    assert_eq!((oldest.kid, oldest.bucket.day), (Kid([0xb3; 16]), Day(8)));
    assert_eq!(
        listed(&group, Some(&oldest)).map(|key| key.kid),
        Some(Kid([0xb2; 16]))
    );
    group.propose(&expire(&[day(9_999); 3], &[0xb3]));
    assert_eq!(
        listed(&group, None),
        Some(oldest),
        "the erasure can still be cancelled"
    );
    group.start_rekey(vec![oldest.kid], Vec::new());
    group.switch();
    assert_eq!(listed(&group, None).map(|key| key.kid), Some(Kid([0xb2; 16])));
}
