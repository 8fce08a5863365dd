//! Reads secrets that an operator provides in files, such as a PIN or a token.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use eunoe_crypto::SecretBytes;
use zeroize::Zeroizing;

use crate::VaultError;

const BYTES_MAX: usize = 4096;

/// Reads the single line of the file at `path`, without its line ending. `what` names the file in errors.
pub(crate) fn read_line(path: &Path, what: &'static str) -> Result<SecretBytes, VaultError> {
    let bad = |problem| VaultError::BadFile { file: what, problem };
    let file = File::open(path).map_err(VaultError::io(what))?;
    // Reserve the maximum size, so that no reallocation leaves a copy behind.
    let mut content = Zeroizing::new(Vec::with_capacity(BYTES_MAX + 1));
    file.take(BYTES_MAX as u64 + 1)
        .read_to_end(&mut content)
        .map_err(VaultError::io(what))?;
    if content.len() > BYTES_MAX {
        return Err(bad("is larger than 4096 bytes"));
    }
    let text = Zeroizing::new(eunoe_types::text_file::normalize(&content));
    let line = text.trim_ascii_end();
    if line.is_empty() {
        return Err(bad("is empty"));
    }
    if !line.iter().all(u8::is_ascii_graphic) {
        return Err(bad("must contain a single line of visible ASCII without spaces"));
    }
    Ok(SecretBytes::from(line))
}

/// Describes an error of [`read_line`]. For an I/O error that is its source, which logs would omit.
pub(crate) fn problem(error: &VaultError) -> String {
    if let VaultError::Io { source, .. } = error {
        source.to_string()
    } else {
        error.to_string()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn read(content: &[u8]) -> Result<SecretBytes, VaultError> {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("pin");
        std::fs::write(&path, content).expect("writes");
        read_line(&path, "the PIN file")
    }

    #[test]
    fn one_line_is_read_with_or_without_a_line_ending() {
        for content in [
            &b"s3cret"[..],
            b"s3cret\n",
            b"s3cret\r\n",
            b"\xef\xbb\xbfs3cret\r\n\r\n",
            b"\xff\xfes\x003\0c\0r\0e\0t\0",
        ] {
            assert_eq!(read(content).expect("a line").expose(), b"s3cret");
        }
    }

    #[test]
    fn invalid_content_is_refused_and_not_echoed() {
        let large = [b'x'; BYTES_MAX + 1];
        for content in [
            &b""[..],
            b"\n",
            b"s3cret\ns3cret\n",
            b"s3cret s3cret",
            b"s3cret\0",
            "s3crét".as_bytes(),
            &large,
        ] {
            let error = read(content).expect_err("the content is invalid");
            assert_matches!(error, VaultError::BadFile { .. }, "{error}");
            assert!(!format!("{error} {error:?}").contains("s3cr"));
        }
        let missing = read_line(Path::new("/nowhere"), "the PIN file");
        assert_matches!(missing, Err(VaultError::Io { .. }));
    }
}
