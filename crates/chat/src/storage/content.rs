//! Plaintext encodings of encrypted content: message parts, a conversation's title and a participant's
//! reference.
//!
//! These bytes exist only in memory and inside envelopes, but they are still a versioned on-disk format.

use eunoe_crypto::{ContentKey, Context, Entropy, KeyRefs, SealError, SecretBytes, seal};
use eunoe_types::content_type::ANNOTATION;
use eunoe_types::{AttachmentId, DecodeError, Decoder, Encoder, limits};
use zeroize::Zeroizing;

use crate::inventory::Value;

const FORMAT: u8 = 1;
/// The media type of [`Value::AgentItem`].
pub(crate) const AGENT_ITEM: &str = "application/vnd.eunoe.item+json";

/// Type of an encrypted conversation row other than a message. The value is part of the row's AAD.
pub const ROW_CONVERSATION: u8 = 1;
/// See [`ROW_CONVERSATION`].
pub(crate) const ROW_PARTICIPANT: u8 = 2;

/// Content of a part.
#[derive(Clone, PartialEq, Eq)]
pub enum PartContent {
    /// Text.
    Text(String),
    /// Bytes with a media type.
    Data {
        /// The media type.
        content_type: String,
        /// The bytes.
        value: bytes::Bytes,
    },
    /// A message of the same conversation, by its id.
    Quote(eunoe_types::MessageId),
    /// An attachment of the same conversation.
    Attachment {
        /// Its id.
        id: AttachmentId,
        /// Its display name.
        name: String,
        /// Its media type.
        content_type: String,
        /// Its size in bytes. 0 in a request, where the caller need not know it.
        size: u64,
    },
}

/// Returns a text as long as a JSON document, in which all but the unescaped characters of its strings are zero bytes.
pub fn json_strings(json: &[u8]) -> Zeroizing<String> {
    let mut strings = Zeroizing::new(String::with_capacity(json.len()));
    let mut is_inside = false;
    let mut escaped = 0;
    for chunk in json.utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                'u' if escaped == 1 => escaped = 4,
                _ if escaped > 0 => escaped -= 1,
                '\\' => escaped = 1,
                '"' => is_inside = !is_inside,
                _ if is_inside => {
                    strings.push(c);
                    continue;
                }
                _ => {}
            }
            strings.extend(std::iter::repeat_n('\0', c.len_utf8()));
        }
        strings.extend(std::iter::repeat_n('\0', chunk.invalid().len()));
    }
    strings
}

impl PartContent {
    /// The kind of value that it has. A quotation has none.
    pub fn value(&self) -> Option<Value> {
        match self {
            Self::Text(_) => Some(Value::Text),
            Self::Data { content_type, .. } if content_type == AGENT_ITEM => Some(Value::AgentItem),
            Self::Data { content_type, .. } if content_type == ANNOTATION => Some(Value::Annotation),
            Self::Data { .. } => Some(Value::Data),
            Self::Attachment { .. } => Some(Value::AttachmentName),
            Self::Quote(_) => None,
        }
    }

    /// The bytes that count towards limits.
    pub fn size(&self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            Self::Data { value, .. } => value.len(),
            Self::Quote(_) => 16,
            Self::Attachment { name, .. } => name.len(),
        }
    }

    /// Returns whether both have the same content. Attachment sizes are ignored, because a request may omit
    /// them.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::Attachment {
                    id,
                    name,
                    content_type,
                    size: _,
                },
                Self::Attachment {
                    id: other_id,
                    name: other_name,
                    content_type: other_type,
                    size: _,
                },
            ) => (id, name, content_type) == (other_id, other_name, other_type),
            _ => self == other,
        }
    }
}

/// A part of a message.
#[derive(Clone, PartialEq, Eq)]
pub struct PartInput {
    /// The content.
    pub content: PartContent,
    /// Additional subjects that the part is about.
    pub about: Vec<String>,
}

impl PartInput {
    /// The size of the parts' content and references in bytes.
    pub(crate) fn total_size(parts: &[Self]) -> usize {
        let about = parts.iter().flat_map(|part| &part.about).map(String::len);
        parts.iter().map(|part| part.content.size()).chain(about).sum()
    }

    /// Returns the people whom any of the parts is about.
    pub(crate) fn all_about(parts: &[Self]) -> Vec<&str> {
        parts
            .iter()
            .flat_map(|part| &part.about)
            .map(String::as_str)
            .collect()
    }

    /// Upper bound on the encoded size in bytes, including the index prefix.
    fn max_encoded_len(&self) -> usize {
        let content = match &self.content {
            PartContent::Text(text) => text.len(),
            PartContent::Data { content_type, value } => content_type.len() + value.len(),
            PartContent::Quote(_) => 0,
            PartContent::Attachment {
                name, content_type, ..
            } => name.len() + content_type.len(),
        };
        let about: usize = self.about.iter().map(|subject| subject.len() + 8).sum();
        content + about + 64
    }

    /// Encodes the part as it is stored in an envelope.
    fn encode(&self, e: &mut Encoder) {
        match &self.content {
            PartContent::Text(text) => e.u8(1).text(text),
            PartContent::Data { content_type, value } => e.u8(2).text(content_type).bytes(value),
            PartContent::Quote(id) => e.u8(3).fixed(id.as_bytes()),
            PartContent::Attachment {
                id,
                name,
                content_type,
                size,
            } => e
                .u8(4)
                .fixed(id.as_bytes())
                .text(name)
                .text(content_type)
                .varint(*size),
        };
        e.varint(self.about.len() as u64);
        self.about.iter().for_each(|subject| {
            e.text(subject);
        });
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let content = match d.u8()? {
            1 => PartContent::Text(d.text()?.to_owned()),
            2 => PartContent::Data {
                content_type: d.text()?.to_owned(),
                value: bytes::Bytes::copy_from_slice(d.bytes()?),
            },
            3 => PartContent::Quote(eunoe_types::MessageId(d.array()?)),
            4 => PartContent::Attachment {
                id: AttachmentId(d.array()?),
                name: d.text()?.to_owned(),
                content_type: d.text()?.to_owned(),
                size: d.varint()?,
            },
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        let about = d.list(limits::ABOUT_MAX, |d| d.text().map(str::to_owned))?;
        Ok(Self { content, about })
    }
}

/// Encodes a section: its parts, each with its index in the message.
pub(crate) fn encode_section(parts: &[(u8, &PartInput)]) -> SecretBytes {
    // Preallocate: a buffer that grows leaves plaintext in memory that is never zeroised.
    let capacity: usize = parts.iter().map(|(_, part)| part.max_encoded_len()).sum();
    let mut e = Encoder::with_capacity(8 + capacity);
    e.u8(FORMAT).varint(parts.len() as u64);
    parts.iter().for_each(|(index, part)| part.encode(e.u8(*index)));
    SecretBytes::new(e.finish())
}

/// Decodes a section, and passes on each part with its index in the message.
pub(crate) fn decode_section(content: &[u8], mut take: impl FnMut(u8, PartInput)) -> Result<(), DecodeError> {
    let mut d = versioned_decoder(content)?;
    for _ in 0..d.count(limits::PARTS_MAX)? {
        take(d.u8()?, PartInput::decode(&mut d)?);
    }
    d.finish()
}

/// Title and external reference.
#[derive(Default)]
pub struct Naming {
    /// May be empty.
    pub title: String,
    /// May be empty.
    pub external_ref: String,
}

impl Naming {
    /// Encodes the plaintext for encryption.
    pub fn encode(&self) -> Zeroizing<Vec<u8>> {
        let mut e = Encoder::with_capacity(8 + self.title.len() + self.external_ref.len());
        e.u8(FORMAT).text(&self.title).text(&self.external_ref);
        Zeroizing::new(e.finish())
    }

    /// Decodes decrypted content.
    pub fn decode(content: &SecretBytes) -> Result<Self, DecodeError> {
        let mut d = versioned_decoder(content.expose())?;
        let naming = Self {
            title: d.text()?.to_owned(),
            external_ref: d.text()?.to_owned(),
        };
        d.finish()?;
        Ok(naming)
    }
}

/// Encodes a participant's reference for encryption.
pub(crate) fn encode_reference(subject: &str) -> Zeroizing<Vec<u8>> {
    let mut e = Encoder::with_capacity(4 + subject.len());
    e.u8(FORMAT).text(subject);
    Zeroizing::new(e.finish())
}

/// Decodes a participant's reference.
pub(crate) fn decode_reference(content: &SecretBytes) -> Result<String, DecodeError> {
    let mut d = versioned_decoder(content.expose())?;
    let subject = d.text()?.to_owned();
    d.finish()?;
    Ok(subject)
}

fn versioned_decoder(content: &[u8]) -> Result<Decoder<'_>, DecodeError> {
    let mut d = Decoder::new(content);
    match d.u8()? {
        FORMAT => Ok(d),
        unknown => Err(DecodeError::UnknownTag(unknown)),
    }
}

/// Encrypts a row and prefixes it with its key references.
pub(crate) fn encrypt_row(
    key: &ContentKey,
    aad: &impl Context,
    content: &[u8],
    entropy: &mut dyn Entropy,
) -> Result<Vec<u8>, SealError> {
    let mut e = Encoder::with_capacity(256);
    key.refs().encode(&mut e);
    e.bytes(&seal(key, aad, content, entropy)?);
    Ok(e.finish())
}

/// Splits an encrypted row into its key references and its envelope.
pub(crate) fn split_row(encrypted: &[u8]) -> Result<(KeyRefs, &[u8]), DecodeError> {
    let mut d = Decoder::new(encrypted);
    let refs = KeyRefs::decode(&mut d)?;
    let envelope = d.bytes()?;
    d.finish()?;
    Ok((refs, envelope))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Golden bytes: content encrypted today must remain readable for as long as its keys exist.
    #[test]
    fn content_encodings_match_golden_bytes() {
        let text = PartInput {
            content: PartContent::Text("hé".into()),
            about: vec!["bob".into()],
        };
        let data = PartInput {
            content: PartContent::Data {
                content_type: "a/b".into(),
                value: vec![9, 8].into(),
            },
            about: Vec::new(),
        };
        let quote = PartInput {
            content: PartContent::Quote(eunoe_types::MessageId([7; 16])),
            about: Vec::new(),
        };
        let attachment = PartInput {
            content: PartContent::Attachment {
                id: AttachmentId([6; 16]),
                name: "é".into(),
                content_type: "a/b".into(),
                size: 300,
            },
            about: Vec::new(),
        };
        let section = encode_section(&[(0, &text), (1, &data), (2, &quote), (3, &attachment)]);
        assert_eq!(
            hex::encode(section.expose()),
            "0104\
             00010368c3a90103626f62\
             010203612f6202090800\
             02030707070707070707070707070707070700\
             03040606060606060606060606060606060602c3a903612f62ac0200"
        );
        let mut parts = Vec::new();
        decode_section(section.expose(), |index, part| parts.push((index, part)))
            .expect("the section decodes");
        assert_eq!(parts.len(), 4);
        assert!(matches!(&parts[0].1.content, PartContent::Text(text) if text == "hé"));
        let naming = Naming {
            title: "t".into(),
            external_ref: "r-1".into(),
        };
        assert_eq!(hex::encode(naming.encode()), "01017403722d31");
        assert_eq!(hex::encode(encode_reference("v/1")), "0103762f31");
    }

    #[test]
    fn largest_parts_fit_max_encoded_len() {
        let long = "x".repeat(limits::MESSAGE_BYTES_MAX);
        let contents = [
            PartContent::Text(long.clone()),
            PartContent::Data {
                content_type: long.clone(),
                value: long.clone().into(),
            },
            PartContent::Quote(eunoe_types::MessageId([7; 16])),
            PartContent::Attachment {
                id: AttachmentId([6; 16]),
                name: long.clone(),
                content_type: long.clone(),
                size: u64::MAX,
            },
        ];
        for content in contents {
            let about = vec![long.clone(); limits::ABOUT_MAX];
            let part = PartInput { content, about };
            let mut e = Encoder::new();
            part.encode(e.u8(0));
            assert!(e.as_slice().len() <= part.max_encoded_len());
        }
    }
}
