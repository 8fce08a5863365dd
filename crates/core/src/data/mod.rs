//! The machine of a data group: conversations, sealed messages, dedup. It knows ciphertext and never a key.
//!
//! Commands are lists of operations, because many messages share one log entry; each operation has its own
//! reply and none depends on the fate of another, except by the predecessor that an append may name.

mod append;
mod apply;
mod attach;
mod attachment;
#[cfg(test)]
mod codec_test;
mod command;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod invariant;
mod key_set_use;
mod last_head;
mod purge;
mod purge_row;
mod query;
mod reply;
mod revise;
mod revision_state;
mod row;

pub use apply::DataMachine;
pub use attach::{DropUpload, StoreChunk, Taken};
pub use attachment::{AttachmentRow, ChunkRow};
pub use command::{
    Append, CreateConversation, KeySetRef, NewParticipant, Operation, ParticipantRef, Purge, Section,
    decode_command, encode_command, encode_operation,
};
pub(crate) use invariant::check_row;
pub use purge_row::ClosedConversation;
pub use query::{
    AttachmentName, attachment, chunk, closed, conversation, conversation_heads, conversations_of, edit,
    head, is_of, key_ranges, key_set, message, message_seq, messages, next_closed_class, participant,
    participant_number, participants, purged, revised, seq_at_time, uploads,
};
pub use reply::{Appended, Edited, Redacted, Rejection, Reply, Stored, decode_replies};
pub use revise::{Edit, Redact};
pub use revision_state::{EditRow, RedactionReason, Standing};
pub use row::{
    ConversationRow, ConversationState, HeadRow, KeySetRow, MessageRow, ParticipantKind, ParticipantRow,
    Profile, StoredSection, UsableKeySets,
};
