//! The formats that an import reads, one per file.

mod chatwoot;
mod columns;
mod csv;
pub(crate) mod decisions;
mod desk;
mod detect;
mod elements;
mod fields;
mod html;
mod intercom;
mod lines;
mod native;
mod parents;
mod parts;
mod quotes;
mod roles;
mod table;
#[cfg(test)]
mod tests;
mod texts;
mod whatsapp;
mod zendesk;

use std::io::{self, Cursor, Read};
use std::rc::Rc;

use eunoe_cli_common::failure::Failure;
use serde_json::Value;

use crate::chat::Chat;
use crate::decode;
use crate::fragment::{Fragment, Fragments};
use crate::input::Passes;
use crate::place::{Malformed, Place};
use crate::records::refuse_oversized;
use crate::settings::{Format, Settings};
use chatwoot::Accounts;
pub(super) use detect::Selection;
use elements::Elements;
pub(super) use roles::{Authors, settle_owner, typed};
pub(super) use whatsapp::{Media, read as read_whatsapp};

/// How much of a file's start is searched for a header or a first message.
const HEAD_BYTES: u64 = 64 * 1024;

/// The start of a file, and a reader of the whole file.
struct Opened {
    head: Vec<u8>,
    reader: Box<dyn Read>,
}

impl Opened {
    fn new(passes: &Passes, settings: &Settings) -> Result<Self, Failure> {
        let unreadable = |error: io::Error| passes.failure(&error);
        let mut reader = lines::normalized(decode::open(passes, settings)?);
        let mut head = Vec::new();
        reader
            .by_ref()
            .take(HEAD_BYTES)
            .read_to_end(&mut head)
            .map_err(unreadable)?;
        Ok(Self {
            reader: Box::new(Cursor::new(head.clone()).chain(reader)),
            head,
        })
    }
}

/// Parses one record of the native format.
pub(super) fn parse_native(place: Place, text: &str, settings: &Settings) -> Result<Chat, Malformed> {
    native::parse(place, text, settings)
}

/// Reads the fragments of several files, in CSV or a vendor's JSON, as if they were one file.
pub(super) struct Reader<'a> {
    files: &'a [Passes],
    format: Format,
    accounts: Rc<Accounts>,
}

impl<'a> Reader<'a> {
    /// Makes a first pass if the meaning of a record depends on later ones.
    pub(super) fn new(files: &'a [Passes], format: Format, settings: &Settings) -> Result<Self, Failure> {
        let mut accounts = Accounts::default();
        for file in files.iter().filter(|_| format == Format::Chatwoot) {
            let mut elements = Elements::new(Opened::new(file, settings)?.reader);
            while let Some((place, record)) = elements.next().map_err(|error| file.failure(&error))? {
                refuse_oversized(place.in_file(file.name), &record, settings)?;
                if let Ok(record) = record
                    .and_then(decode::json)
                    .and_then(|text| fields::parse(&text))
                {
                    accounts.add(&record);
                }
            }
        }
        let accounts = Rc::new(accounts);
        Ok(Self {
            files,
            format,
            accounts,
        })
    }

    /// Passes each fragment and its ordinal to `each` while that returns true. Returns whether it always did.
    pub(super) fn pass(
        &self,
        settings: &Settings,
        mut each: impl FnMut(u64, Fragment) -> Result<bool, Failure>,
    ) -> Result<bool, Failure> {
        let mut ordinal = 0;
        for file in self.files {
            let mut fragments = self.open(file, settings)?;
            while let Some(fragment) = fragments.next(settings).map_err(|error| file.failure(&error))? {
                ordinal += 1;
                if !each(ordinal, fragment.in_file(file.name))? {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    fn open(&self, passes: &Passes, settings: &Settings) -> Result<Box<dyn Fragments>, Failure> {
        let Opened { head, reader } = Opened::new(passes, settings)?;
        let objects = |reader: Box<dyn Read>, reference: Reference, fill: Fill| -> Box<dyn Fragments> {
            Box::new(Objects {
                elements: Elements::new(reader),
                reference,
                fill,
            })
        };
        match self.format {
            Format::Csv => {
                let rows = csv::Messages::new(&head, reader, &settings.options);
                Ok(Box::new(rows.map_err(|(place, reason)| {
                    reason.at(place.in_file(passes.name))
                })?))
            }
            Format::Chatwoot => {
                let accounts = Rc::clone(&self.accounts);
                let mut last = None;
                let reference = move |record: &Value| accounts.reference(record, &mut last);
                Ok(objects(reader, Box::new(reference), chatwoot::fill))
            }
            Format::Intercom => Ok(objects(reader, Box::new(intercom::reference), intercom::fill)),
            Format::Zendesk => Ok(objects(reader, Box::new(zendesk::reference), zendesk::fill)),
            Format::Native | Format::Whatsapp => Err(Failure::local("the format has no fragments")),
        }
    }
}

/// Reads the conversation's reference from a JSON record.
type Reference = Box<dyn FnMut(&Value) -> Result<String, Malformed>>;
/// Reads the rest of a JSON record.
type Fill = fn(&Value, &mut Chat, &Settings) -> Result<(), Malformed>;

/// The records of a JSON export.
struct Objects {
    elements: Elements,
    reference: Reference,
    fill: Fill,
}

impl Fragments for Objects {
    fn next(&mut self, settings: &Settings) -> io::Result<Option<Fragment>> {
        let Some((place, record)) = self.elements.next()? else {
            return Ok(None);
        };
        let source = match record.and_then(decode::json) {
            Ok(text) => text,
            Err(reason) => return Ok(Some(Fragment::rejected(place, String::new(), reason))),
        };
        Ok(Some(match fields::parse(&source) {
            Ok(record) => {
                let reference = (self.reference)(&record);
                Fragment::new(place, source, reference, |chat| {
                    (self.fill)(&record, chat, settings)
                })
            }
            Err(reason) => Fragment::rejected(place, source, reason),
        }))
    }
}
