//! Lists the files of a ZIP archive, within limits. Nothing is unpacked to disk.

use std::cell::Cell;
use std::io::{self, BufReader, Read, Seek, SeekFrom};

use zip::{CompressionMethod, ZipArchive};

use super::member::{ENTRIES_MAX, Location, Member, Packing, is_ignored};
use super::{Input, Pass, SPOOL_BYTES_MAX};
use crate::decode::{RATIO_MAX, too_compressed};

/// Maximum size of the list of entries, which the library holds in memory.
const LIST_BYTES_MAX: u64 = 32 * 1024 * 1024;
/// Up to this size, the content may exceed [`RATIO_MAX`].
const FREE_BYTES: u64 = 32 * 1024 * 1024;
const DAMAGED: &str = "it is a damaged or incomplete ZIP archive";

/// A reader that fails once it has used its budget.
struct Limited<'a> {
    reader: BufReader<Pass>,
    bytes_left: &'a Cell<u64>,
}

/// Returns whether an input starts like a ZIP archive.
pub(crate) fn is_archive(input: &Input) -> bool {
    let mut magic = [0; 4];
    input.read().read_exact(&mut magic).is_ok() && matches!(&magic, b"PK\x03\x04" | b"PK\x05\x06")
}

/// Returns the files by name, or the reason for refusing the archive.
pub(crate) fn members_of_archive(input: &Input) -> Result<Vec<Member>, String> {
    let bytes_left = Cell::new(LIST_BYTES_MAX);
    let opened = ZipArchive::new(Limited {
        reader: BufReader::new(input.read()),
        bytes_left: &bytes_left,
    });
    let mut archive = match (opened, bytes_left.replace(u64::MAX)) {
        (Ok(archive), _) => archive,
        (Err(_), 0) => return Err(format!("{DAMAGED}, or has more than {ENTRIES_MAX} entries")),
        (Err(_), _) => return Err(DAMAGED.to_owned()),
    };
    if archive.len() > ENTRIES_MAX {
        return Err(format!("it has more than {ENTRIES_MAX} entries"));
    }
    if archive.has_duplicate_names() {
        return Err("it has two entries with the same name".to_owned());
    }
    if ["[Content_Types].xml", "mimetype"]
        .iter()
        .any(|name| archive.index_for_name(name).is_some())
    {
        return Err("it is a spreadsheet or another office document: save it as CSV".to_owned());
    }
    let mut members = Vec::new();
    for index in 0..archive.len() {
        members.extend(member(&mut archive, index, input)?);
    }
    // Reading an entry fails beyond its declared size, and entries that share their data each count.
    let content_bytes = members
        .iter()
        .fold(0_u64, |sum, member| sum.saturating_add(member.size_bytes));
    if content_bytes > FREE_BYTES.max(input.size_bytes().saturating_mul(RATIO_MAX)) {
        return Err(too_compressed());
    }
    if content_bytes > SPOOL_BYTES_MAX {
        return Err(format!("its content is larger than {SPOOL_BYTES_MAX} bytes"));
    }
    members.sort_by_key(|member| member.name);
    Ok(members)
}

fn member(
    archive: &mut ZipArchive<Limited<'_>>,
    index: usize,
    input: &Input,
) -> Result<Option<Member>, &'static str> {
    let entry = archive.by_index_raw(index).map_err(|_| DAMAGED)?;
    // Many programs write names in UTF-8 without declaring it, and some separate them with backslashes.
    let name = match std::str::from_utf8(entry.name_raw()) {
        Ok(name) => name.replace('\\', "/"),
        Err(_) => entry.name().map_err(|_| DAMAGED)?.replace('\\', "/"),
    };
    if !entry.is_file() || name.split('/').any(is_ignored) {
        return Ok(None);
    }
    let method = entry.compression();
    if entry.encrypted() || ![CompressionMethod::STORE, CompressionMethod::DEFLATE].contains(&method) {
        return Err("it is encrypted, or compressed with another method than Deflate: unpack it first");
    }
    let packing = Packing {
        start: entry.data_start().ok_or(DAMAGED)?,
        size_bytes: entry.compressed_size(),
        is_deflated: method == CompressionMethod::DEFLATE,
        crc: entry.crc32(),
    };
    Ok(Some(Member::new(
        &name,
        entry.size(),
        Location::Packed(input.clone(), packing),
    )))
}

impl Read for Limited<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.reader.read(buffer)?;
        self.bytes_left
            .set(self.bytes_left.get().saturating_sub(count as u64));
        match self.bytes_left.get() {
            0 => Err(io::ErrorKind::FileTooLarge.into()),
            _ => Ok(count),
        }
    }
}

impl Seek for Limited<'_> {
    fn seek(&mut self, target: SeekFrom) -> io::Result<u64> {
        self.reader.seek(target)
    }

    fn stream_position(&mut self) -> io::Result<u64> {
        self.reader.stream_position()
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Write as _};
    use std::path::Path;

    use zip::ZipWriter;
    use zip::write::SimpleFileOptions;

    use super::*;

    fn archive<N: AsRef<str>>(files: impl IntoIterator<Item = (N, &'static str)>) -> Vec<u8> {
        let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
        for (name, content) in files {
            writer
                .start_file(name.as_ref(), SimpleFileOptions::default())
                .unwrap();
            writer.write_all(content.as_bytes()).unwrap();
        }
        writer.finish().unwrap().into_inner()
    }

    /// Returns each file as `name=content`, from an encrypted copy as for a pipe.
    fn read(bytes: &[u8]) -> Result<Vec<String>, String> {
        let input = Input::spool(bytes, Path::new("pipe"), SPOOL_BYTES_MAX).unwrap();
        assert!(is_archive(&input));
        let content = |member: Member| {
            let text = member.open().and_then(io::read_to_string);
            Ok(format!(
                "{}={}",
                member.name,
                text.map_err(|error| error.to_string())?
            ))
        };
        members_of_archive(&input)?.into_iter().map(content).collect()
    }

    /// Overwrites four bytes of the first entry in the archive's list.
    fn patched(mut bytes: Vec<u8>, offset: usize, value: u32) -> Vec<u8> {
        let entry = bytes
            .windows(4)
            .position(|window| window == b"PK\x01\x02")
            .unwrap();
        bytes[entry + offset..][..4].copy_from_slice(&value.to_le_bytes());
        bytes
    }

    #[test]
    fn files_are_read_by_name_without_those_that_a_system_adds() {
        let bytes = archive([
            ("z\\ö.json", "two"),
            ("__MACOSX/._a.json", "x"),
            ("a.json", "one"),
        ]);
        assert_eq!(read(&bytes).unwrap(), ["a.json=one", "z/ö.json=two"]);
    }

    #[test]
    fn an_unusable_archive_is_refused_with_the_cause() {
        const CRC: usize = 16;
        const SIZE: usize = 24;
        let good = archive([("a.json", "one")]);
        for (bytes, cause) in [
            (good[..good.len() - 30].to_vec(), "incomplete"),
            (patched(good.clone(), CRC, 1), "checksum is wrong"),
            (patched(good.clone(), SIZE, 2), "larger than the archive declares"),
            (patched(good, SIZE, 1 << 30), "200 times its size"),
            (archive([("[Content_Types].xml", "")]), "save it as CSV"),
            (
                archive((0..=ENTRIES_MAX).map(|n| (n.to_string(), ""))),
                "more than 100000 entries",
            ),
        ] {
            let problem = read(&bytes).unwrap_err();
            assert!(problem.contains(cause), "{problem}");
        }
    }
}
