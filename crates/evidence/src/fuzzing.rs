//! Fuzzing entry points. Built only with the feature `fuzzing`.

use std::fmt::Display;

use eunoe_types::DecodeError;
use eunoe_types::fuzzing::{Bytes, Form, Reader, text};

use crate::{
    AddCheckpoint, Checkpoint, LeakScanner, Monitor, Note, Object, Policy, Proof, Receipt, ResidencyReport,
    SignedCheckpoint, Ticket, TileId, TileKind, VerifierKey, WitnessAnswer, decode_entries, decode_hashes,
    encode_entries, encode_hashes,
};

/// Formats in which each value has exactly one encoding.
pub const FORMS: &[Form] = &[
    ("vkey", |bytes| reencode(VerifierKey::parse(text(bytes)?))),
    ("note", |bytes| reencode(Note::parse(bytes))),
    ("checkpoint text", |bytes| {
        reencode(Checkpoint::parse(text(bytes)?))
    }),
    ("checkpoint", |bytes| reencode(SignedCheckpoint::parse(bytes))),
    ("proof", |bytes| reencode(Proof::parse(bytes))),
    ("add-checkpoint", |bytes| reencode(AddCheckpoint::parse(bytes))),
    ("tile path", |bytes| reencode(TileId::parse(text(bytes)?))),
    ("leaf", |bytes| reencode(Object::parse(bytes))),
    ("receipt", |bytes| reencode(Receipt::parse(bytes))),
    ("residency report", |bytes| {
        reencode(ResidencyReport::parse(bytes))
    }),
    ("ticket", |bytes| reencode(Ticket::parse(bytes))),
    ("hash tile", |bytes| {
        let (tile, content) = tile_of(TileKind::Hashes { level: 0 }, bytes)?;
        let hashes = decode_hashes(&tile, content).map_err(|_| DecodeError::Range)?;
        Ok(with_width(bytes, &encode_hashes(&hashes)))
    }),
    ("entry bundle", |bytes| {
        let (tile, content) = tile_of(TileKind::Entries, bytes)?;
        let entries = decode_entries(&tile, content).map_err(|_| DecodeError::Range)?;
        let content = encode_entries(&entries).map_err(|_| DecodeError::Range)?;
        Ok(with_width(bytes, &content))
    }),
];

/// Formats without a unique encoding: a policy has comments and whitespace, and a rejection's body is
/// ignored.
pub const READERS: &[Reader] = &[
    ("policy", |bytes| Policy::parse(bytes).is_ok()),
    ("monitored log", |bytes| monitor_lines(bytes)),
    ("witness answer", |bytes| {
        let Some((status, body)) = bytes.split_first_chunk() else {
            return false;
        };
        WitnessAnswer::parse(u16::from_be_bytes(*status), body).is_ok()
    }),
];

fn reencode<T: Display, E>(parsed: Result<T, E>) -> Result<Bytes, DecodeError> {
    let value = parsed.map_err(|_| DecodeError::Range)?;
    Ok(value.to_string().into())
}

/// The first byte is the tile's width minus one.
fn tile_of(kind: TileKind, bytes: &Bytes) -> Result<(TileId, &[u8]), DecodeError> {
    let (width, content) = bytes.split_first().ok_or(DecodeError::Range)?;
    let tile = TileId::new(kind, 0, u16::from(*width) + 1).map_err(|_| DecodeError::Range)?;
    Ok((tile, content))
}

fn with_width(bytes: &Bytes, content: &[u8]) -> Bytes {
    [&bytes[..1], content].concat().into()
}

/// Monitors each line as an entry. Returns true if no entry is invalid.
fn monitor_lines(lines: &[u8]) -> bool {
    let Ok(mut monitor) = Monitor::new("eunoe/07070707070707070707070707070707") else {
        return false;
    };
    let mut scanner = LeakScanner::new(&[0; 32]);
    let mut invalid = 0;
    for (index, line) in (0..).zip(lines.split(|byte| *byte == b'\n')) {
        let is_read = scanner.scan(index, line).is_ok();
        let is_quiet = monitor.feed(index, line).is_ok_and(|alarms| alarms.is_empty());
        invalid += usize::from(!is_read || !is_quiet);
    }
    let summary = monitor.summary();
    assert!(summary.full_before <= summary.destroyed_before);
    invalid == 0
}
