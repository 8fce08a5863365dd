//! Errors from writing and reading backup sets.

use std::error::Error;
use std::io::{self, ErrorKind};

use eunoe_store::SnapshotError;
use eunoe_types::Fault;
use object_store::client::{HttpError, HttpErrorKind};

/// The [cause](BackupError::cause) of a destination without room.
pub const FULL: &str = "is full";

/// Why a backup set could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The destination is unreachable or rejected a request. A partly written backup set is not valid, and a
    /// retry creates a new one.
    #[error("a request to the backup destination failed: {0}")]
    Destination(#[from] object_store::Error),
    /// The backup set is incomplete or was modified.
    #[error("the backup set is refused: {0}")]
    Refused(&'static str),
    /// A fault of the local disk.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl From<SnapshotError> for BackupError {
    fn from(error: SnapshotError) -> Self {
        match error {
            SnapshotError::Refused(why) => Self::Refused(why),
            SnapshotError::Fault(fault) => Self::Fault(fault),
        }
    }
}

impl BackupError {
    /// A failed file operation at the destination. Unlike one on the node's own disk, it is no fault.
    pub(crate) fn of_destination(error: io::Error) -> Self {
        Self::Destination(failed(error))
    }

    /// Completes the sentence "the backup destination…". Unlike the error's own text, it has no path or address.
    pub fn cause(&self) -> &'static str {
        let mut next: Option<&(dyn Error + 'static)> = Some(self);
        while let Some(error) = next {
            if let Some(cause) = known_cause(error) {
                return cause;
            }
            // The source of an I/O error is that of the error which it wraps.
            next = match error.downcast_ref().and_then(io::Error::get_ref) {
                Some(wrapped) => Some(wrapped),
                None => error.source(),
            };
        }
        "failed a request"
    }
}

fn known_cause(error: &(dyn Error + 'static)) -> Option<&'static str> {
    const DENIED: &str = "denies access";
    const SILENT: &str = "does not respond";
    if let Some(error) = error.downcast_ref::<HttpError>() {
        return matches!(error.kind(), HttpErrorKind::Connect | HttpErrorKind::Timeout).then_some(SILENT);
    }
    if let Some(error) = error.downcast_ref::<object_store::Error>() {
        // The store has no kind for this: status 507, or a provider's own code such as `QuotaExceeded`.
        let text = error.to_string();
        if ["Insufficient Storage", "QuotaExceeded"]
            .iter()
            .any(|sign| text.contains(sign))
        {
            return Some(FULL);
        }
        let is_denied = matches!(
            error,
            object_store::Error::PermissionDenied { .. } | object_store::Error::Unauthenticated { .. }
        );
        return is_denied.then_some(DENIED);
    }
    let kind = error.downcast_ref::<io::Error>()?.kind();
    let known = [
        (ErrorKind::StorageFull, FULL),
        (ErrorKind::QuotaExceeded, FULL),
        (ErrorKind::ReadOnlyFilesystem, "is read-only"),
        (ErrorKind::PermissionDenied, DENIED),
        (ErrorKind::TimedOut, SILENT),
    ];
    known
        .into_iter()
        .find(|(it, _)| *it == kind)
        .map(|(_, cause)| cause)
}

pub(crate) fn failed(error: io::Error) -> object_store::Error {
    object_store::Error::Generic {
        store: "destination",
        source: Box::new(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_is_found_within_the_error_of_a_buffered_upload() {
        for (kind, cause) in [
            (ErrorKind::StorageFull, "is full"),
            (ErrorKind::ReadOnlyFilesystem, "is read-only"),
            (ErrorKind::InvalidData, "failed a request"),
        ] {
            let buffered = io::Error::other(failed(kind.into()));
            assert_eq!(BackupError::of_destination(buffered).cause(), cause);
        }
    }
}
