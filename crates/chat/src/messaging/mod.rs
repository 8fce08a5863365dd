//! Conversations, messages, attachments and tails.

pub mod activity;
mod annotated;
mod append;
mod atomic;
pub mod attachment;
pub mod conversations;
pub mod create;
pub mod dating;
pub mod desk_state;
mod draft;
mod for_visitor;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub(crate) mod idempotency;
mod journal;
mod leader_hint;
mod origin;
pub(crate) mod own_writes;
pub mod page_size;
pub(crate) mod read;
pub mod revision;
mod sequence;
pub(crate) mod service;
pub(crate) mod sight;
mod tail;
mod threads;
pub mod tokens;

pub use crate::call::caller::{Caller, Reader};
pub use append::{Ack, MessageInput};
pub use attachment::download::Piece;
pub use attachment::upload::{Upload, UploadInput};

pub use crate::cipher::decrypt::{MaybeErased, MessageView, PartView, ParticipantView};
pub use crate::storage::annotation::Annotation;
pub use crate::storage::content::{PartContent, PartInput};
pub use crate::storage::naming::{ConversationName, Person};
pub use conversations::{ConversationView, DeskView};
pub use create::NewConversation;
pub use eunoe_core::data::MessageRef;
pub use origin::{OriginFile, is_erased_origin};
pub use own_writes::OwnWriter;
pub use read::{MessagePage, PageRequest, PageStart};
pub use revision::edit::{EditAck, EditInput};
pub use revision::redact::RedactionAck;
pub use revision::reference::MessageName;
pub use sequence::Sequencer;
pub use service::ChatService;
pub use tail::copy::{Change, Changes, Since};
pub use tail::feed::{FeedEvent, FeedHandle};
pub use tail::hub::Hub;
pub use tail::notice::{Notice, ReadNotice, TypingNotice, WantedNotices};
pub use tail::subscription::{TailEvent, TailRequest, TailStart};
pub(crate) use tail::{presence, screen};
pub use threads::PageView;
pub use tokens::Position;
