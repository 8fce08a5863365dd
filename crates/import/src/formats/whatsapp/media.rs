//! Finds the files that messages name, among those next to a chat.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;

use eunoe_types::limits;

use super::header::is_mark;
use crate::chat::{Attachment, Chat, Content, Piece, Turn};
use crate::input::Member;
use crate::place::{Malformed, malformed};

const MEDIA_TYPES: [(&str, &str); 14] = [
    ("jpg", "image/jpeg"),
    ("jpeg", "image/jpeg"),
    ("png", "image/png"),
    ("gif", "image/gif"),
    ("webp", "image/webp"),
    ("mp4", "video/mp4"),
    ("mov", "video/quicktime"),
    ("opus", "audio/ogg"),
    ("ogg", "audio/ogg"),
    ("m4a", "audio/mp4"),
    ("mp3", "audio/mpeg"),
    ("pdf", "application/pdf"),
    ("vcf", "text/vcard"),
    ("txt", "text/plain"),
];

/// The files of a directory or an archive other than its chats.
pub(crate) struct Media<'a> {
    /// By path, with whether a message has named the file.
    files: RefCell<BTreeMap<&'a str, (&'a Member, bool)>>,
}

impl<'a> Media<'a> {
    pub(crate) fn new(files: &'a [Member]) -> Self {
        Self {
            files: RefCell::new(files.iter().map(|file| (file.name, (file, false))).collect()),
        }
    }

    /// Returns the files that no message has named.
    pub(crate) fn unused(&self) -> Vec<&'a Member> {
        let files = self.files.borrow();
        files
            .values()
            .filter(|(_, is_used)| !is_used)
            .map(|(file, _)| *file)
            .collect()
    }

    /// Adds the file that `text` names, and its caption. Returns whether there is such a file.
    pub(super) fn attach(&self, text: &str, turn: &mut Turn, chat: &mut Chat) -> Result<bool, Malformed> {
        let path = chat.place.file.unwrap_or_default();
        let directory = &path[..path.rfind('/').map_or(0, |at| at + 1)];
        let mut files = self.files.borrow_mut();
        for (name, caption) in references(text) {
            let name = name.replace(is_mark, "");
            let name = name.trim();
            let Some((file, is_used)) = files
                .get_mut(format!("{directory}{name}").as_str())
                .filter(|_| !name.contains('/'))
            else {
                continue;
            };
            *is_used = true;
            if file.size_bytes > limits::ATTACHMENT_BYTES_MAX as u64
                || name.len() > limits::ATTACHMENT_NAME_BYTES_MAX
            {
                chat.warn(
                    "attachments",
                    "exceeds the limit on its size or name, and was left out",
                );
                return Ok(false);
            }
            // A damaged file must not leave a part of the conversation stored.
            let read = file
                .open()
                .and_then(|mut content| io::copy(&mut content, &mut io::sink()));
            read.map_err(|error| malformed("attachments", format!("cannot be read: {error}")))?;
            let caption = caption.concat();
            let caption = caption.trim_matches(|c: char| c.is_whitespace() || is_mark(c));
            if !caption.is_empty() {
                turn.add_text(caption);
            }
            let known = MEDIA_TYPES
                .iter()
                .find(|(extension, _)| *extension == file.extension());
            turn.pieces.push(Piece::Attachment(Attachment {
                name: name.to_owned(),
                media_type: known
                    .map_or("application/octet-stream", |(_, name)| name)
                    .to_owned(),
                about: Vec::new(),
                content: Content::Member((*file).clone()),
            }));
            return Ok(true);
        }
        Ok(false)
    }
}

/// Returns each possible name of a file in a text, with the text before and after it. The words that surround a
/// name depend on the phone's language.
fn references(text: &str) -> impl Iterator<Item = (&str, [&str; 2])> {
    // iOS: `caption <attached: NAME>`
    let in_brackets = text.rsplit_once('<').and_then(|(before, rest)| {
        let (inside, after) = rest.split_once('>')?;
        Some((inside.split_once([':', '：'])?.1, [before, after]))
    });
    // Android: `NAME (file attached)`, and the caption on further lines.
    let (first, caption) = text.split_once('\n').unwrap_or((text, ""));
    let is_closed = first.trim_end_matches(is_mark).ends_with([')', '）', '>']);
    let before_words = first.rsplit_once(['(', '（', '<']).filter(|_| is_closed);
    in_brackets
        .into_iter()
        .chain(before_words.map(|(name, _)| (name, ["", caption])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_found_in_any_language() {
        for (text, name, caption) in [
            ("\u{200e}<attached: 1-PHOTO.jpg>", "1-PHOTO.jpg", "\u{200e}"),
            ("a < b < pièce jointe : x (1).pdf >", "x (1).pdf", "a < b"),
            ("x (1).pdf (Datei angehängt)\nThe bill", "x (1).pdf", "The bill"),
            ("1.jpg <attached>", "1.jpg", ""),
        ] {
            let (found, around) = references(text).next().unwrap();
            assert_eq!((found.trim(), around.concat().trim()), (name, caption));
        }
        assert!(references("x.pdf is (still) missing").next().is_none());
    }
}
