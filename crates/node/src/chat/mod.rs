//! Conversations, messages, attachments and tails.

mod activity;
mod append;
mod atomic;
pub(crate) mod attachment;
pub(crate) mod conversations;
pub(crate) mod create;
pub(crate) mod dating;
pub(crate) mod desk_state;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub(crate) mod idempotency;
pub(crate) mod journal;
mod leader_hint;
mod origin;
pub(crate) mod own_writes;
pub(crate) mod page_size;
pub(crate) mod read;
pub(crate) mod revision;
mod sequence;
pub(crate) mod service;
pub(crate) mod sight;
mod tail;
pub(crate) mod tokens;

pub use crate::call::caller::{Caller, Reader};
pub use append::{Ack, MessageInput};
pub use attachment::download::Piece;
pub use attachment::upload::{Upload, UploadInput};

pub use crate::cipher::decrypt::{MaybeErased, MessageView, PartView, ParticipantView};
pub use crate::storage::content::{PartContent, PartInput};
pub use crate::storage::naming::{ConversationName, Person};
pub use conversations::{ConversationView, DeskView};
pub use create::NewConversation;
pub use eunoe_core::data::MessageRef;
pub use own_writes::OwnWriter;
pub use read::{MessagePage, PageRequest, PageStart};
pub use revision::edit::{EditAck, EditInput};
pub use revision::redact::RedactionAck;
pub use revision::reference::MessageName;
pub use sequence::Sequencer;
pub use service::ChatService;
pub use tail::feed::{FeedEvent, FeedHandle};
pub use tail::hub::{Hub, TypingNotice};
pub use tail::subscription::{TailEvent, TailRequest, TailStart};
pub(crate) use tail::{presence, screen};
pub use tokens::Position;
