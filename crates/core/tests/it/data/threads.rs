//! Replies and annotations: which parents are accepted, what counts as activity, and pages against a plain model.

use std::assert_matches;

use eunoe_core::data::{
    self, ActivityOf, Append, AppendOptions, ChildKind, Children, DataMachine, MessagesFrom, Operation,
    Parent, ParentRefusal, Query as _, ReadLimit, Rejection, Reply, Request as _, SearchStart, Start,
    ThreadFrom, ThreadPage, Viewer,
};
use eunoe_types::{Kid, MessageId, Seq, TimeMs};
use proptest::prelude::*;

use super::desk::{CHAT, NOTE, TENANT, apply, close, create, inbox, message, numbered};
use super::generate::commands;
use crate::support::{Rows, run};
use ChildKind::{Annotation, Reply as Answer};

fn parent(number: u16, kind: ChildKind) -> Parent {
    let id = MessageId(numbered(number));
    Parent { id, kind }
}

/// A message whose time is 300 and its number.
pub(crate) fn write(number: u16, under: Option<(u16, ChildKind)>, is_private: bool) -> Operation<'static> {
    let options = AppendOptions {
        is_private,
        is_backdated: false,
        parent: under.map(|(number, kind)| parent(number, kind)),
    };
    Operation::AppendWith(message(CHAT, number, 300 + u64::from(number)), options)
}

fn state(operations: impl IntoIterator<Item = Operation<'static>>) -> Rows {
    let mut rows = Rows::default();
    let operations = Vec::from_iter([create(CHAT)].into_iter().chain(operations));
    run(&DataMachine, &mut rows, &commands(&operations), 1_000);
    rows
}

/// Also checks that a replica gives the same answer.
fn page(
    rows: &Rows,
    viewer: Viewer,
    root: Option<u16>,
    start: Start,
    backward: bool,
    size: usize,
) -> Option<ThreadPage> {
    let limit = ReadLimit {
        rows: size,
        bytes: 1 << 20,
    };
    let query = ThreadFrom {
        page: MessagesFrom {
            id: CHAT,
            viewer,
            start,
            backward,
            limit,
        },
        root: root.map(|number| MessageId(numbered(number))),
    };
    let answer = query.run(rows).expect("reads");
    let transcript = data::answer(rows, &query.to_bytes()).expect("reads");
    assert_eq!(data::replay(&query, &transcript).expect("replays").0, answer);
    answer
}

#[test]
fn a_wrong_parent_is_rejected_and_changes_nothing() {
    let mut rows = state([
        write(1, None, false),
        write(2, Some((1, Answer)), false),
        write(3, Some((2, Annotation)), false),
        write(4, Some((1, Answer)), true),
    ]);
    let before = rows.clone();
    for (number, kind, purpose, rejection) in [
        (9, Answer, 0, Rejection::NoSuchParent),
        (5, Answer, 0, Rejection::NoSuchParent),
        (2, Answer, 0, Rejection::ParentHasParent),
        (3, Answer, 0, Rejection::ParentHasParent),
        (3, Annotation, 0, Rejection::ParentHasParent),
        (4, Answer, 0, Rejection::ParentIsNote),
        (4, Annotation, 1, Rejection::ParentIsNote),
        (1, Annotation, 1, Rejection::ParentPurposeDiffers),
    ] {
        let parent = parent(number, kind);
        let options = AppendOptions {
            parent: Some(parent),
            ..AppendOptions::default()
        };
        let operation = Operation::AppendWith(
            Append {
                purpose,
                ..message(CHAT, 5, 400)
            },
            options,
        );
        assert_eq!(apply(&mut rows, &[operation]), Reply::Rejected(rejection));
        let query = ParentRefusal {
            id: CHAT,
            parent,
            purpose,
            is_private: false,
        };
        assert_eq!(query.run(&rows).unwrap(), Some(rejection));
    }
    assert_eq!(
        apply(&mut rows, &[write(2, Some((9, Answer)), false)]),
        Reply::AppendedBefore { seq: Seq(2) }
    );
    assert_eq!(rows.0, before.0);
}

#[test]
fn an_annotation_is_no_activity_and_is_accepted_after_closing() {
    let mut rows = state([Operation::BuildIndex, write(1, None, false)]);
    let steps = [
        (write(2, Some((1, Annotation)), false), 301, 301),
        (Operation::AppendWith(message(CHAT, 3, 303), NOTE), 303, 301),
        (write(4, Some((3, Annotation)), true), 303, 301),
        (write(5, Some((1, Annotation)), false), 303, 301),
        (write(6, Some((1, Answer)), false), 306, 306),
        (write(7, Some((6, Annotation)), false), 306, 306),
        (close(CHAT, 0), 306, 306),
        (write(8, Some((6, Annotation)), false), 306, 306),
    ];
    for (operation, of_staff, of_visitors) in steps {
        let reply = apply(&mut rows, &[operation]);
        assert_matches!(
            reply,
            Reply::Appended(_) | Reply::Closed { time: TimeMs(306) },
            "{reply:?}"
        );
        assert_eq!(inbox(&rows, TENANT), [(CHAT, of_staff)]);
        for (hides_notes, time) in [(false, of_staff), (true, of_visitors)] {
            let query = ActivityOf {
                kid: Kid([0x21; 16]),
                after: None,
                rows: 1,
                hides_notes,
            };
            assert_eq!(query.run(&rows).unwrap(), [(TimeMs(time), CHAT)]);
        }
        let search = SearchStart {
            id: CHAT,
            viewer: Viewer::TENANT,
            before: (TimeMs(u64::MAX), CHAT, 0),
        };
        assert_eq!(search.run(&rows).unwrap().unwrap().0, TimeMs(of_staff));
    }
    assert_eq!(
        apply(&mut rows, &[write(9, Some((1, Answer)), false)]),
        Reply::Rejected(Rejection::ConversationClosed)
    );
}

#[test]
fn counts_and_the_work_of_a_page_are_limited() {
    let replies = (2..4_100).map(|number| write(number, Some((1, Answer)), false));
    let annotations = (4_100..4_357).map(|number| write(number, Some((1, Annotation)), false));
    let rows = state(
        [write(1, None, false)]
            .into_iter()
            .chain(replies)
            .chain(annotations),
    );
    let first = page(&rows, Viewer::TENANT, None, Start::End, true, 50).unwrap();
    assert_eq!((first.children, first.next), (vec![], Some(Seq(356))));
    let second = page(&rows, Viewer::TENANT, None, Start::Seq(Seq(356)), true, 50).unwrap();
    let children = Children {
        replies: 1_000,
        annotations: 256,
        has_more_annotations: true,
    };
    assert_eq!((second.children, second.next), (vec![children], None));
    let seqs = Vec::from_iter(second.page.messages.iter().map(|(seq, _)| seq.0));
    assert_eq!(seqs, Vec::from_iter([1].into_iter().chain((4_101..4_357).rev())));
}

/// A listed message's number, its count of replies, and the numbers of its annotations.
type Listed = (u64, u32, Vec<u64>);

/// Reads all pages.
fn listed(
    rows: &Rows,
    viewer: Viewer,
    root: Option<u16>,
    backward: bool,
    size: usize,
) -> Option<Vec<Listed>> {
    let mut all = Vec::new();
    let mut start = Start::End;
    loop {
        let found = page(rows, viewer, root, start, backward, size)?;
        assert!(found.children.len() == size || (found.next.is_none() && found.children.len() < size));
        let mut seqs = found.page.messages.iter().map(|(seq, _)| seq.0);
        for it in &found.children {
            all.push((
                seqs.next().expect("is listed"),
                it.replies,
                seqs.by_ref().take(it.annotations).collect(),
            ));
        }
        let Some(next) = found.next else { return Some(all) };
        start = Start::Seq(next);
    }
}

proptest! {
    #[test]
    fn pages_match_a_filter_of_all_messages(
        writes in prop::collection::vec(
            (prop::option::weighted(0.8, (1u16..12, prop::sample::select(vec![Answer, Annotation]))), prop::bool::weighted(0.2)),
            0..120,
        ),
        (is_visitor, backward, size) in (any::<bool>(), any::<bool>(), 1usize..5),
        root in prop::option::of(1u16..6),
    ) {
        let mut rows = state((1..).zip(writes).map(|(number, (under, is_private))| write(number, under, is_private)));
        apply(&mut rows, &[Operation::BuildIndex]);
        let viewer = if is_visitor { Viewer::SUBJECT } else { Viewer::TENANT };
        let limit = ReadLimit { rows: 1_000, bytes: 1 << 20 };
        let all = MessagesFrom { id: CHAT, viewer, start: Start::End, backward: false, limit }.run(&rows).unwrap().page.messages;
        let under = |parent: Option<Parent>| all.iter().filter(move |(_, row)| row.parent == parent);
        let mut expected = Vec::from_iter(under(root.map(|it| parent(it, Answer))).map(|(seq, row)| {
            let of_kind = |kind| under(Some(Parent { id: row.id, kind })).map(|(seq, _)| seq.0);
            (seq.0, of_kind(Answer).count() as u32, Vec::from_iter(of_kind(Annotation).rev()))
        }));
        if backward {
            expected.reverse();
        }
        let is_seen = root.is_none_or(|root| all.iter().any(|(_, row)| row.id.0 == numbered(root)));
        prop_assert_eq!(listed(&rows, viewer, root, backward, size), is_seen.then_some(expected));
    }
}
