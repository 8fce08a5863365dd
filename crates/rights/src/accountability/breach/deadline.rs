//! The deadline for notifying the authority of a breach (GDPR Art. 33(1)).

use eunoe_core::StateView;
use eunoe_core::record::{self, Collection, RecordName};
use eunoe_types::{Fault, Kid, TimeMs};

use crate::cases::deadline::parse;

/// The time from awareness to the deadline.
pub(super) const PERIOD_MS: u64 = 72 * 3_600_000;
/// Maximum tenants that one search reads.
const TENANTS_MAX: usize = 10_000;

/// The name of the record that lists a breach until the authority is notified.
pub(super) fn deadline_name(tenant: Kid, due: TimeMs, breach: &[u8]) -> RecordName {
    RecordName::new(
        Collection::BreachDeadline,
        tenant,
        [&due.0.to_be_bytes(), breach].concat(),
    )
}

/// Returns the earliest deadline of any tenant. It needs no key.
pub fn earliest_deadline(view: &dyn StateView) -> Result<Option<TimeMs>, Fault> {
    let mut after = None;
    let mut earliest = None;
    for _ in 0..TENANTS_MAX {
        let Some((name, _)) = record::scan_all(view, Collection::BreachDeadline, after.as_ref(), 1)?.pop()
        else {
            break;
        };
        earliest = earliest.into_iter().chain([parse(&name)?.0]).min();
        // A tenant's other breaches are due later.
        after = Some(deadline_name(name.owner, TimeMs(u64::MAX), &[]));
    }
    Ok(earliest)
}
