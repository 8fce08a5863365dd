//! The options that determine how a file is read.

use std::path::PathBuf;

use clap::Args;
use encoding_rs::Encoding;
use eunoe_types::limits;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::times::{self, Calendar, DateOrder};

/// The format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Format {
    Native,
    Chatwoot,
    Intercom,
    Zendesk,
    Whatsapp,
    Csv,
}

/// The meaning of a CSV column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Column {
    Conversation,
    Time,
    Date,
    From,
    Author,
    Text,
    Private,
}

/// What the quotation marks in a CSV file are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Quotes {
    /// They enclose cells, even ones whose lines look like rows
    Csv,
    /// They are part of the text, and each line is a row
    Text,
}

/// The options that describe a file of conversations or of consents.
#[derive(Args, Clone, Default)]
pub(super) struct FileOptions {
    /// Keys or columns to leave out, separated by commas. Any other unknown one makes its line malformed
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub(super) ignore: Vec<String>,
    /// The time zone of times that have no offset, such as Europe/Berlin or UTC
    #[arg(long, value_name = "ZONE", value_parser = times::zone)]
    pub(super) timezone: Option<TimeZone>,
    /// The order of day, month and year in dates such as 03/04/25 [default: what the file's dates allow]
    #[arg(long, value_enum, value_name = "ORDER")]
    pub(super) date_order: Option<DateOrder>,
    /// The encoding of a file without a byte order mark, such as windows-1252 or utf-16le [default: utf-8]
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    pub(super) encoding: Option<&'static Encoding>,
    /// What the quotation marks in a CSV file are [default: they enclose cells, and doubtful ones stop the import]
    #[arg(long, value_enum)]
    pub(super) quotes: Option<Quotes>,
}

/// The options of `eunoe import` that describe the file.
#[derive(Args, Clone, Default)]
pub(super) struct ReadOptions {
    /// The file's format [default: recognised by its content]
    #[arg(long, value_enum)]
    pub(super) format: Option<Format>,
    /// Other names for the CSV columns conversation, time, date, from, author, text and private, such as
    /// conversation=Ticket,text=Comment
    #[arg(long, value_name = "COLUMN=NAME", value_delimiter = ',', value_parser = column)]
    pub(super) columns: Vec<(Column, String)>,
    #[command(flatten)]
    pub(super) file: FileOptions,
    /// An author who is an agent, in a WhatsApp chat or a CSV file without roles; may be repeated
    #[arg(long = "agent", value_name = "NAME")]
    pub(super) agents: Vec<String>,
    /// The author who owns a conversation in which --agent leaves several authors or none; may be repeated
    #[arg(long = "visitor", value_name = "NAME", value_parser = reference, requires = "agents")]
    pub(super) visitors: Vec<String>,
    /// The reference of the conversation in a WhatsApp chat or a CSV file without a conversation column
    /// [default: derived from the first message]
    #[arg(long = "ref", value_name = "REF", value_parser = reference)]
    pub(super) external_ref: Option<String>,
}

/// Everything that a format needs besides the file's content.
#[derive(Clone)]
pub(super) struct Settings {
    pub(super) options: ReadOptions,
    pub(super) calendar: Calendar,
    /// The canonical directory that the attachments of the current file must be in.
    pub(super) directory: Option<PathBuf>,
    /// Whether `--skip-bad` is set.
    pub(super) skips_bad: bool,
}

impl Settings {
    pub(super) fn new(options: ReadOptions) -> Self {
        Self {
            calendar: Calendar {
                zone: options.file.timezone.clone(),
                order: options.file.date_order,
                now: Timestamp::now().as_millisecond(),
            },
            options,
            directory: None,
            skips_bad: false,
        }
    }
}

#[cfg(any(test, feature = "fuzzing"))]
impl Settings {
    pub(super) fn in_utc(mut options: ReadOptions) -> Self {
        options.file.timezone = Some(TimeZone::UTC);
        Self::new(options)
    }
}

fn encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(name.as_bytes())
        .ok_or("expected an encoding such as windows-1252 or utf-16le")
}

/// Splits `NAME=VALUE`, and returns the name in lower case.
pub(super) fn pair(text: &str) -> Option<(String, String)> {
    let (name, value) = text.split_once('=')?;
    Some((name.trim().to_lowercase(), value.trim().to_owned()))
}

fn column(text: &str) -> Result<(Column, String), String> {
    let pair =
        pair(text).and_then(|(column, name)| Some((clap::ValueEnum::from_str(&column, false).ok()?, name)));
    pair.ok_or_else(|| {
        "expected conversation, time, date, from, author, text or private, then = and a name".to_owned()
    })
}

fn reference(text: &str) -> Result<String, String> {
    if text.is_empty() || text.len() > limits::REFERENCE_BYTES_MAX {
        return Err(format!("expected 1 to {} bytes", limits::REFERENCE_BYTES_MAX));
    }
    Ok(text.to_owned())
}
