//! Key references, and the ordered list of them from which a content key is derived.

use crate::{DecodeError, Decoder, Encoder, Kid};

/// The kind of a key, which determines what its destruction erases. The numbers are stored on disk and never
/// change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum KeyKind {
    /// A data subject, or one purpose of a data subject.
    Subject = 1,
    /// A conversation.
    Conv = 2,
    /// A day of a tenant's retention class.
    Bucket = 3,
    /// A tenant.
    Tenant = 4,
    /// A purpose. Reserved: no key of this kind is created yet.
    Purpose = 5,
    /// A legal hold. Reserved: no key of this kind is created yet.
    Hold = 6,
}

impl KeyKind {
    /// The on-disk tag.
    pub fn tag(self) -> u8 {
        self as u8
    }

    /// Decodes an on-disk tag.
    pub fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        Ok(match tag {
            1 => Self::Subject,
            2 => Self::Conv,
            3 => Self::Bucket,
            4 => Self::Tenant,
            5 => Self::Purpose,
            6 => Self::Hold,
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}

/// A reference to one generation of one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyRef {
    /// The kind of key.
    pub kind: KeyKind,
    /// The key record's id.
    pub kid: Kid,
    /// The generation of the key record.
    pub generation: u32,
}

impl KeyRef {
    /// Appends the encoding.
    pub fn encode(&self, e: &mut Encoder) {
        e.u8(self.kind.tag())
            .fixed(self.kid.as_bytes())
            .varint(u64::from(self.generation));
    }

    /// Decodes a key reference.
    pub fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            kind: KeyKind::from_tag(d.u8()?)?,
            kid: Kid(d.array()?),
            generation: d.varint_u32()?,
        })
    }
}

/// Why a list of keys is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyRefsError {
    /// None, or more than 13.
    #[error("a key list must have 1 to 13 keys")]
    Count,
    /// More than 10 subject keys.
    #[error("content can have at most 10 owners")]
    Owners,
    /// The same subject appears twice, or there are two keys of a kind that may appear only once.
    #[error("the key list repeats a subject or a kind of key")]
    Repeated,
}

/// The keys that must all exist for content to be readable: owners (0 to 10), CONV, BUCKET, TENANT.
///
/// The order is canonical (by kind, owners by kid), so that one set of keys gives one content key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KeyRefs(Box<[KeyRef]>);

impl KeyRefs {
    /// Minimum number of keys in a list.
    pub const MIN: usize = 1;
    /// Maximum number of keys in a list.
    pub const MAX: usize = 13;
    /// Maximum number of subject keys in a list: the principal, the author and three people whom the content
    /// is about, each with a purpose key.
    pub const OWNERS_MAX: usize = 10;

    /// Sorts and validates the keys.
    pub fn new(refs: impl Into<Vec<KeyRef>>) -> Result<Self, KeyRefsError> {
        let mut refs = refs.into();
        refs.sort_unstable();
        Self::check(&refs)?;
        Ok(Self(refs.into_boxed_slice()))
    }

    fn check(sorted: &[KeyRef]) -> Result<(), KeyRefsError> {
        if !(Self::MIN..=Self::MAX).contains(&sorted.len()) {
            return Err(KeyRefsError::Count);
        }
        let owners = sorted.iter().filter(|key| key.kind == KeyKind::Subject).count();
        if owners > Self::OWNERS_MAX {
            return Err(KeyRefsError::Owners);
        }
        let repeats = |[first, second]: &[KeyRef; 2]| {
            first.kind == second.kind && (first.kind != KeyKind::Subject || first.kid == second.kid)
        };
        if sorted.array_windows().any(repeats) {
            Err(KeyRefsError::Repeated)
        } else {
            Ok(())
        }
    }

    /// The keys in canonical order.
    pub fn as_slice(&self) -> &[KeyRef] {
        &self.0
    }

    /// The subject keys.
    pub fn owners(&self) -> impl Iterator<Item = &KeyRef> {
        self.0.iter().filter(|key| key.kind == KeyKind::Subject)
    }

    /// Whether the list contains any generation of this key.
    pub fn contains(&self, kid: Kid) -> bool {
        self.0.iter().any(|key| key.kid == kid)
    }

    /// Appends the encoding.
    pub fn encode(&self, e: &mut Encoder) {
        e.varint(self.0.len() as u64);
        for key in &self.0 {
            key.encode(e);
        }
    }

    /// Decodes a list, which must be in canonical order.
    pub fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let refs = d.list(Self::MAX, KeyRef::decode)?;
        if !refs.is_sorted() {
            return Err(DecodeError::Range);
        }
        Self::check(&refs).map_err(|_| DecodeError::Range)?;
        Ok(Self(refs.into_boxed_slice()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(kind: KeyKind, kid: u8) -> KeyRef {
        KeyRef {
            kind,
            kid: Kid([kid; 16]),
            generation: 1,
        }
    }

    #[test]
    fn every_kind_keeps_its_number() {
        for tag in 1..=6 {
            assert_eq!(KeyKind::from_tag(tag).expect("known").tag(), tag);
        }
        assert_eq!(KeyKind::from_tag(0), Err(DecodeError::UnknownTag(0)));
        assert_eq!(KeyKind::from_tag(7), Err(DecodeError::UnknownTag(7)));
    }

    #[test]
    fn the_order_of_arguments_does_not_matter_and_the_stored_order_does() {
        let a = key(KeyKind::Subject, 1);
        let b = key(KeyKind::Subject, 2);
        let c = key(KeyKind::Conv, 0);
        let t = key(KeyKind::Tenant, 0);
        let refs = KeyRefs::new([t, b, c, a]).expect("valid");
        assert_eq!(refs.as_slice(), [a, b, c, t]);
        let mut e = Encoder::new();
        e.varint(2);
        t.encode(&mut e);
        c.encode(&mut e);
        assert_eq!(
            KeyRefs::decode(&mut Decoder::new(e.as_slice())),
            Err(DecodeError::Range)
        );
    }

    #[test]
    fn lists_that_break_a_rule_are_refused() {
        let conv = key(KeyKind::Conv, 9);
        assert_eq!(KeyRefs::new([]), Err(KeyRefsError::Count));
        assert_eq!(
            KeyRefs::new([conv, key(KeyKind::Conv, 8)]),
            Err(KeyRefsError::Repeated)
        );
        let newer = KeyRef {
            generation: 2,
            ..key(KeyKind::Subject, 1)
        };
        assert_eq!(
            KeyRefs::new([key(KeyKind::Subject, 1), newer]),
            Err(KeyRefsError::Repeated)
        );
        let eleven: Vec<_> = (0..11).map(|kid| key(KeyKind::Subject, kid)).collect();
        assert_eq!(KeyRefs::new(eleven), Err(KeyRefsError::Owners));
    }
}
