//! Retention types: how data is grouped, and how long it is kept.

use crate::{Day, DecodeError, Decoder, Encoder, TimeMs, limits};

/// A tenant's retention class, by number. Class 0 applies to conversations that specify none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RetentionClass(pub u8);

/// The data that one bucket key covers: one day's messages in the conversations of one class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Bucket {
    /// The class.
    pub class: RetentionClass,
    /// The day.
    pub day: Day,
}

/// The retention periods of a class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionPeriods {
    /// Days that messages are kept after the day on which they were written: 1 to
    /// [`limits::RETENTION_DAYS_MAX`].
    pub message_days: u32,
    /// Days after which a closed conversation is erased, 0 for immediately; `None` if only its messages
    /// expire.
    pub closed_days: Option<u32>,
}

impl Bucket {
    /// The name under which the bucket's key is looked up.
    pub fn name(self) -> [u8; 5] {
        let [a, b, c, d] = self.day.0.to_be_bytes();
        [self.class.0, a, b, c, d]
    }

    /// Appends the encoding.
    pub fn encode(self, e: &mut Encoder) {
        e.u8(self.class.0).varint(u64::from(self.day.0));
    }

    /// Decodes a bucket.
    pub fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            class: RetentionClass(d.u8()?),
            day: Day(d.varint_u32()?),
        })
    }
}

impl RetentionPeriods {
    /// The periods that apply if no rule is set.
    pub const DEFAULT: Self = Self {
        message_days: limits::RETENTION_DAYS_DEFAULT,
        closed_days: Some(limits::RETENTION_DAYS_DEFAULT),
    };

    /// Whether the periods are within the limits.
    pub fn are_allowed(&self) -> bool {
        let days = 1..=limits::RETENTION_DAYS_MAX;
        days.contains(&self.message_days)
            && self
                .closed_days
                .is_none_or(|days| days <= limits::RETENTION_DAYS_MAX)
    }

    /// Returns the longer of each period.
    pub fn longest(self, other: Self) -> Self {
        Self {
            message_days: self.message_days.max(other.message_days),
            closed_days: self
                .closed_days
                .zip(other.closed_days)
                .map(|(one, other)| one.max(other)),
        }
    }

    /// Returns when a day's messages expire.
    pub fn end_of_day(&self, day: Day) -> TimeMs {
        day.end().after_days(self.message_days)
    }

    /// Returns when a conversation closed at this time expires, if ever.
    pub fn end_of_closed(&self, closed: TimeMs) -> Option<TimeMs> {
        self.closed_days.map(|days| closed.after_days(days))
    }

    /// Appends the encoding.
    pub fn encode(&self, e: &mut Encoder) {
        e.varint(u64::from(self.message_days));
        match self.closed_days {
            None => e.u8(0),
            Some(days) => e.u8(1).varint(u64::from(days)),
        };
    }

    /// Decodes and validates the periods.
    pub fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let periods = Self {
            message_days: d.varint_u32()?,
            closed_days: match d.flag()? {
                false => None,
                true => Some(d.varint_u32()?),
            },
        };
        match periods.are_allowed() {
            true => Ok(periods),
            false => Err(DecodeError::Range),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 86_400_000;

    fn periods(message_days: u32, closed_days: Option<u32>) -> RetentionPeriods {
        RetentionPeriods {
            message_days,
            closed_days,
        }
    }

    #[test]
    fn message_retention_counts_from_the_end_of_its_day() {
        assert_eq!(periods(1, None).end_of_day(Day(10)), TimeMs(12 * DAY_MS));
        assert_eq!(
            periods(1, Some(2)).end_of_closed(TimeMs(5)),
            Some(TimeMs(5 + 2 * DAY_MS))
        );
        assert_eq!(periods(1, None).end_of_closed(TimeMs(5)), None);
    }

    #[test]
    fn never_is_longer_than_any_number_of_days() {
        let longest = periods(7, Some(3)).longest(periods(5, None));
        assert_eq!(longest, periods(7, None));
        assert_eq!(
            periods(7, Some(3)).longest(periods(5, Some(9))),
            periods(7, Some(9))
        );
    }

    #[test]
    fn out_of_range_periods_are_rejected() {
        for refused in [
            periods(0, None),
            periods(u32::MAX, None),
            periods(1, Some(u32::MAX)),
        ] {
            let mut e = Encoder::new();
            refused.encode(&mut e);
            assert_eq!(
                RetentionPeriods::decode(&mut Decoder::new(e.as_slice())),
                Err(DecodeError::Range)
            );
        }
        assert!(RetentionPeriods::DEFAULT.are_allowed());
    }
}
