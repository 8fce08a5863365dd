//! Words dates, counts and missing values for readers who are not developers.

use eunoe_client::types::{Controller, Timestamp};

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

/// Returns `text`, or `fallback` if it is blank.
pub fn or_else(text: &str, fallback: &str) -> String {
    let shown = if text.trim().is_empty() { fallback } else { text };
    shown.to_owned()
}

/// Returns a value that the controller may have left out.
pub fn declared(text: &str) -> String {
    or_else(text, "not declared")
}

/// Joins values with commas, or returns "none".
pub fn listed(values: &[String]) -> String {
    or_else(&values.join(", "), "none")
}

/// Formats a count with its noun, such as "1 day" or "30 days".
pub fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

/// Converts the first letter to upper case.
pub fn capitalized(text: &str) -> String {
    let mut chars = text.chars();
    let first = chars.next().into_iter().flat_map(char::to_uppercase);
    first.chain(chars).collect()
}

/// Formats a time as "26 December 2026, 07:30 UTC".
pub fn date(time: Timestamp) -> String {
    let exact = time.to_string();
    let readable = exact.split_once('T').and_then(|(day, clock)| {
        let mut parts = day.rsplitn(3, '-');
        let day = parts.next()?;
        let month = parts.next()?;
        let year = parts.next()?;
        let month = MONTHS.get(month.parse::<usize>().ok()?.checked_sub(1)?)?;
        let day = day.trim_start_matches('0');
        let clock = clock.get(..5)?;
        Some(format!("{day} {month} {year}, {clock} UTC"))
    });
    readable.unwrap_or(exact)
}

/// Formats a time, or returns `fallback` if there is none.
pub(crate) fn date_or(time: Option<Timestamp>, fallback: &str) -> String {
    time.map_or_else(|| fallback.to_owned(), date)
}

/// Converts milliseconds since the Unix epoch.
pub fn timestamp(ms: u64) -> Timestamp {
    Timestamp {
        seconds: i64::try_from(ms / 1_000).unwrap_or(i64::MAX),
        nanos: i32::try_from(ms % 1_000 * 1_000_000).unwrap_or(0),
    }
}

/// Returns the controller's name and contact details.
pub(crate) fn controller_facts(controller: Option<&Controller>) -> [(&'static str, String); 5] {
    let controller = controller.cloned().unwrap_or_default();
    [
        ("Controller", declared(&controller.name)),
        ("Address", declared(&controller.address)),
        ("Contact", declared(&controller.contact)),
        ("Data protection officer", declared(&controller.dpo)),
        ("Supervisory authority", declared(&controller.authority)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_names_its_month_and_drops_the_seconds() {
        let read = |text: &str| date(text.parse().unwrap());
        assert_eq!(read("2026-12-26T07:30:59.5Z"), "26 December 2026, 07:30 UTC");
        assert_eq!(read("2027-01-01T01:00:00+01:00"), "1 January 2027, 00:00 UTC");
        assert_eq!(timestamp(1_500).to_string(), "1970-01-01T00:00:01.500Z");
    }
}
