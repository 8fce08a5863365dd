//! Conversations in CSV, with one message per row.

use std::io::{self, Read};

use eunoe_client::types::ParticipantKind;

use super::columns::{Columns, Names};
use super::roles;
use super::table::{Header, Table, reference};
use crate::chat::{Chat, Turn};
use crate::fragment::{Fragment, Fragments};
use crate::keys;
use crate::place::{Malformed, Place, malformed};
use crate::settings::{Column, ReadOptions, Settings};
use crate::times::Written;

const USUAL: [(Column, &[&str]); 7] = [
    (
        Column::Conversation,
        &["conversation", "conversationid", "chatid", "ticketid", "ticket"],
    ),
    (Column::Time, &["time", "timestamp", "datetime", "createdat"]),
    (Column::Date, &["date"]),
    (Column::From, &["from", "role"]),
    (Column::Author, &["author", "sender"]),
    (Column::Text, &["text", "message", "body", "content"]),
    (Column::Private, &["private", "isprivate", "internal"]),
];
const ONE_CONVERSATION: &str = "is not a column, so all rows form one conversation; see --columns";

/// The messages of a file.
pub(super) struct Messages {
    table: Table<Column>,
    /// The reference of the only conversation, if no column has one.
    external_ref: Option<String>,
}

fn header(head: &[u8], options: &ReadOptions) -> Option<Header<Column>> {
    let names = Names {
        usual: &USUAL,
        given: &options.columns,
        times: &[Column::Time, Column::Date],
    };
    Header::find(head, &names, options.file.quotes)
}

pub(super) fn recognises(head: &[u8], options: &ReadOptions) -> bool {
    !options.columns.is_empty() || header(head, options).is_some_and(|header| header.columns.count() >= 2)
}

/// Returns what a header lacks.
fn lack(columns: &Columns<Column>, options: &ReadOptions) -> Option<&'static str> {
    let is_undated = options.columns.contains(&(Column::Time, String::new()));
    if !columns.has(Column::Text) {
        Some("has no column text: name it with --columns text=NAME")
    } else if !columns.has(Column::From) && !columns.has(Column::Author) {
        Some("has neither a column from nor author: name one with --columns author=NAME")
    } else if !columns.has(Column::Time) && !columns.has(Column::Date) && !is_undated {
        Some(
            "has no column time: name it with --columns time=NAME, or use the time of the import \
             with --columns time=",
        )
    } else if columns.has(Column::From)
        && !columns.has(Column::Conversation)
        && options.external_ref.is_none()
    {
        Some(
            "has no column conversation: name it with --columns conversation=NAME, or set --ref if the \
             file is one conversation",
        )
    } else {
        None
    }
}

impl Messages {
    /// `head` is a copy of the start of `reader`.
    pub(super) fn new(
        head: &[u8],
        reader: Box<dyn Read>,
        options: &ReadOptions,
    ) -> Result<Self, (Place, Malformed)> {
        let header = header(head, options).ok_or_else(|| {
            let problem =
                "is missing: expected the columns conversation, time, from, author and text, or --columns";
            (Place::line(1), malformed("header", problem))
        })?;
        if let Some(problem) = header
            .columns
            .problem(&options.columns)
            .or(lack(&header.columns, options))
        {
            return Err((header.place, malformed("header", problem)));
        }
        Ok(Self {
            table: Table::new(header, reader, options.file.quotes),
            external_ref: None,
        })
    }
}

impl Fragments for Messages {
    fn next(&mut self, settings: &Settings) -> io::Result<Option<Fragment>> {
        let Some(row) = self.table.next()? else {
            return Ok(None);
        };
        let cells = Cells {
            columns: &self.table.header.columns,
            cells: &row.cells,
        };
        let source = row.source();
        let external_ref = if cells.columns.has(Column::Conversation) {
            reference(cells.get(Column::Conversation), "conversation").and_then(|id| match id.as_str() {
                "" => Err(malformed("conversation", "is empty")),
                _ => Ok(id),
            })
        } else {
            let derive = || roles::reference("csv", &source, settings);
            Ok(self.external_ref.get_or_insert_with(derive).clone())
        };
        let mut fragment = Fragment::new(row.place, source, external_ref, |chat| {
            self.table.check(&row, chat)?;
            chat.unknown_keys.refuse(&settings.options.file.ignore)?;
            cells.fill(chat, settings)
        });
        fragment.hint = Written::parse(&cells.time()).and_then(|written| written.hint());
        Ok(Some(fragment))
    }
}

/// A row and the meaning of its cells.
struct Cells<'a> {
    columns: &'a Columns<Column>,
    cells: &'a [String],
}

impl Cells<'_> {
    fn get(&self, column: Column) -> &str {
        let cell = self.columns.index(column).and_then(|index| self.cells.get(index));
        cell.map_or("", String::as_str)
    }

    /// Returns the time, joined with the date if it has none of its own.
    fn time(&self) -> String {
        let date = self.get(Column::Date).trim();
        let time = self.get(Column::Time).trim();
        if date.is_empty() || Written::parse(time).is_some() {
            return time.to_owned();
        }
        format!("{date} {time}")
    }

    fn fill(&self, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
        let author = reference(self.get(Column::Author), "author")?;
        let mut turn = Turn::new(self.role(&author, chat, settings)?, author);
        if self.columns.has(Column::Time) || self.columns.has(Column::Date) {
            turn.time = Some(settings.calendar.read(&self.time(), "time", chat)?);
        }
        turn.is_private = match keys::simplified(self.get(Column::Private)).as_str() {
            "" | "false" | "no" | "0" | "public" => false,
            "true" | "yes" | "1" | "x" | "private" | "internal" | "note" => true,
            _ => return Err(malformed("private", "is not true or false")),
        };
        if !self.columns.has(Column::Conversation) && settings.options.external_ref.is_none() {
            chat.has_derived_ref = true;
            chat.warn("conversation", ONE_CONVERSATION);
        }
        turn.add_text(self.get(Column::Text));
        chat.turns.push(turn.checked()?);
        Ok(())
    }

    fn role(&self, author: &str, chat: &mut Chat, settings: &Settings) -> Result<ParticipantKind, Malformed> {
        if !self.columns.has(Column::From) {
            let kind = roles::of(author, chat, settings);
            return match author {
                "" => Err(malformed("author", "is empty")),
                _ if author.eq_ignore_ascii_case("system") => Ok(ParticipantKind::Bot),
                _ => Ok(kind),
            };
        }
        match keys::simplified(self.get(Column::From)).as_str() {
            "visitor" | "customer" => Ok(ParticipantKind::Visitor),
            "agent" => Ok(ParticipantKind::Agent),
            "bot" | "system" => Ok(ParticipantKind::Bot),
            _ => Err(malformed(
                "from",
                "is not visitor, agent or bot; if it has names, use --columns author=from",
            )),
        }
    }
}
