//! Where an export is written.

use std::io::{self, Read, Seek, Write};

use eunoe_cli_common::failure::Failure;

/// The subdirectory for attachments.
pub(super) const ATTACHMENTS: &str = "attachments";

/// Takes the files of one export. Dropping it before [`keep`](Self::keep) leaves none of them.
pub trait Store {
    /// An open file.
    type File: Read + Write + Seek;

    /// Starts the file with this relative path.
    fn create(&mut self, name: &str) -> io::Result<Self::File>;

    /// Returns a file that is not part of the export.
    fn scratch(&mut self) -> io::Result<Self::File>;

    /// Takes a complete file.
    fn close(&mut self, name: &str, file: Self::File) -> io::Result<()>;

    /// Completes the export.
    fn keep(&mut self) -> io::Result<()>;

    /// Describes a failure to write the export.
    fn failure(&self, error: &io::Error) -> Failure;
}

/// Flushes a buffered file, and returns it.
pub(super) fn flushed<File: Write>(file: io::BufWriter<File>) -> io::Result<File> {
    file.into_inner().map_err(io::IntoInnerError::into_error)
}
