//! The deadlines of cases (GDPR Art. 12(3)).

use eunoe_core::StateView;
use eunoe_core::record::{self, Collection, RecordName};
use eunoe_types::{Fault, Kid, TimeMs};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};

/// Number of deadlines read per batch.
const PAGE: usize = 1_024;
/// Maximum tenants and batches that one count reads.
const BATCHES_MAX: usize = 10_000;

/// Returns the same time of day some calendar months later, on the last day of a month that is too short.
pub(super) fn months_after(time: TimeMs, months: u32) -> Option<TimeMs> {
    let time = Timestamp::from_millisecond(i64::try_from(time.0).ok()?).ok()?;
    let months = Span::new().try_months(months).ok()?;
    let later = time.to_zoned(TimeZone::UTC).checked_add(months).ok()?;
    u64::try_from(later.timestamp().as_millisecond()).ok().map(TimeMs)
}

/// The name of the record that lists an open case.
pub(super) fn deadline_name(tenant: Kid, due: TimeMs, case: &[u8]) -> RecordName {
    RecordName::new(
        Collection::Deadline,
        tenant,
        [&due.0.to_be_bytes(), case].concat(),
    )
}

/// Returns the deadline and the case's id in such a name.
pub(crate) fn parse(name: &RecordName) -> Result<(TimeMs, &[u8]), Fault> {
    let parts = name.id.split_first_chunk::<8>();
    let (due, case) = parts.ok_or_else(|| Fault::broken("the name of a deadline is truncated"))?;
    Ok((TimeMs(u64::from_be_bytes(*due)), case))
}

/// Counts the open cases of all tenants whose deadline has passed. It needs no key.
pub fn overdue_cases(view: &dyn StateView, now: TimeMs) -> Result<u64, Fault> {
    let (mut after, mut count) = (None, 0);
    for _ in 0..BATCHES_MAX {
        let page = record::scan_all(view, Collection::Deadline, after.as_ref(), PAGE)?;
        let Some((last, _)) = page.last() else { break };
        for (name, _) in &page {
            count += u64::from(parse(name)?.0 < now);
        }
        // A tenant's later cases are due later, so skip them.
        after = Some(match parse(last)?.0 < now {
            true => last.clone(),
            false => deadline_name(last.owner, TimeMs(u64::MAX), &[]),
        });
    }
    Ok(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> TimeMs {
        TimeMs(u64::try_from(text.parse::<Timestamp>().unwrap().as_millisecond()).unwrap())
    }

    #[test]
    fn a_month_ends_on_the_same_day_or_on_the_last() {
        for (received, months, due) in [
            ("2027-01-31T09:00:00Z", 1, "2027-02-28T09:00:00Z"),
            ("2028-01-31T09:00:00Z", 1, "2028-02-29T09:00:00Z"),
            ("2027-01-31T09:00:00Z", 3, "2027-04-30T09:00:00Z"),
            ("2026-12-15T23:59:59Z", 1, "2027-01-15T23:59:59Z"),
        ] {
            assert_eq!(months_after(at(received), months), Some(at(due)), "{received}");
        }
    }
}
