//! Reads of a data group as values, so that another node can answer them (ADR 0037).
//!
//! A query is bounded and runs in one view. A replica answers with the rows that the query read, and the asking
//! node runs the same query on those rows. Only stored rows therefore cross a peer link, and only queries need an
//! encoding of their own.

mod attachments;
mod conversations;
mod messages;
mod records;
mod registry;
mod scans;
mod sight;
mod threads;
mod transcript;
pub(super) mod usage;

use eunoe_types::{Encoder, Fault};

use crate::StateView;

pub use attachments::{AttachmentOf, ChunkOf, UploadsAfter};
pub use conversations::{
    ConversationKeys, ConversationOf, FirstVisitor, HeadOf, KeyCounts, KeysAfter, ParticipantByKey,
    ParticipantsOf, RecentKeySets,
};
pub use messages::{
    AppliedEdit, MessageAt, MessageRef, MessageSeq, MessagesFrom, News, NewsAfter, OlderMessages,
    PageAndHead, Place, SearchStart, Start,
};
pub use records::{RecordOf, RecordsIn, RecordsUnder, VersionsUnderKey};
pub use registry::{AnswerError, answer};
pub use scans::{ActivityOf, ClosedAfter, ClosedClassAfter, ConversationIdsOf, ConversationsOf, HeadsAfter};
pub use sight::{Page, ReadLimit, Sight, Viewer};
pub use threads::{Children, ParentRefusal, ThreadFrom, ThreadPage};
pub use transcript::replay;

/// A bounded read of one data group. A tuple of queries is a query, whose parts see the same state.
pub trait Query: Request {
    /// What it returns.
    type Answer;

    /// Answers it from the group's state.
    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault>;
}

/// The form in which a query is sent to a replica.
pub trait Request {
    /// Appends the encoding.
    fn encode(&self, e: &mut Encoder);

    /// Returns the encoding.
    fn to_bytes(&self) -> Vec<u8> {
        let mut e = Encoder::new();
        self.encode(&mut e);
        e.finish()
    }
}

macro_rules! tuples {
    ($(($($part:ident $at:tt),*))*) => {$(
        impl<$($part: Query),*> Query for ($($part,)*) {
            type Answer = ($($part::Answer,)*);

            fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
                Ok(($(self.$at.run(view)?,)*))
            }
        }

        impl<$($part: Request),*> Request for ($($part,)*) {
            fn encode(&self, e: &mut Encoder) {
                $(self.$at.encode(e);)*
            }
        }
    )*};
}

tuples! { (A 0, B 1) (A 0, B 1, C 2) (A 0, B 1, C 2, D 3) }

/// A part of a tuple that is not always needed.
impl<Q: Query> Query for Option<Q> {
    type Answer = Option<Q::Answer>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        self.as_ref().map(|query| query.run(view)).transpose()
    }
}

impl<Q: Request> Request for Option<Q> {
    fn encode(&self, e: &mut Encoder) {
        self.iter().for_each(|query| query.encode(e));
    }
}
