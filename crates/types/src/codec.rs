//! The codec for on-disk formats and replicated commands: little-endian, length-prefixed, and versioned by
//! its users.
//!
//! Every variable-length part carries its length (docs/design/erasure.md, rule R11), so two different lists
//! of parts never encode to the same bytes. Decoding is total: any input gives a value or a [`DecodeError`],
//! never a panic, and never an allocation larger than the input.

use bytes::Bytes;

/// Why bytes cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input ended inside a value.
    #[error("unexpected end of input")]
    Truncated,
    /// A number overflows or does not use its shortest encoding.
    #[error("a number is malformed")]
    Number,
    /// A tag or version is not known.
    #[error("unknown tag or version {0}")]
    UnknownTag(u8),
    /// A string is not UTF-8.
    #[error("a string is not UTF-8")]
    Text,
    /// A value violates a constraint of its type.
    #[error("a value is out of range")]
    Range,
    /// Bytes are left after the last value.
    #[error("trailing bytes")]
    Trailing,
}

/// Writes values one after another.
#[derive(Default)]
pub struct Encoder {
    out: Vec<u8>,
}

impl Encoder {
    /// Creates an empty encoder, with room for most keys, rows and tokens.
    pub fn new() -> Self {
        Self::with_capacity(64)
    }

    /// Creates an empty encoder with `capacity` bytes preallocated.
    pub fn with_capacity(capacity: usize) -> Self {
        Self {
            out: Vec::with_capacity(capacity),
        }
    }

    /// Writes one byte, such as a version, tag or flag.
    #[inline]
    pub fn u8(&mut self, value: u8) -> &mut Self {
        self.out.push(value);
        self
    }

    /// Writes a number as LEB128, in 1 to 10 bytes.
    #[inline]
    pub fn varint(&mut self, mut value: u64) -> &mut Self {
        while value >= 0x80 {
            self.out.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.out.push(value as u8);
        self
    }

    /// Writes bytes whose length the reader knows.
    #[inline]
    pub fn fixed(&mut self, bytes: &[u8]) -> &mut Self {
        self.out.extend_from_slice(bytes);
        self
    }

    /// Writes length-prefixed bytes.
    #[inline]
    pub fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.varint(bytes.len() as u64);
        self.fixed(bytes)
    }

    /// Writes a length-prefixed string.
    pub fn text(&mut self, text: &str) -> &mut Self {
        self.bytes(text.as_bytes())
    }

    /// The bytes written so far.
    pub fn as_slice(&self) -> &[u8] {
        &self.out
    }

    /// Returns the encoded bytes.
    pub fn finish(self) -> Vec<u8> {
        self.out
    }
}

/// Reads values one after another; fixed and prefixed bytes are borrowed from the input.
#[derive(Clone)]
pub struct Decoder<'a> {
    rest: &'a [u8],
}

impl<'a> Decoder<'a> {
    /// Reads from the start of `input`.
    pub fn new(input: &'a [u8]) -> Self {
        Self { rest: input }
    }

    /// Reads one byte.
    pub fn u8(&mut self) -> Result<u8, DecodeError> {
        Ok(self.fixed(1)?[0])
    }

    /// Returns the next byte without reading it.
    pub fn peek(&self) -> Result<u8, DecodeError> {
        self.rest.first().copied().ok_or(DecodeError::Truncated)
    }

    /// Reads a flag: a byte that is 0 or 1.
    pub fn flag(&mut self) -> Result<bool, DecodeError> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }

    /// Reads a number written by [`Encoder::varint`]. Overlong encodings are rejected.
    pub fn varint(&mut self) -> Result<u64, DecodeError> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.u8()?;
            let bits = u64::from(byte & 0x7f);
            if shift == 63 && bits > 1 {
                return Err(DecodeError::Number);
            }
            value |= bits << shift;
            if byte < 0x80 {
                let shortest = byte != 0 || shift == 0;
                return if shortest {
                    Ok(value)
                } else {
                    Err(DecodeError::Number)
                };
            }
        }
        Err(DecodeError::Number)
    }

    /// Reads a number that fits in 32 bits.
    pub fn varint_u32(&mut self) -> Result<u32, DecodeError> {
        u32::try_from(self.varint()?).map_err(|_| DecodeError::Number)
    }

    /// Reads a length or count of at most `max`.
    pub fn count(&mut self, max: usize) -> Result<usize, DecodeError> {
        let count = usize::try_from(self.varint()?).map_err(|_| DecodeError::Number)?;
        if count <= max {
            Ok(count)
        } else {
            Err(DecodeError::Range)
        }
    }

    /// Reads a count-prefixed list of at most `max` items.
    pub fn list<T>(
        &mut self,
        max: usize,
        mut item: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let count = self.count(max)?;
        // Preallocate about as much as the input's size at most, because the stated count is untrusted.
        let capacity = self.rest.len().div_ceil(size_of::<T>().max(1));
        let mut items = Vec::with_capacity(count.min(capacity));
        for _ in 0..count {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Reads exactly `count` bytes.
    pub fn fixed(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        let (head, tail) = self.rest.split_at_checked(count).ok_or(DecodeError::Truncated)?;
        self.rest = tail;
        Ok(head)
    }

    /// Reads exactly `N` bytes as an array.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (head, tail) = self.rest.split_first_chunk::<N>().ok_or(DecodeError::Truncated)?;
        self.rest = tail;
        Ok(*head)
    }

    /// Reads bytes written by [`Encoder::bytes`].
    pub fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let count = usize::try_from(self.varint()?).map_err(|_| DecodeError::Number)?;
        self.fixed(count)
    }

    /// Reads a string written by [`Encoder::text`].
    pub fn text(&mut self) -> Result<&'a str, DecodeError> {
        std::str::from_utf8(self.bytes()?).map_err(|_| DecodeError::Text)
    }

    /// Reads all remaining bytes.
    pub fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.rest)
    }

    /// Whether nothing is left.
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Finishes decoding. Trailing bytes are an error.
    pub fn finish(self) -> Result<(), DecodeError> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(DecodeError::Trailing)
        }
    }

    /// Returns `part`, which this decoder borrowed from `whole`, as a zero-copy slice of `whole`.
    pub fn share(whole: &Bytes, part: &[u8]) -> Bytes {
        whole.slice_ref(part)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn varints_round_trip_and_overlong_encodings_are_rejected() {
        for value in [0, 1, 127, 128, 300, u64::from(u32::MAX), u64::MAX - 1, u64::MAX] {
            let mut e = Encoder::new();
            e.varint(value);
            let bytes = e.finish();
            let mut d = Decoder::new(&bytes);
            assert_eq!(d.varint(), Ok(value));
            assert_eq!(d.finish(), Ok(()));
        }
        for bad in [&[0x80, 0x00][..], &[0xff; 10], &[0x80; 11]] {
            assert!(Decoder::new(bad).varint().is_err());
        }
    }

    #[test]
    fn a_prefix_longer_than_the_input_is_refused_without_allocating() {
        let mut e = Encoder::new();
        e.varint(u64::MAX / 2);
        assert_eq!(Decoder::new(e.as_slice()).bytes(), Err(DecodeError::Truncated));
    }
}
