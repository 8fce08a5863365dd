//! Checks the ids and times of arriving items. They come from a file, which may be anybody's work, and must neither
//! reach another tenant's keys nor store what a node could not read.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::control::{ErasedElsewhere, KeyState, KeyStateRow, RightsAction};
use eunoe_crypto::KidMask;
use eunoe_types::{Day, KeyKind, Kid, TimeMs, limits};

use crate::records::propose;

/// How far the source's clock may be ahead.
const AHEAD_MS_MAX: u64 = 3_600_000;
const DAY_MS: u64 = 86_400_000;
/// The start of the year 10000.
const TIME_MS_MAX: u64 = 253_402_300_800_000;

/// The error for an item that no export has written.
pub fn bad_item(rule: impl std::fmt::Display) -> ApiError {
    ApiError::invalid("items", format!("are not those of a complete export: {rule}"))
}

/// Fails unless a rule for items holds.
pub fn require(holds: bool, rule: &str) -> ApiResult<()> {
    holds.then_some(()).ok_or_else(|| bad_item(rule))
}

/// Parses an id or a hash.
pub fn fixed<const N: usize>(bytes: &[u8]) -> ApiResult<[u8; N]> {
    bytes
        .try_into()
        .map_err(|_| bad_item(format_args!("an id must have {N} bytes")))
}

/// Parses a number that is stored in one byte.
pub fn byte(number: u32) -> ApiResult<u8> {
    u8::try_from(number).map_err(|_| bad_item("a number is too large"))
}

/// Checks a time that may be in the future.
pub fn any_time(ms: u64) -> ApiResult<TimeMs> {
    require(ms < TIME_MS_MAX, "a time must be before the year 10000")?;
    Ok(TimeMs(ms))
}

/// Translates the source's ids for one call.
pub struct Arrival<'a> {
    /// The groups of the target.
    pub groups: &'a Groups,
    /// The tenant's key here.
    pub tenant: Kid,
    /// Turns the source's ids into those here.
    pub mask: KidMask,
    /// The tenant's keys that this call has seen.
    known: BTreeMap<Kid, KeyStateRow>,
    /// The erased keys that still need a state here.
    unmarked: BTreeSet<ErasedElsewhere>,
}

impl<'a> Arrival<'a> {
    /// Takes the ids of the tenant's key here and in the source.
    pub fn new(groups: &'a Groups, tenant: Kid, in_source: Kid) -> Self {
        Self {
            groups,
            tenant,
            mask: KidMask::between(tenant, in_source),
            known: BTreeMap::new(),
            unmarked: BTreeSet::new(),
        }
    }

    /// Translates the id of a key that need not exist.
    pub fn id(&mut self, id: &[u8]) -> ApiResult<Kid> {
        let kid = Kid(self.mask.apply(fixed(id)?));
        self.state(kid)?;
        Ok(kid)
    }

    /// Translates the id of a key that has either arrived, or was erased in the source.
    pub fn maybe_erased(&mut self, id: &[u8], is_day: bool) -> ApiResult<Kid> {
        let kid = self.id(id)?;
        if !self.known.contains_key(&kid) && self.groups.key_state(&kid)?.is_none() {
            self.unmarked.insert(ErasedElsewhere { kid, is_day });
        }
        Ok(kid)
    }

    /// Gives those that were erased their state.
    pub(super) async fn mark_erased(&mut self) -> ApiResult<()> {
        let unmarked = Vec::from_iter(std::mem::take(&mut self.unmarked));
        for keys in unmarked.chunks(limits::PIN_KEYS_MAX) {
            propose(self.groups, self.tenant, RightsAction::MarkErased(keys.to_vec())).await?;
        }
        Ok(())
    }

    /// Translates the id of a key that must have arrived.
    pub fn key(&mut self, id: &[u8]) -> ApiResult<(Kid, KeyStateRow)> {
        let kid = self.id(id)?;
        Ok((kid, self.in_use(kid)?))
    }

    /// Returns the state of a translated key that must have arrived.
    pub(super) fn in_use(&mut self, kid: Kid) -> ApiResult<KeyStateRow> {
        let row = self.state(kid)?.filter(|row| row.state == KeyState::Active);
        row.ok_or_else(|| bad_item("a key is missing; export the rights again"))
    }

    /// Like [`key`](Self::key), for a key of one kind.
    pub fn key_of(&mut self, kind: KeyKind, id: &[u8]) -> ApiResult<Kid> {
        let (kid, row) = self.key(id)?;
        require(row.kind == kind.tag(), "a key has the wrong kind")?;
        Ok(kid)
    }

    /// Returns the state of a translated key, unless it is missing or erased. Fails if it is another tenant's.
    pub fn state(&mut self, kid: Kid) -> ApiResult<Option<KeyStateRow>> {
        if let Some(row) = self.known.get(&kid) {
            return Ok(Some(*row));
        }
        let row = self.groups.key_state(&kid)?;
        let Some(row) = row.filter(|row| !matches!(row.state, KeyState::Erased { .. })) else {
            return Ok(None);
        };
        let is_own = match row.parent {
            Some(parent) => self.state(parent)?.is_some(),
            None => kid == self.tenant,
        };
        require(is_own, "an id is taken in this cluster")?;
        self.known.insert(kid, row);
        Ok(Some(row))
    }

    /// Checks the time of something that has happened.
    pub fn past(&self, ms: u64) -> ApiResult<TimeMs> {
        let now = self.groups.clock().date()?;
        require(
            ms <= now.0 + AHEAD_MS_MAX,
            "a time is in the future; check both clusters' clocks",
        )?;
        Ok(TimeMs(ms))
    }

    /// Checks a day that has started.
    pub fn past_day(&self, number: u32) -> ApiResult<Day> {
        self.past(u64::from(number) * DAY_MS).map(TimeMs::day)
    }
}
