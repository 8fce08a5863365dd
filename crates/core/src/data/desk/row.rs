//! What a desk has added to a conversation. A conversation without this row has nothing.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Fault, Seq, TimeMs, limits};

use crate::data::placeholders::Placeholders;
use crate::data::query;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

/// A conversation's notes, assignee and removed participants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeskRow {
    /// The messages that are private notes, in ascending order.
    pub notes: Vec<Seq>,
    /// The numbers of the participants who were removed.
    pub removed: Vec<u32>,
    /// The number of the assigned participant.
    pub assignee: Option<u32>,
    /// Whether labels, fields or read markers were ever stored.
    pub has_records: bool,
    /// The number of versioned actions that were applied, and of the legal holds that were placed.
    pub version: u64,
    /// The last annotation that visitors see, and the conversation's activity as they saw it then.
    pub last_annotation: Option<(Seq, TimeMs)>,
    /// Present once the conversation is erased and loses its messages' rows. It is here because every query of messages
    /// reads this row anyway.
    pub placeholders: Option<Placeholders>,
}

impl DeskRow {
    /// Whether a message is a private note.
    pub fn is_note(&self, seq: Seq) -> bool {
        self.notes.binary_search(&seq).is_ok()
    }

    /// Returns the number of messages up to `seq` that are not notes. For such a message, it is the sequence
    /// number that visitors see.
    pub fn public_seq(&self, seq: Seq) -> Seq {
        Seq(seq.0 - self.notes.partition_point(|note| *note <= seq) as u64)
    }

    /// Returns the message that visitors see under a sequence number.
    pub fn stored_seq(&self, public: Seq) -> Seq {
        let skip = |seq: u64, note: &Seq| seq.saturating_add(u64::from(note.0 <= seq));
        Seq(self.notes.iter().fold(public.0, skip))
    }

    /// Returns the time of the last message that is neither a note nor an annotation, or of the creation. `last` is
    /// the last stored message.
    pub(in crate::data) fn public_activity(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        last: Seq,
    ) -> Result<TimeMs, Fault> {
        if let Some(placeholders) = self.placeholders {
            return Ok(placeholders.time);
        }
        let last = self.stored_seq(self.public_seq(last));
        if let Some((_, time)) = self.last_annotation.filter(|(seq, _)| *seq == last) {
            return Ok(time);
        }
        match query::message_time(view, id, last)? {
            Some(time) => Ok(time),
            None => {
                let row = query::conversation(view, id)?;
                Ok(row
                    .ok_or_else(|| Fault::broken("a head has no conversation"))?
                    .created)
            }
        }
    }

    pub(in crate::data) fn read(view: &dyn StateView, id: &ConversationId) -> Result<Self, Fault> {
        Ok(decoded(view, &Self::key(id), Self::decode)?.unwrap_or_default())
    }

    pub(in crate::data) fn key(id: &ConversationId) -> Vec<u8> {
        table::key(table::DESK, &[id.as_bytes()])
    }

    pub(in crate::data) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(16 + 2 * self.notes.len());
        e.u8(FORMAT).u8(u8::from(self.has_records));
        e.varint(self.assignee.map_or(0, |number| u64::from(number) + 1));
        e.varint(self.removed.len() as u64);
        for number in &self.removed {
            e.varint(u64::from(*number));
        }
        e.varint(self.notes.len() as u64);
        for seq in &self.notes {
            e.varint(seq.0);
        }
        e.varint(self.version);
        // No message has the number 0, so it marks the placeholders. They have no annotations.
        if let Some(Placeholders { last, time }) = self.placeholders {
            e.varint(0).varint(last.0).varint(time.0);
        } else if let Some((seq, time)) = self.last_annotation {
            e.varint(seq.0).varint(time.0);
        }
        e.finish()
    }

    pub(in crate::data) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let mut row = Self {
            has_records: d.flag()?,
            assignee: d.varint_u32()?.checked_sub(1),
            removed: d.list(limits::PARTICIPANTS_MAX, Decoder::varint_u32)?,
            notes: d.list(limits::NOTES_MAX, |d| d.varint().map(Seq))?,
            version: d.varint()?,
            ..Self::default()
        };
        if !d.is_empty() {
            match d.varint()? {
                0 => {
                    row.placeholders = Some(Placeholders {
                        last: Seq(d.varint()?),
                        time: TimeMs(d.varint()?),
                    });
                }
                seq => row.last_annotation = Some((Seq(seq), TimeMs(d.varint()?))),
            }
        }
        d.finish()?;
        let is_ordered = row.notes.is_sorted_by(|a, b| a < b) && row.notes.first() != Some(&Seq(0));
        is_ordered.then_some(row).ok_or(DecodeError::Range)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn visitors_see_numbers_without_gaps() {
        let row = DeskRow {
            notes: [1, 3, 4, 7].map(Seq).to_vec(),
            removed: vec![2],
            assignee: Some(0),
            has_records: true,
            version: 9,
            last_annotation: None,
            placeholders: None,
        };
        assert_eq!(
            [0, 1, 2, 3, 4].map(|public| row.stored_seq(Seq(public)).0),
            [0, 2, 5, 6, 8]
        );
        assert_eq!(
            [1, 2, 4, 5, 7, 8].map(|stored| row.public_seq(Seq(stored)).0),
            [0, 1, 1, 2, 3, 4]
        );
        assert_eq!(row.encode(), [1, 1, 1, 1, 2, 4, 1, 3, 4, 7, 9]);
        assert_eq!(DeskRow::decode(&row.encode()), Ok(row));
    }
}
