//! Commands of erasures.

use eunoe_types::{DecodeError, Decoder, Encoder, ErasureId, Kid, RequesterMac, TimeMs, limits};

/// Set in the last byte of a requester that proved itself by a token.
const BY_TOKEN: u8 = 1;

/// Who asks for an erasure, as commands and rows have it: a MAC whose last bit says by what it was proved.
pub fn requester(mac: RequesterMac, by_token: bool) -> RequesterMac {
    let mut requester = mac;
    requester.0[7] = requester.0[7] & !BY_TOKEN | u8::from(by_token);
    requester
}

/// Whether they are two people. A certificate names nobody, so that whoever holds one may hold a token as well: one of each
/// never are.
pub(super) fn are_two_people(one: &RequesterMac, other: &RequesterMac) -> bool {
    one != other && one.0[7] & BY_TOKEN == other.0[7] & BY_TOKEN
}

/// A request to erase what a key opens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestErasure {
    /// Its id.
    pub id: ErasureId,
    /// The key.
    pub target: Kid,
    /// The tenant's key.
    pub tenant: Kid,
    /// MAC of who asks, under a key that dies with the target; made by [`requester`].
    pub requester: RequesterMac,
    /// Whether it takes two people.
    pub two_people: bool,
    /// Why, as the API numbers it.
    pub reason: u8,
    /// Whether to wait for no period.
    pub urgent: bool,
    /// Seconds after the fence in which no epoch takes it.
    pub hold_s: u32,
    /// Other keys in use of the target's name: it has some when an erasure of it was taken back after the name was used
    /// again.
    pub namesakes: Vec<Kid>,
    /// Commitment to a number that only the requester has, for the log.
    pub nonce: Option<[u8; 32]>,
    /// When, as the edge saw it.
    pub time: TimeMs,
}

/// The tag of [`CancelErasure`] without the newest tenant.
pub(crate) const CANCEL: u8 = 16;
/// The tag of [`CancelErasure`] with it.
pub(crate) const CANCEL_KNOWING: u8 = 18;

/// That an erasure is taken back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CancelErasure {
    /// Its id.
    pub id: ErasureId,
    /// The [newest tenant](super::newest_tenant) when it was looked up that an erased tenant's name was not used again. None
    /// before [`VERSION_2`](crate::VERSION_2).
    pub newest_tenant: Option<u64>,
    /// When, as the edge saw it.
    pub time: TimeMs,
}

impl RequestErasure {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.fixed(self.id.as_bytes()).fixed(self.target.as_bytes());
        e.fixed(self.tenant.as_bytes()).fixed(&self.requester.0);
        e.u8(u8::from(self.two_people))
            .u8(self.reason)
            .u8(u8::from(self.urgent));
        e.varint(u64::from(self.hold_s))
            .varint(self.namesakes.len() as u64);
        self.namesakes.iter().for_each(|kid| {
            e.fixed(kid.as_bytes());
        });
        match &self.nonce {
            None => e.u8(0),
            Some(nonce) => e.u8(1).fixed(nonce),
        };
        e.varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            id: ErasureId(d.array()?),
            target: Kid(d.array()?),
            tenant: Kid(d.array()?),
            requester: RequesterMac(d.array()?),
            two_people: d.flag()?,
            reason: d.u8()?,
            urgent: d.flag()?,
            hold_s: match d.varint_u32()? {
                hold_s if hold_s <= limits::HOLD_S_MAX => hold_s,
                _ => return Err(DecodeError::Range),
            },
            namesakes: d.list(limits::INCARNATIONS_MAX as usize, |d| Ok(Kid(d.array()?)))?,
            nonce: d.flag()?.then(|| d.array()).transpose()?,
            time: TimeMs(d.varint()?),
        })
    }
}

impl CancelErasure {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        match self.newest_tenant {
            None => e.u8(CANCEL).fixed(self.id.as_bytes()),
            Some(newest) => e.u8(CANCEL_KNOWING).fixed(self.id.as_bytes()).varint(newest),
        };
        e.varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>, tag: u8) -> Result<Self, DecodeError> {
        Ok(Self {
            id: ErasureId(d.array()?),
            newest_tenant: (tag == CANCEL_KNOWING).then(|| d.varint()).transpose()?,
            time: TimeMs(d.varint()?),
        })
    }
}
