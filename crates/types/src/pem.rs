//! Finds the certificates or the private key in a PEM file as people save it: joined without a line feed,
//! indented, or on one line. Everything else that the file contains is reported. Nothing here quotes the file.

use std::fmt;

use crate::text_file;

const DASHES: &[u8] = b"-----";
const START: &[u8] = b"-----BEGIN ";
const END: &[u8] = b"-----END ";
const CERTIFICATE: &[u8] = b"CERTIFICATE";

/// Why a file cannot be used. It completes a sentence that starts with the file's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PemError {
    /// The file has no text.
    #[error("is empty")]
    Empty,
    /// The file is DER or PKCS#12.
    #[error("is binary (DER or PKCS#12): convert it to PEM with openssl")]
    Binary,
    /// The block that starts in this line has no end.
    #[error("is incomplete: the block in line {0} has no END line")]
    Incomplete(usize),
    /// The block that starts in this line is damaged.
    #[error("is damaged: the block in line {0} is not base64")]
    Damaged(usize),
    /// The decoder of the caller rejects a block.
    #[error("is damaged: a block has lost or gained characters")]
    Undecodable,
    /// The key needs a passphrase.
    #[error("is encrypted: remove the passphrase with `openssl pkey -in OLD -out NEW`")]
    Encrypted,
    /// The file has nothing usable, and this is its first other content.
    #[error("cannot be used: {0}")]
    Unusable(Skipped),
    /// The file has no certificate.
    #[error("contains no certificate in PEM")]
    NoCertificate,
    /// The file has no key.
    #[error("contains no private key in PEM")]
    NoKey,
}

/// Content of a file that is not used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Skipped {
    line: usize,
    what: &'static str,
}

impl fmt::Display for Skipped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} has {}", self.line, self.what)
    }
}

/// What a file contains.
#[derive(Default)]
pub struct Contents {
    /// The wanted blocks, in the strict form that every PEM parser reads.
    pub pem: Vec<u8>,
    /// What is not used.
    pub skipped: Vec<Skipped>,
}

impl Contents {
    /// Returns a warning for everything that is not used. `name` is the file's name.
    pub fn warnings(&self, name: impl fmt::Display) -> Vec<String> {
        let warning = |skipped| format!("part of {name} is ignored: {skipped}");
        self.skipped.iter().map(warning).collect()
    }

    fn skip(&mut self, block: &Block<'_>, what: &'static str) {
        let line = block.line;
        self.skipped.push(Skipped { line, what });
    }

    fn add(&mut self, block: &Block<'_>, label: &[u8]) -> Result<(), PemError> {
        let base64 = block.base64().ok_or(PemError::Damaged(block.line))?;
        self.pem.extend([START, label, DASHES, b"\n"].concat());
        for line in base64.chunks(64) {
            self.pem.extend([line, b"\n"].concat());
        }
        self.pem.extend([END, label, DASHES, b"\n"].concat());
        Ok(())
    }

    fn or(mut self, missing: PemError) -> Result<Self, PemError> {
        self.skipped.sort_by_key(|skipped| skipped.line);
        match (self.pem.is_empty(), self.skipped.first()) {
            (false, _) => Ok(self),
            (true, Some(first)) => Err(PemError::Unusable(*first)),
            (true, None) => Err(missing),
        }
    }
}

/// Returns all certificates of a file. It may also contain their key.
pub fn certificates(file: &[u8]) -> Result<Contents, PemError> {
    let text = text_file::normalize(file);
    let mut contents = Contents::default();
    for block in blocks(&text, &mut contents.skipped)? {
        match block.kind() {
            Kind::Certificate => contents.add(&block, CERTIFICATE)?,
            Kind::Key | Kind::EncryptedKey | Kind::Parameters => {}
            Kind::Other(what) => contents.skip(&block, what),
        }
    }
    contents.or(PemError::NoCertificate)
}

/// Returns the first private key of a file. It may also contain certificates.
pub fn private_key(file: &[u8]) -> Result<Contents, PemError> {
    let text = text_file::normalize(file);
    let mut contents = Contents::default();
    let mut is_encrypted = false;
    for block in blocks(&text, &mut contents.skipped)? {
        match block.kind() {
            Kind::Key if contents.pem.is_empty() => contents.add(&block, block.label)?,
            Kind::Key => contents.skip(&block, "a second private key"),
            Kind::EncryptedKey => {
                is_encrypted = true;
                contents.skip(&block, "an encrypted private key");
            }
            Kind::Certificate | Kind::Parameters => {}
            Kind::Other(what) => contents.skip(&block, what),
        }
    }
    match is_encrypted && contents.pem.is_empty() {
        true => Err(PemError::Encrypted),
        false => contents.or(PemError::NoKey),
    }
}

enum Kind {
    Certificate,
    Key,
    EncryptedKey,
    Parameters,
    Other(&'static str),
}

struct Block<'a> {
    line: usize,
    label: &'a [u8],
    body: &'a [u8],
}

impl Block<'_> {
    fn kind(&self) -> Kind {
        match self.label {
            CERTIFICATE | b"X509 CERTIFICATE" => Kind::Certificate,
            b"PRIVATE KEY" | b"RSA PRIVATE KEY" | b"EC PRIVATE KEY" => {
                match find(self.body, b"4,ENCRYPTED") {
                    Some(_) => Kind::EncryptedKey,
                    None => Kind::Key,
                }
            }
            b"ENCRYPTED PRIVATE KEY" => Kind::EncryptedKey,
            b"EC PARAMETERS" | b"DH PARAMETERS" => Kind::Parameters,
            b"TRUSTED CERTIFICATE" => {
                Kind::Other("a certificate with trust settings; convert it with `openssl x509`")
            }
            b"PKCS7" | b"CMS" => Kind::Other("a PKCS#7 bundle; convert it with `openssl pkcs7 -print_certs`"),
            b"OPENSSH PRIVATE KEY" => Kind::Other("an OpenSSH key; convert it with `ssh-keygen -p -m PKCS8`"),
            b"CERTIFICATE REQUEST" | b"NEW CERTIFICATE REQUEST" => Kind::Other("a certificate request"),
            b"PUBLIC KEY" | b"RSA PUBLIC KEY" => Kind::Other("a public key"),
            b"X509 CRL" => Kind::Other("a revocation list; revoke keys with `eunoe cluster revoke`"),
            _ => Kind::Other("a block of an unknown type"),
        }
    }

    /// The body without white space, and without the line feeds that JSON escapes.
    fn base64(&self) -> Option<Vec<u8>> {
        let mut digits = Vec::with_capacity(self.body.len());
        let mut rest = self.body;
        loop {
            rest = match rest {
                [] => return Some(digits).filter(|digits| !digits.is_empty()),
                [b'\\', b'n' | b'r', rest @ ..] | [b' ' | b'\t' | b'\n', rest @ ..] => rest,
                [digit, rest @ ..] if digit.is_ascii_alphanumeric() || b"+/=".contains(digit) => {
                    digits.push(*digit);
                    rest
                }
                _ => return None,
            };
        }
    }
}

fn find(text: &[u8], wanted: &[u8]) -> Option<usize> {
    text.windows(wanted.len()).position(|window| window == wanted)
}

/// Whether only white space, escaped line feeds and byte order marks are left of a line.
fn is_blank(mut text: &[u8]) -> bool {
    while let [b' ' | b'\t', rest @ ..] | [b'\\', b'n' | b'r', rest @ ..] | [0xef, 0xbb, 0xbf, rest @ ..] =
        text
    {
        text = rest;
    }
    text.is_empty()
}

/// Returns the blocks that start a line or follow another block. One that follows other text may have been
/// disabled deliberately, so it is never used.
fn blocks<'a>(text: &'a [u8], skipped: &mut Vec<Skipped>) -> Result<Vec<Block<'a>>, PemError> {
    let mut blocks = Vec::new();
    let mut rest = text;
    let mut line = 1;
    let lines_in = |text: &[u8]| text.iter().filter(|byte| **byte == b'\n').count();
    loop {
        let start = find(rest, START);
        let before = &rest[..start.unwrap_or(rest.len())];
        if let Some(end) = find(before, END) {
            let line = line + lines_in(&before[..end]);
            let what = "an END line without its start";
            skipped.push(Skipped { line, what });
        }
        let Some(start) = start else { break };
        line += lines_in(before);
        rest = &rest[start + START.len()..];
        let inside = &rest[..find(rest, START).unwrap_or(rest.len())];
        let block = block_in(inside, line);
        let prefix = before.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
        let length = block.as_ref().map_or(0, |(_, length)| *length);
        if is_blank(prefix) {
            blocks.push(block.ok_or(PemError::Incomplete(line))?.0);
        } else {
            let what = "a block after other text; start it on a line of its own, or delete it";
            skipped.push(Skipped { line, what });
        }
        line += lines_in(&rest[..length]);
        rest = &rest[length..];
    }
    match text {
        _ if !blocks.is_empty() || !skipped.is_empty() => Ok(blocks),
        _ if text.trim_ascii().is_empty() => Err(PemError::Empty),
        [0x30, ..] if str::from_utf8(text).is_err() => Err(PemError::Binary),
        _ => Ok(blocks),
    }
}

/// Parses a block from its label on, and returns it with its length.
fn block_in(text: &[u8], line: usize) -> Option<(Block<'_>, usize)> {
    let label = &text[..find(text, DASHES)?];
    let after = &text[label.len() + DASHES.len()..];
    let end = find(after, END)?;
    let marker = [END, label, DASHES].concat();
    let body = &after[..end];
    let length = label.len() + DASHES.len() + end + marker.len();
    after[end..]
        .starts_with(&marker)
        .then_some((Block { line, label, body }, length))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn block(label: &str, body: &str) -> String {
        format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n")
    }

    fn read(found: Result<Contents, PemError>) -> (String, Vec<String>) {
        let found = found.unwrap();
        let skipped = found.skipped.iter().map(ToString::to_string).collect();
        (String::from_utf8(found.pem).unwrap(), skipped)
    }

    #[test]
    fn every_certificate_is_found_however_the_file_was_saved() {
        let first = block("CERTIFICATE", "QUJD");
        let second = block("CERTIFICATE", "RA==");
        let clean = format!("{first}{second}");
        for saved in [
            clean.clone(),
            format!("{}{second}", first.trim_end()),
            format!("{}\u{feff}{second}", first.trim_end()),
            format!("{first}  {}", second.replace('\n', "\n  ")),
            format!("\u{feff}{}", clean.replace('\n', " \r\n")),
            clean.replace('\n', " "),
            clean.replace('\n', "\\n"),
            format!("subject=CN = a\n{first}Bag Attributes\n{second}# end"),
            format!("{}{clean}", block("PRIVATE KEY", "S0VZ")),
            format!("{first}{}", block("X509 CERTIFICATE", "RA==")),
        ] {
            assert_eq!(
                read(certificates(saved.as_bytes())),
                (clean.clone(), vec![]),
                "{saved}"
            );
        }
    }

    #[test]
    fn what_is_not_used_is_reported_with_its_line() {
        let good = block("CERTIFICATE", "QUJD");
        for (other, expected) in [
            (
                block("TRUSTED CERTIFICATE", "RA=="),
                "line 4 has a certificate with trust",
            ),
            (block("X509 CRL", "RA=="), "line 4 has a revocation list"),
            (block("secret", "RA=="), "line 4 has a block of an unknown type"),
            (format!("# {good}"), "line 4 has a block after other text"),
            (good[1..].to_owned(), "line 6 has an END line without its start"),
        ] {
            let (pem, skipped) = read(certificates(format!("{good}{other}{good}").as_bytes()));
            assert_eq!(pem, good.repeat(2));
            assert_matches!(
                &skipped[..], [only] if only.starts_with(expected),
                "{skipped:?}"
            );
            let alone = certificates(other.as_bytes()).err();
            assert_matches!(alone, Some(PemError::Unusable(_)), "{other}");
        }
    }

    #[test]
    fn the_first_key_is_used_and_a_second_is_reported() {
        let key = block("EC PRIVATE KEY", "S0VZ");
        let before = block("EC PARAMETERS", "RA==") + block("CERTIFICATE", "QUJD").trim_end();
        let file = format!("{before}{key}{}", block("PRIVATE KEY", "RA=="));
        let second = "line 9 has a second private key".to_owned();
        assert_eq!(read(private_key(file.as_bytes())), (key, vec![second]));
    }

    #[test]
    fn an_unusable_file_is_refused_with_its_cause() {
        let key = block("PRIVATE KEY", "S0VZ");
        let certificate = block("CERTIFICATE", "QUJD");
        let legacy = "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nS0VZ";
        for (file, expected) in [
            (" \n".to_owned(), PemError::Empty),
            (block("ENCRYPTED PRIVATE KEY", "S0VZ"), PemError::Encrypted),
            (block("RSA PRIVATE KEY", legacy), PemError::Encrypted),
            (format!("{certificate}{}", &key[..40]), PemError::Incomplete(4)),
            (format!("{}{key}", &certificate[..30]), PemError::Incomplete(1)),
            (block("PRIVATE KEY", "S0…VZ"), PemError::Damaged(1)),
            (certificate, PemError::NoKey),
        ] {
            assert_eq!(private_key(file.as_bytes()).err(), Some(expected), "{file}");
        }
        assert_eq!(certificates(key.as_bytes()).err(), Some(PemError::NoCertificate));
        assert_eq!(certificates(&[0x30, 0x82, 1, 0xff]).err(), Some(PemError::Binary));
    }
}
