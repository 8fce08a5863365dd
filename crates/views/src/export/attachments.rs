//! Saves the attachments of an export under safe and unique names.

use std::io::{self, Write as _};

use eunoe_client::types::part::Content;
use eunoe_client::types::{Attachment, AttachmentPiece, Message};
use unicode_normalization::UnicodeNormalization as _;

use super::store::{ATTACHMENTS, Store};

const STEM_BYTES_MAX: usize = 100;
const EXTENSION_BYTES_MAX: usize = 16;

/// An attachment and the name of its file.
pub(super) struct Named {
    pub(super) attachment: Attachment,
    pub(super) file: String,
}

/// The attachments of the current message.
pub(super) struct Attachments<S: Store> {
    /// The number of names that were given out.
    count: u64,
    /// Those whose first piece has not arrived.
    expected: Vec<Named>,
    open: Option<Open<S::File>>,
}

struct Open<File> {
    id: String,
    path: String,
    file: File,
    written: u64,
    /// The size that the message states. `None` for an upload that no message refers to.
    size: Option<u64>,
}

impl<S: Store> Attachments<S> {
    pub(super) fn new() -> Self {
        Self {
            count: 0,
            expected: Vec::new(),
            open: None,
        }
    }

    /// Returns the number of attachments.
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Names the attachments of a message, whose pieces must follow.
    pub(super) fn announce(&mut self, message: &Message) -> &[Named] {
        for part in &message.parts {
            if let Some(Content::Attachment(attachment)) = &part.content
                && file_of(&self.expected, attachment).is_none()
            {
                let named = self.name(attachment);
                self.expected.push(named);
            }
        }
        &self.expected
    }

    /// Saves a piece. Returns the attachment if the piece starts an upload that no message refers to.
    pub(super) fn add(&mut self, store: &mut S, piece: &AttachmentPiece) -> io::Result<Option<Named>> {
        let AttachmentPiece {
            attachment,
            offset,
            chunk,
        } = piece;
        let attachment = attachment.as_ref().ok_or_else(incomplete)?;
        let mut upload = None;
        if *offset == 0 {
            self.close(store)?;
            let at = self
                .expected
                .iter()
                .position(|named| named.attachment.id == attachment.id);
            let named = match at {
                Some(at) => self.expected.remove(at),
                None => self.name(attachment),
            };
            let path = format!("{ATTACHMENTS}/{}", named.file);
            self.open = Some(Open {
                id: attachment.id.clone(),
                file: store.create(&path)?,
                path,
                written: 0,
                size: at.map(|_| named.attachment.size),
            });
            upload = at.is_none().then_some(named);
        }
        let open = self.open.as_mut();
        let open = open.filter(|open| open.id == attachment.id && open.written == *offset);
        let open = open.ok_or_else(incomplete)?;
        open.file.write_all(chunk)?;
        open.written += chunk.len() as u64;
        Ok(upload)
    }

    /// Fails unless all attachments of the last message are complete.
    pub(super) fn complete(&mut self, store: &mut S) -> io::Result<()> {
        self.close(store)?;
        if !self.expected.is_empty() {
            return Err(incomplete());
        }
        Ok(())
    }

    fn close(&mut self, store: &mut S) -> io::Result<()> {
        match self.open.take() {
            Some(open) if open.size.is_some_and(|size| size != open.written) => Err(incomplete()),
            Some(open) => store.close(&open.path, open.file),
            None => Ok(()),
        }
    }

    fn name(&mut self, attachment: &Attachment) -> Named {
        self.count += 1;
        Named {
            attachment: attachment.clone(),
            file: file_name(self.count, &attachment.name),
        }
    }
}

/// Returns the name of an attachment's file.
pub(super) fn file_of<'a>(named: &'a [Named], attachment: &Attachment) -> Option<&'a str> {
    let found = named.iter().find(|named| named.attachment.id == attachment.id);
    found.map(|named| named.file.as_str())
}

fn incomplete() -> io::Error {
    io::Error::other("the cluster sent an incomplete attachment")
}

/// Builds a name of letters, digits, `-` and `_`, with at most one dot. The number makes it unique, also on
/// file systems that ignore case, and keeps it from being a device name on Windows.
fn file_name(number: u64, name: &str) -> String {
    let name = name.rsplit(['/', '\\']).next().unwrap_or(name).trim();
    let is_extension = |text: &str| {
        (1..=EXTENSION_BYTES_MAX).contains(&text.len())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    let split = name
        .rsplit_once('.')
        .filter(|(_, extension)| is_extension(extension));
    let mut safe = String::new();
    for c in split.map_or(name, |(stem, _)| stem).nfc() {
        if safe.len() + c.len_utf8() > STEM_BYTES_MAX {
            break;
        }
        safe.push(if c.is_alphanumeric() || c == '-' { c } else { '_' });
    }
    let stem = if safe.is_empty() { "file" } else { safe.as_str() };
    match split {
        Some((_, extension)) => format!("{number:04}-{stem}.{extension}"),
        None => format!("{number:04}-{stem}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_becomes_safe_and_keeps_its_extension() {
        for (name, expected) in [
            ("Rechnung Mu\u{308}ller.PDF", "0007-Rechnung_M\u{fc}ller.PDF"),
            ("../../up.txt", "0007-up.txt"),
            ("C:\\Users\\x\\CON", "0007-CON"),
            ("..", "0007-__"),
            ("", "0007-file"),
            ("a\u{202e}fdp\0.exe", "0007-a_fdp_.exe"),
            ("a.b#c", "0007-a_b_c"),
        ] {
            assert_eq!(file_name(7, name), expected);
        }
        let long = file_name(7, &format!("{}.png", "ü".repeat(125)));
        assert_eq!(long, format!("0007-{}.png", "ü".repeat(50)));
    }
}
