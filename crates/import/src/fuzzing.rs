//! Fuzzing entry points for import files.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::Output;
use eunoe_types::fuzzing::{Bytes, text};
use indicatif::ProgressBar;

use crate::chat::Chat;
use crate::formats::{Selection, decisions};
use crate::input::Passes;
use crate::place::Place;
use crate::settings::{Format, ReadOptions, Settings};
use crate::source;
use crate::tally::Tally;
use crate::times::{self, DateOrder};

/// Reads the whole file like an import that skips malformed lines. `format` is a value of `--format`, or
/// empty. Returns whether every line was valid.
pub fn is_good(file: &Bytes, format: &str) -> bool {
    let passes = Passes::of_bytes(file.to_vec());
    let settings = Settings::in_utc(ReadOptions {
        format: <Format as clap::ValueEnum>::from_str(format, false).ok(),
        ..ReadOptions::default()
    });
    let tally = Tally::new(true, Output::Text, ProgressBar::hidden());
    let mut good = true;
    let Ok(selection) = Selection::of_file(passes, &settings) else {
        return false;
    };
    let read = source::read(&selection, &settings, &tally, &mut |next| {
        match next {
            Ok(chat) => check(&chat),
            Err(failure) => {
                let has_field = matches!(failure, Failure::Line { field, .. } if !field.is_empty());
                assert!(has_field, "the error names no field");
                good = false;
            }
        }
        Ok(true)
    });
    read.is_ok() && good
}

fn check(chat: &Chat) {
    assert!(!chat.external_ref.is_empty() && !chat.participants.is_empty());
    for turn in &chat.turns {
        assert!(!turn.author.subject.is_empty() && !turn.pieces.is_empty());
        assert_eq!(turn.time.is_some(), chat.has_times());
        assert!(chat.closed_at.is_none() || turn.time <= chat.closed_at);
    }
}

/// Reads a file of consents. An import relies on each person's newest decision for a purpose coming first.
pub fn is_consents(file: &Bytes) -> bool {
    let settings = Settings::in_utc(ReadOptions::default());
    let Ok(read) = decisions::read(&Passes::of_bytes(file.to_vec()), settings, &Default::default()) else {
        return false;
    };
    assert!(read.lines.iter().rev().is_sorted_by_key(|line| line.time()));
    true
}

/// Reads a time in a zone that changes its clocks.
pub fn is_time(bytes: &Bytes) -> bool {
    let mut settings = Settings::new(ReadOptions::default());
    settings.calendar.zone = times::zone("Europe/Berlin").ok();
    settings.calendar.order = Some(DateOrder::Dmy);
    let mut chat = Chat::new(Place::line(1), String::new());
    text(bytes).is_ok_and(|text| settings.calendar.read(text, "time", &mut chat).is_ok())
}
