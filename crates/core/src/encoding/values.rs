//! The encodings of numbers, texts, options, tuples and the values of `eunoe-types`.

use eunoe_types::{
    AttachmentId, BootId, Bucket, ConversationId, Day, DecodeError, Decoder, Encoder, ErasureId, GroupId,
    HoldId, Incarnation, KeyRefs, Kid, MessageId, NodeId, Realm, RequesterMac, RetentionClass,
    RetentionPeriods, Seq, TimeMs, VaultClass,
};

use super::{Field, fields, value};

value! { bool: |it, e| e.u8(u8::from(*it)), |d| d.flag() }
value! { u8: |it, e| e.u8(*it), |d| d.u8() }
value! { u32: |it, e| e.varint(u64::from(*it)), |d| d.varint_u32() }
value! { u64: |it, e| e.varint(*it), |d| d.varint() }
value! {
    usize: |it, e| e.varint(*it as u64),
    |d| usize::try_from(d.varint()?).map_err(|_| DecodeError::Range),
}
value! { &'a [u8]: |it, e| e.bytes(it), |d| d.bytes() }
value! { Vec<u8>: |it, e| e.bytes(it), |d| d.bytes().map(<[u8]>::to_vec) }
value! { &'a str: |it, e| e.text(it), |d| d.text() }
value! { String: |it, e| e.text(it), |d| d.text().map(str::to_owned) }

fields! { AttachmentId { 0 } }
fields! { BootId { 0 } }
fields! { ConversationId { 0 } }
fields! { Day { 0 } }
fields! { ErasureId { 0 } }
fields! { GroupId { 0 } }
fields! { HoldId { 0 } }
fields! { Incarnation { 0 } }
fields! { Kid { 0 } }
fields! { MessageId { 0 } }
fields! { NodeId { 0 } }
fields! { Realm { 0 } }
fields! { RequesterMac { 0 } }
fields! { RetentionClass { 0 } }
fields! { Seq { 0 } }
fields! { TimeMs { 0 } }

value! { Bucket: |it, e| it.encode(e), |d| Self::decode(d) }
value! { KeyRefs: |it, e| it.encode(e), |d| Self::decode(d) }
value! { RetentionPeriods: |it, e| it.encode(e), |d| Self::decode(d) }
value! { VaultClass: |it, e| it.encode(e), |d| Self::decode(d) }

impl<'a, const N: usize> Field<'a> for [u8; N] {
    fn put(&self, e: &mut Encoder) {
        e.fixed(self);
    }

    fn take(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        d.array()
    }
}

impl<'a, T: Field<'a>> Field<'a> for Option<T> {
    fn put(&self, e: &mut Encoder) {
        self.is_some().put(e);
        self.iter().for_each(|value| value.put(e));
    }

    fn take(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        d.flag()?.then(|| T::take(d)).transpose()
    }
}

impl<'a, A: Field<'a>, B: Field<'a>> Field<'a> for (A, B) {
    fn put(&self, e: &mut Encoder) {
        self.0.put(e);
        self.1.put(e);
    }

    fn take(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok((A::take(d)?, B::take(d)?))
    }
}

impl<'a, A: Field<'a>, B: Field<'a>, C: Field<'a>> Field<'a> for (A, B, C) {
    fn put(&self, e: &mut Encoder) {
        self.0.put(e);
        self.1.put(e);
        self.2.put(e);
    }

    fn take(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok((A::take(d)?, B::take(d)?, C::take(d)?))
    }
}
