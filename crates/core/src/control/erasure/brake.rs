//! The brake on mass erasure (ADR 0063): beyond a tenant's budget, an erasure is fenced at once but gets a hold.

use eunoe_types::{ErasureId, Fault, Kid, TimeMs, limits};

use super::command::RequestErasure;
use super::row::ErasureRow;
use crate::capability::Capability;
use crate::control::query::index_of;
use crate::control::scan::range;
use crate::encoding::{Checked, List, fields, row, variants};
use crate::state_view::decoded;
use crate::{StateView, table};

const MINUTE_MS: u64 = 60_000;
/// An erasure counts in its own minute and in this many later ones, which is at least an hour.
const WINDOW_MINUTES: u64 = 60;
/// Minutes on both sides of the present, because the proposers' clocks differ.
const MINUTES_MAX: usize = 2 * WINDOW_MINUTES as usize + 1;
/// How many of the people who count against a budget are remembered. An earlier one would count again.
const CHARGES_MAX: usize = 2 * limits::PARTICIPANTS_MAX;
/// Stands for all tenants in the keys of rows. Kids are random, so none has this one.
pub(super) const ALL_TENANTS: Kid = Kid([0; 16]);
/// Maximum number of erasures that one command releases.
pub const RELEASES_MAX: usize = 256;

/// The setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Brake {
    /// How many erasures of a tenant start in any hour without the hold.
    pub per_hour: u32,
    /// How long the others wait, in seconds.
    pub hold_s: u32,
}

fields! { Brake { per_hour, hold_s: Checked(|hold_s: &u32| (1..=limits::HOLD_S_MAX).contains(hold_s)) } }

impl Brake {
    /// Few tenants need more in an hour, and the hold spans a weekend.
    pub const RECOMMENDED: Self = Self {
        per_hour: 100,
        hold_s: 72 * 3_600,
    };
}

/// A stored setting. A removed default keeps its row, so that [`BrakeCommand::Recommend`] does not bring it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BrakeRow {
    pub(crate) brake: Option<Brake>,
}

row! { BrakeRow { brake } }

/// A command that concerns the brake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrakeCommand {
    /// Sets or removes the brake of a tenant or, without one, that of all tenants that have none of their own.
    Set {
        /// The tenant's key.
        tenant: Option<Kid>,
        /// The new setting.
        brake: Option<Brake>,
    },
    /// Requests an erasure that counts against its tenant's budget, once for each of this many people.
    Request(RequestErasure, u32),
    /// Leaves these erasures only the holds that their requesters asked for.
    Release(Releases),
    /// Shortens the hold that a braked erasure will have after its release.
    Hasten {
        /// The erasure.
        id: ErasureId,
        /// Seconds from its fence.
        hold_s: u32,
    },
    /// Sets the default, unless one was ever set or removed.
    Recommend(Brake),
    /// Counts a destruction that no cancellation would undo. It is rejected beyond the budget, because a hold would not
    /// save anything.
    Spend {
        /// The tenant's key.
        tenant: Kid,
        /// How many people it concerns.
        people: u32,
        /// The proposer's time.
        time: TimeMs,
    },
    /// Like [`Request`](Self::Request), but those who count already cost nothing.
    RequestFor(RequestErasure, People),
    /// Like [`Spend`](Self::Spend), but those who count already cost nothing.
    SpendFor {
        /// The tenant's key.
        tenant: Kid,
        /// Whom it concerns.
        people: People,
        /// The proposer's time.
        time: TimeMs,
    },
}

variants! {
    BrakeCommand {
        1 => Set { tenant, brake },
        2 => Request(request, people),
        3 => Release(releases),
        4 => Hasten { id, hold_s },
        5 => Recommend(brake),
        6 => Spend { tenant, people, time },
        7 => RequestFor(request, people),
        8 => SpendFor { tenant, people, time },
    }
}

impl BrakeCommand {
    /// Returns the command that requests an erasure at the cluster's version.
    pub fn request(view: &dyn StateView, request: RequestErasure, people: People) -> Result<Self, Fault> {
        Ok(match Capability::ChargesByPerson.is_enabled(view)? {
            true => Self::RequestFor(request, people),
            false => Self::Request(request, people.count()),
        })
    }

    /// Returns the command that counts a destruction at the cluster's version.
    pub fn spend(view: &dyn StateView, tenant: Kid, people: People, time: TimeMs) -> Result<Self, Fault> {
        Ok(match Capability::ChargesByPerson.is_enabled(view)? {
            true => Self::SpendFor { tenant, people, time },
            false => Self::Spend {
                tenant,
                people: people.count(),
                time,
            },
        })
    }
}

/// The people whom a destruction concerns. Data of no person stands for itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct People {
    /// Their keys.
    pub kids: Vec<Kid>,
}

fields! { People { kids: List(limits::PARTICIPANTS_MAX) } }

impl People {
    pub(super) fn count(&self) -> u32 {
        u32::try_from(self.kids.len()).unwrap_or(u32::MAX)
    }
}

/// The people who count against a tenant's budget, so that someone who deletes all their chats costs as much as one
/// erasure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Charges {
    /// Each person's key, and the minute in which they were counted. The oldest is first.
    people: Vec<(Kid, u64)>,
}

row! { Charges { people: List(CHARGES_MAX) } }

impl Charges {
    pub(super) fn key(tenant: &Kid) -> Vec<u8> {
        table::key(table::BRAKE_CHARGES, &[tenant.as_bytes()])
    }

    /// Adds the people who do not count yet, and returns their number.
    pub(super) fn add(&mut self, people: &People, now: TimeMs) -> u32 {
        self.people.retain(|(_, minute)| is_recent(*minute, now));
        let mut added = 0;
        for kid in &people.kids {
            if self.people.iter().all(|(known, _)| known != kid) {
                self.people.push((*kid, now.0 / MINUTE_MS));
                added += 1;
            }
        }
        self.people.drain(..self.people.len().saturating_sub(CHARGES_MAX));
        added
    }
}

fn is_recent(minute: u64, now: TimeMs) -> bool {
    minute.abs_diff(now.0 / MINUTE_MS) <= WINDOW_MINUTES
}

/// The erasures to release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Releases {
    /// Their ids.
    pub ids: Vec<ErasureId>,
}

fields! { Releases { ids: List(RELEASES_MAX) } }

/// How much of its budget a tenant has used.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrakeUse {
    /// For each minute since 1970, the erasures that started within the budget.
    pub minutes: Vec<(u64, u32)>,
    /// The erasures that the brake holds.
    pub waiting: u64,
}

row! { BrakeUse { minutes: List(MINUTES_MAX), waiting } }

/// An erasure that the brake holds. The erasure's own row has the longer of the two holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrakedRow {
    /// Its id.
    pub id: ErasureId,
    /// The hold that its requesters asked for.
    pub own_hold_s: u32,
    /// The brake's hold when it was fenced.
    pub brake_hold_s: u32,
}

row! { BrakedRow { id, own_hold_s, brake_hold_s } }

impl BrakeRow {
    pub(super) fn key(tenant: &Kid) -> Vec<u8> {
        table::key(table::BRAKE, &[tenant.as_bytes()])
    }
}

impl BrakeUse {
    pub(super) fn key(tenant: &Kid) -> Vec<u8> {
        table::key(table::BRAKE_USE, &[tenant.as_bytes()])
    }

    fn recent(&self, now: TimeMs) -> impl Iterator<Item = (u64, u32)> {
        let minutes = self.minutes.iter().copied();
        minutes.filter(move |(minute, _)| is_recent(*minute, now))
    }

    /// The erasures of the last hour that count against the budget.
    pub fn used(&self, now: TimeMs) -> u32 {
        self.recent(now)
            .fold(0, |sum, (_, count)| sum.saturating_add(count))
    }

    pub(super) fn count(&mut self, now: TimeMs, people: u32) {
        let minute = now.0 / MINUTE_MS;
        self.minutes = self.recent(now).collect();
        match self.minutes.iter_mut().find(|(known, _)| *known == minute) {
            Some((_, count)) => *count = count.saturating_add(people),
            None => self.minutes.push((minute, people)),
        }
    }
}

impl BrakedRow {
    pub(super) fn key(tenant: &Kid, number: u64) -> Vec<u8> {
        table::key(table::BRAKED, &[tenant.as_bytes(), &number.to_be_bytes()])
    }
}

/// Returns the brake that applies to a tenant or, without one, the default.
pub fn brake(view: &dyn StateView, tenant: Option<&Kid>) -> Result<Option<Brake>, Fault> {
    let read = |tenant| decoded(view, &BrakeRow::key(tenant), BrakeRow::decode);
    let row = tenant.map(read).transpose()?.flatten().or(read(&ALL_TENANTS)?);
    Ok(row.and_then(|row| row.brake))
}

/// Returns whether a default brake was ever set or removed.
pub fn is_brake_decided(view: &dyn StateView) -> Result<bool, Fault> {
    Ok(decoded(view, &BrakeRow::key(&ALL_TENANTS), BrakeRow::decode)?.is_some())
}

/// Returns a tenant's use of the brake. Without one, it has the waiting erasures of all tenants.
pub fn brake_use(view: &dyn StateView, tenant: Option<&Kid>) -> Result<BrakeUse, Fault> {
    let key = BrakeUse::key(tenant.unwrap_or(&ALL_TENANTS));
    Ok(decoded(view, &key, BrakeUse::decode)?.unwrap_or_default())
}

/// Returns the brake, if the rest of the tenant's budget is too small for this many people.
pub fn engaged_brake(
    view: &dyn StateView,
    tenant: &Kid,
    people: u32,
    now: TimeMs,
) -> Result<Option<Brake>, Fault> {
    let used = brake_use(view, Some(tenant))?.used(now);
    Ok(brake(view, Some(tenant))?.filter(|brake| used.saturating_add(people) > brake.per_hour))
}

/// Returns how the brake holds an erasure, if it does.
pub fn braked(view: &dyn StateView, erasure: &ErasureRow) -> Result<Option<BrakedRow>, Fault> {
    decoded(
        view,
        &BrakedRow::key(&erasure.tenant, erasure.number),
        BrakedRow::decode,
    )
}

/// Returns the erasures that the brake holds, oldest first, starting at a number among the tenant's erasures.
pub fn braked_erasures(
    view: &dyn StateView,
    tenant: &Kid,
    from: u64,
    rows_max: usize,
) -> Result<Vec<ErasureId>, Fault> {
    let end = table::after_prefix(&table::key(table::BRAKED, &[tenant.as_bytes()]));
    let rows = range(view, &BrakedRow::key(tenant, from), &end, false, rows_max)?;
    rows.iter()
        .map(|(_, row)| Ok(BrakedRow::decode(row)?.id))
        .collect()
}

/// Returns how often a hold was shortened without being removed. Timers must be read again when it changes.
pub fn holds_shortened(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(decoded(view, &[table::HOLDS_SHORTENED], index_of)?.unwrap_or_default())
}
