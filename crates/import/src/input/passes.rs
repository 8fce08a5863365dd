//! A file that can be read from its start again and again.

use std::io::{self, Read};
use std::path::PathBuf;
use std::rc::Rc;

use eunoe_cli_common::failure::Failure;

/// Starts passes over a file, and names it in errors.
#[derive(Clone)]
pub(crate) struct Passes {
    path: PathBuf,
    /// The file's name in a directory or an archive.
    pub(crate) name: Option<&'static str>,
    /// The canonical directory that the file's attachments must be in. A stream or an archive has none.
    pub(crate) directory: Option<PathBuf>,
    start: Rc<dyn Fn() -> io::Result<Box<dyn Read>>>,
}

impl Passes {
    pub(crate) fn new(path: PathBuf, start: impl Fn() -> io::Result<Box<dyn Read>> + 'static) -> Self {
        Self {
            path,
            name: None,
            directory: None,
            start: Rc::new(start),
        }
    }

    /// Reads a file that is in memory.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn of_bytes(bytes: impl Into<Vec<u8>>) -> Self {
        let bytes = bytes.into();
        Self::new("file".into(), move || {
            Ok(Box::new(io::Cursor::new(bytes.clone())))
        })
    }

    /// Returns a reader at the start of the file.
    pub(crate) fn open(&self) -> Result<Box<dyn Read>, Failure> {
        (self.start)().map_err(|error| self.failure(&error))
    }

    /// Returns the failure for a file that cannot be read any further.
    pub(crate) fn failure(&self, error: &io::Error) -> Failure {
        Failure::file("read", &self.path, error)
    }
}
