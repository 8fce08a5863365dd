//! The public half of the key that signs the transparency log's checkpoints. The private key is wrapped by
//! the root, so every node that has the root has it too. When such a node is removed, the key is replaced
//! along with the root (docs/design/erasure.md, rule R18).
//!
//! `apply` neither checks the signature nor enforces the replacement. The nodes that verify a re-key attempt
//! before its switch do both.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault};

use super::apply::log_key::event;
use crate::control::query::genesis;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

/// The transparency log's next key, endorsed by the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextLogKey {
    /// Ed25519 public key.
    pub key: [u8; 32],
    /// Signature over [`statement`](Self::statement), by the current key.
    pub signature: [u8; 64],
}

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

impl NextLogKey {
    /// Returns the bytes to sign: the key's transparency log leaf without the signature. `epoch` is the first
    /// epoch that uses the key.
    pub fn statement(key: &[u8; 32], epoch: u64) -> Vec<u8> {
        event(key, epoch, None).finish()
    }

    pub(crate) fn encode(self, e: &mut Encoder) {
        e.fixed(&self.key).fixed(&self.signature);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            key: d.array()?,
            signature: d.array()?,
        })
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

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(140);
        e.u8(FORMAT);
        match &self.key {
            None => e.u8(0),
            Some(key) => e.u8(1).fixed(key),
        };
        match self.exposed_since {
            None => e.u8(0),
            Some(attempt) => e.u8(1).varint(attempt.into()),
        };
        encode_next(self.next, &mut e);
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            key: d.flag()?.then(|| d.array()).transpose()?,
            exposed_since: d.flag()?.then(|| d.varint_u32()).transpose()?,
            next: decode_next(&mut d)?,
        };
        d.finish()?;
        Ok(row)
    }
}

/// Encodes an optional next key, for commands and rows.
pub(crate) fn encode_next(next: Option<NextLogKey>, e: &mut Encoder) {
    match next {
        None => {
            e.u8(0);
        }
        Some(next) => next.encode(e.u8(1)),
    }
}

pub(crate) fn decode_next(d: &mut Decoder<'_>) -> Result<Option<NextLogKey>, DecodeError> {
    d.flag()?.then(|| NextLogKey::decode(d)).transpose()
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
