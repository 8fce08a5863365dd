//! Splits a written date and time into its numbers.

use eunoe_types::words::ascii_digit;
use jiff::civil::DateTime;

use super::words::{self, Meaning};
use super::{DateOrder, Hint};

const TEXT_BYTES_MAX: usize = 128;
const HOUR_UNITS: [&str; 4] = ["h", "時", "时", "시"];
const MINUTE_UNITS: [&str; 3] = ["min", "分", "분"];

/// The numbers of a date and time, which may not exist in the calendar.
pub(crate) struct Written {
    date: [i16; 3],
    /// Set if the date shows its order, by a month's name, four digits at its start, or its language.
    order: Option<DateOrder>,
    clock: Option<Clock>,
    /// Whether it has the form `25-03-04`, which may be ISO's with a short year.
    is_short_iso: bool,
    /// Whether it has only English words, ASCII digits, and a time of day with a colon after the date.
    pub(crate) is_english: bool,
    /// Whether it has a word that may be a period of the day.
    pub(crate) has_unknown_word: bool,
    /// Whether the hour was written as only a 24-hour clock shows it.
    pub(crate) has_24_hours: bool,
}

#[derive(Clone, Copy, Default)]
struct Clock {
    hour: i8,
    minute: i8,
    second: Option<i8>,
    millis: i32,
    offset_seconds: Option<i32>,
}

/// Text as runs of digits. `gaps[n]` precedes `numbers[n]`, and the last gap ends the text.
struct Pieces<'a> {
    numbers: Vec<&'a str>,
    gaps: Vec<&'a str>,
}

/// Returns text in lower case, with ASCII digits and spaces, and without marks of direction.
pub(crate) fn normalized(text: &str) -> String {
    let plain = text.chars().filter_map(|c| match c {
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => None,
        '،' => Some(','),
        '：' => Some(':'),
        c if c.is_whitespace() => Some(' '),
        c => ascii_digit(c).or(Some(c)),
    });
    plain.flat_map(char::to_lowercase).collect()
}

impl Written {
    /// Splits text into its numbers.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::parse_any_words(text).filter(|written| !written.has_unknown_word)
    }

    /// Like [`Self::parse`], but accepts unknown words after the first number.
    pub(crate) fn parse_any_words(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let is_ascii = !text.contains(|c: char| c.is_alphanumeric() && !c.is_ascii());
        let text = normalized(text);
        // JavaScript adds the zone's name to its offset.
        let named = text.split_once(" (").filter(|(time, _)| time.contains("gmt"));
        let text = named.map_or(text.as_str(), |(time, _)| time);
        let pieces = Pieces::of(text);
        let month = words::month(text);
        let date_count = if month.is_some() { 2 } else { 3 };
        let start = pieces.clock_start(date_count).unwrap_or(pieces.numbers.len());
        let (mut clock, end) = match start < pieces.numbers.len() {
            true => pieces.clock(start).map(|(clock, end)| (Some(clock), end))?,
            false => (None, start),
        };
        let mut meaning = Meaning::default();
        for (index, gap) in pieces.gaps.iter().enumerate() {
            meaning.add(gap, clock.is_some() && (start..=end).contains(&index));
            if index == 0 && meaning.has_unknown_word {
                return None;
            }
        }
        let has_24_hours = clock.is_some_and(|clock| clock.hour > 12);
        if let Some(clock) = &mut clock {
            clock.apply(&meaning)?;
        }
        // Only a date with a month's name has its year after the time of day.
        if month.is_none() && start != 0 && start != date_count {
            return None;
        }
        let digits = [&pieces.numbers[..start], &pieces.numbers[end..]].concat();
        // Only a year of two digits lacks its century. `0001` is how Go and .NET write a missing time.
        let numbers = digits
            .iter()
            .map(|digits| digits.parse().ok().filter(|it| digits.len() <= 2 || *it >= 1000));
        let numbers = numbers.collect::<Option<Vec<i16>>>()?;
        // Japanese and Korean dates start with the year, even if it has two digits.
        let is_year_first = digits.first()?.len() == 4
            || text.contains(['年', '년', '오'])
            || text.contains("午前")
            || text.contains("午後");
        let (date, order) = match (numbers.as_slice(), month) {
            (&[year, day], Some(month)) if is_year_first => ([year, month, day], Some(DateOrder::Ymd)),
            (&[day, year], Some(month)) => ([year, month, day], Some(DateOrder::Ymd)),
            (&[first, second, third], None) => {
                ([first, second, third], is_year_first.then_some(DateOrder::Ymd))
            }
            _ => return None,
        };
        Some(Self {
            date,
            order,
            clock,
            is_short_iso: pieces.gaps.get(1) == Some(&"-") && digits.iter().all(|it| it.len() == 2),
            is_english: is_ascii
                && !meaning.has_foreign_word
                && pieces.gaps.get(date_count + 1) == Some(&":")
                && start == date_count,
            has_unknown_word: meaning.has_unknown_word,
            has_24_hours,
        })
    }

    /// Returns the date and time without a zone. `order` applies unless the date shows its own.
    pub(crate) fn civil(&self, order: Option<DateOrder>) -> Result<DateTime, &'static str> {
        let order = self.order.or(order);
        let [first, second, third] = self.date;
        let (year, month, day) =
            match order.ok_or("does not start with a year of four digits: set --date-order")? {
                DateOrder::Dmy => (third, second, first),
                DateOrder::Mdy => (third, first, second),
                DateOrder::Ymd => (first, second, third),
            };
        let year = match year {
            ..100 => year + 2000,
            // The Persian, Islamic and Buddhist calendars.
            1300..1500 | 2500..2700 => return Err("has a year that is not in the Gregorian calendar"),
            _ => year,
        };
        let small = |number: i16| i8::try_from(number).unwrap_or(0);
        let at = self.clock.unwrap_or_default();
        let nanos = at.millis * 1_000_000;
        DateTime::new(
            year,
            small(month),
            small(day),
            at.hour,
            at.minute,
            at.second.unwrap_or(0),
            nanos,
        )
        .map_err(|_| "is a date or a time of day that does not exist")
    }

    /// Returns the offset from UTC, if the text has one.
    pub(crate) fn offset_seconds(&self) -> Option<i32> {
        self.clock?.offset_seconds
    }

    pub(crate) fn has_seconds(&self) -> bool {
        self.clock.is_some_and(|it| it.second.is_some())
    }

    /// Returns whether the text has a time of day.
    pub(crate) fn has_clock(&self) -> bool {
        self.clock.is_some()
    }

    /// Returns `None` if the date does not depend on the date order.
    pub(crate) fn hint(&self) -> Option<Hint> {
        self.order.is_none().then_some(match self.date {
            [_, 1..=12, 1..=31] if self.is_short_iso => Hint::Ambiguous,
            [13..=31, 1..=12, _] => Hint::DayFirst,
            [1..=12, 13..=31, _] => Hint::MonthFirst,
            [first @ 1..=12, second @ 1..=12, _] if first != second => Hint::Ambiguous,
            _ => Hint::Indifferent,
        })
    }
}

impl<'a> Pieces<'a> {
    fn of(mut text: &'a str) -> Self {
        let mut numbers = Vec::new();
        let mut gaps = Vec::new();
        while let Some(start) = text.find(|c: char| c.is_ascii_digit()) {
            let (gap, rest) = text.split_at(start);
            let (number, rest) =
                rest.split_at(rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len()));
            gaps.push(gap);
            numbers.push(number);
            text = rest;
        }
        gaps.push(text);
        Self { numbers, gaps }
    }

    /// Returns the number at `index` if the gap before it passes the test.
    fn after(&self, index: usize, test: impl Fn(&str) -> bool) -> Option<&'a str> {
        self.numbers
            .get(index)
            .copied()
            .filter(|_| test(self.gaps[index]))
    }

    /// Returns the index of the hour. A dot separates it from the minutes only after a complete date.
    fn clock_start(&self, date_count: usize) -> Option<usize> {
        let separates = |gap: &str| gap == ":" || HOUR_UNITS.contains(&gap.trim());
        let start = (0..self.numbers.len()).find(|index| self.after(index + 1, separates).is_some());
        let minute = self.after(date_count + 1, |gap| gap == ".");
        start.or(minute.filter(|minute| minute.len() == 2).map(|_| date_count))
    }

    /// Reads `9:30`, optionally followed by seconds, a fraction and an offset. Also returns the index after it.
    fn clock(&self, start: usize) -> Option<(Clock, usize)> {
        let mut clock = Clock {
            hour: self.numbers[start].parse().ok()?,
            minute: self.numbers[start + 1].parse().ok()?,
            ..Clock::default()
        };
        let mut end = start + 2;
        if let Some(second) = self.after(end, |gap| {
            gap == self.gaps[start + 1] || MINUTE_UNITS.contains(&gap.trim())
        }) {
            clock.second = Some(second.parse().ok()?);
            end += 1;
            if let Some(fraction) = self.after(end, |gap| gap == "." || gap == ",") {
                clock.millis = format!("{fraction:0<3}")[..3].parse().ok()?;
                end += 1;
            }
        }
        // A date may follow a time of day and a dash.
        if let Some(digits) = self.after(end, |gap| start > 0 && gap.trim_end().ends_with(['+', '-'])) {
            let sign = if self.gaps[end].trim_end().ends_with('-') {
                -60
            } else {
                60
            };
            let minutes = self.after(end + 1, |gap| gap == ":");
            let number = i32::from(
                format!("{digits}{}", minutes.unwrap_or_default())
                    .parse::<u16>()
                    .ok()?,
            );
            let is_hours = digits.len() <= 2 && minutes.is_none();
            clock.offset_seconds = Some(
                sign * if is_hours {
                    number * 60
                } else {
                    number / 100 * 60 + number % 100
                },
            );
            end += 1 + usize::from(minutes.is_some());
        }
        Some((clock, end))
    }
}

impl Clock {
    /// Applies the period of the day and the zone. Returns `None` if the hour contradicts the period.
    fn apply(&mut self, meaning: &Meaning) -> Option<()> {
        self.offset_seconds = self.offset_seconds.or(meaning.is_utc.then_some(0));
        let Some(start) = meaning.period else {
            return Some(());
        };
        let hour = (start + (self.hour - start).rem_euclid(12)) % 24;
        (self.hour <= 12 || self.hour == hour).then(|| self.hour = hour)
    }
}
