//! Reads times as programs and spreadsheets write them, and finds the order of day and month in a file.

mod words;
mod written;

use eunoe_cli_common::failure::Failure;
use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use jiff::tz::{Offset, TimeZone};

use crate::chat::{Chat, Millis};
use crate::place::{Malformed, Place, malformed};
pub(super) use written::{Written, normalized};

/// The cluster's clock decides about times that are less far ahead of this machine's.
const SKEW_MILLIS: Millis = 5 * 60 * 1_000;
/// The serial number of 1970-01-01 in a spreadsheet.
const SERIAL_EPOCH: f64 = 25_569.0;
const SERIALS: std::ops::Range<f64> = SERIAL_EPOCH..100_000.0;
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

/// The first place of each kind of hint in a file.
#[derive(Default)]
pub(super) struct Hints(Vec<(Hint, Place)>);

impl Hints {
    pub(super) fn add(&mut self, hint: Option<Hint>, place: Place) {
        let new = hint.filter(|hint| self.place_of(*hint).is_none());
        self.0.extend(new.map(|hint| (hint, place)));
    }

    /// Returns the only order that the dates allow, or `None` if no date depends on it.
    pub(super) fn date_order(&self) -> Result<Option<DateOrder>, Failure> {
        let places = [Hint::DayFirst, Hint::MonthFirst, Hint::Ambiguous].map(|hint| self.place_of(hint));
        let problem = match places {
            _ if self.0.is_empty() => return Ok(None),
            [Some(_), None, _] | [None, None, None] => return Ok(Some(DateOrder::Dmy)),
            [None, Some(_), _] => return Ok(Some(DateOrder::Mdy)),
            [Some(day), Some(month), _] => {
                format!("the date in {day} starts with the day, but that in {month} with the month")
            }
            [None, None, Some(place)] => format!("the date in {place} may be read in several ways"),
        };
        Err(Failure::usage(format!(
            "{problem}: set --date-order to dmy, mdy or ymd"
        )))
    }

    fn place_of(&self, hint: Hint) -> Option<Place> {
        let found = self.0.iter().find(|(other, _)| *other == hint);
        found.map(|(_, place)| *place)
    }
}

/// How to interpret the times of a file.
#[derive(Clone)]
pub(super) struct Calendar {
    pub(super) zone: Option<TimeZone>,
    pub(super) order: Option<DateOrder>,
    pub(super) now: Millis,
}

impl Calendar {
    /// Reads a date with an optional time of day, a Unix time or a spreadsheet's serial number. Adds its
    /// warnings to `chat`.
    pub(super) fn read(&self, text: &str, field: &str, chat: &mut Chat) -> Result<Millis, Malformed> {
        let time = match text.trim().replace(',', ".").parse::<f64>() {
            Ok(serial) if SERIALS.contains(&serial) => self.serial(serial, chat),
            Ok(number) => unix_time(number),
            Err(_) => Written::parse(text).map_or(Err(NOT_A_TIME), |written| self.written(&written, chat)),
        };
        self.past(time, field)
    }

    /// Reads a date and time that has been split into its numbers.
    pub(super) fn read_written(
        &self,
        written: &Written,
        field: &str,
        chat: &mut Chat,
    ) -> Result<Millis, Malformed> {
        self.past(self.written(written, chat), field)
    }

    /// Reads a Unix time in seconds, milliseconds or microseconds.
    pub(super) fn read_number(&self, number: f64, field: &str) -> Result<Millis, Malformed> {
        self.past(unix_time(number), field)
    }

    /// Returns the latest moment, up to now, for which a text may stand that was read as `time`. That is the end of its
    /// minute if it has no seconds, and of its day if it has no time of day, which a spreadsheet writes as midnight.
    pub(super) fn latest(&self, text: &str, time: Millis) -> Millis {
        let written = Written::parse(text);
        let has_seconds = written.as_ref().is_none_or(Written::has_seconds);
        let is_serial = text
            .trim()
            .replace(',', ".")
            .parse::<f64>()
            .is_ok_and(|it| SERIALS.contains(&it));
        let is_local = is_serial || written.is_some_and(|it| it.offset_seconds().is_none());
        let local_end = || {
            let zone = self.zone.as_ref().filter(|_| is_local)?;
            let civil = zone.to_datetime(Timestamp::from_millisecond(time).ok()?);
            let is_day = civil.time() == Time::midnight();
            let civil = if is_day { civil.end_of_day() } else { civil };
            // An hour is repeated when the clocks go back.
            Some((
                zone.to_ambiguous_timestamp(civil).later().ok()?.as_millisecond(),
                is_day,
            ))
        };
        let (end, is_day) = local_end().unwrap_or((time, false));
        let end = if has_seconds || is_day { end } else { end + 59_999 };
        end.min(self.now).max(time)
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

    fn written(&self, written: &Written, chat: &mut Chat) -> Result<Millis, &'static str> {
        let civil = written.civil(self.order)?;
        let Some(seconds) = written.offset_seconds() else {
            return self.local(civil, chat);
        };
        let time = Offset::from_seconds(seconds).and_then(|offset| offset.to_timestamp(civil));
        time.map(Timestamp::as_millisecond).map_err(|_| NOT_A_TIME)
    }

    fn local(&self, civil: DateTime, chat: &mut Chat) -> Result<Millis, &'static str> {
        let zone = self
            .zone
            .as_ref()
            .ok_or("has no time zone: set --timezone, such as Europe/Berlin or UTC")?;
        let time = zone.to_ambiguous_timestamp(civil);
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

/// Parses the name of a time zone.
pub(super) fn zone(name: &str) -> Result<TimeZone, String> {
    TimeZone::get(name).map_err(|_| "expected an IANA time zone such as Europe/Berlin or UTC".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, order: Option<DateOrder>) -> Result<String, String> {
        let calendar = Calendar {
            zone: zone("Europe/Berlin").ok(),
            order,
            now: 1_700_000_000_000,
        };
        let mut chat = Chat::new(Place::line(1), String::new());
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
            "Mon Mar 04 20:15:00 +0000 2019",
            "Mon Mar  4 20:15:00 UTC 2019",
            "Mon Mar 04 2019 21:15:00 GMT+0100 (Central European Standard Time)",
            "4.3.2019 klo 21.15",
            "04/03/2019 à 21h15",
            "2019-03-04 21 h 15 min 00 s",
            "04.03.19, 9:15 abends",
            "4.03.19 г., 9:15 ч. сл.об.",
            "4/3/19, 9:15 μ.μ.",
            "2019. 03. 04. du. 9:15",
            "21:15 04/03/2019",
            "٤\u{200f}/٣\u{200f}/٢٠١٩، ٩:١٥ م",
            "2019年3月4日 下午9:15",
            "19. 3. 4. 오후 9:15",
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
            ("0001-01-01T00:00:00Z", "is not a time"),
            ("Jan 1, 0019", "is not a time"),
            ("2019-03-04 09:15 EST", "is not a time"),
            ("2019-03-04 09:15 (EST)", "is not a time"),
            ("2019-03-04 9:15 tschüss", "is not a time"),
            ("2019-03-04 21:15 am", "is not a time"),
            ("1397/12/13 21:15", "Gregorian"),
            ("NaN", "is not a time"),
        ] {
            assert!(read(text, None).unwrap_err().contains(cause), "{text}");
        }
    }

    #[test]
    fn a_short_year_between_dashes_may_come_first() {
        let hint = |text| Written::parse(text).unwrap().hint().unwrap();
        assert_eq!(
            ["25-03-04", "25-03-2004", "25.03.04"].map(hint),
            [Hint::Ambiguous, Hint::DayFirst, Hint::DayFirst]
        );
    }

    #[test]
    fn a_period_of_the_day_may_span_midnight_or_noon() {
        for (clock, utc) in [
            ("11:30 nachts", "2019-03-04T22:30:00Z"),
            ("2:30 nachts", "2019-03-04T01:30:00Z"),
            ("12:30 da noite", "2019-03-03T23:30:00Z"),
            ("12:30 mittags", "2019-03-04T11:30:00Z"),
            ("中午11:30", "2019-03-04T10:30:00Z"),
        ] {
            assert_eq!(
                read(&format!("2019-03-04 {clock}"), None).unwrap(),
                utc,
                "{clock}"
            );
        }
    }
}
