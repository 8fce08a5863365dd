//! What the control group's leader remembers between passes, so that a pass reads only what may be due.

use std::collections::BTreeMap;

use eunoe_types::{Kid, TimeMs};

/// The most keys that are remembered, in about 40 MiB.
const KEYS_MAX: usize = 1 << 20;

/// The time of a key that the next pass must examine.
pub(super) const NEXT_PASS: TimeMs = TimeMs(0);

/// A tenant's periods in days. 0 means indefinitely.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Periods {
    pub(super) idle: u32,
    pub(super) visitor: u32,
}

/// When to examine which person or conversation again. It omits those for which an event precedes the expiry: people
/// with a conversation of their own, and closed conversations. It also omits people who are marked as unused.
#[derive(Default)]
pub(super) struct Schedule {
    /// The tenants of whose keys it has all, with the periods from which their times follow.
    pub(super) tenants: BTreeMap<Kid, Periods>,
    times: BTreeMap<Kid, TimeMs>,
}

impl Schedule {
    /// Sets the time of a key. Past the limit, the next pass reads all keys of the tenant instead.
    pub(super) fn set(&mut self, tenant: Kid, kid: Kid, time: TimeMs) {
        if self.times.len() < KEYS_MAX {
            self.times.insert(kid, time);
        } else {
            self.tenants.remove(&tenant);
        }
    }

    /// Removes and returns the keys whose time has come.
    pub(super) fn take_due(&mut self, now: TimeMs) -> Vec<Kid> {
        let due = self.times.iter().filter(|(_, time)| **time <= now);
        let due = due.map(|(kid, _)| *kid).collect();
        self.times.retain(|_, time| *time > now);
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenant_whose_keys_do_not_fit_is_no_longer_complete() {
        let tenant = Kid([1; 16]);
        let key = |number: usize| Kid((number as u128).to_be_bytes());
        let mut schedule = Schedule::default();
        schedule.tenants.insert(tenant, Periods::default());
        (0..KEYS_MAX).for_each(|number| schedule.set(tenant, key(number), TimeMs(number as u64)));
        assert!(schedule.tenants.contains_key(&tenant));
        schedule.set(tenant, key(KEYS_MAX), NEXT_PASS);
        assert!(schedule.tenants.is_empty());
        assert_eq!(schedule.take_due(TimeMs(1)), [key(0), key(1)]);
        assert_eq!(schedule.take_due(TimeMs(2)), [key(2)]);
    }
}
