//! What CSV and the vendors' JSON yield: rows, messages or pages, each a part of a conversation.

use std::io;

use crate::chat::Chat;
use crate::decode;
use crate::place::{Malformed, Place};
use crate::settings::Settings;
use crate::times::Hint;

/// One record of a file.
pub(super) struct Fragment {
    pub(super) place: Place,
    /// The record's text, which no option changes.
    pub(super) source: String,
    /// The conversation's reference, if it can be read. A malformed record may have one too.
    pub(super) external_ref: Option<String>,
    /// What the record's date reveals about the date order.
    pub(super) hint: Option<Hint>,
    /// What the record states about its conversation.
    pub(super) chat: Result<Chat, Malformed>,
}

/// One pass over the records of a file.
pub(super) trait Fragments {
    /// Returns the next record that is not blank.
    fn next(&mut self, settings: &Settings) -> io::Result<Option<Fragment>>;
}

impl Fragment {
    /// Lets `fill` describe the conversation, if its reference could be read.
    pub(super) fn new(
        place: Place,
        source: String,
        external_ref: Result<String, Malformed>,
        fill: impl FnOnce(&mut Chat) -> Result<(), Malformed>,
    ) -> Self {
        Self {
            place,
            external_ref: external_ref.as_ref().ok().cloned(),
            hint: None,
            chat: external_ref.and_then(|external_ref| {
                let mut chat = Chat::new(place, external_ref);
                fill(&mut chat)?;
                decode::check_replacements(&source, &mut chat)?;
                Ok(chat)
            }),
            source,
        }
    }

    /// Adds the name of a file in a directory or an archive to the places.
    pub(super) fn in_file(mut self, file: Option<&'static str>) -> Self {
        self.place.file = file;
        if let Ok(chat) = &mut self.chat {
            chat.place.file = file;
            chat.warnings.iter_mut().for_each(|(place, ..)| place.file = file);
        }
        self
    }

    /// Creates a record that belongs to no known conversation.
    pub(super) fn rejected(place: Place, source: String, reason: Malformed) -> Self {
        Self::new(place, source, Err(reason), |_| Ok(()))
    }
}
