//! Splits a chat into messages and system lines. A line inside a message may look like a header.

use std::collections::HashMap;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::header::{Form, Header};
use super::transcript::{Line, Transcript};
use crate::chat::Millis;
use crate::groups::{CHAT_BYTES_MAX, FRAGMENT_OVERHEAD_BYTES};
use crate::times::{Calendar, DateOrder, Written};

const HOUR: Millis = 60 * 60 * 1_000;

/// A message or a system line.
pub(super) struct Entry<'a> {
    pub(super) line: Line<'a>,
    pub(super) time: Written,
    pub(super) author: Option<String>,
    /// The offsets of the text after the header.
    pub(super) text_start: usize,
    pub(super) end: usize,
    /// Whether a line without a time follows.
    is_continued: bool,
    /// Whether its time is before that of the preceding message.
    pub(super) is_early: bool,
}

/// The entries of a chat.
#[derive(Default)]
pub(super) struct Entries<'a> {
    pub(super) all: Vec<Entry<'a>>,
    /// The first line of any text before the first entry.
    pub(super) stray_line: Option<u64>,
    /// The lines that look like a header but are text.
    pub(super) inner_lines: Vec<u64>,
}

impl<'a> Entries<'a> {
    /// Returns `None` if the chat exceeds its limit.
    pub(super) fn of(transcript: &'a Transcript, form: &Form, calendar: &Calendar) -> Option<Self> {
        let text_bytes = transcript.content.len();
        let mut entries = Self::default();
        let mut has_crlf_inside = false;
        for line in transcript.lines().filter(|line| !line.text.trim().is_empty()) {
            if let Some(header) = form.read(line.text) {
                entries.all.push(Entry::new(line, header));
            } else if let Some(last) = entries.all.last_mut() {
                last.is_continued = true;
                has_crlf_inside |= line.follows_crlf;
                let is_like_message = Header::of(line.text).is_some_and(|header| header.author().is_some());
                entries.inner_lines.extend(is_like_message.then_some(line.number));
            } else {
                entries.stray_line.get_or_insert(line.number);
            }
            if text_bytes + (entries.all.len() + entries.inner_lines.len()) * FRAGMENT_OVERHEAD_BYTES
                > CHAT_BYTES_MAX
            {
                return None;
            }
        }
        let order = calendar.order.unwrap_or_else(|| entries.likely_order());
        let last_ending = transcript.content.rsplit_once('\n');
        if form.has_brackets()
            && !has_crlf_inside
            && last_ending.is_some_and(|(before, _)| before.ends_with('\r'))
        {
            entries.join_after_lf(order);
        }
        entries.join_out_of_order(order, calendar.now);
        let ends = Vec::from_iter(
            entries
                .all
                .iter()
                .skip(1)
                .map(|next| next.line.start)
                .chain([text_bytes]),
        );
        entries
            .all
            .iter_mut()
            .zip(ends)
            .for_each(|(entry, end)| entry.end = end);
        Some(entries)
    }

    /// Returns the order in which fewer messages go back in time.
    fn likely_order(&self) -> DateOrder {
        let steps_back = |order: &DateOrder| {
            let messages = self.all.iter().filter(|entry| entry.author.is_some());
            let times = Vec::from_iter(messages.map(|entry| entry.at(*order)));
            times.iter().filter(|time| time.is_none()).count()
                + times
                    .array_windows()
                    .filter(|[first, second]| second < first)
                    .count()
        };
        [DateOrder::Dmy, DateOrder::Mdy]
            .into_iter()
            .min_by_key(steps_back)
            .unwrap_or(DateOrder::Dmy)
    }

    /// On iOS, a message ends with CRLF and its inner lines with LF.
    fn join_after_lf(&mut self, order: DateOrder) {
        let is_inner = |index: usize| index > 0 && !self.all[index].line.follows_crlf;
        let in_order = |index: &usize| self.all[index - 1].at(order) <= self.all[*index].at(order);
        let inner = Vec::from_iter((0..self.all.len()).filter(|index| is_inner(*index)));
        // An editor that mixes line endings leaves many messages after LF, and all in order.
        if inner.len() < 2 || inner.len() * 3 < self.all.len() || !inner.iter().all(in_order) {
            self.join(Vec::from_iter((0..self.all.len()).map(is_inner)));
        }
    }

    /// Dates in a list do not fit between the times of the messages around it. A line with the name of a known
    /// author is a message anyway, because a phone's clock can be wrong.
    fn join_out_of_order(&mut self, order: DateOrder, now: Millis) {
        let mut counts = HashMap::<&str, usize>::new();
        let mut next = now + 24 * HOUR;
        let mut nexts = Vec::new();
        for entry in self.all.iter().rev() {
            nexts.push(next);
            if let Some(author) = &entry.author {
                *counts.entry(author).or_default() += 1;
                next = next.min(entry.at(order).unwrap_or(next));
            }
        }
        // The time of the preceding entry, if that is a message.
        let mut last = None;
        let mut inner = Vec::new();
        let mut early = Vec::new();
        for (entry, next) in self.all.iter().zip(nexts.into_iter().rev()) {
            let time = entry.at(order);
            let misfits = |last: Millis, margin: Millis| {
                time.is_none_or(|time| time < last - margin || (next >= last && time > next + margin))
            };
            let is_inner = last.is_some_and(|last| match &entry.author {
                None => entry.is_continued || misfits(last, 0),
                Some(author) => counts.len() > 2 && counts[author.as_str()] == 1 && misfits(last, HOUR),
            });
            early.push(time < last);
            inner.push(is_inner);
            if !is_inner {
                last = time.filter(|_| entry.author.is_some());
            }
        }
        self.all
            .iter_mut()
            .zip(early)
            .for_each(|(entry, is_early)| entry.is_early = is_early);
        self.join(inner);
    }

    /// Makes the marked entries part of those before them.
    fn join(&mut self, inner: Vec<bool>) {
        let mut inner = inner.into_iter();
        let joined = self.all.extract_if(.., |_| inner.next() == Some(true));
        self.inner_lines.extend(joined.map(|entry| entry.line.number));
    }
}

impl<'a> Entry<'a> {
    fn new(line: Line<'a>, header: Header<'a>) -> Self {
        let (author, text) = header.author().unzip();
        Self {
            text_start: line.start + line.text.len() - text.unwrap_or(header.rest).len(),
            end: 0,
            line,
            time: header.time,
            author,
            is_continued: false,
            is_early: false,
        }
    }

    /// Returns the time as if it were in UTC.
    fn at(&self, order: DateOrder) -> Option<Millis> {
        let civil = self.time.civil(Some(order)).ok()?;
        TimeZone::UTC
            .to_timestamp(civil)
            .ok()
            .map(Timestamp::as_millisecond)
    }
}
