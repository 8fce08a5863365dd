//! Commands of retention.

use eunoe_types::{
    DecodeError, Decoder, Encoder, ErasureId, Kid, NodeId, RetentionClass, RetentionPeriods, TimeMs, limits,
};

use super::row::class_name;

/// The next version of a class's rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutRetention<'a> {
    /// The tenant's key.
    pub tenant: Kid,
    /// The class; one that is not there is made.
    pub name: &'a str,
    /// How long it keeps what is in it.
    pub periods: RetentionPeriods,
    /// The version that the next one must follow, 0 for none; any if it is not said.
    pub after: Option<u32>,
    /// What the clocks of nodes say: it is set when more than half of the admitted nodes say so.
    pub clocks: Vec<(NodeId, TimeMs)>,
}

/// What time it is, and that the time of keys is over. Each is looked at by itself: one whose time is not over, or that is being
/// erased, stays as it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expire {
    /// What the clocks of nodes say. What more than half of the admitted nodes say has passed.
    pub clocks: Vec<(NodeId, TimeMs)>,
    /// The keys.
    pub keys: Vec<Expired>,
}

/// A key whose time is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expired {
    /// The erasure that begins.
    pub id: ErasureId,
    /// The key of a bucket, or of a conversation.
    pub target: Kid,
    /// Of a conversation: its class, and when it was closed.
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

fn encode_clocks(clocks: &[(NodeId, TimeMs)], e: &mut Encoder) {
    e.varint(clocks.len() as u64);
    clocks.iter().for_each(|(node, time)| {
        e.varint(node.0).varint(time.0);
    });
}

fn decode_clocks(d: &mut Decoder<'_>) -> Result<Vec<(NodeId, TimeMs)>, DecodeError> {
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
            keys: d.list(limits::EXPIRE_KEYS_MAX, Expired::decode)?,
        })
    }
}

impl Expired {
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
