//! Finds the columns of a CSV file by the names in its header.

use crate::keys::simplified;
use crate::settings::Column;

/// The names that need no `--columns`, without case or punctuation. An earlier name takes precedence.
const NAMES: [(Column, &[&str]); 7] = [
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

/// A header, and the meaning of its cells.
pub(super) struct Columns {
    pub(super) names: Vec<String>,
    pub(super) meanings: Vec<Option<Column>>,
}

impl Columns {
    /// Matches a row with the names from `--columns`, and then with the usual ones.
    pub(super) fn of(names: Vec<String>, given: &[(Column, String)]) -> Self {
        let simple: Vec<String> = names.iter().map(|name| simplified(name)).collect();
        let mut meanings = vec![None; names.len()];
        for (column, name) in given.iter().filter(|(_, name)| !name.is_empty()) {
            let exact = names.iter().position(|other| other.trim() == name.as_str());
            let name = simplified(name);
            let similar = simple.iter().position(|other| !name.is_empty() && *other == name);
            if let Some(index) = exact.or(similar) {
                meanings[index] = Some(*column);
            }
        }
        for (column, usual) in NAMES {
            let is_given = given.iter().any(|(other, _)| *other == column);
            let found = usual.iter().find_map(|name| {
                (0..simple.len()).find(|at| simple[*at] == *name && meanings[*at].is_none())
            });
            if let Some(index) = found.filter(|_| !is_given) {
                meanings[index] = Some(column);
            }
        }
        Self { names, meanings }
    }

    pub(super) fn index(&self, column: Column) -> Option<usize> {
        self.meanings.iter().position(|meaning| *meaning == Some(column))
    }

    pub(super) fn has(&self, column: Column) -> bool {
        self.index(column).is_some()
    }

    /// Returns the number of columns that have a meaning.
    pub(super) fn count(&self) -> usize {
        self.meanings.iter().flatten().count()
    }

    /// Returns what the header lacks. `has_ref` states that `--ref` names the conversation.
    pub(super) fn problem(&self, given: &[(Column, String)], has_ref: bool) -> Option<&'static str> {
        let is_waived = |column: Column| {
            given
                .iter()
                .any(|(other, name)| *other == column && name.is_empty())
        };
        let is_repeated = |(at, name): (usize, &String)| {
            self.meanings[at].is_some()
                && self.names[at + 1..]
                    .iter()
                    .any(|other| other.trim().eq_ignore_ascii_case(name.trim()))
        };
        if given
            .iter()
            .any(|(column, name)| !name.is_empty() && !self.has(*column))
        {
            Some("lacks a column that --columns names")
        } else if self.names.iter().enumerate().any(is_repeated) {
            Some("has two columns with the same name: rename one")
        } else if !self.has(Column::Text) {
            Some("has no column text: name it with --columns text=NAME")
        } else if !self.has(Column::From) && !self.has(Column::Author) {
            Some("has neither a column from nor author: name one with --columns author=NAME")
        } else if !self.has(Column::Time) && !self.has(Column::Date) && !is_waived(Column::Time) {
            Some(
                "has no column time: name it with --columns time=NAME, or use the time of the import \
                 with --columns time=",
            )
        } else if self.has(Column::From) && !self.has(Column::Conversation) && !has_ref {
            Some(
                "has no column conversation: name it with --columns conversation=NAME, or set --ref if the \
                 file is one conversation",
            )
        } else {
            None
        }
    }
}
