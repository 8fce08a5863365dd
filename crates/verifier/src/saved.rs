//! Reads files as they were before an editor or a shell saved them.

use eunoe_evidence::{Policy, Ticket, parse_secret};
use eunoe_types::text_file;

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
    text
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

/// Reads a policy. Its hash is that of the form that the cluster issues, with one final line feed.
/// A file that is no policy is a mistake in the input, and proves nothing about the evidence.
pub fn policy(saved: &[u8]) -> Result<Policy, String> {
    let mut text = document(saved);
    text.push(b'\n');
    Policy::parse(&text).map_err(|error| {
        format!("is not a verification policy, such as `eunoe audit policy` writes: {error}")
    })
}
