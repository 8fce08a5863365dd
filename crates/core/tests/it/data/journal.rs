//! The journal of messages: its cost, and that queries answer as from an index that is always current.

use std::assert_matches;
use std::collections::BTreeMap;

use eunoe_core::data::{
    self, Activity, ActivityBefore, ChangesAfter, CreateConversation, DataMachine, IndexStatus, Operation,
    Purge, Query, Request as _, RouteOf, SplitStep,
};
use eunoe_core::invariant::Pass;
use eunoe_core::{Machine as _, ShardRange, StateView, Txn};
use eunoe_types::{ConversationId, GroupId, Kid, LogPosition};
use proptest::prelude::*;

use super::desk::{TENANT, agent, apply, assign, close, create, message};
use super::generate::{command, commands, desk_history};
use crate::support::records::count;
use crate::support::{Rows, run};

const JOURNAL: u8 = 0xb3;
const OTHER_TENANT: Kid = Kid([0xff; 16]);
const MINUTE: u64 = 60_000;

/// The conversations are spread over all shards.
fn id(number: u16) -> ConversationId {
    let mut bytes = [0x11; 16];
    bytes[..2].copy_from_slice(&number.to_le_bytes());
    ConversationId(bytes)
}

fn create_in(tenant: Kid, id: ConversationId) -> Operation<'static> {
    let Operation::Create(new) = create(id) else {
        panic!("not a creation");
    };
    // An agent belongs to one tenant.
    let participants = vec![agent(if tenant == TENANT { 0x21 } else { 0x29 })];
    Operation::Create(CreateConversation {
        tenant,
        participants,
        ..new
    })
}

/// Two groups that get the same commands. Only one has a journal.
struct Twins {
    journalled: Rows,
    current: Rows,
    sent: BTreeMap<u16, u16>,
}

impl Twins {
    /// Every tenth conversation belongs to another tenant, and every third of the rest to a second agent.
    fn new(conversations: u16) -> Self {
        let mut twins = Self {
            journalled: Rows::default(),
            current: Rows::default(),
            sent: BTreeMap::new(),
        };
        twins.apply(&[Operation::BuildIndex]);
        apply(&mut twins.journalled, &[Operation::StartJournal]);
        for number in 0..conversations {
            match number % 10 {
                9 => twins.apply(&[create_in(OTHER_TENANT, id(number))]),
                0 | 3 | 6 => twins.apply(&[create_in(TENANT, id(number)), assign(id(number), 0x22)]),
                _ => twins.apply(&[create_in(TENANT, id(number))]),
            }
        }
        twins
    }

    fn apply(&mut self, operations: &[Operation<'_>]) {
        for rows in [&mut self.journalled, &mut self.current] {
            run(&DataMachine, rows, &[command(operations)], 1);
        }
    }

    fn message(&mut self, number: u16, time: u64) -> Operation<'static> {
        let sent = self.sent.entry(number).or_default();
        *sent += 1;
        let mut message = message(id(number), *sent, time);
        message.author = data::ParticipantRef::Number(0);
        Operation::Append(message)
    }

    /// Sends messages to pseudo-random conversations, `pause` milliseconds apart. Returns the time after them.
    fn chat(&mut self, conversations: u16, messages: u64, start: u64, pause: u64) -> u64 {
        let mut random = start + 1;
        for first in (0..messages).step_by(20) {
            let operations = Vec::from_iter((first..first + 20).map(|at| {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                // The clocks of the nodes differ.
                let time = start + at * pause + (random >> 60) * 100;
                self.message((random >> 33) as u16 % conversations, time)
            }));
            self.apply(&operations);
        }
        start + messages * pause
    }

    fn assert_same_answers(&self) {
        assert_same_answers(&self.journalled, &self.current);
        assert_eq!(Pass::new(GroupId(1)).finish(&self.journalled).expect("reads"), []);
    }
}

fn all_activities(view: &dyn StateView, owner: Kid, rows: usize) -> Vec<Activity> {
    let mut all: Vec<Activity> = Vec::new();
    loop {
        let before = all.last().map(|it| (it.time, it.id));
        let page = ActivityBefore { owner, before, rows }.run(view).expect("reads");
        all.extend(&page);
        if page.len() < rows {
            return all;
        }
    }
}

/// Follows the changes after a number, and returns the last number of each conversation.
fn all_changes(view: &dyn StateView, tenant: Kid, mut after: u64) -> BTreeMap<ConversationId, u64> {
    let rows = 7;
    let mut all = BTreeMap::new();
    loop {
        let page = ChangesAfter { tenant, after, rows }.run(view).expect("reads");
        for (number, id) in &page {
            assert!(*number > after);
            after = *number;
            all.insert(*id, *number);
        }
        if page.len() < rows {
            return all;
        }
    }
}

fn assert_same_answers(journalled: &dyn StateView, current: &dyn StateView) {
    for owner in [
        TENANT,
        OTHER_TENANT,
        agent(0x21).kid,
        agent(0x22).kid,
        agent(0x23).kid,
    ] {
        for rows in [32, 512] {
            assert_eq!(
                all_activities(journalled, owner, rows),
                all_activities(current, owner, rows)
            );
        }
    }
    for tenant in [TENANT, OTHER_TENANT] {
        let changed = |view| Vec::from_iter(all_changes(view, tenant, 0).into_keys());
        assert_eq!(changed(journalled), changed(current));
    }
}

fn last_change(rows: &Rows) -> u64 {
    IndexStatus
        .run(rows)
        .expect("reads")
        .expect("it has an index")
        .changes
}

#[test]
fn two_hundred_appends_write_three_rows_each_and_three_more() {
    let mut twins = Twins::new(0);
    twins.apply(&Vec::from_iter(
        (0..200).map(|number| create_in(TENANT, id(number))),
    ));
    let appends = Vec::from_iter((0..200).map(|number| twins.message(number, 300)));
    let written = |rows: &Rows| {
        let mut txn = Txn::new(rows);
        let at = LogPosition { term: 1, index: 1 };
        DataMachine
            .apply(&mut txn, at, &command(&appends))
            .expect("applies");
        txn.into_changes().len()
    };
    assert_eq!(written(&twins.journalled), 3 * 200 + 3);
    assert_eq!(written(&twins.current), 10 * 200 + 1);
}

#[test]
fn a_busy_group_lists_what_a_current_index_lists_before_and_after_its_folds() {
    let mut twins = Twins::new(900);
    let mut time = twins.chat(900, 3_000, 1_000, 10);
    twins.assert_same_answers();
    let purge = Purge {
        first: 1,
        keys: vec![id(1).kid(), id(3).kid()],
    };
    twins.apply(&[
        Operation::Purge(purge),
        close(id(2), time),
        assign(id(4), 0x23),
        assign(id(6), 0x21),
    ]);
    twins.assert_same_answers();
    // Most conversations fall silent, and their last entries are folded.
    time = twins.chat(400, 3_000, time, 300);
    twins.assert_same_answers();
    // One message has a clock that is an hour ahead.
    let early = twins.message(7, time + 60 * MINUTE);
    twins.apply(&[early]);
    twins.chat(900, 1_000, time, 10);
    twins.assert_same_answers();
}

#[test]
fn a_reader_of_changes_finds_each_conversation_that_changed_after_its_position() {
    let mut twins = Twins::new(300);
    let mut time = 1_000;
    let mut positions = Vec::new();
    for conversations in [300, 200, 100, 50] {
        positions.push([&twins.journalled, &twins.current].map(last_change));
        time = twins.chat(conversations, 400, time, 1_000);
    }
    for [in_journalled, in_current] in positions {
        let changed = |rows, after| Vec::from_iter(all_changes(rows, TENANT, after).into_keys());
        assert_eq!(
            changed(&twins.journalled, in_journalled),
            changed(&twins.current, in_current)
        );
    }
}

#[test]
fn the_journal_keeps_ten_minutes_and_a_quiet_tenants_rows_leave_it() {
    let mut twins = Twins::new(10);
    let time = twins.chat(10, 200, 1_000, 10);
    // Only the first tenant goes on, with a command every ten seconds.
    twins.chat(9, 4_000, time, 500);
    let rows = count(&twins.journalled, JOURNAL);
    assert!((60..=70).contains(&rows), "{rows}");
    let of_other = [&[JOURNAL][..], &OTHER_TENANT.0].concat();
    assert!(!twins.journalled.0.keys().any(|key| key.starts_with(&of_other)));
    twins.assert_same_answers();
}

#[test]
fn the_journal_is_bounded_however_fast_messages_arrive() {
    let mut twins = Twins::new(9);
    twins.current = Rows::default();
    let per_command = 9;
    for _ in 0..8_000 {
        let appends = Vec::from_iter((0..per_command).map(|number| twins.message(number, 300)));
        twins.apply(&appends);
    }
    let entries = count(&twins.journalled, JOURNAL) * usize::from(per_command);
    assert!((65_536..65_536 + 256).contains(&entries), "{entries}");
}

#[test]
fn each_half_of_a_split_lists_and_folds_only_its_own_conversations() {
    let mut twins = Twins::new(600);
    let time = twins.chat(600, 2_000, 1_000, 10);
    let (lower, _) = ShardRange::ALL.halves().expect("it has two shards");
    let assert_same_half = |twins: &Twins| {
        let compare = |journalled: &dyn StateView| {
            data::read_shards(&twins.current, Some(lower), |current| {
                assert_same_answers(journalled, current)
            })
        };
        let compared = data::read_shards(&twins.journalled, Some(lower), compare);
        assert_matches!(compared, Ok(Some(Ok(Some(())))));
    };
    // A reader may know of a split before the replica does.
    assert_same_half(&twins);
    let child = GroupId(2);
    let shards = ShardRange::ALL;
    twins.apply(&[SplitStep::Freeze { child, shards }, SplitStep::Resume(child)].map(Operation::Split));
    assert_same_half(&twins);
    twins.apply(&[Operation::Split(SplitStep::Trim)]);
    twins.chat(100, 3_000, time, 300);
    assert_same_half(&twins);
    twins.apply(&vec![Operation::Split(SplitStep::Trim); 5]);
    twins.assert_same_answers();
}

#[test]
fn a_route_names_all_staff_and_changes_only_with_more_than_messages() {
    let mut twins = Twins::new(1);
    let route = |twins: &Twins| {
        RouteOf(id(0))
            .run(&twins.journalled)
            .expect("reads")
            .expect("a route")
    };
    twins.apply(&[assign(id(0), 0x23)]);
    let before = route(&twins);
    let known = [0x21, 0x22, 0x23, 0x24].map(|byte| before.staff.may_contain(&agent(byte).kid));
    assert_eq!(known, [true, true, true, false]);
    // These are journalled, folded and listed again.
    let time = twins.chat(1, 4_000, 1_000, 1_000);
    assert_eq!(route(&twins), before);
    twins.apply(&[close(id(0), time)]);
    assert!(route(&twins).revised > before.revised);
}

/// Release 0.3.0 answers each of the two parts on its own.
#[test]
fn without_a_journal_a_query_needs_only_the_rows_that_an_earlier_release_sends() {
    fn check(query: &impl Query, rows: &Rows) {
        let status = IndexStatus.to_bytes();
        let sent = query.to_bytes();
        let alone = sent.strip_prefix(&status[..]).expect("the status comes first");
        let answer = |query: &[u8]| data::answer(rows, query).expect("answers");
        assert!(data::replay(query, &[answer(&status), answer(alone)].concat()).is_some());
    }
    let twins = Twins::new(3);
    let activities = ActivityBefore {
        owner: TENANT,
        before: None,
        rows: 10,
    };
    check(&activities, &twins.current);
    let changes = ChangesAfter {
        tenant: TENANT,
        after: 0,
        rows: 10,
    };
    check(&changes, &twins.current);
}

#[test]
fn a_replica_answers_from_its_journal() {
    let mut twins = Twins::new(600);
    twins.chat(600, 2_000, 1_000, 10);
    fn check<Q: Query<Answer: PartialEq>>(query: &Q, rows: &Rows) {
        let transcript = data::answer(rows, &query.to_bytes()).expect("answers");
        let (answer, _) = data::replay(query, &transcript).expect("replays");
        assert!(answer == query.run(rows).expect("reads"));
    }
    let activities = ActivityBefore {
        owner: TENANT,
        before: None,
        rows: 10,
    };
    check(&activities, &twins.journalled);
    let changes = ChangesAfter {
        tenant: TENANT,
        after: last_change(&twins.journalled) - 100,
        rows: 50,
    };
    check(&changes, &twins.journalled);
}

proptest! {
    #[test]
    fn any_history_is_listed_alike_wherever_the_journal_starts(
        mut operations in desk_history(),
        start in any::<prop::sample::Index>(),
    ) {
        let mut current = Rows::default();
        let mut journalled = Rows::default();
        operations.insert(0, Operation::BuildIndex);
        run(&DataMachine, &mut current, &commands(&operations), 1);
        operations.insert(1 + start.index(operations.len()), Operation::StartJournal);
        apply(&mut journalled, &operations);
        for owner in (0..=u8::MAX).map(|byte| Kid([byte; 16])) {
            prop_assert_eq!(all_activities(&journalled, owner, 2), all_activities(&current, owner, 2));
            let changed = |rows| Vec::from_iter(all_changes(rows, owner, 0).into_keys());
            prop_assert_eq!(changed(&journalled), changed(&current));
        }
    }
}
