//! Formats values for a verdict. The rest of the command line uses the same forms.

/// Encodes bytes as lower-case hex.
pub fn hex(bytes: &[u8]) -> String {
    hex::encode(bytes)
}

/// Joins values with spaces.
pub fn list(numbers: &[impl ToString]) -> String {
    numbers
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}

/// Makes untrusted text safe for a terminal by escaping control characters, which could move the cursor,
/// change the window title or reverse the rest of the line.
pub fn printable(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for c in text.chars() {
        if controls_display(c) {
            safe.extend(c.escape_default());
        } else {
            safe.push(c);
        }
    }
    safe
}

/// Like [`printable`], but keeps line feeds.
pub fn printable_lines(text: &str) -> String {
    text.split('\n').map(printable).collect::<Vec<_>>().join("\n")
}

/// Returns whether `c` is a control character, a line or paragraph separator, or a bidirectional control.
pub fn controls_display(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}')
        || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Converts the name of an enum value to its spelling in arguments and files, such as `legal-claims`.
pub fn spelling(name: &str) -> String {
    name.to_lowercase().replace('_', "-")
}

/// Formats milliseconds since the Unix epoch as an RFC 3339 time in whole seconds.
pub fn time(ms: u64) -> String {
    let seconds = i64::try_from(ms / 1_000).unwrap_or(i64::MAX);
    match jiff::Timestamp::from_second(seconds) {
        Ok(time) => time.to_string(),
        Err(_) => format!("{seconds} seconds after 1970"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_drops_its_milliseconds_and_one_beyond_the_calendar_is_a_number() {
        assert_eq!(time(86_402_999), "1970-01-02T00:00:02Z");
        assert_eq!(time(u64::MAX), "18446744073709551 seconds after 1970");
    }
}
