//! Canonical JSON, the encoding of the log's leaves: a subset of RFC 8785 in which each value has exactly one
//! encoding.
//!
//! * Values are objects, lists, strings, numbers, `true` and `false`. There is no `null` and no whitespace
//!   between tokens.
//! * Numbers are decimals without sign, point, exponent or leading zeros, at most [`JSON_NUMBER_MAX`].
//! * Strings and field names are printable ASCII without `"` and `\`, so nothing is ever escaped. Field names
//!   are non-empty and in strictly ascending byte order.
//! * Bytes are strings of padded standard base64 with no trailing bits.

mod read;

use std::fmt;

use crate::encoding::decode_base64;

/// Maximum size of a document in bytes, the same as for a log entry.
pub const JSON_BYTES_MAX: usize = crate::tile::ENTRY_BYTES_MAX;

/// Maximum nesting depth of objects and lists, including the outermost object.
pub const JSON_DEPTH_MAX: usize = 8;

/// The largest number, limited to the integers that a double represents exactly (RFC 8785 §3.2.2.3).
pub const JSON_NUMBER_MAX: u64 = (1 << 53) - 1;

/// Why bytes are not canonical JSON, or a field is not as expected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JsonError {
    /// The input exceeds [`JSON_BYTES_MAX`] or the limit of the format being parsed.
    #[error("JSON longer than the limit")]
    TooLong,
    /// An unexpected token, such as whitespace, `null` or a sign.
    #[error("byte {at} of the JSON is not allowed there in canonical JSON")]
    Syntax {
        /// The zero-based byte offset.
        at: usize,
    },
    /// A number has a leading zero or exceeds [`JSON_NUMBER_MAX`].
    #[error("the number at byte {at} of the JSON has a leading zero or is too large")]
    Number {
        /// The zero-based byte offset of its end.
        at: usize,
    },
    /// A string or field name contains an escape or a character that is not printable ASCII.
    #[error("byte {at} of the JSON is an escape or is not printable ASCII")]
    Text {
        /// The zero-based byte offset.
        at: usize,
    },
    /// A field name is empty, repeated or out of order.
    #[error("the field {name:?} is repeated or out of order")]
    Order {
        /// The name.
        name: String,
    },
    /// Objects and lists are nested deeper than [`JSON_DEPTH_MAX`].
    #[error("JSON nested deeper than the limit")]
    Depth,
    /// A field is missing.
    #[error("no field {name:?}")]
    Missing {
        /// The field's name.
        name: String,
    },
    /// A field has the wrong type.
    #[error("the field {name:?} is not {wanted}")]
    Type {
        /// The field's name.
        name: String,
        /// The expected type.
        wanted: &'static str,
    },
    /// A field is not expected.
    #[error("an unknown field {name:?}")]
    Unknown {
        /// Its name.
        name: String,
    },
}

/// A JSON value. [`fmt::Display`] gives its encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value<'a> {
    /// `true` or `false`.
    Flag(bool),
    /// At most [`JSON_NUMBER_MAX`].
    Number(u64),
    /// Printable ASCII without `"` and `\`.
    Text(&'a str),
    /// A list of values.
    List(Vec<Value<'a>>),
    /// An object.
    Object(Object<'a>),
}

/// A JSON object, such as a leaf. [`fmt::Display`] gives its only valid encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object<'a> {
    /// Sorted by name.
    fields: Vec<(&'a str, Value<'a>)>,
}

impl<'a> Object<'a> {
    /// Parses a document, which must be an object.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, JsonError> {
        read::document(bytes, JSON_BYTES_MAX)
    }

    /// Parses a document that is not a log entry and has its own size limit.
    pub(crate) fn parse_within(bytes: &'a [u8], bytes_max: usize) -> Result<Self, JsonError> {
        read::document(bytes, bytes_max)
    }

    pub(crate) fn fields(&self) -> impl Iterator<Item = (&'a str, &Value<'a>)> {
        self.fields.iter().map(|(name, value)| (*name, value))
    }

    /// Creates an object from fields that are already sorted by name.
    pub(crate) fn from_sorted(fields: Vec<(&'a str, Value<'a>)>) -> Self {
        Self { fields }
    }

    /// The field's value, if there is one.
    pub fn get(&self, name: &str) -> Option<&Value<'a>> {
        let position = self.fields.binary_search_by(|(other, _)| (*other).cmp(name));
        position.ok().map(|position| &self.fields[position].1)
    }

    /// Reads a boolean field.
    pub fn flag(&self, name: &str) -> Result<bool, JsonError> {
        self.typed(name, "true or false", |value| match value {
            Value::Flag(flag) => Some(*flag),
            Value::Number(_) | Value::Text(_) | Value::List(_) | Value::Object(_) => None,
        })
    }

    /// Reads a number field.
    pub fn number(&self, name: &str) -> Result<u64, JsonError> {
        self.typed(name, "a number", Value::as_number)
    }

    /// Reads a string field.
    pub fn text(&self, name: &str) -> Result<&'a str, JsonError> {
        self.typed(name, "a text", Value::as_text)
    }

    /// Reads a base64 field.
    pub fn bytes(&self, name: &str) -> Result<Vec<u8>, JsonError> {
        self.typed(name, "canonical base64", |value| {
            value.as_text().and_then(decode_base64)
        })
    }

    /// Reads a base64 field of `N` bytes.
    pub fn array<const N: usize>(&self, name: &str) -> Result<[u8; N], JsonError> {
        self.typed(name, "canonical base64 of its length", |value| {
            value.as_text().and_then(decode_base64)?.try_into().ok()
        })
    }

    /// Reads a field that is a list of numbers.
    pub fn numbers(&self, name: &str) -> Result<Vec<u64>, JsonError> {
        self.typed(name, "a list of numbers", |value| {
            value.as_list()?.iter().map(Value::as_number).collect()
        })
    }

    /// Reads a field that is a list of objects.
    pub fn objects(&self, name: &str) -> Result<Vec<&Object<'a>>, JsonError> {
        self.typed(name, "a list of objects", |value| {
            value.as_list()?.iter().map(Value::as_object).collect()
        })
    }

    /// Reads a field that is a list of any values.
    pub fn list(&self, name: &str) -> Result<&[Value<'a>], JsonError> {
        self.typed(name, "a list", Value::as_list)
    }

    /// Reads an object field.
    pub fn object(&self, name: &str) -> Result<&Object<'a>, JsonError> {
        self.typed(name, "an object", Value::as_object)
    }

    /// Checks that the object has no fields other than these.
    pub fn expect_only(&self, names: &[&str]) -> Result<(), JsonError> {
        let unknown = self.fields.iter().find(|(name, _)| !names.contains(name));
        unknown.map_or(Ok(()), |(name, _)| {
            let name = (*name).to_owned();
            Err(JsonError::Unknown { name })
        })
    }

    fn typed<'s, T>(
        &'s self,
        name: &str,
        wanted: &'static str,
        read: impl FnOnce(&'s Value<'a>) -> Option<T>,
    ) -> Result<T, JsonError> {
        let named = || name.to_owned();
        let value = self
            .get(name)
            .ok_or_else(|| JsonError::Missing { name: named() })?;
        read(value).ok_or_else(|| JsonError::Type {
            name: named(),
            wanted,
        })
    }
}

impl<'a> Value<'a> {
    /// The number, if it is one.
    pub fn as_number(&self) -> Option<u64> {
        match self {
            Self::Number(number) => Some(*number),
            Self::Flag(_) | Self::Text(_) | Self::List(_) | Self::Object(_) => None,
        }
    }

    /// The string, if it is one.
    pub fn as_text(&self) -> Option<&'a str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Flag(_) | Self::Number(_) | Self::List(_) | Self::Object(_) => None,
        }
    }

    /// The values, if it is a list.
    pub fn as_list(&self) -> Option<&[Self]> {
        match self {
            Self::List(values) => Some(values),
            Self::Flag(_) | Self::Number(_) | Self::Text(_) | Self::Object(_) => None,
        }
    }

    /// The object, if it is one.
    pub fn as_object(&self) -> Option<&Object<'a>> {
        match self {
            Self::Object(object) => Some(object),
            Self::Flag(_) | Self::Number(_) | Self::Text(_) | Self::List(_) => None,
        }
    }
}

impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag(flag) => write!(f, "{flag}"),
            Self::Number(number) => write!(f, "{number}"),
            Self::Text(text) => write!(f, "\"{text}\""),
            Self::Object(object) => object.fmt(f),
            Self::List(values) => {
                f.write_str("[")?;
                for (position, value) in values.iter().enumerate() {
                    write!(f, "{}{value}", if position == 0 { "" } else { "," })?;
                }
                f.write_str("]")
            }
        }
    }
}

impl fmt::Display for Object<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (position, (name, value)) in self.fields.iter().enumerate() {
            write!(f, "{}\"{name}\":{value}", if position == 0 { "" } else { "," })?;
        }
        f.write_str("}")
    }
}
