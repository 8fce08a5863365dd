//! The lines that the driver prints.

use std::io::Write as _;

use eunoe_client::types::{Message, part::Content};
use eunoe_client::{ClientError, Outcome};
use serde_json::{Value, json};

/// An error of the SDK, which is reported to the runner, or any other failure, which ends the driver.
pub(crate) type Failure = Box<dyn std::error::Error>;

/// Prints the lines of the command with this id.
#[derive(Clone, Copy)]
pub(crate) struct Output(pub(crate) u64);

impl Output {
    pub(crate) fn item(self, item: &Value) -> Result<(), Failure> {
        print(&json!({ "id": self.0, "item": item }))
    }

    pub(crate) fn ok(self, result: &Value) -> Result<(), Failure> {
        print(&json!({ "id": self.0, "ok": result }))
    }

    pub(crate) fn error(self, error: &ClientError) -> Result<(), Failure> {
        let outcome = match error.outcome {
            Outcome::NoEffect => "no_effect",
            Outcome::Partial => "partial",
            Outcome::Unknown => "unknown",
        };
        let error = json!({
            "code": upper_snake_case(&format!("{:?}", error.code)),
            "reason": error.reason,
            "outcome": outcome,
            "field": error.field,
        });
        print(&json!({ "id": self.0, "error": error }))
    }
}

fn print(line: &Value) -> Result<(), Failure> {
    let mut stdout = std::io::stdout().lock();
    writeln!(stdout, "{line}")?;
    Ok(stdout.flush()?)
}

fn upper_snake_case(name: &str) -> String {
    let mut converted = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !converted.is_empty() {
            converted.push('_');
        }
        converted.push(letter.to_ascii_uppercase());
    }
    converted
}

pub(crate) fn message(message: &Message) -> Value {
    let mut text = String::new();
    for part in &message.parts {
        if let Some(Content::Text(piece)) = &part.content {
            text.push_str(piece);
        }
    }
    let state = message.state().as_str_name().trim_start_matches("CONTENT_STATE_");
    json!({ "seq": message.seq, "text": text, "private": message.private, "state": state })
}
