//! A replica's answer gives what a local read gives, and a wrong one is refused.

use std::assert_matches;
use std::collections::BTreeSet;
use std::fmt::Debug;

use eunoe_core::data::{
    self, ActivityBefore, AnswerError, Append, AppliedEdit, AttachmentOf, ChangesAfter, ChunkOf, ClosedAfter,
    ClosedClassAfter, ConversationIdsOf, ConversationOf, ConversationsOf, DataMachine, DeskOf, FirstVisitor,
    HeadOf, HeadsAfter, IndexStatus, KeyCounts, KeySetRef, KeysAfter, MessageAt, MessageRef, MessageSeq,
    MessagesFrom, NewsAfter, OlderMessages, Operation, ParticipantByKey, ParticipantsOf, Query, ReadLimit,
    RecentKeySets, RecordOf, RecordsIn, RecordsUnder, Request as _, RouteOf, SearchStart, Section, Start,
    UploadsAfter, VersionsUnderKey, Viewer,
};
use eunoe_core::record::{Collection, RecordName};
use eunoe_types::{AttachmentId, ConversationId, Day, Kid, MessageId, RetentionClass, Seq, TimeMs};
use proptest::prelude::*;

use super::desk::{CHAT, create, message};
use super::generate::{commands, conversation_id, history, kid, refs};
use crate::support::{Rows, run};

/// Something that is done with queries of any type.
pub(super) trait Check {
    fn check<Q: Query<Answer: PartialEq + Debug>>(&mut self, query: Q);
}

/// Checks one query of each kind. `number` is each of their numbers.
pub(super) fn all_queries(id: ConversationId, kid: Kid, number: u64, flag: bool, it: &mut impl Check) {
    let viewer = if flag { Viewer::SUBJECT } else { Viewer::TENANT };
    let seq = Seq(number);
    let time = TimeMs(number);
    let rows = number as usize;
    let small = number as u32;
    let message = MessageId([number as u8; 16]);
    let limit = ReadLimit { rows, bytes: 300 };
    let backward = flag;
    it.check((
        ConversationOf(id),
        HeadOf(id),
        ParticipantsOf(id),
        ParticipantByKey(id, kid),
    ));
    it.check((FirstVisitor(id), RecentKeySets(id), flag.then_some(DeskOf(id))));
    it.check(KeysAfter(
        id,
        KeyCounts {
            participants: small,
            key_sets: small,
        },
    ));
    for message in [MessageRef::Id(message), MessageRef::Seq(seq)] {
        it.check(MessageAt { id, viewer, message });
    }
    it.check((MessageSeq(id, message), AppliedEdit(id, message)));
    for start in [Start::End, Start::Seq(seq), Start::Time(time)] {
        it.check(MessagesFrom {
            id,
            viewer,
            start,
            backward,
            limit,
        });
    }
    it.check(NewsAfter {
        id,
        viewer,
        last: seq,
        revision: number,
        limit,
    });
    it.check(SearchStart {
        id,
        viewer,
        before: (time, id, number),
    });
    it.check(OlderMessages {
        id,
        viewer,
        newest: seq,
        limit,
    });
    other_queries(id, kid, number, flag, it);
}

fn other_queries(id: ConversationId, kid: Kid, number: u64, flag: bool, it: &mut impl Check) {
    let time = TimeMs(number);
    let rows = number as usize;
    let small = number as u32;
    let attachment = AttachmentId([number as u8; 16]);
    let after = flag.then_some(id);
    let class = (kid, RetentionClass(0));
    let collection = Collection::Attribute;
    let prefix = RecordName::new(collection, kid, []);
    it.check((AttachmentOf(id, attachment), ChunkOf(id, attachment, small)));
    it.check(UploadsAfter {
        after: after.map(|id| (id, attachment)),
        rows,
    });
    it.check((
        ConversationIdsOf { kid, after, rows },
        ConversationsOf { kid, after, rows },
    ));
    it.check((
        HeadsAfter { after, rows },
        ClosedClassAfter(flag.then_some(class)),
    ));
    it.check((
        ClosedAfter {
            class,
            after: None,
            rows,
        },
        IndexStatus,
    ));
    it.check(ActivityBefore {
        owner: kid,
        before: after.map(|id| (time, id)),
        rows,
    });
    it.check(ChangesAfter {
        tenant: kid,
        after: number,
        rows,
    });
    it.check((
        RecordOf(prefix.clone()),
        RecordsUnder {
            prefix,
            after: None,
            rows,
        },
    ));
    it.check((
        RecordsIn {
            collection,
            after: None,
            rows,
        },
        VersionsUnderKey { kid, after: None },
    ));
}

/// Asks a state directly and as a replica, and then damages one byte of the answer.
struct Compare<'a>(&'a Rows, prop::sample::Index, u8);

impl Check for Compare<'_> {
    fn check<Q: Query<Answer: PartialEq + Debug>>(&mut self, query: Q) {
        let mut rows = data::answer(self.0, &query.to_bytes()).expect("the state is sound");
        assert_eq!(data::replay(&query, &rows).map(|it| it.0), query.run(self.0).ok());
        assert!(data::replay(&query, &[&rows[..], &[0]].concat()).is_none());
        let at = self.1.index(rows.len());
        assert!(data::replay(&query, &rows[..at]).is_none());
        // It may still be a sound answer, but it must not panic.
        rows[at] ^= self.2;
        drop(data::replay(&query, &rows));
    }
}

proptest! {
    #[test]
    fn replica_answers_as_the_local_state_does(
        operations in history(),
        (id, kid) in (conversation_id(), kid()),
        number in prop_oneof![6 => 0u64..5, 2 => 0u64..5_000, 1 => Just(u64::MAX)],
        (flag, at, bits) in any::<(bool, prop::sample::Index, u8)>(),
    ) {
        let mut rows = Rows::default();
        run(&DataMachine, &mut rows, &commands(&operations), 8);
        all_queries(id, kid, number, flag, &mut Compare(&rows, at, bits));
        Compare(&rows, at, bits).check((RouteOf(id), data::RouteAndLast(id)));
    }
}

fn chat_with_three_messages() -> Rows {
    let section = Section {
        keys: KeySetRef::Inline {
            day: Day(1),
            refs: refs(CHAT, 1, vec![Kid([0x41; 16])]),
        },
        envelope: b"sealed",
    };
    let appends = (1..=3).map(|number| {
        Operation::Append(Append {
            sections: vec![section.clone()],
            ..message(CHAT, number, u64::from(number))
        })
    });
    let operations = Vec::from_iter([create(CHAT)].into_iter().chain(appends));
    let mut rows = Rows::default();
    run(&DataMachine, &mut rows, &commands(&operations), 8);
    rows
}

#[test]
fn answer_to_another_query_is_refused() {
    let answer = data::answer(&chat_with_three_messages(), &HeadOf(CHAT).to_bytes()).unwrap();
    assert!(data::replay(&HeadOf(CHAT), &answer).is_some());
    assert!(data::replay(&HeadOf(ConversationId([9; 16])), &answer).is_none());
}

#[test]
fn answer_names_the_keys_of_its_rows() {
    let id = CHAT;
    let viewer = Viewer::TENANT;
    let message = MessageRef::Seq(Seq(2));
    let query = MessageAt { id, viewer, message };
    let answer = data::answer(&chat_with_three_messages(), &query.to_bytes()).expect("the state is sound");
    let (page, kids) = data::replay(&query, &answer).unwrap();
    let sets = page.key_sets.values().flat_map(|set| set.refs.as_slice());
    let expected = sets
        .map(|key| key.kid)
        .chain(page.participants.values().map(|row| row.kid));
    assert!(kids.contains(&CHAT.kid()));
    assert_eq!(kids, BTreeSet::from_iter(expected));
}

#[test]
fn malformed_query_is_no_fault() {
    let query = HeadOf(CHAT).to_bytes();
    for malformed in [&[0xff][..], &query[..9], &query.repeat(9)] {
        let refused = data::answer(&Rows::default(), malformed);
        assert_matches!(refused, Err(AnswerError::Request(_)), "{refused:?}");
    }
}

/// Collects each query and its answer.
struct Exchanges(Rows, Vec<u8>);

impl Check for Exchanges {
    fn check<Q: Query>(&mut self, query: Q) {
        let sent = query.to_bytes();
        // Earlier releases send a query of the index without the query for its status.
        let released = sent.trim_prefix(&IndexStatus.to_bytes()[..]);
        self.1.extend(released);
        self.1
            .extend(data::answer(&self.0, released).expect("the state is sound"));
    }
}

/// Nodes of two releases ask each other during an upgrade.
#[test]
fn queries_and_their_reads_never_change() {
    let mut exchanges = Exchanges(chat_with_three_messages(), Vec::new());
    for flag in [false, true] {
        all_queries(CHAT, Kid([0x41; 16]), 2, flag, &mut exchanges);
    }
    assert_eq!(
        hex::encode(eunoe_merkle::leaf_hash(&exchanges.1)),
        "9783b48243697c4d5a7b7b1b1d59425f93b3bb9c9426d221dbe35ffa526096a2"
    );
}
