//! Prints results to standard output, as text or as one JSON object per line. Output is never coloured, so
//! NO_COLOR needs no handling.

use std::io;

use eunoe_verifier::text::controls_display;

pub use eunoe_verifier::text::{list, printable, printable_lines};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::streams;

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Output {
    /// Human-readable text, which may change between versions.
    Text,
    /// JSON for scripts: one object, or one object per line for lists.
    Json,
}

/// Prints one result: `json` on one line, or the string that `text` returns.
pub fn result(output: Output, json: &Value, text: impl FnOnce() -> String) -> Result<(), Failure> {
    let line = match output {
        Output::Json => json_line(json),
        Output::Text => printable_lines(&text()),
    };
    bytes(format!("{line}\n").as_bytes())
}

/// Prints bytes unchanged.
pub fn bytes(bytes: &[u8]) -> Result<(), Failure> {
    streams::write_stdout(bytes).map_err(|error| write_failure(&error))
}

fn write_failure(error: &io::Error) -> Failure {
    if error.kind() == io::ErrorKind::BrokenPipe {
        return Failure::OutputClosed;
    }
    Failure::io("write to standard output", error)
}

/// Prints a progress note to standard error.
pub fn note(line: &str) {
    streams::write_stderr(&printable_lines(line));
}

/// Prints a warning to standard error.
pub fn warn(output: Output, message: &str) {
    note(&match output {
        Output::Text => format!("eunoe: warning: {message}"),
        Output::Json => json_line(&json!({"warning": {"message": message}})),
    });
}

/// Creates a progress bar that counts bytes. It is visible only on a terminal.
pub fn progress_bar(size_bytes: u64) -> ProgressBar {
    let bar = ProgressBar::new(size_bytes);
    let style = ProgressStyle::with_template("{wide_bar} {bytes} of {total_bytes}, {elapsed} ({eta} left)");
    match style {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

/// Creates a line of progress that is cleared when it is dropped. It is visible only on a terminal.
pub fn spinner() -> ProgressBar {
    ProgressBar::new_spinner().with_finish(ProgressFinish::AndClear)
}

/// Formats a number with a noun whose plural ends in s.
pub fn counted(count: u64, noun: &str) -> String {
    let ending = if count == 1 { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

/// Formats the values that are not empty as further columns of a line, each after its label.
pub fn labelled(values: &[(&str, &String)]) -> String {
    let present = values.iter().filter(|(_, value)| !value.is_empty());
    let columns = present.map(|(label, value)| format!("  {label} {}", printable(value)));
    Vec::from_iter(columns).concat()
}

/// Serializes JSON on one line that is safe for a terminal. It parses to the same value.
pub fn json_line(json: &Value) -> String {
    let mut safe = String::new();
    // In compact JSON, these characters occur only inside strings.
    for c in json.to_string().chars() {
        if controls_display(c) {
            safe.push_str(&format!("\\u{:04x}", u32::from(c)));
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
    fn direction_controls_are_escaped_and_joiners_are_kept() {
        assert_eq!(
            printable("a\u{202e}b\u{2067}\u{200d}"),
            "a\\u{202e}b\\u{2067}\u{200d}"
        );
        assert_eq!(printable_lines("a\u{202e}\nb\n"), "a\\u{202e}\nb\n");
    }

    #[test]
    fn json_is_escaped_without_changing_its_value() {
        let json = Value::from("ü\u{9b}\u{202e}\n");
        let line = json_line(&json);
        assert_eq!(line, "\"ü\\u009b\\u202e\\n\"");
        assert_eq!(serde_json::from_str::<Value>(&line).unwrap(), json);
    }

    #[test]
    fn only_a_closed_pipe_ends_the_command_silently() {
        let closed = write_failure(&io::ErrorKind::BrokenPipe.into());
        assert_eq!((closed.line(Output::Text), closed.exit_code()), (None, 141));
        let full = write_failure(&io::ErrorKind::StorageFull.into());
        assert!(full.line(Output::Text).is_some());
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(
            printable("Grüße\n\u{1b}[2J\u{9b}1m"),
            "Grüße\\n\\u{1b}[2J\\u{9b}1m"
        );
    }
}
