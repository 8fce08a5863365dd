//! Builds segment files for fuzzers: arbitrary frames in any order, with valid checksums, which mutation
//! alone would not produce.

use eunoe_types::fuzzing::Reader;
use eunoe_types::{DecodeError, Decoder, GroupId};

use super::frame::{BatchEncoder, Kind, header};
use super::recovery::RecoveredLog;

/// Readers that run recovery on whole files.
pub(crate) const READERS: &[Reader] = &[
    ("segment", |bytes| recovers(&[bytes])),
    ("segment of frames", |script| recovers(&[&segment(1, script)])),
    ("two segments of frames", |script| {
        let (first, second) = script.split_at(script.len() / 2);
        recovers(&[&segment(1, first), &segment(2, second)])
    }),
];

/// Returns whether the files form a valid log. Runs every query that opening a log runs.
fn recovers(files: &[&[u8]]) -> bool {
    let mut recovered = RecoveredLog::default();
    for (segment, bytes) in (1..).zip(files) {
        let is_last = segment == files.len() as u64;
        if recovered.read_segment(segment, bytes, is_last).is_err() {
            return false;
        }
    }
    for durable in recovered.groups.values() {
        let location = durable.locate(durable.span.first().unwrap_or_default());
        assert!(
            location.is_none_or(|at| at.segment >= 1),
            "a record is in no segment"
        );
        assert!(durable.data_bytes() <= files.iter().map(|bytes| bytes.len() as u64).sum());
        durable.records_in(1).for_each(drop);
        assert!(durable.oldest_segment().is_none_or(|oldest| oldest >= 1));
    }
    recovered.check_complete().is_ok()
}

/// Builds a segment file from `script`, which encodes batch heads and tagged frames. The first batch is the
/// checkpoint. The script ends at the first byte that cannot be decoded.
pub fn segment(number: u64, script: &[u8]) -> Vec<u8> {
    let mut out = header(number).to_vec();
    let mut d = Decoder::new(script);
    while let Ok(sequence) = d.varint() {
        let at = out.len() as u64;
        let mut batch = BatchEncoder::new(number, at, &mut out);
        let end = frames(&mut d, &mut batch);
        batch.finish(sequence);
        if end.is_err() {
            break;
        }
    }
    out
}

/// Decodes the frames of one batch, up to the first invalid tag.
fn frames(d: &mut Decoder<'_>, batch: &mut BatchEncoder<'_>) -> Result<(), DecodeError> {
    const KINDS: [Kind; 8] = [
        Kind::Entry,
        Kind::Vote,
        Kind::Committed,
        Kind::Truncate,
        Kind::Purge,
        Kind::Held,
        Kind::Relocated,
        Kind::Clear,
    ];
    while let Some(kind) = KINDS.get(usize::from(d.u8()?)) {
        let group = d.u8()?;
        let index = d.varint()?;
        // Encode the first index of a `Held` frame as a varint, because eight random bytes are rarely close
        // to the last index.
        let first = match kind {
            Kind::Held => Some(d.varint()?.to_le_bytes()),
            Kind::Entry
            | Kind::Vote
            | Kind::Committed
            | Kind::Truncate
            | Kind::Purge
            | Kind::Relocated
            | Kind::Clear => None,
        };
        let data = match &first {
            Some(first) => first,
            None => d.bytes()?,
        };
        batch.push(*kind, GroupId(u32::from(group)), index, data);
    }
    Ok(())
}
