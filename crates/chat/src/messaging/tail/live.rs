//! A message that this node has just applied. Its subscribers share it, and one decryption.

use std::fmt;

use eunoe_core::data::MessageRow;
use eunoe_raft::Moment;
use eunoe_types::Seq;
use tokio::time::Instant;

use crate::cipher::shared::SharedDecryption;

/// It lasts until the last subscriber has taken it.
pub struct LiveMessage {
    /// The stored sequence number.
    pub seq: Seq,
    /// Its row.
    pub row: MessageRow,
    /// A moment after it was submitted.
    pub(super) logged: Moment,
    /// When this node applied it.
    pub applied: Instant,
    /// Its decryption.
    pub decryption: SharedDecryption,
}

impl LiveMessage {
    pub(super) fn new(seq: Seq, row: MessageRow, logged: Moment, applied: Instant) -> Self {
        Self {
            seq,
            row,
            logged,
            applied,
            decryption: SharedDecryption::default(),
        }
    }
}

impl PartialEq for LiveMessage {
    fn eq(&self, other: &Self) -> bool {
        (self.seq, &self.row) == (other.seq, &other.row)
    }
}

impl Eq for LiveMessage {}

impl fmt::Debug for LiveMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LiveMessage({})", self.seq.0)
    }
}
