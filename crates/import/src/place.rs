//! Positions in an import file, and the errors that refer to them.

use std::fmt;

use eunoe_cli_common::failure::Failure;

/// Where a conversation starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    /// The file's name in a directory or an archive.
    pub(super) file: Option<&'static str>,
    /// The line number, starting at 1, or 0 for a whole file.
    pub(super) line: u64,
    /// The index in a JSON array, starting at 0. A whole array may be on one line.
    pub(super) index: Option<u64>,
}

impl Place {
    /// Returns the place of a line of the only file.
    pub(super) fn line(line: u64) -> Self {
        Self {
            file: None,
            line,
            index: None,
        }
    }

    pub(super) fn in_file(self, file: Option<&'static str>) -> Self {
        Self { file, ..self }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.file {
            Some(file) if self.line == 0 => return f.write_str(file),
            Some(file) => write!(f, "{file}: ")?,
            None => {}
        }
        match self.index {
            Some(index) => write!(f, "line {} [{index}]", self.line),
            None => write!(f, "line {}", self.line),
        }
    }
}

/// The reason why a line was rejected. It never quotes a value.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Malformed {
    /// The field, for example `turns[3].from`, or `line` for the whole line.
    pub(super) field: String,
    /// What is wrong with the field.
    pub(super) problem: String,
}

impl Malformed {
    /// Prefixes the field with that of the object which contains it. An empty field is that object.
    pub(super) fn within(self, parent: &str) -> Self {
        match self.field.as_str() {
            "" => malformed(parent, self.problem),
            field => malformed(format!("{parent}.{field}"), self.problem),
        }
    }

    /// Converts the reason into a failure that names the place.
    pub(super) fn at(self, place: Place) -> Failure {
        let field = match place.index {
            Some(index) if self.field == "line" => format!("[{index}]"),
            Some(index) => format!("[{index}].{}", self.field),
            None => self.field,
        };
        Failure::Line {
            file: place.file,
            line: place.line,
            field,
            problem: self.problem,
        }
    }
}

/// Creates the reason for rejecting a line.
pub(super) fn malformed(field: impl Into<String>, problem: impl Into<String>) -> Malformed {
    Malformed {
        field: field.into(),
        problem: problem.into(),
    }
}
