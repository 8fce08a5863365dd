//! Reads files as they were before an editor or a shell saved them.

use eunoe_evidence::{Policy, Ticket, parse_secret};
use eunoe_types::text_file;
use serde_json::{Deserializer, Value};

use crate::unproved::Unproved;

/// Completes a sentence about a file that [`secret`] rejects.
pub const NOT_A_SECRET: &str = "does not contain 32 bytes in raw, hex or base64 form";

/// Restores a receipt, ticket, report or policy, without final line endings. Invalid text is left for the
/// parser to reject.
pub fn document(saved: &[u8]) -> Vec<u8> {
    let mut text = text_file::normalize(saved);
    while text.ends_with(b"\n") {
        text.pop();
    }
    canonical_json(&text).unwrap_or(text)
}

/// Undoes what an editor or `jq` does to JSON: indentation, another order of keys, and escapes. The signatures cover the
/// values, so this cannot make false evidence valid.
fn canonical_json(text: &[u8]) -> Option<Vec<u8>> {
    if !text.trim_ascii_start().starts_with(b"{") || text.len() as u64 > text_file::FILE_BYTES_MAX {
        return None;
    }
    let mut lines = Vec::new();
    for value in Deserializer::from_slice(text).into_iter::<Value>() {
        let mut value = value.ok()?;
        value.sort_all_objects();
        lines.push(value.to_string());
    }
    let canonical = lines.join("\n").into_bytes();
    // Parsing drops a repeated key, with which a file would show its reader another value than is verified.
    let quotes = |bytes: &[u8]| bytes.split(|byte| *byte == b'"').count();
    (quotes(&canonical) == quotes(text)).then_some(canonical)
}

/// Reads a 32-byte secret that is stored raw, as hex or as base64.
pub fn secret(saved: &[u8]) -> Option<[u8; 32]> {
    // Only the unchanged file can be the raw form.
    let text = Some(text_file::normalize(saved)).filter(|text| text.len() != 32);
    parse_secret(saved).or_else(|| parse_secret(&text?))
}

/// Reads an erasure ticket.
pub fn ticket(saved: &[u8]) -> Result<Ticket, Unproved> {
    Ticket::parse(&document(saved)).map_err(|error| Unproved::new("ticket", error))
}

/// Reads a policy. Its hash is that of the form that the cluster issues, with one final line feed and no
/// spaces at the ends of its lines.
/// A file that is no policy is a mistake in the input, and proves nothing about the evidence.
pub fn policy(saved: &[u8]) -> Result<Policy, String> {
    let normalized = text_file::normalize(saved);
    let lines = normalized.trim_ascii().split(|byte| *byte == b'\n');
    let text = Vec::from_iter(lines.flat_map(|line| [line.trim_ascii(), b"\n"])).concat();
    Policy::parse(&text).map_err(|error| {
        format!("is not a verification policy, such as `eunoe audit policy` writes: {error}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_that_a_tool_has_saved_again_reads_like_the_original() {
        let original = "{\"a\":[\"x/y+\"],\"b\":1}\n{\"c\":2}";
        let saved = " {\r\n  \"b\": 1,\r\n  \"a\": [ \"x\\/y\\u002B\" ]\r\n}\r\n{ \"c\": 2 } \r\n";
        assert_eq!(document(saved.as_bytes()), original.as_bytes());
        let repeated = br#"{"a": 1, "a": 2}"#;
        assert_eq!(document(repeated), repeated);
    }
}
