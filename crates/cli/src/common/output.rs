//! Prints results to standard output, as text or as one JSON object per line. Output is never coloured, so
//! NO_COLOR needs no handling.

use std::io::{self, Write};

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::Value;

use super::failure::Failure;

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Output {
    /// Human-readable text, which may change between versions.
    Text,
    /// JSON for scripts: one object, or one object per line for lists.
    Json,
}

/// Prints one result: `json` on one line, or the string that `text` returns.
pub(crate) fn result(output: Output, json: &Value, text: impl FnOnce() -> String) -> Result<(), Failure> {
    let line = match output {
        Output::Json => json.to_string(),
        Output::Text => text(),
    };
    bytes(format!("{line}\n").as_bytes())
}

/// Prints bytes unchanged.
pub(crate) fn bytes(bytes: &[u8]) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    out.write_all(bytes)
        .and_then(|()| out.flush())
        .map_err(|error| Failure::io("write to standard output", &error))
}

/// Prints a progress note to standard error.
pub(crate) fn note(line: &str) {
    // Failing to print a note must not fail the command.
    let _ = writeln!(io::stderr().lock(), "{line}");
}

/// Creates a progress bar that counts bytes. It is visible only on a terminal.
pub(crate) fn progress_bar(size_bytes: u64) -> ProgressBar {
    let bar = ProgressBar::new(size_bytes);
    let style = ProgressStyle::with_template("{wide_bar} {bytes} of {total_bytes}, {elapsed} ({eta} left)");
    match style {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

/// Joins values with spaces.
pub(crate) fn list(numbers: &[impl ToString]) -> String {
    numbers
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}

/// Makes untrusted text safe for a terminal by escaping control characters, which could move the cursor or
/// change the window title.
pub(crate) fn printable(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() {
            safe.extend(c.escape_default());
        } else {
            safe.push(c);
        }
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(
            printable("Grüße\n\u{1b}[2J\u{9b}1m"),
            "Grüße\\n\\u{1b}[2J\\u{9b}1m"
        );
    }
}
