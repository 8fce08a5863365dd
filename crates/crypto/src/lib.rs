//! Envelopes, key-tree pages, commitments and protected memory for keys.
//!
//! Everything here is a pure function of its arguments and an [`Entropy`], with no clock, storage or global
//! state. The crates above decide what a key opens, and which process may hold it when.
//!
//! There are two known limits (docs/design/erasure.md, rule R22). Key memory is wiped when it is freed, but
//! registers and stack frames that a key passed through are not. A sealed message is bound to its
//! conversation, id, day and owners, but not to its position, which the Raft log assigns.

mod aad;
mod commitment;
mod content_key;
mod deferred;
mod entropy;
mod envelope;
mod error;
mod event_key;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod handover;
mod hash;
mod inherited;
mod locator;
mod lookup;
mod padding;
mod possession;
mod record;
mod root;
mod sealing;
mod search_key;
mod secret;
mod sharing;
mod tree;

pub use aad::{ChunkAad, Context, ConversationRowAad, DraftAad, EditAad, MessageAad, RecordAad};
pub use commitment::{Commitment, key_commitment, root_commitment, sub_key_commitment, subject_commitment};
pub use content_key::ContentKey;
pub use deferred::DeferredShare;
pub use entropy::{Entropy, EntropyError, OsEntropy, PooledEntropy};
pub use envelope::{ENVELOPE_OVERHEAD, Opener, open, seal, seal_into};
pub use error::{KeyError, OpenError, SealError};
pub use event_key::{EVENT_SALT_BYTES, EventKey};
pub use handover::HandOver;
pub use inherited::{Inherited, InheritedNames, KidMask};
pub use locator::{IndexKind, Locator, LocatorKey};
pub use lookup::{LookupKey, RequesterKey};
pub use possession::possession;
pub use record::{IndexRecord, KeyGeneration, KeyRecord};
pub use root::RootKey;
pub use sealing::SealingKey;
pub use search_key::SearchKey;
#[cfg(feature = "key-observer")]
pub use secret::observer::observe_keys;
pub use secret::{ArenaError, KeyArena, LockedKey, Locking, SecretBytes, SecretKey, wiped_after};
pub use sharing::{DealtRoot, Rebuilding, RootShare, ShareError, Sharing, SharingError};
pub use tree::{
    ARITY, ChildKeys, Genesis, LeafName, Levels, LevelsError, MetaPage, OpenedPage, OpenedRow, PageId,
    PageKeys, RowHeader, RowTag, Tree,
};
// Key references are defined in `eunoe_types`, because code that holds no keys also uses them.
pub use eunoe_types::{KeyKind, KeyRef, KeyRefs, KeyRefsError};
