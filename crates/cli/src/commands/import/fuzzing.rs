//! Fuzzing entry point for import files.

use eunoe_types::fuzzing::Bytes;

use super::source::{Lines, decompressed};

/// Reads the whole file like an import that skips malformed lines. Returns whether every line was valid.
pub(crate) fn is_good(file: &Bytes) -> bool {
    let Ok(mut reader) = decompressed(Box::new(std::io::Cursor::new(file.clone()))) else {
        return false;
    };
    let mut lines = Lines::default();
    let mut good = true;
    loop {
        match lines.next(&mut reader) {
            Ok(None) => return good,
            Err(_) => return false,
            Ok(Some(Err(malformed))) => {
                assert!(!malformed.field.is_empty(), "the error names no field");
                good = false;
            }
            Ok(Some(Ok(chat))) => {
                let turns = chat.into_messages("c", "support");
                assert!(turns.iter().all(|turn| !turn.request_id.is_empty()));
            }
        }
    }
}
