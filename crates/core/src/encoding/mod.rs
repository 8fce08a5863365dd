//! Declares how a type is stored, once for both directions (docs/reference/storage-format.md).
//!
//! A declaration lists the fields in their stored order. A field's type decides its encoding, unless the field names
//! a [`Form`]. A list has no encoding of its own, so it cannot be declared without a limit.
//!
//! ```text
//! fields! { Sharing { holders: List(limits::ROOT_HOLDERS_MAX), threshold } }
//! row! { UploadRow { time } }
//! variants! {
//!     SplitStep {
//!         1 => Freeze { child, shards },
//!         2 => Resume(child),
//!         3 => Trim,
//!     }
//! }
//! ```
//!
//! A type whose fields depend on each other implements [`Field`] by hand.

mod forms;
mod values;

use eunoe_types::{DecodeError, Decoder, Encoder};
pub(crate) use forms::{AtMost, Checked, Form, Inserted, List, OneOf, Plain, PlusOne, Trailing, ZeroIsNone};

/// A value with one encoding. It may borrow from the input `'a`.
pub(crate) trait Field<'a>: Sized {
    fn put(&self, e: &mut Encoder);

    fn take(d: &mut Decoder<'a>) -> Result<Self, DecodeError>;
}

/// Decodes a whole row, command or reply: the format's number, one value, and nothing else.
pub(crate) fn decode_whole<'a, T: Field<'a>>(bytes: &'a [u8]) -> Result<T, DecodeError> {
    let mut d = Decoder::new(bytes);
    crate::known_format(&mut d)?;
    let value = T::take(&mut d)?;
    d.finish()?;
    Ok(value)
}

/// The inverse of [`decode_whole`].
pub(crate) fn encode_whole<'a, T: Field<'a>>(value: &T) -> Vec<u8> {
    // Without lists and texts, a value hardly ever takes more bytes than in memory.
    let mut e = Encoder::with_capacity(1 + size_of::<T>());
    value.put(e.u8(crate::FORMAT));
    e.finish()
}

/// The form that a declaration names for a field, or else [`Plain`].
macro_rules! form {
    () => {
        &$crate::encoding::Plain
    };
    ($form:expr) => {
        &$form
    };
}

/// Encodes a struct as its fields, in the listed order.
macro_rules! fields {
    ($type:ident $(<$lifetime:lifetime>)? { $($field:tt $(: $form:expr)?),* $(,)? }) => {
        impl<'a> $crate::encoding::Field<'a> for $type $(<$lifetime>)? {
            fn put(&self, _e: &mut eunoe_types::Encoder) {
                $($crate::encoding::Form::put_as($crate::encoding::form!($($form)?), &self.$field, _e);)*
            }

            fn take(_d: &mut eunoe_types::Decoder<'a>) -> Result<Self, eunoe_types::DecodeError> {
                Ok(Self {
                    $($field: $crate::encoding::Form::take_as($crate::encoding::form!($($form)?), _d)?),*
                })
            }
        }
    };
}

/// Like [`fields`], for the value of a row. It also gets `encode` and `decode`.
macro_rules! row {
    ($type:ident $fields:tt) => {
        $crate::encoding::fields! { $type $fields }

        impl $type {
            pub(crate) fn encode(&self) -> Vec<u8> {
                $crate::encoding::encode_whole(self)
            }

            pub(crate) fn decode(bytes: &[u8]) -> Result<Self, eunoe_types::DecodeError> {
                $crate::encoding::decode_whole(bytes)
            }
        }
    };
}

/// Encodes an enum as a tag of one byte and the variant's fields.
///
/// A last line `else Variant(Type)` gives all other tags to a type that has several. Its `put_tagged` writes the tag,
/// and its `take_tagged` gets it.
macro_rules! variants {
    ($type:ident $(<$lifetime:lifetime>)? {
        $($tag:literal => $variant:ident
            $(($($item:ident $(: $item_form:expr)?),*))?
            $({ $($field:ident $(: $form:expr)?),* $(,)? })?,
        )*
        $(else $other:ident($other_type:ty),)?
    }) => {
        impl<'a> $crate::encoding::Field<'a> for $type $(<$lifetime>)? {
            fn put(&self, e: &mut eunoe_types::Encoder) {
                match self {
                    $(Self::$variant $(($($item),*))? $({ $($field),* })? => {
                        e.u8($tag);
                        $($($crate::encoding::Form::put_as($crate::encoding::form!($($item_form)?), $item, e);)*)?
                        $($($crate::encoding::Form::put_as($crate::encoding::form!($($form)?), $field, e);)*)?
                    })*
                    $(Self::$other(other) => other.put_tagged(e),)?
                }
            }

            fn take(d: &mut eunoe_types::Decoder<'a>) -> Result<Self, eunoe_types::DecodeError> {
                match d.u8()? {
                    $($tag => Ok(Self::$variant
                        $(($($crate::encoding::Form::take_as($crate::encoding::form!($($item_form)?), d)?),*))?
                        $({ $($field: $crate::encoding::Form::take_as($crate::encoding::form!($($form)?), d)?),* })?
                    ),)*
                    tag => {
                        $(if let Some(other) = <$other_type>::take_tagged(tag, d)? {
                            return Ok(Self::$other(other));
                        })?
                        Err(eunoe_types::DecodeError::UnknownTag(tag))
                    }
                }
            }
        }
    };
}

/// Encodes a type with one expression for each direction.
macro_rules! value {
    ($type:ty: |$value:ident, $e:ident| $put:expr, |$d:ident| $take:expr $(,)?) => {
        impl<'a> $crate::encoding::Field<'a> for $type {
            #[inline]
            fn put(&self, $e: &mut eunoe_types::Encoder) {
                let $value = self;
                $put;
            }

            #[inline]
            fn take($d: &mut eunoe_types::Decoder<'a>) -> Result<Self, eunoe_types::DecodeError> {
                $take
            }
        }
    };
}

pub(crate) use {fields, form, row, value, variants};
