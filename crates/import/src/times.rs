//! Reads times as programs and spreadsheets write them, and finds the order of day and month in a file.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone};

use crate::chat::{Chat, Millis};
use crate::place::{Malformed, malformed};

const TEXT_BYTES_MAX: usize = 64;
/// The cluster's clock decides about times that are less far ahead of this machine's.
const SKEW_MILLIS: Millis = 5 * 60 * 1_000;
/// The serial number of 1970-01-01 in a spreadsheet.
const SERIAL_EPOCH: f64 = 25_569.0;
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];
const NOT_A_TIME: &str = "is not a time such as 2027-01-31T09:30:00Z or 31/01/2027 09:30, or a Unix time";

/// The order of the numbers in a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum DateOrder {
    Dmy,
    Mdy,
    Ymd,
}

/// What a date that depends on the date order reveals about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hint {
    DayFirst,
    MonthFirst,
    /// The orders give different dates, and both exist.
    Ambiguous,
    /// The orders give the same date, or neither gives one.
    Indifferent,
}

/// How to interpret the times of a file.
#[derive(Clone)]
pub(super) struct Calendar {
    pub(super) zone: Option<TimeZone>,
    pub(super) order: Option<DateOrder>,
    pub(super) now: Millis,
}

/// The numbers of a date and time, which may not exist in the calendar.
pub(super) struct Written {
    date: [i16; 3],
    /// Set if the date shows its order, by a month's name or by four digits at its start.
    order: Option<DateOrder>,
    clock: Option<Clock>,
}

#[derive(Clone, Copy, Default)]
struct Clock {
    hour: i8,
    minute: i8,
    second: i8,
    millis: i32,
    offset_seconds: Option<i32>,
}

impl Calendar {
    /// Reads a date with an optional time of day, a Unix time or a spreadsheet's serial number. Adds its
    /// warnings to `chat`.
    pub(super) fn read(&self, text: &str, field: &str, chat: &mut Chat) -> Result<Millis, Malformed> {
        let time = match text.trim().replace(',', ".").parse::<f64>() {
            Ok(serial) if (SERIAL_EPOCH..100_000.0).contains(&serial) => self.serial(serial, chat),
            Ok(number) => unix_time(number),
            Err(_) => self.written(text, chat),
        };
        self.past(time, field)
    }

    /// Reads a Unix time in seconds, milliseconds or microseconds.
    pub(super) fn read_number(&self, number: f64, field: &str) -> Result<Millis, Malformed> {
        self.past(unix_time(number), field)
    }

    fn past(&self, time: Result<Millis, &'static str>, field: &str) -> Result<Millis, Malformed> {
        match time.map_err(|problem| malformed(field, problem))? {
            ..0 => Err(malformed(field, "is before 1970")),
            time if time > self.now + SKEW_MILLIS => Err(malformed(
                field,
                "is in the future: check --timezone and --date-order",
            )),
            time => Ok(time),
        }
    }

    fn serial(&self, serial: f64, chat: &mut Chat) -> Result<Millis, &'static str> {
        let seconds = ((serial - SERIAL_EPOCH) * 86_400.0).round() as i64;
        let as_utc = Timestamp::from_second(seconds).map_err(|_| NOT_A_TIME)?;
        self.local(TimeZone::UTC.to_datetime(as_utc), chat)
    }

    fn written(&self, text: &str, chat: &mut Chat) -> Result<Millis, &'static str> {
        let written = Written::parse(text).ok_or(NOT_A_TIME)?;
        let order = written.order.or(self.order);
        let [first, second, third] = written.date;
        let (year, month, day) =
            match order.ok_or("does not start with a year of four digits: set --date-order")? {
                DateOrder::Dmy => (third, second, first),
                DateOrder::Mdy => (third, first, second),
                DateOrder::Ymd => (first, second, third),
            };
        let year = if year < 100 { year + 2000 } else { year };
        let small = |number: i16| i8::try_from(number).unwrap_or(0);
        let at = written.clock.unwrap_or_default();
        let civil = DateTime::new(
            year,
            small(month),
            small(day),
            at.hour,
            at.minute,
            at.second,
            at.millis * 1_000_000,
        );
        let civil = civil.map_err(|_| "is a date or a time of day that does not exist")?;
        let Some(seconds) = at.offset_seconds else {
            return self.local(civil, chat);
        };
        let time = Offset::from_seconds(seconds).and_then(|offset| offset.to_timestamp(civil));
        time.map(Timestamp::as_millisecond).map_err(|_| NOT_A_TIME)
    }

    fn local(&self, civil: DateTime, chat: &mut Chat) -> Result<Millis, &'static str> {
        if self.zone.is_none() {
            chat.warn(
                "time",
                "has no time zone and was read as UTC; --timezone sets another",
            );
        }
        let time = self
            .zone
            .clone()
            .unwrap_or(TimeZone::UTC)
            .to_ambiguous_timestamp(civil);
        if time.is_ambiguous() {
            chat.warn(
                "time",
                "is in a change of the clocks and was read with the offset before the change",
            );
        }
        time.compatible()
            .map(Timestamp::as_millisecond)
            .map_err(|_| NOT_A_TIME)
    }
}

/// Smaller numbers are more likely a duration or a date without separators than a time before 1973.
fn unix_time(number: f64) -> Result<Millis, &'static str> {
    let scales = [(1e8..1e11, 1e3), (1e11..1e14, 1.0), (1e14..1e17, 1e-3)];
    let scale = scales.into_iter().find(|(range, _)| range.contains(&number));
    scale
        .map(|(_, scale)| (number * scale).round() as Millis)
        .ok_or(NOT_A_TIME)
}

impl Written {
    /// Splits text into its numbers.
    pub(super) fn parse(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let text = text.to_ascii_lowercase();
        let (date, clock) = match text.split_once(':') {
            Some((before, _)) => {
                let date = before.trim_end_matches(|c: char| c.is_ascii_digit());
                (date, Some(Clock::parse(&text[date.len()..])?))
            }
            None => (text.as_str(), None),
        };
        let mut month = None;
        for word in date.split(|c: char| !c.is_alphabetic()) {
            let abbreviates = |name: &&str| word.len() >= 3 && name.starts_with(word);
            if let Some(index) = MONTHS.iter().position(abbreviates) {
                month = Some(index as i16 + 1);
            } else if !["", "t", "at"].contains(&word) && !WEEKDAYS.iter().any(abbreviates) {
                return None;
            }
        }
        let digits = date.split(|c: char| !c.is_ascii_digit());
        let digits: Vec<&str> = digits.filter(|digits| !digits.is_empty()).collect();
        let numbers = digits.iter().map(|digits| digits.parse().ok());
        let numbers = numbers.collect::<Option<Vec<i16>>>()?;
        let is_year_first = digits.first()?.len() == 4;
        let (date, order) = match (numbers.as_slice(), month) {
            (&[year, day], Some(month)) if is_year_first => ([year, month, day], Some(DateOrder::Ymd)),
            (&[day, year], Some(month)) => ([year, month, day], Some(DateOrder::Ymd)),
            (&[first, second, third], None) => {
                ([first, second, third], is_year_first.then_some(DateOrder::Ymd))
            }
            _ => return None,
        };
        Some(Self { date, order, clock })
    }

    /// Returns whether the text has a time of day.
    pub(super) fn has_clock(&self) -> bool {
        self.clock.is_some()
    }

    /// Returns `None` if the date does not depend on the date order.
    pub(super) fn hint(&self) -> Option<Hint> {
        self.order.is_none().then_some(match self.date {
            [13..=31, 1..=12, _] => Hint::DayFirst,
            [1..=12, 13..=31, _] => Hint::MonthFirst,
            [first @ 1..=12, second @ 1..=12, _] if first != second => Hint::Ambiguous,
            _ => Hint::Indifferent,
        })
    }
}

impl Clock {
    /// Parses `9:30`, optionally followed by seconds, a fraction, `am` or `pm`, and an offset.
    fn parse(text: &str) -> Option<Self> {
        let end = text.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c));
        let (numbers, rest) = text.split_at(end.unwrap_or(text.len()));
        let (numbers, fraction) = numbers.split_once(['.', ',']).unwrap_or((numbers, ""));
        let numbers = numbers.split(':').map(|digits| digits.parse().ok());
        let (hour, minute, second) = match *numbers.collect::<Option<Vec<i8>>>()?.as_slice() {
            [hour, minute] if fraction.is_empty() => (hour, minute, 0),
            [hour, minute, second] => (hour, minute, second),
            _ => return None,
        };
        let millis = format!("{fraction:0<3}").get(..3)?.parse().ok()?;
        // Locales write `p. m.` with several kinds of space.
        let rest = rest.replace(
            |c: char| c.is_whitespace() || ".:\u{200e}\u{200f}".contains(c),
            "",
        );
        let (hour, zone) = match (rest.strip_prefix("am"), rest.strip_prefix("pm")) {
            (Some(zone), _) if hour <= 12 => (hour % 12, zone),
            (_, Some(zone)) if hour < 24 => (hour % 12 + 12, zone),
            _ => (hour, rest.as_str()),
        };
        let offset_seconds = match zone {
            "" => None,
            zone => Some(offset_seconds(zone)?),
        };
        Some(Self {
            hour,
            minute,
            second,
            millis,
            offset_seconds,
        })
    }
}

/// Parses `z`, `utc`, `+01`, `+0100` or `gmt+1`.
fn offset_seconds(zone: &str) -> Option<i32> {
    let offset = ["z", "utc", "gmt"]
        .into_iter()
        .find_map(|name| zone.strip_prefix(name));
    let offset = offset.unwrap_or(zone);
    if offset.is_empty() {
        return Some(0);
    }
    let digits = offset.strip_prefix(['+', '-'])?;
    let number = i32::from(digits.parse::<u16>().ok()?);
    let minutes = if digits.len() <= 2 {
        number * 60
    } else {
        number / 100 * 60 + number % 100
    };
    Some(minutes * if offset.starts_with('-') { -60 } else { 60 })
}

/// Parses the name of a time zone.
pub(super) fn zone(name: &str) -> Result<TimeZone, String> {
    TimeZone::get(name).map_err(|_| "expected an IANA time zone such as Europe/Berlin or UTC".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::place::Place;

    fn read(text: &str, order: Option<DateOrder>) -> Result<String, String> {
        let calendar = Calendar {
            zone: zone("Europe/Berlin").ok(),
            order,
            now: 1_700_000_000_000,
        };
        let mut chat = Chat::new(Place { line: 1, index: None }, String::new());
        let time = calendar
            .read(text, "time", &mut chat)
            .map_err(|error| error.problem)?;
        Ok(Timestamp::from_millisecond(time).unwrap().to_string())
    }

    #[test]
    fn spellings_of_one_time_agree() {
        for text in [
            "2019-03-04T20:15:00Z",
            "2019-03-04t15:15:00.000-05:00",
            "2019-03-04 21:15:00 +0100",
            "2019/3/4 21:15",
            "04.03.2019, 21:15",
            "4/3/19, 9:15\u{202f}PM",
            "04/03/2019 09:15 p.\u{a0}m.",
            "Mon, 4 Mar 2019 20:15:00 GMT",
            "March 4, 2019 at 9:15 pm",
            "1551730500",
            "1551730500000",
            "43528,88541667",
        ] {
            assert_eq!(
                read(text, Some(DateOrder::Dmy)).unwrap(),
                "2019-03-04T20:15:00Z",
                "{text}"
            );
        }
        assert_eq!(
            read("7/1/19 12:05 am", Some(DateOrder::Mdy)).unwrap(),
            "2019-06-30T22:05:00Z"
        );
    }

    #[test]
    fn a_doubtful_time_is_refused_with_its_cause() {
        for (text, cause) in [
            ("04/03/2019 09:15", "set --date-order"),
            ("2019-02-30", "does not exist"),
            ("2031-01-01", "in the future"),
            ("20190304", "is not a time"),
            ("2019-03-04 09:15 EST", "is not a time"),
            ("NaN", "is not a time"),
        ] {
            assert!(read(text, None).unwrap_err().contains(cause), "{text}");
        }
    }
}
