//! Retention commands.

use eunoe_types::{
    DecodeError, Decoder, Encoder, ErasureId, Kid, NodeId, RetentionClass, RetentionPeriods, TimeMs, limits,
};

use super::row::class_name;

/// Sets the next version of a class's rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutRetention<'a> {
    /// The tenant's key.
    pub tenant: Kid,
    /// The class name. A class that does not exist is created.
    pub name: &'a str,
    /// The retention periods.
    pub periods: RetentionPeriods,
    /// The expected current version, 0 if the class has no rule. `None` accepts any version.
    pub after: Option<u32>,
    /// Clock readings of nodes. The rule is dated at the latest time that a majority of the admitted nodes
    /// have reached.
    pub clocks: Vec<(NodeId, TimeMs)>,
}

/// Reports the current time and a list of expired keys. Each key is checked individually; one that has not
/// expired, or is already being erased, is left unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expire {
    /// Clock readings of nodes. A time has passed when a majority of the admitted nodes have reached it.
    pub clocks: Vec<(NodeId, TimeMs)>,
    /// The keys.
    pub keys: Vec<KeyToExpire>,
}

/// An expired key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyToExpire {
    /// The id of the erasure to start.
    pub id: ErasureId,
    /// The key of a bucket, or of a conversation.
    pub target: Kid,
    /// For a conversation: its retention class and closing time.
    pub closed: Option<(RetentionClass, TimeMs)>,
}

impl<'a> PutRetention<'a> {
    pub(in super::super) fn encode(&self, e: &mut Encoder) {
        e.fixed(self.tenant.as_bytes()).text(self.name);
        self.periods.encode(e);
        match self.after {
            None => e.u8(0),
            Some(version) => e.u8(1).varint(u64::from(version)),
        };
        encode_clocks(&self.clocks, e);
    }

    pub(in super::super) fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            tenant: Kid(d.array()?),
            name: class_name(d)?,
            periods: RetentionPeriods::decode(d)?,
            after: match d.flag()? {
                false => None,
                true => Some(d.varint_u32()?),
            },
            clocks: decode_clocks(d)?,
        })
    }
}

pub(super) fn encode_clocks(clocks: &[(NodeId, TimeMs)], e: &mut Encoder) {
    e.varint(clocks.len() as u64);
    clocks.iter().for_each(|(node, time)| {
        e.varint(node.0).varint(time.0);
    });
}

pub(super) fn decode_clocks(d: &mut Decoder<'_>) -> Result<Vec<(NodeId, TimeMs)>, DecodeError> {
    d.list(limits::HOLDERS_MAX, |d| {
        Ok((NodeId(d.varint()?), TimeMs(d.varint()?)))
    })
}

impl Expire {
    pub(in super::super) fn encode(&self, e: &mut Encoder) {
        encode_clocks(&self.clocks, e);
        e.varint(self.keys.len() as u64);
        self.keys.iter().for_each(|key| key.encode(e));
    }

    pub(in super::super) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            clocks: decode_clocks(d)?,
            keys: d.list(limits::EXPIRE_KEYS_MAX, KeyToExpire::decode)?,
        })
    }
}

impl KeyToExpire {
    fn encode(&self, e: &mut Encoder) {
        e.fixed(self.id.as_bytes()).fixed(self.target.as_bytes());
        match self.closed {
            None => e.u8(0),
            Some((class, time)) => e.u8(1).u8(class.0).varint(time.0),
        };
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            id: ErasureId(d.array()?),
            target: Kid(d.array()?),
            closed: match d.flag()? {
                false => None,
                true => Some((RetentionClass(d.u8()?), TimeMs(d.varint()?))),
            },
        })
    }
}
