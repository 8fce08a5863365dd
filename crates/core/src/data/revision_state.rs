//! The revision state of messages (original, edited or redacted), and the index rows that tails and retried
//! requests use.

use eunoe_types::{ConversationId, DecodeError, MessageId, Seq, TimeMs};

use crate::encoding::{row, value, variants};
use crate::table;

/// Why the content of a message was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum RedactionReason {
    /// Its author withdrew it.
    Withdrawn = 1,
    /// It contained sensitive data, such as a password or a card number.
    Sensitive = 2,
    /// It violated the service's rules.
    Abuse = 3,
    /// Another reason, known to the tenant.
    Other = 4,
}

value! { RedactionReason: |it, e| e.u8(*it as u8), |d| Self::from_tag(d.u8()?) }

impl RedactionReason {
    /// Returns the reason with this stored tag.
    pub fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        match tag {
            1 => Ok(Self::Withdrawn),
            2 => Ok(Self::Sensitive),
            3 => Ok(Self::Abuse),
            4 => Ok(Self::Other),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

/// How a message has changed since it was appended. Revisions are numbered per conversation, so a tail that
/// knows the last one it delivered can find the later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevisionState {
    /// Unchanged.
    Original,
    /// The content was replaced.
    Edited {
        /// Number of edits.
        number: u32,
        /// Time of the latest edit.
        time: TimeMs,
        /// The conversation's revision number of the latest change.
        revision: u64,
    },
    /// The content was permanently removed.
    Redacted {
        /// The reason.
        reason: RedactionReason,
        /// Time of the redaction.
        time: TimeMs,
        /// The conversation's revision number of the latest change.
        revision: u64,
    },
}

variants! {
    RevisionState {
        0 => Original,
        1 => Edited { number, time, revision },
        2 => Redacted { reason, time, revision },
    }
}

impl RevisionState {
    /// Returns the number of edits; 0 for a redacted message.
    pub fn edits(&self) -> u32 {
        match self {
            Self::Edited { number, .. } => *number,
            Self::Original | Self::Redacted { .. } => 0,
        }
    }

    /// Returns the conversation's revision number of the message's latest change.
    pub fn revision(&self) -> Option<u64> {
        match self {
            Self::Original => None,
            Self::Edited { revision, .. } | Self::Redacted { revision, .. } => Some(*revision),
        }
    }
}

/// Maps a revision number to the message whose latest change it is. Each message has at most one such row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RevisionRow {
    pub(super) seq: Seq,
}

row! { RevisionRow { seq } }

impl RevisionRow {
    pub(super) fn key(id: &ConversationId, revision: u64) -> Vec<u8> {
        table::key(table::REVISION, &[id.as_bytes(), &revision.to_be_bytes()])
    }

    /// Extracts the revision number from a row key.
    pub(super) fn revision_of(key: &[u8]) -> Result<u64, DecodeError> {
        let tail = key.last_chunk::<8>().ok_or(DecodeError::Truncated)?;
        Ok(u64::from_be_bytes(*tail))
    }
}

/// An applied edit, indexed by request id, from which retries are answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EditRow {
    /// The edited message.
    pub seq: Seq,
    /// The edit's number within the message, from 1.
    pub number: u32,
    /// Time of the edit.
    pub time: TimeMs,
}

row! { EditRow { seq, number, time } }

impl EditRow {
    pub(super) fn key(conversation: &ConversationId, id: &MessageId) -> Vec<u8> {
        table::key(table::EDIT, &[conversation.as_bytes(), id.as_bytes()])
    }
}
