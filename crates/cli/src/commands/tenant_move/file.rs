//! The file of one part of a move (docs/reference/move-files.md): a first line, and entries after their lengths.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Write};

use eunoe_client::move_types::move_file_entry::Entry;
use eunoe_client::move_types::{MoveFileEnd, MoveFileEntry, MoveHeader, MoveItem};
use prost::Message as _;
use sha2::{Digest as _, Sha256};

const FIRST_LINE: &[u8] = b"eunoe move 1\n";
const ENTRY_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Why a file cannot be imported.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    #[error(
        "it was not written by `eunoe move` of this release; `eunoe import` reads the files of `eunoe export`"
    )]
    OtherFormat,
    #[error("it is incomplete; copy or export it again")]
    Truncated,
    #[error("it was changed after its export; copy it as a binary file, or export it again")]
    Damaged,
    #[error("{0}")]
    Io(io::Error),
}

impl From<io::Error> for FileError {
    fn from(error: io::Error) -> Self {
        match error.kind() == io::ErrorKind::UnexpectedEof {
            true => Self::Truncated,
            false => Self::Io(error),
        }
    }
}

/// Writes a file.
pub(super) struct Writer<W> {
    out: W,
    digest: Sha256,
}

impl<W: Write> Writer<W> {
    pub(super) fn start(out: W, header: MoveHeader) -> io::Result<Self> {
        let mut writer = Self {
            out,
            digest: Sha256::new(),
        };
        writer.bytes(FIRST_LINE)?;
        writer.entry(Entry::Header(header))?;
        Ok(writer)
    }

    pub(super) fn item(&mut self, item: MoveItem) -> io::Result<()> {
        self.entry(Entry::Item(item))
    }

    pub(super) fn finish(mut self, counts: BTreeMap<String, u64>) -> io::Result<W> {
        let sha256 = self.digest.clone().finalize().to_vec().into();
        self.entry(Entry::End(MoveFileEnd { counts, sha256 }))?;
        Ok(self.out)
    }

    fn entry(&mut self, entry: Entry) -> io::Result<()> {
        let encoded = MoveFileEntry { entry: Some(entry) }.encode_to_vec();
        let length = u32::try_from(encoded.len()).map_err(io::Error::other)?;
        self.bytes(&length.to_be_bytes())?;
        self.bytes(&encoded)
    }

    fn bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.digest.update(bytes);
        self.out.write_all(bytes)
    }
}

/// What follows a header.
pub(super) enum Next {
    Item(MoveItem),
    /// The source's counts. Everything before them is as it was written.
    End(BTreeMap<String, u64>),
}

/// Reads a file.
pub(super) struct Reader<R> {
    input: R,
    digest: Sha256,
}

impl<R: BufRead> Reader<R> {
    pub(super) fn start(mut input: R) -> Result<(Self, MoveHeader), FileError> {
        let mut first = [0; FIRST_LINE.len()];
        input.read_exact(&mut first)?;
        if first != FIRST_LINE {
            return Err(FileError::OtherFormat);
        }
        let mut reader = Self {
            input,
            digest: Sha256::new_with_prefix(first),
        };
        match reader.entry()? {
            Entry::Header(header) => Ok((reader, header)),
            Entry::Item(_) | Entry::End(_) => Err(FileError::Damaged),
        }
    }

    pub(super) fn next(&mut self) -> Result<Next, FileError> {
        match self.entry()? {
            Entry::Item(item) => Ok(Next::Item(item)),
            Entry::End(end)
                if end.sha256 == self.digest.clone().finalize()[..] && self.input.fill_buf()?.is_empty() =>
            {
                Ok(Next::End(end.counts))
            }
            Entry::Header(_) | Entry::End(_) => Err(FileError::Damaged),
        }
    }

    fn entry(&mut self) -> Result<Entry, FileError> {
        let mut length = [0; 4];
        self.input.read_exact(&mut length)?;
        let size = u32::from_be_bytes(length) as usize;
        if size > ENTRY_BYTES_MAX {
            return Err(FileError::Damaged);
        }
        let mut encoded = vec![0; size];
        self.input.read_exact(&mut encoded)?;
        let entry = MoveFileEntry::decode(&encoded[..]).ok().and_then(|it| it.entry);
        let entry = entry.ok_or(FileError::Damaged)?;
        if !matches!(entry, Entry::End(_)) {
            self.digest.update(length);
            self.digest.update(encoded);
        }
        Ok(entry)
    }
}

/// Reads a whole file, and returns its header and its number of items.
pub(crate) fn check(input: impl BufRead) -> Result<(MoveHeader, u64), FileError> {
    let (mut reader, header) = Reader::start(input)?;
    let mut items = 0;
    while let Next::Item(_) = reader.next()? {
        items += 1;
    }
    Ok((header, items))
}

#[cfg(test)]
mod tests {
    use eunoe_client::move_types::MovedClosing;
    use eunoe_client::move_types::move_item::Item;

    use super::*;

    fn file() -> Vec<u8> {
        let header = MoveHeader {
            part: 2,
            ..MoveHeader::default()
        };
        let closing = MovedClosing {
            conversation: vec![7].into(),
            time_ms: 9,
        };
        let mut writer = Writer::start(Vec::new(), header).unwrap();
        writer
            .item(MoveItem {
                item: Some(Item::Closing(closing)),
            })
            .unwrap();
        writer.finish(BTreeMap::new()).unwrap()
    }

    #[test]
    fn the_framing_is_stable() {
        let before_end =
            b"eunoe move 1\n\0\0\0\x04\x0a\x02\x10\x02\0\0\0\x09\x12\x07\x4a\x05\x0a\x01\x07\x10\x09";
        let end = [&b"\0\0\0\x24\x1a\x22\x12\x20"[..], &Sha256::digest(before_end)].concat();
        assert_eq!(file(), [&before_end[..], &end].concat());
        assert_eq!(check(&file()[..]).unwrap().1, 1);
    }

    #[test]
    fn a_file_that_is_cut_changed_or_extended_is_refused() {
        let whole = file();
        for at in 0..whole.len() {
            assert!(matches!(check(&whole[..at]), Err(FileError::Truncated)), "{at}");
            let mut changed = whole.clone();
            changed[at] ^= 1;
            assert!(check(&changed[..]).is_err(), "{at}");
        }
        assert!(matches!(
            check(&[&whole[..], b"\n"].concat()[..]),
            Err(FileError::Damaged)
        ));
        assert!(matches!(
            check(&br#"{"id": "ticket-1", "turns": []}"#[..]),
            Err(FileError::OtherFormat)
        ));
    }
}
