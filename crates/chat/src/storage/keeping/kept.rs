//! Remembers why a removal has left something, so that it is repeated when that reason ends and not before.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::{StateView, control};
use eunoe_types::{Fault, Incarnation, Kid};

use super::{Keeper, Keeping};

/// The counters that rise with the events, other than a lifted restriction, that can free a value.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Events {
    /// The holds that the tenant has released, and the last restore that it has confirmed.
    rights: Option<(u64, Incarnation)>,
    /// Cancelled erasures. Nothing could be removed under their fences.
    reinstatements: u64,
    /// Re-keys. The value that was kept may have been erased.
    epoch: Option<u64>,
}

impl Events {
    fn read(view: &dyn StateView, tenant: Kid) -> Result<Self, Fault> {
        Ok(Self {
            rights: control::rights(view, &tenant)?.map(|row| (row.releases, row.confirmed)),
            reinstatements: control::reinstated(view)?.number,
            epoch: control::epoch(view)?.map(|row| row.epoch),
        })
    }
}

/// What has kept values from one removal.
#[derive(Clone)]
pub struct Kept {
    before: Events,
    is_held: bool,
    restricted: BTreeSet<Kid>,
}

impl Kept {
    /// Notes the keeper of one value.
    pub fn note(&mut self, keeper: Keeper) {
        match keeper {
            Keeper::Hold => self.is_held = true,
            Keeper::Restriction(person) => drop(self.restricted.insert(person)),
        }
    }

    /// Notes the keepers of a part of the removal.
    pub fn extend(&mut self, part: Self) {
        self.is_held |= part.is_held;
        self.restricted.extend(part.restricted);
    }

    /// Whether nothing was kept.
    pub fn is_empty(&self) -> bool {
        !self.is_held && self.restricted.is_empty()
    }
}

impl Keeping<'_> {
    /// Starts a removal, which has kept nothing yet.
    pub fn start(self) -> Result<Kept, Fault> {
        Ok(Kept {
            before: self.events()?,
            is_held: false,
            restricted: BTreeSet::new(),
        })
    }

    /// Whether repeating the removal could remove more. This reads only the control group.
    pub fn may_be_freed(self, kept: &Kept) -> ApiResult<bool> {
        for person in &kept.restricted {
            if !self.is_restricted(*person)? {
                return Ok(true);
            }
        }
        Ok(self.events()? != kept.before)
    }

    fn events(self) -> Result<Events, Fault> {
        self.groups
            .control()
            .with_view(|view| Events::read(view, self.tenant))?
    }
}
