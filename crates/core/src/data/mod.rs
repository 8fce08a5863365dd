//! The state machine of a data group: conversations, encrypted messages and deduplication. It sees only
//! ciphertext, never a key.
//!
//! A command is a list of operations, because many messages share one Raft log entry. Each operation has its
//! own reply and is independent of the others, except that an append may name a required predecessor.

mod append;
mod append_options;
mod apply;
mod attach;
mod attachment;
mod batch;
#[cfg(test)]
mod codec_test;
mod command;
mod deletion;
mod desk;
mod effects;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod invariant;
mod key_range;
mod key_set_use;
mod last_head;
mod late;
mod message_ids;
mod obsolete;
mod parent;
mod placeholders;
mod purge;
mod purge_row;
mod queries;
mod query;
mod records;
mod reply;
mod revise;
mod revision_state;
mod row;
mod split;
mod version;

pub use append_options::AppendOptions;
pub use apply::DataMachine;
pub use attach::{AttachmentLink, DropUpload, StoreChunk};
pub use attachment::{AttachmentRow, ChunkRow};
pub use batch::Batch;
pub use command::{
    Append, CreateConversation, KeySetRef, NewParticipant, Operation, ParticipantRef, Predecessor, Purge,
    Section, decode_command, encode_command, encode_operation,
};
pub use deletion::deleted;
pub use desk::activity::{Activity, ActivityBefore};
pub use desk::changes::ChangesAfter;
pub use desk::command::DeskAction;
pub use desk::listing::IndexRow;
pub use desk::query::{DeskOf, IndexStatus};
pub use desk::route::{Listed, ListedChange, Route, RouteAndLast, RouteOf, StaffFilter};
pub use desk::row::DeskRow;
pub(crate) use invariant::check_row;
pub use key_range::{KeyRange, key_ranges};
pub use late::without_erased_ciphertext;
pub use message_ids::ShortIds;
pub use obsolete::ObsoleteKeys;
pub use parent::row::{ChildKind, Parent};
pub use placeholders::Placeholders;
pub use purge_row::ClosedConversation;
pub use queries::usage::{Usage, UsageStep, usage};
pub use queries::{
    ActivityOf, AnswerError, AppliedEdit, AttachmentOf, Children, ChunkOf, ClosedAfter, ClosedClassAfter,
    ConversationIdsOf, ConversationKeys, ConversationOf, ConversationsOf, FirstVisitor, HeadOf, HeadsAfter,
    KeyCounts, KeysAfter, MessageAt, MessageRef, MessageSeq, MessagesFrom, News, NewsAfter, OlderMessages,
    Page, PageAndHead, ParentRefusal, ParticipantByKey, ParticipantsOf, Place, Query, ReadLimit,
    RecentKeySets, RecordOf, RecordsIn, RecordsUnder, Request, SearchStart, Sight, Start, ThreadFrom,
    ThreadPage, UploadsAfter, VersionsUnderKey, Viewer, answer, replay,
};
pub use query::{
    AttachmentName, attachment, chunk, closed, conversation, conversation_heads, conversations_of, edit,
    head, involves, key_set, message, message_seq, messages, next_closed_class, participant,
    participant_number, participants, purged, revised, seq_at_time, uploads,
};
pub use reply::{Appended, Edited, Redacted, Rejection, Reply, Stored, decode_replies};
pub use revise::{Edit, Redact};
pub use revision_state::{EditRow, RedactionReason, RevisionState};
pub use row::{
    ConversationRow, ConversationState, HeadRow, KeySetRow, MessageRow, ParticipantKind, ParticipantRow,
    Profile, StoredSection, UsableKeySets,
};
pub use split::apply::inherit;
pub use split::row::{SplitRow, SplitStage, SplitStep};
pub use split::view::{read_own, read_shards};
