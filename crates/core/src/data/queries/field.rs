//! The encodings of the fields of queries.

use eunoe_types::{
    AttachmentId, ConversationId, DecodeError, Decoder, Encoder, Kid, MessageId, RetentionClass, Seq, TimeMs,
};

use super::{KeyCounts, MessageRef, ReadLimit, Start, Viewer};
use crate::data::parent::row::Parent;
use crate::data::purge_row::ClosedConversation;
use crate::record::{Collection, RecordName};

/// A field of a query.
pub(super) trait Field: Sized {
    fn put(&self, e: &mut Encoder);

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError>;
}

/// Encodes a struct as its fields, in the listed order.
macro_rules! structs {
    ($($type:ident { $($field:tt),* })*) => {$(
        impl Field for $type {
            fn put(&self, _e: &mut Encoder) {
                $(self.$field.put(_e);)*
            }

            fn take(_d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
                Ok(Self { $($field: Field::take(_d)?),* })
            }
        }
    )*};
}
pub(super) use structs;

structs! {
    AttachmentId { 0 }
    ClosedConversation { tenant, retention, time, id }
    ConversationId { 0 }
    KeyCounts { participants, key_sets }
    Kid { 0 }
    MessageId { 0 }
    ReadLimit { rows, bytes }
    RetentionClass { 0 }
    Seq { 0 }
    TimeMs { 0 }
    Viewer { member, is_visitor }
}

macro_rules! values {
    ($($type:ty: |$value:ident, $e:ident| $put:expr, |$d:ident| $take:expr;)*) => {$(
        impl Field for $type {
            fn put(&self, $e: &mut Encoder) {
                let $value = self;
                $put;
            }

            fn take($d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
                $take
            }
        }
    )*};
}

values! {
    bool: |it, e| e.u8(u8::from(*it)), |d| d.flag();
    u8: |it, e| e.u8(*it), |d| d.u8();
    u32: |it, e| e.varint(u64::from(*it)), |d| d.varint_u32();
    u64: |it, e| e.varint(*it), |d| d.varint();
    usize: |it, e| e.varint(*it as u64), |d| usize::try_from(d.varint()?).map_err(|_| DecodeError::Range);
    [u8; 16]: |it, e| e.fixed(it), |d| d.array();
    Collection: |it, e| e.u8(*it as u8), |d| Collection::from_tag(d.u8()?);
    Parent: |it, e| it.encode(e), |d| Parent::decode(d);
    RecordName: |it, e| e.bytes(&it.key()), |d| RecordName::from_key(d.bytes()?);
}

impl<T: Field> Field for Option<T> {
    fn put(&self, e: &mut Encoder) {
        self.is_some().put(e);
        self.iter().for_each(|value| value.put(e));
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        d.flag()?.then(|| T::take(d)).transpose()
    }
}

impl<A: Field, B: Field> Field for (A, B) {
    fn put(&self, e: &mut Encoder) {
        self.0.put(e);
        self.1.put(e);
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok((A::take(d)?, B::take(d)?))
    }
}

impl<A: Field, B: Field, C: Field> Field for (A, B, C) {
    fn put(&self, e: &mut Encoder) {
        self.0.put(e);
        self.1.put(e);
        self.2.put(e);
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok((A::take(d)?, B::take(d)?, C::take(d)?))
    }
}

impl Field for MessageRef {
    fn put(&self, e: &mut Encoder) {
        match self {
            Self::Id(id) => id.put(e.u8(0)),
            Self::Seq(seq) => seq.put(e.u8(1)),
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match d.u8()? {
            0 => Field::take(d).map(Self::Id),
            1 => Field::take(d).map(Self::Seq),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

impl Field for Start {
    fn put(&self, e: &mut Encoder) {
        match self {
            Self::End => 0u8.put(e),
            Self::Seq(seq) => seq.put(e.u8(1)),
            Self::Time(time) => time.put(e.u8(2)),
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match d.u8()? {
            0 => Ok(Self::End),
            1 => Field::take(d).map(Self::Seq),
            2 => Field::take(d).map(Self::Time),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}
