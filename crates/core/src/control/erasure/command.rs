//! Erasure commands.

use eunoe_types::{DecodeError, Decoder, Encoder, ErasureId, Kid, RequesterMac, TimeMs, limits};

use crate::encoding::{Checked, List, fields};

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

fields! {
    RequestErasure {
        id,
        target,
        tenant,
        requester,
        two_people,
        reason,
        urgent,
        hold_s: Checked(|hold_s: &u32| *hold_s <= limits::HOLD_S_MAX),
        same_name_keys: List(limits::NAME_SLOTS_MAX as usize),
        nonce,
        time,
    }
}

/// The tag of [`CancelErasure`] without the newest tenant.
const CANCEL: u8 = 16;
/// The tag of [`CancelErasure`] with the newest tenant.
const CANCEL_WITH_NEWEST_TENANT: u8 = 18;

/// Cancels an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CancelErasure {
    /// The erasure's id.
    pub id: ErasureId,
    /// The [newest tenant](super::newest_tenant) at the time when the proposer checked that an erased
    /// tenant's name had not been reused. `None` before cluster version 2.
    pub newest_tenant: Option<u64>,
    /// Time on the edge's clock.
    pub time: TimeMs,
}

impl CancelErasure {
    pub(crate) fn put_tagged(&self, e: &mut Encoder) {
        match self.newest_tenant {
            None => e.u8(CANCEL).fixed(self.id.as_bytes()),
            Some(newest) => e
                .u8(CANCEL_WITH_NEWEST_TENANT)
                .fixed(self.id.as_bytes())
                .varint(newest),
        };
        e.varint(self.time.0);
    }

    pub(crate) fn take_tagged(tag: u8, d: &mut Decoder<'_>) -> Result<Option<Self>, DecodeError> {
        if !matches!(tag, CANCEL | CANCEL_WITH_NEWEST_TENANT) {
            return Ok(None);
        }
        Ok(Some(Self {
            id: ErasureId(d.array()?),
            newest_tenant: (tag == CANCEL_WITH_NEWEST_TENANT)
                .then(|| d.varint())
                .transpose()?,
            time: TimeMs(d.varint()?),
        }))
    }
}
