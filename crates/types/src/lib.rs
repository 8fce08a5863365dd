//! Eunoe's basic types: ids, limits, error codes and the codec for on-disk formats.
//!
//! Every other crate depends on this one; it depends on no other crate of the project and does no I/O. The id
//! of a person's key (`Kid`) is never exposed through `Debug` or `Display`, because logs, traces and errors
//! must not link a line to a data subject.

mod codec;
pub mod content_type;
mod error;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod grant;
mod ids;
mod key_ref;
pub mod limits;
mod log_position;
pub mod pem;
pub mod reference;
mod retention;
mod role;
pub mod sabotage;
pub mod text_file;
mod time;
mod vault_class;
pub mod words;

pub use codec::{DecodeError, Decoder, Encoder};
pub use error::{ErrorCode, Fault, Outcome, Retry};
pub use grant::{Grant, GrantError, IssuedPeople};
pub use ids::{
    AttachmentId, BootId, CaseId, ConversationId, ErasureId, GroupId, HoldId, Incarnation, Kid, MessageId,
    NodeId, Realm, RequesterMac, Seq, TenantId, TenantIdError, VirtualShard,
};
pub use key_ref::{KeyKind, KeyRef, KeyRefs, KeyRefsError};
pub use log_position::LogPosition;
pub use retention::{Bucket, RetentionClass, RetentionPeriods};
pub use role::Role;
pub use time::{Day, TimeMs};
pub use vault_class::{UnknownVaultClass, VaultClass};
