//! Configuration errors.

use std::io;
use std::path::PathBuf;

/// The reason why a configuration is invalid. The file contains no secrets, so an error cannot leak one.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("{path} cannot be read: {source}", path = path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        #[source]
        source: io::Error,
    },
    /// The file is not valid TOML, or has a field that is unknown, missing or of the wrong type.
    #[error("line {line}: {problem}")]
    Syntax {
        /// The line number, starting at 1.
        line: usize,
        /// The problem, including the field's name.
        problem: String,
    },
    /// A field has an invalid value.
    #[error("{field} {problem}")]
    Field {
        /// The field's full path, including its tables.
        field: String,
        /// The problem.
        problem: &'static str,
    },
}

impl ConfigError {
    pub(super) fn field(field: &str, problem: &'static str) -> Self {
        Self::Field {
            field: field.to_owned(),
            problem,
        }
    }

    pub(super) fn syntax(text: &str, error: &toml::de::Error) -> Self {
        let start = error.span().map_or(0, |span| span.start).min(text.len());
        let line = 1 + text.bytes().take(start).filter(|byte| *byte == b'\n').count();
        Self::Syntax {
            line,
            problem: eunoe_types::text_file::explain(text, start, error.message()),
        }
    }
}
