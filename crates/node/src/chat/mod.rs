//! Conversations, messages, attachments and tails.

mod append;
pub(crate) mod attachment;
pub(crate) mod cache;
mod cipher;
mod content;
pub(crate) mod conversations;
pub(crate) mod create;
pub(crate) mod dating;
pub(crate) mod decrypt;
pub(crate) mod desk_state;
pub(crate) mod encrypt;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub(crate) mod idempotency;
pub(crate) mod journal;
mod leader_hint;
mod origin;
pub(crate) mod own_writes;
pub(crate) mod page_size;
pub(crate) mod read;
pub(crate) mod rejection;
pub(crate) mod revision;
pub(crate) mod scan;
mod sequence;
pub(crate) mod service;
pub(crate) mod sight;
mod tail;
pub(crate) mod tokens;

use std::cell::RefCell;

use eunoe_core::data::ParticipantKind;
use eunoe_crypto::{Entropy, PooledEntropy};
use eunoe_types::ConversationId;

use crate::env::SystemEntropy;

pub use crate::identity::caller::{Caller, Reader};
pub use append::{Ack, MessageInput};
pub use attachment::download::Piece;
pub use attachment::upload::{Upload, UploadInput};
pub(crate) use cipher::Cipher;
pub use content::{PartContent, PartInput};
pub use conversations::{ConversationView, DeskView};
pub use create::NewConversation;
pub use decrypt::{MaybeErased, MessageView, PartView, ParticipantView};
pub use eunoe_core::data::MessageRef;
pub use own_writes::OwnWriter;
pub use read::{MessagePage, PageRequest, PageStart};
pub use revision::edit::{EditAck, EditInput};
pub use revision::redact::RedactionAck;
pub use sequence::Sequencer;
pub use service::ChatService;
pub use tail::feed::{FeedEvent, FeedHandle};
pub use tail::hub::{Hub, TypingNotice};
pub use tail::subscription::{TailEvent, TailRequest, TailStart};
pub(crate) use tail::{presence, screen};
pub use tokens::Position;

/// A person as identified by a caller.
#[derive(Clone, PartialEq, Eq)]
pub struct Person {
    /// The tenant's reference for the person.
    pub subject: String,
    /// The role.
    pub kind: ParticipantKind,
}

/// How a caller identifies a conversation.
#[derive(Clone)]
pub enum ConversationName {
    /// By the server's id.
    Id(ConversationId),
    /// By the tenant's own reference.
    ExternalRef(String),
}

/// Provides randomness for encryption nonces (never for keys).
fn with_nonces<T>(f: impl FnOnce(&mut dyn Entropy) -> T) -> T {
    thread_local! {
        static POOL: RefCell<PooledEntropy<SystemEntropy>> = RefCell::new(PooledEntropy::new(SystemEntropy));
    }
    POOL.with_borrow_mut(|pool| f(pool))
}
