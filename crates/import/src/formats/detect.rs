//! Recognises the format of a file, and selects the files of a directory or an archive that have one format.

use std::collections::HashSet;
use std::path::Path;

use eunoe_cli_common::failure::Failure;
use indicatif::ProgressBar;

use super::elements::Elements;
use super::whatsapp::{self, Likeness};
use super::{Opened, chatwoot, csv, fields, intercom, zendesk};
use crate::decode;
use crate::input::{Member, Passes};
use crate::settings::{Format, Settings};

/// How many records of a JSON file are examined. The first may be an empty page.
const RECORDS_MAX: usize = 16;
/// A file with such a name is expected to have conversations, so that it is an error if it has none.
const DATA_EXTENSIONS: [&str; 6] = ["json", "jsonl", "ndjson", "csv", "tsv", "gz"];
const IOS_CHAT: &str = "_chat.txt";

/// What the start of a file shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Detected {
    Known(Format),
    /// An API's response with an empty list.
    Empty,
    Unknown,
}

/// The files to read.
pub(crate) struct Selection {
    pub(crate) format: Format,
    pub(crate) files: Vec<Passes>,
    /// The other files of a directory or an archive.
    pub(crate) others: Vec<Member>,
}

impl Selection {
    /// Selects a single file. Anything unknown counts as native, whose errors name the cause.
    pub(crate) fn of_file(file: Passes, settings: &Settings) -> Result<Self, Failure> {
        let detected = match settings.options.format {
            Some(format) => Detected::Known(format),
            None => detect(&file, settings)?,
        };
        Ok(Self {
            format: match detected {
                Detected::Known(format) => format,
                Detected::Empty | Detected::Unknown => Format::Native,
            },
            files: Vec::from_iter((detected != Detected::Empty).then_some(file)),
            others: Vec::new(),
        })
    }

    /// Selects among the files of the directory or archive at `path`.
    pub(crate) fn of_members(
        path: &Path,
        members: Vec<Member>,
        settings: &Settings,
        bar: &ProgressBar,
    ) -> Result<Self, Failure> {
        let mut found = Vec::new();
        for member in members {
            let is_data = DATA_EXTENSIONS.contains(&member.extension().as_str());
            let mut detected = detect(&member.passes(path, bar), settings)?;
            // With --columns, any text counts as CSV.
            if detected == Detected::Known(Format::Csv) && !is_data && member.extension() != "txt" {
                detected = Detected::Unknown;
            }
            // Any log starts with a time.
            if detected == Detected::Known(Format::Whatsapp)
                && !["txt", "gz"].contains(&member.extension().as_str())
            {
                detected = Detected::Unknown;
            }
            found.push((member, detected, is_data));
        }
        let formats = found.iter().filter_map(|(member, detected, _)| match detected {
            Detected::Known(format) => Some((member.name, *format)),
            Detected::Empty | Detected::Unknown => None,
        });
        let format = match settings.options.format {
            Some(format) => format,
            None => only_format(formats.collect())?,
        };
        // On iOS, the chat has a fixed name, and another chat next to it is one that was sent as a file.
        let homes = HashSet::<&str>::from_iter(
            found
                .iter()
                .filter_map(|(member, ..)| member.name.strip_suffix(IOS_CHAT)),
        );
        let is_sent = |name: &str| {
            !name.ends_with(IOS_CHAT) && homes.contains(&name[..name.rfind('/').map_or(0, |at| at + 1)])
        };
        let mut files = Vec::new();
        let mut others = Vec::new();
        for (member, detected, is_data) in found {
            let is_read = match detected {
                Detected::Known(own) => own == format && !is_sent(member.name),
                Detected::Empty | Detected::Unknown if format == Format::Whatsapp => {
                    member.name.ends_with(IOS_CHAT)
                }
                Detected::Empty => continue,
                Detected::Unknown => is_data,
            };
            match is_read {
                true => files.push(member.passes(path, bar)),
                false => others.push(member),
            }
        }
        Ok(Self {
            format,
            files,
            others,
        })
    }
}

/// The media of a WhatsApp chat may be in any format.
fn only_format(files: Vec<(&str, Format)>) -> Result<Format, Failure> {
    if files.iter().any(|(_, format)| *format == Format::Whatsapp) {
        return Ok(Format::Whatsapp);
    }
    let Some((first, format)) = files.first() else {
        return Ok(Format::Native);
    };
    match files.iter().find(|(_, other)| other != format) {
        Some((other, _)) => Err(Failure::usage(format!(
            "{first} and {other} have different formats: select one with --format"
        ))),
        None => Ok(*format),
    }
}

fn detect(passes: &Passes, settings: &Settings) -> Result<Detected, Failure> {
    let file = Opened::new(passes, settings)?;
    let is_json = matches!(file.head.trim_ascii_start().first(), Some(b'{' | b'['));
    let is_csv = || csv::recognises(&file.head, &settings.options);
    match whatsapp::likeness(&file.head) {
        Likeness::Clear => return Ok(Detected::Known(Format::Whatsapp)),
        Likeness::Possible | Likeness::None if !is_json && is_csv() => {
            return Ok(Detected::Known(Format::Csv));
        }
        Likeness::Possible => return Ok(Detected::Known(Format::Whatsapp)),
        Likeness::None if !is_json => return Ok(Detected::Unknown),
        Likeness::None => {}
    }
    // A native line may have a key that looks like the list of a response.
    let may_be_native = file.head.windows(7).any(|window| window == b"\"turns\"");
    let mut elements = Elements::new(file.reader);
    for index in 0..RECORDS_MAX {
        let record = match elements.next().map_err(|error| passes.failure(&error))? {
            Some((_, Ok(bytes))) => decode::json(bytes).and_then(|text| fields::parse(&text)),
            None if index == 0 && !may_be_native => return Ok(Detected::Empty),
            Some((_, Err(_))) | None => break,
        };
        return Ok(Detected::Known(match record {
            Ok(record) if record.get("turns").is_some() => Format::Native,
            Ok(record) if intercom::recognises(&record) => Format::Intercom,
            Ok(record) if zendesk::recognises(&record) => Format::Zendesk,
            Ok(record) if chatwoot::recognises(&record) => Format::Chatwoot,
            Ok(_) | Err(_) => continue,
        }));
    }
    Ok(Detected::Unknown)
}
