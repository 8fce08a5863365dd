//! Fuzzing entry point for import files.

use eunoe_types::fuzzing::Bytes;
use indicatif::ProgressBar;

use super::origin::FileDigest;
use super::source::Chats;
use super::tally::Tally;
use crate::common::failure::Failure;
use crate::common::output::Output;

/// Reads the whole file like an import that skips malformed lines. Returns whether every line was valid.
pub(crate) fn is_good(file: &Bytes) -> bool {
    let pass = || Box::new(std::io::Cursor::new(file.clone()));
    let Ok(mut chats) = FileDigest::of(pass()).and_then(|digest| Chats::new(pass(), digest)) else {
        return false;
    };
    let tally = Tally::new(true, Output::Text, ProgressBar::hidden());
    let mut good = true;
    loop {
        match chats.next(&tally) {
            Ok(None) => return good,
            Err(_) => return false,
            Ok(Some(Err(failure))) => {
                let has_field = matches!(failure, Failure::Line { field, .. } if !field.is_empty());
                assert!(has_field, "the error names no field");
                good = false;
            }
            Ok(Some(Ok(chat))) => {
                let turns = chat.into_messages("c", "support");
                assert!(turns.iter().all(|turn| !turn.request_id.is_empty()));
            }
        }
    }
}
