//! The key that signs the transparency log's checkpoints, as the group knows it: its public half. It hangs on the root, and so
//! every node that has the root has it; it changes with the root when one of them is gone (erasure.md R18).
//!
//! `apply` checks no signature and does not insist on a change: those who look at an attempt before it counts do both.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault};

use super::apply::log_key::event;
use crate::control::query::genesis;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

/// The log's next key, named by the present one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextLogKey {
    /// Ed25519 public key.
    pub key: [u8; 32],
    /// Over [`statement`](Self::statement), with the present key.
    pub signature: [u8; 64],
}

/// What there is to know about the log's key beside what genesis fixed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogKeyRow {
    /// The present key; none while it is the first one.
    pub key: Option<[u8; 32]>,
    /// Somebody has it who should not: it has to change in an attempt after this one.
    pub known_since: Option<u32>,
    /// The key that the attempt under way brings, if it changes it.
    pub next: Option<NextLogKey>,
}

impl NextLogKey {
    /// The leaf that it becomes in the transparency log, without the signature: what is signed. `epoch` is the one that begins
    /// with it.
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

    /// Whether an attempt has to bring another key.
    pub fn is_due(&self, attempt: u32) -> bool {
        self.known_since.is_some_and(|since| since < attempt)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(140);
        e.u8(FORMAT);
        match &self.key {
            None => e.u8(0),
            Some(key) => e.u8(1).fixed(key),
        };
        match self.known_since {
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
            known_since: d.flag()?.then(|| d.varint_u32()).transpose()?,
            next: decode_next(&mut d)?,
        };
        d.finish()?;
        Ok(row)
    }
}

/// A next key that may be there, as commands and rows have it.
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

/// What there is to know about the log's key beside what genesis fixed.
pub fn log_key_row(view: &dyn StateView) -> Result<LogKeyRow, Fault> {
    Ok(decoded(view, &LogKeyRow::name(), LogKeyRow::decode)?.unwrap_or_default())
}

/// The public key that signs the log as it is in this state; none before genesis.
pub fn log_key(view: &dyn StateView) -> Result<Option<[u8; 32]>, Fault> {
    let changed = log_key_row(view)?.key;
    Ok(changed.or(genesis(view)?.map(|genesis| genesis.log_key)))
}
