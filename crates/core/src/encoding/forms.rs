//! The encodings that a field can name instead of its type's own.

use eunoe_types::{DecodeError, Decoder, Encoder};

use super::Field;

/// One way to encode a `T`. Only decoding checks a limit: a proposer has validated its input before.
pub(crate) trait Form<'a, T> {
    fn put_as(&self, value: &T, e: &mut Encoder);

    fn take_as(&self, d: &mut Decoder<'a>) -> Result<T, DecodeError>;
}

/// The type's own encoding.
pub(crate) struct Plain;

impl<'a, T: Field<'a>> Form<'a, T> for Plain {
    #[inline]
    fn put_as(&self, value: &T, e: &mut Encoder) {
        value.put(e);
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<T, DecodeError> {
        T::take(d)
    }
}

/// A count of at most this, and the items.
pub(crate) struct List(pub(crate) usize);

impl<'a, T: Field<'a>> Form<'a, Vec<T>> for List {
    #[inline]
    fn put_as(&self, value: &Vec<T>, e: &mut Encoder) {
        e.varint(value.len() as u64);
        for item in value {
            item.put(e);
        }
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<Vec<T>, DecodeError> {
        d.list(self.0, T::take)
    }
}

/// A text or byte string of at most this many bytes.
pub(crate) struct AtMost(pub(crate) usize);

impl<'a, T: Field<'a> + AsRef<[u8]>> Form<'a, T> for AtMost {
    #[inline]
    fn put_as(&self, value: &T, e: &mut Encoder) {
        value.put(e);
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<T, DecodeError> {
        Checked(|value: &T| value.as_ref().len() <= self.0).take_as(d)
    }
}

/// A value that meets a condition.
pub(crate) struct Checked<F>(pub(crate) F);

impl<'a, T: Field<'a>, F: Fn(&T) -> bool> Form<'a, T> for Checked<F> {
    #[inline]
    fn put_as(&self, value: &T, e: &mut Encoder) {
        value.put(e);
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<T, DecodeError> {
        Some(T::take(d)?).filter(&self.0).ok_or(DecodeError::Range)
    }
}

/// A last field that a later cluster version added. A row without it has its earlier bytes.
pub(crate) struct Trailing;

impl<'a, T: Field<'a>> Form<'a, Option<T>> for Trailing {
    #[inline]
    fn put_as(&self, value: &Option<T>, e: &mut Encoder) {
        if let Some(value) = value {
            value.put(e);
        }
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<Option<T>, DecodeError> {
        (!d.is_empty()).then(|| T::take(d)).transpose()
    }
}

/// A field that a later cluster version inserted before an enum. It starts with this tag, which the enum must never
/// use. A row without it has its earlier bytes.
pub(crate) struct Inserted(pub(crate) u8);

impl<'a, T: Field<'a>> Form<'a, Option<T>> for Inserted {
    #[inline]
    fn put_as(&self, value: &Option<T>, e: &mut Encoder) {
        if let Some(value) = value {
            value.put(e.u8(self.0));
        }
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<Option<T>, DecodeError> {
        if d.peek()? != self.0 {
            return Ok(None);
        }
        d.u8()?;
        T::take(d).map(Some)
    }
}

/// An optional number that is never 0, such as a sequence number. `None` is stored as 0.
pub(crate) struct ZeroIsNone;

impl<'a, T: Field<'a> + Copy + Default + PartialEq> Form<'a, Option<T>> for ZeroIsNone {
    #[inline]
    fn put_as(&self, value: &Option<T>, e: &mut Encoder) {
        value.unwrap_or_default().put(e);
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<Option<T>, DecodeError> {
        Ok(Some(T::take(d)?).filter(|value| *value != T::default()))
    }
}

/// An optional index, stored as one more than it is. `None` is stored as 0.
pub(crate) struct PlusOne;

impl<'a> Form<'a, Option<u32>> for PlusOne {
    #[inline]
    fn put_as(&self, value: &Option<u32>, e: &mut Encoder) {
        e.varint(value.map_or(0, |index| u64::from(index) + 1));
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<Option<u32>, DecodeError> {
        Ok(d.varint_u32()?.checked_sub(1))
    }
}

/// A nested enum with one of these tags. The tag is checked first, so no input makes a decoder recurse deeply.
pub(crate) struct OneOf(pub(crate) &'static [u8]);

impl<'a, T: Field<'a>> Form<'a, Box<T>> for OneOf {
    #[inline]
    fn put_as(&self, value: &Box<T>, e: &mut Encoder) {
        value.put(e);
    }

    #[inline]
    fn take_as(&self, d: &mut Decoder<'a>) -> Result<Box<T>, DecodeError> {
        match d.peek()? {
            tag if self.0.contains(&tag) => T::take(d).map(Box::new),
            other => Err(DecodeError::UnknownTag(other)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take<'a, T>(form: impl Form<'a, T>, bytes: &'a [u8]) -> Result<T, DecodeError> {
        form.take_as(&mut Decoder::new(bytes))
    }

    #[test]
    fn a_limit_admits_its_own_value_and_refuses_the_next() {
        assert_eq!(take(List(2), &[2, 7, 8]), Ok(vec![7u32, 8]));
        assert_eq!(take::<Vec<u32>>(List(2), &[3, 7, 8, 9]), Err(DecodeError::Range));
        assert_eq!(take(AtMost(2), b"\x02ab"), Ok("ab"));
        assert_eq!(take::<&str>(AtMost(2), b"\x03abc"), Err(DecodeError::Range));
    }

    #[test]
    fn a_nested_value_needs_a_listed_tag() {
        assert_eq!(take(OneOf(&[3]), &[3]), Ok(Box::new(3u8)));
        assert_eq!(
            take::<Box<u8>>(OneOf(&[3]), &[4]),
            Err(DecodeError::UnknownTag(4))
        );
    }
}
