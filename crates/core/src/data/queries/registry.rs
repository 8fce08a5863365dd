//! The queries that a replica answers. A tag never changes its fields or the rows that its query reads, because
//! nodes of two releases ask each other during an upgrade. A changed query gets a new tag.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Fault};

use super::transcript::Recorder;
use super::{
    ActivityOf, AppliedEdit, AttachmentOf, ChunkOf, ClosedAfter, ClosedClassAfter, ConversationIdsOf,
    ConversationOf, ConversationsOf, FirstVisitor, HeadOf, HeadsAfter, KeysAfter, MessageAt, MessageSeq,
    MessagesFrom, NewsAfter, OlderMessages, ParentRefusal, ParticipantByKey, ParticipantsOf, Query,
    RecentKeySets, RecordOf, RecordsIn, RecordsUnder, Request, SearchStart, ThreadFrom, UploadsAfter,
    VersionsUnderKey,
};
use crate::StateView;
use crate::data::desk::activity::{Activity, ActivityBefore};
use crate::data::desk::changes::ChangesAfter;
use crate::data::desk::query::{DeskOf, IndexQuery, IndexStatus, journal};
use crate::data::desk::route::{RouteAndLast, RouteOf};
use crate::encoding::{Field, fields};

/// Maximum parts of one query.
const PARTS_MAX: usize = 8;

/// Why a replica has no answer.
#[derive(Debug, thiserror::Error)]
pub enum AnswerError {
    /// The query is malformed, or belongs to a later release.
    #[error("the query does not decode: {0}")]
    Request(#[from] DecodeError),
    /// The replica's state is broken.
    #[error(transparent)]
    Fault(#[from] Fault),
}

/// A query of the index is sent after an [`IndexStatus`], from which the asking node learns whether there is a journal.
/// The replica learns it without a trace in the transcript. Nodes of release 0.3.0 can thus ask and answer: no group has
/// a journal while one of them is a member.
macro_rules! registry {
    (
        $($tag:literal $type:ident { $($field:tt),* })*
        of_index: $($index_tag:literal $index_type:ident -> $rows:ty { $($index_field:tt),* })*
    ) => {
        $(fields! { $type { $($field),* } })*
        $(fields! { $index_type { $($index_field),* } })*

        $(impl Request for $type {
            fn encode(&self, e: &mut Encoder) {
                self.put(e.u8($tag));
            }
        })*

        $(impl Request for $index_type {
            fn encode(&self, e: &mut Encoder) {
                IndexStatus.encode(e);
                self.put(e.u8($index_tag));
            }
        })*

        $(impl Query for $index_type {
            type Answer = $rows;

            fn run(&self, view: &dyn StateView) -> Result<$rows, Fault> {
                self.read(view, journal(view)?)
            }
        })*

        fn run_next(d: &mut Decoder<'_>, view: &dyn StateView, recorder: &Recorder<'_>) -> Result<(), AnswerError> {
            match d.u8()? {
                $($tag => Ok($type::take(d)?.run(recorder).map(drop)?),)*
                $($index_tag => Ok($index_type::take(d)?.read(recorder, journal(view)?).map(drop)?),)*
                unknown => Err(DecodeError::UnknownTag(unknown).into()),
            }
        }
    };
}

registry! {
    1 ConversationOf { 0 }
    2 HeadOf { 0 }
    3 ParticipantsOf { 0 }
    4 ParticipantByKey { 0, 1 }
    5 FirstVisitor { 0 }
    6 RecentKeySets { 0 }
    7 KeysAfter { 0, 1 }
    8 DeskOf { 0 }
    9 MessageAt { id, viewer, message }
    10 MessageSeq { 0, 1 }
    11 AppliedEdit { 0, 1 }
    12 MessagesFrom { id, viewer, start, backward, limit }
    13 NewsAfter { id, viewer, last, revision, limit }
    14 SearchStart { id, viewer, before }
    15 OlderMessages { id, viewer, newest, limit }
    16 AttachmentOf { 0, 1 }
    17 ChunkOf { 0, 1, 2 }
    18 UploadsAfter { after, rows }
    19 ConversationIdsOf { kid, after, rows }
    20 ConversationsOf { kid, after, rows }
    21 HeadsAfter { after, rows }
    22 ClosedClassAfter { 0 }
    23 ClosedAfter { class, after, rows }
    24 IndexStatus {}
    27 RecordOf { 0 }
    28 RecordsUnder { prefix, after, rows }
    29 RecordsIn { collection, after, rows }
    30 VersionsUnderKey { kid, after }
    31 ActivityOf { kid, after, rows, hides_notes }
    32 ThreadFrom { page, root }
    33 ParentRefusal { id, parent, purpose, is_private }
    34 RouteOf { 0 }
    35 RouteAndLast { 0 }
    of_index:
    25 ActivityBefore -> Vec<Activity> { owner, before, rows }
    26 ChangesAfter -> Vec<(u64, ConversationId)> { tenant, after, rows }
}

/// Runs an encoded query, and returns the rows that it read. [`replay`](super::replay) turns them into the answer.
pub fn answer(view: &dyn StateView, query: &[u8]) -> Result<Vec<u8>, AnswerError> {
    let mut d = Decoder::new(query);
    let recorder = Recorder::new(view);
    for _ in 0..PARTS_MAX {
        if !d.is_empty() {
            run_next(&mut d, view, &recorder)?;
        }
    }
    d.finish()?;
    Ok(recorder.finish())
}
