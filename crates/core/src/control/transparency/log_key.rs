//! The public half of the key that signs the transparency log's checkpoints. The private key is wrapped by
//! the root, so every node that has the root has it too. When such a node is removed, the key is replaced
//! along with the root (docs/design/erasure.md, rule R18).
//!
//! `apply` neither checks the signature nor enforces the replacement. The nodes that verify a re-key attempt
//! before its switch do both.

use eunoe_types::Fault;

use super::apply::log_key::event;
use crate::control::query::genesis;
use crate::encoding::{fields, row};
use crate::state_view::decoded;
use crate::{StateView, table};

/// The transparency log's next key, endorsed by the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextLogKey {
    /// Ed25519 public key.
    pub key: [u8; 32],
    /// Signature over [`statement`](Self::statement), by the current key.
    pub signature: [u8; 64],
}

fields! { NextLogKey { key, signature } }

/// Changes to the transparency log's key since genesis.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogKeyRow {
    /// The current key, or `None` while the genesis key is in use.
    pub key: Option<[u8; 32]>,
    /// Set if a party has the key that should not have it. The key must then be replaced by an attempt later
    /// than this one.
    pub exposed_since: Option<u32>,
    /// The key that the attempt in progress introduces, if any.
    pub next: Option<NextLogKey>,
}

row! { LogKeyRow { key, exposed_since, next } }

impl NextLogKey {
    /// Returns the bytes to sign: the key's transparency log leaf without the signature. `epoch` is the first
    /// epoch that uses the key.
    pub fn statement(key: &[u8; 32], epoch: u64) -> Vec<u8> {
        event(key, epoch, None).finish()
    }
}

impl LogKeyRow {
    pub(crate) fn name() -> Vec<u8> {
        table::key(table::LOG_KEY, &[])
    }

    /// Whether an attempt must replace the key.
    pub fn is_due(&self, attempt: u32) -> bool {
        self.exposed_since.is_some_and(|since| since < attempt)
    }
}

/// Returns the changes to the transparency log's key since genesis.
pub fn log_key_row(view: &dyn StateView) -> Result<LogKeyRow, Fault> {
    Ok(decoded(view, &LogKeyRow::name(), LogKeyRow::decode)?.unwrap_or_default())
}

/// Returns the public key of the transparency log in this state, or `None` before genesis.
pub fn log_key(view: &dyn StateView) -> Result<Option<[u8; 32]>, Fault> {
    let changed = log_key_row(view)?.key;
    Ok(changed.or(genesis(view)?.map(|genesis| genesis.log_key)))
}
