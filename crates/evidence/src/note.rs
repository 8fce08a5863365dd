//! Signed notes: a text followed by signature lines (signed-note v1.0.0, *Format* and *Signatures*).

use std::collections::BTreeSet;
use std::fmt;

use crate::encoding::{decode_base64, encode_base64, has_controls};
use crate::key::{KeyError, KeyId, KeyName, SignatureError, VerifierKey};

/// Maximum size of a note in bytes. The spec requires support for 16 signatures of nearly 5 kB.
pub const NOTE_BYTES_MAX: usize = 256 * 1024;

/// Maximum number of signature lines in a note; the spec requires at least 16.
pub const SIGNATURES_MAX: usize = 64;

/// The prefix of a signature line: an em dash and a space.
const LINE_PREFIX: &str = "\u{2014} ";

/// Why bytes are not a signed note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoteError {
    /// More than [`NOTE_BYTES_MAX`] bytes.
    #[error("the note exceeds the size limit")]
    TooLong,
    /// Not UTF-8, or with a control character other than newline.
    #[error("the note is not UTF-8 or contains a control character")]
    NotText,
    /// The text does not end in a newline.
    #[error("the note's text does not end in a newline")]
    Text,
    /// No empty line before the signatures.
    #[error("the note has no empty line before its signatures")]
    NoSeparator,
    /// No signature line, more than [`SIGNATURES_MAX`], or bytes after the last one.
    #[error("the note has no signatures, too many, or trailing bytes")]
    Lines,
    /// Not an em dash, a space, a name, a space and base64.
    #[error("malformed signature line")]
    Line,
    /// A signature line has an invalid key name.
    #[error(transparent)]
    Name(KeyError),
    /// A signature line's base64 is not canonical, or has no byte after the key's id.
    #[error("a signature line's base64 is not canonical or is too short")]
    Base64,
}

/// Why a note's signatures are not trusted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UntrustedNote {
    /// Two known keys have this name and the same id.
    #[error("two known keys are named {0} and have the same id")]
    AmbiguousKey(KeyName),
    /// A known key's signature is invalid.
    #[error("the signature of {0}: {1}")]
    Signature(KeyName, SignatureError),
    /// A known key has two lines.
    #[error("{0} signed twice")]
    Duplicate(KeyName),
    /// No known key signed.
    #[error("no known key signed the note")]
    Unsigned,
}

/// A signature with its key's name and id. Its signer and validity are unknown until [`Note::verify`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignatureLine {
    name: KeyName,
    id: KeyId,
    signature: Vec<u8>,
}

impl SignatureLine {
    pub(crate) fn new(name: KeyName, id: KeyId, signature: Vec<u8>) -> Self {
        Self { name, id, signature }
    }

    /// Parses a line without its newline.
    pub fn parse(line: &str) -> Result<Self, NoteError> {
        let rest = line.strip_prefix(LINE_PREFIX).ok_or(NoteError::Line)?;
        let (name, base64) = rest.split_once(' ').ok_or(NoteError::Line)?;
        let name = KeyName::new(name).map_err(NoteError::Name)?;
        let bytes = decode_base64(base64).ok_or(NoteError::Base64)?;
        match bytes.split_first_chunk() {
            Some((id, signature)) if !signature.is_empty() => {
                Ok(Self::new(name, KeyId(*id), signature.to_vec()))
            }
            _ => Err(NoteError::Base64),
        }
    }

    /// The name of the claimed signer.
    pub fn name(&self) -> &KeyName {
        &self.name
    }

    /// The id of the signer's key.
    pub fn id(&self) -> KeyId {
        self.id
    }

    /// The signature, without the key's id.
    pub fn signature(&self) -> &[u8] {
        &self.signature
    }

    pub(crate) fn matches_key(&self, key: &VerifierKey) -> bool {
        (&self.name, self.id) == (key.name(), key.id())
    }
}

/// The line, without its newline.
impl fmt::Display for SignatureLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = self.id.0.to_vec();
        bytes.extend_from_slice(&self.signature);
        write!(f, "{LINE_PREFIX}{} {}", self.name, encode_base64(&bytes))
    }
}

/// A verified signature from a known key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signed {
    /// The key's index in the list that was given.
    pub key: usize,
    /// The cosigner's timestamp, in seconds since the Unix epoch.
    pub time_s: Option<u64>,
}

/// A text with at least one signature line. [`fmt::Display`] gives its only valid encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    text: String,
    signatures: Vec<SignatureLine>,
}

impl Note {
    /// Creates a note from a text, which must end in a newline, and its signature lines.
    pub fn new(text: String, signatures: Vec<SignatureLine>) -> Result<Self, NoteError> {
        if !text.ends_with('\n') {
            return Err(NoteError::Text);
        }
        if has_controls(&text) {
            return Err(NoteError::NotText);
        }
        let note = Self { text, signatures };
        note.check_limits()?;
        Ok(note)
    }

    /// Parses a note without verifying its signatures.
    pub fn parse(bytes: &[u8]) -> Result<Self, NoteError> {
        if bytes.len() > NOTE_BYTES_MAX {
            return Err(NoteError::TooLong);
        }
        let note = std::str::from_utf8(bytes).map_err(|_| NoteError::NotText)?;
        let separator = note.rfind("\n\n").ok_or(NoteError::NoSeparator)?;
        // The first of the two newlines is the text's last byte.
        let text = &note[..=separator];
        let lines = &note[separator + 2..];
        Self::new(text.to_owned(), parse_lines(lines)?)
    }

    /// The signed text, including its final newline.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// All signature lines, verified or not.
    pub fn signatures(&self) -> &[SignatureLine] {
        &self.signatures
    }

    /// Adds a line, replacing any other from the same key.
    pub fn add(&mut self, line: SignatureLine) -> Result<(), NoteError> {
        let same_key = |other: &SignatureLine| (&other.name, other.id) == (&line.name, line.id);
        let mut added = self.clone();
        match added.signatures.iter_mut().find(|other| same_key(other)) {
            Some(other) => *other = line,
            None => added.signatures.push(line),
        }
        added.check_limits()?;
        *self = added;
        Ok(())
    }

    /// Verifies the signatures of the known keys. Lines of other keys are ignored, even if they share a known
    /// key's name or id.
    ///
    /// This is stricter than the spec: an invalid signature from a known key, or two lines from the same key,
    /// cause the whole note to be rejected.
    pub fn verify(&self, known: &[VerifierKey]) -> Result<Vec<Signed>, UntrustedNote> {
        let mut seen = BTreeSet::new();
        let mut signed = Vec::new();
        for line in &self.signatures {
            let mut keys = known.iter().enumerate().filter(|(_, key)| line.matches_key(key));
            let Some((index, key)) = keys.next() else {
                continue;
            };
            if keys.next().is_some() {
                return Err(UntrustedNote::AmbiguousKey(line.name.clone()));
            }
            if !seen.insert(index) {
                return Err(UntrustedNote::Duplicate(line.name.clone()));
            }
            let time_s = key
                .verify(&self.text, &line.signature)
                .map_err(|error| UntrustedNote::Signature(line.name.clone(), error))?;
            signed.push(Signed { key: index, time_s });
        }
        if signed.is_empty() {
            Err(UntrustedNote::Unsigned)
        } else {
            Ok(signed)
        }
    }

    fn check_limits(&self) -> Result<(), NoteError> {
        if self.signatures.is_empty() || self.signatures.len() > SIGNATURES_MAX {
            Err(NoteError::Lines)
        } else if self.to_string().len() > NOTE_BYTES_MAX {
            Err(NoteError::TooLong)
        } else {
            Ok(())
        }
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.text)?;
        self.signatures.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// Parses newline-terminated signature lines, from the end of a note or from a witness's response.
pub(crate) fn parse_lines(lines: &str) -> Result<Vec<SignatureLine>, NoteError> {
    let lines = lines.strip_suffix('\n').ok_or(NoteError::Lines)?;
    if lines.split('\n').count() > SIGNATURES_MAX {
        return Err(NoteError::Lines);
    }
    lines.split('\n').map(SignatureLine::parse).collect()
}
