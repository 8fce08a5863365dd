//! The id of an attempt to write a scheduled backup set.

use std::fmt;

use eunoe_types::{DecodeError, Decoder, Encoder};

/// Identifies one attempt to write a backup set. A later leader's attempts are greater, whatever its clock shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct UploadId {
    /// When the cluster was bootstrapped, in milliseconds. A former cluster may have had the same realm.
    pub cluster: u64,
    /// Its incarnation.
    pub incarnation: u64,
    /// The control group's term.
    pub term: u64,
    /// Increases within a term. It is about the time in milliseconds.
    pub number: u64,
}

impl UploadId {
    /// Parses what `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split('-').map(|number| number.parse().ok());
        let id = Self {
            cluster: numbers.next()??,
            incarnation: numbers.next()??,
            term: numbers.next()??,
            number: numbers.next()??,
        };
        (id.to_string() == text).then_some(id)
    }

    /// Whether the same leader made both, without a change in between.
    pub fn is_of_same_term(self, other: Self) -> bool {
        Self { number: 0, ..self } == Self { number: 0, ..other }
    }

    pub(crate) fn encode(self, e: &mut Encoder) {
        e.varint(self.cluster).varint(self.incarnation);
        e.varint(self.term).varint(self.number);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            cluster: d.varint()?,
            incarnation: d.varint()?,
            term: d.varint()?,
            number: d.varint()?,
        })
    }
}

impl fmt::Display for UploadId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}-{}-{}-{}",
            self.cluster, self.incarnation, self.term, self.number
        )
    }
}
