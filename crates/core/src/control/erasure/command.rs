//! Erasure commands.

use eunoe_types::{DecodeError, Decoder, Encoder, ErasureId, Kid, RequesterMac, TimeMs, limits};

/// The erasure reason for a data subject's request, as numbered in the API.
pub const REASON_SUBJECT_REQUEST: u8 = 1;
/// The erasure reason for expired keys, as numbered in the API.
pub const REASON_RETENTION: u8 = 5;

/// Flag in the last byte of a requester MAC: the requester authenticated with a token.
const BY_TOKEN: u8 = 1;

/// Returns the requester of an erasure as stored in commands and rows: a MAC whose last bit records the
/// authentication method.
pub fn requester(mac: RequesterMac, by_token: bool) -> RequesterMac {
    let mut requester = mac;
    requester.0[7] = requester.0[7] & !BY_TOKEN | u8::from(by_token);
    requester
}

/// Whether two requesters are different people. A certificate does not identify a person, and its holder may
/// also hold a token, so a certificate and a token never count as two people.
pub(super) fn are_two_people(one: &RequesterMac, other: &RequesterMac) -> bool {
    one != other && one.0[7] & BY_TOKEN == other.0[7] & BY_TOKEN
}

/// A request to erase everything that a key decrypts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestErasure {
    /// The erasure's id.
    pub id: ErasureId,
    /// The key to erase.
    pub target: Kid,
    /// The tenant's key.
    pub tenant: Kid,
    /// MAC of the requester, under a key that is erased with the target. Built by [`requester`].
    pub requester: RequesterMac,
    /// Whether a second person must confirm the request.
    pub two_people: bool,
    /// The reason, as numbered in the API.
    pub reason: u8,
    /// Whether to re-key without waiting for the regular period.
    pub urgent: bool,
    /// The hold: seconds after the fence during which no re-key erases the keys.
    pub hold_s: u32,
    /// Other active keys with the target's name. They exist if an erasure of the name was cancelled after the
    /// name had been reused.
    pub same_name_keys: Vec<Kid>,
    /// Commitment, for the transparency log, to a nonce that only the requester knows.
    pub nonce: Option<[u8; 32]>,
    /// Time on the edge's clock.
    pub time: TimeMs,
}

/// The tag of [`CancelErasure`] without the newest tenant.
pub(crate) const CANCEL: u8 = 16;
/// The tag of [`CancelErasure`] with the newest tenant.
pub(crate) const CANCEL_WITH_NEWEST_TENANT: u8 = 18;

/// Cancels an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CancelErasure {
    /// The erasure's id.
    pub id: ErasureId,
    /// The [newest tenant](super::newest_tenant) at the time when the proposer checked that an erased
    /// tenant's name had not been reused. `None` before [`crate::Capability::NewestTenant`].
    pub newest_tenant: Option<u64>,
    /// Time on the edge's clock.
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
            .varint(self.same_name_keys.len() as u64);
        self.same_name_keys.iter().for_each(|kid| {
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
            same_name_keys: d.list(limits::NAME_SLOTS_MAX as usize, |d| Ok(Kid(d.array()?)))?,
            nonce: d.flag()?.then(|| d.array()).transpose()?,
            time: TimeMs(d.varint()?),
        })
    }
}

impl CancelErasure {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        match self.newest_tenant {
            None => e.u8(CANCEL).fixed(self.id.as_bytes()),
            Some(newest) => e
                .u8(CANCEL_WITH_NEWEST_TENANT)
                .fixed(self.id.as_bytes())
                .varint(newest),
        };
        e.varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>, tag: u8) -> Result<Self, DecodeError> {
        Ok(Self {
            id: ErasureId(d.array()?),
            newest_tenant: (tag == CANCEL_WITH_NEWEST_TENANT)
                .then(|| d.varint())
                .transpose()?,
            time: TimeMs(d.varint()?),
        })
    }
}
