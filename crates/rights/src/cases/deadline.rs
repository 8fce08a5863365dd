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

/// Returns the time zone with this IANA name. An empty one means UTC.
pub(super) fn time_zone(name: &str) -> Option<TimeZone> {
    match name {
        "" => Some(TimeZone::UTC),
        name => TimeZone::get(name).ok().filter(|zone| !zone.is_unknown()),
    }
}

/// Returns the end of a period of calendar months: the last millisecond of the day with the same number, or of
/// the last day of a month that is too short (Regulation 1182/71, Art. 3(2)(c)).
pub(super) fn end_of_months(start: TimeMs, months: u32, zone: &str) -> Option<TimeMs> {
    let start = Timestamp::from_millisecond(i64::try_from(start.0).ok()?).ok()?;
    let zone = time_zone(zone)?;
    let last_day = zone
        .to_datetime(start)
        .date()
        .checked_add(Span::new().try_months(months).ok()?)
        .ok()?;
    let end = last_day.tomorrow().ok()?.to_zoned_datetime(zone).ok()?;
    u64::try_from(end.timestamp().as_millisecond() - 1)
        .ok()
        .map(TimeMs)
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
    let mut after = None;
    let mut count = 0;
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
    fn a_period_ends_with_the_same_day_or_with_the_last_of_the_month() {
        for (received, months, zone, due) in [
            ("2027-01-31T09:00:00Z", 1, "", "2027-02-28T23:59:59.999Z"),
            ("2028-01-31T00:00:00Z", 1, "", "2028-02-29T23:59:59.999Z"),
            ("2027-01-31T09:00:00Z", 3, "", "2027-04-30T23:59:59.999Z"),
            ("2026-12-15T23:30:00Z", 1, "", "2027-01-15T23:59:59.999Z"),
            (
                "2026-12-15T23:30:00Z",
                1,
                "Europe/Berlin",
                "2027-01-16T22:59:59.999Z",
            ),
            (
                "2027-03-01T09:00:00Z",
                1,
                "Europe/Berlin",
                "2027-04-01T21:59:59.999Z",
            ),
        ] {
            assert_eq!(
                end_of_months(at(received), months, zone),
                Some(at(due)),
                "{received}"
            );
        }
        assert!(
            ["Europe/Atlantis", "Etc/Unknown", "../UTC"]
                .iter()
                .all(|name| time_zone(name).is_none())
        );
    }
}
