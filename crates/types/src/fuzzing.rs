//! Fuzzing entry points, and the types with which every crate declares its own. Built only with the feature
//! `fuzzing`.

pub use bytes::Bytes;

use crate::{DecodeError, Decoder, Encoder, Role, TenantId};

/// A fuzz target for a format in which each value has exactly one encoding. It decodes the bytes and
/// re-encodes the value.
pub type Form = (&'static str, fn(&Bytes) -> Result<Bytes, DecodeError>);

/// A fuzz target for a format in which a value may have several encodings. It returns whether the bytes were
/// accepted.
pub type Reader = (&'static str, fn(&Bytes) -> bool);

/// This crate's canonical formats.
pub const FORMS: &[Form] = &[
    ("numbers", |bytes| {
        let mut d = Decoder::new(bytes);
        let mut e = Encoder::new();
        while !d.is_empty() {
            e.varint(d.varint()?);
        }
        Ok(e.finish().into())
    }),
    ("values", values),
    ("tenant", |bytes| {
        let name = TenantId::new(text(bytes)?).map_err(|_| DecodeError::Range)?;
        Ok(name.as_str().to_owned().into())
    }),
    ("role", |bytes| {
        let role = Role::from_name(text(bytes)?).ok_or(DecodeError::Range)?;
        Ok(role.name().into())
    }),
];

/// Decodes `bytes` as UTF-8.
pub fn text(bytes: &[u8]) -> Result<&str, DecodeError> {
    std::str::from_utf8(bytes).map_err(|_| DecodeError::Text)
}

/// Re-encodes values of every kind, each prefixed with a byte that selects its kind.
fn values(bytes: &Bytes) -> Result<Bytes, DecodeError> {
    let mut d = Decoder::new(bytes);
    let mut e = Encoder::new();
    while !d.is_empty() {
        let kind = d.u8()?;
        e.u8(kind);
        match kind {
            0 => e.u8(d.u8()?),
            1 => e.varint(d.varint()?),
            2 => e.varint(u64::from(d.varint_u32()?)),
            3 => e.varint(d.count(1_000)? as u64),
            4 => e.fixed(&d.array::<16>()?),
            5 => e.bytes(d.bytes()?),
            6 => e.text(d.text()?),
            7 => e.fixed(&Decoder::share(bytes, d.rest())),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
    }
    Ok(e.finish().into())
}
