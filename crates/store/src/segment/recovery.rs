//! Reads the segment files back and distinguishes torn writes from damage.
//!
//! A crash can cause only one defect: an incomplete last batch in the last segment, with nothing after it.
//! Such a tail is discarded. Anything else is damage and results in a fault; no data is ever dropped to make
//! a log readable. This module only reads, so that `fsck` can use it too.

use std::collections::BTreeMap;
use std::path::Path;

use eunoe_types::{Fault, GroupId};

use super::durable_log::{Checkpoint, DurableLog};
use super::file;
use super::frame::{self, BATCH_HEAD_BYTES, Damage, FRAME_HEAD_BYTES, Frame, HEADER_BYTES, Kind, Location};
use crate::disk;

/// The state recovered from the segments read so far.
#[derive(Debug, Default)]
pub(crate) struct RecoveredLog {
    pub(crate) groups: BTreeMap<GroupId, DurableLog>,
    pub(crate) segments: Vec<u64>,
    /// The sequence number of the next batch; unknown before the first segment.
    pub(crate) next_sequence: Option<u64>,
    /// Offset of the last batch after the last segment's checkpoint, or the end of the checkpoint if there is
    /// no such batch.
    pub(crate) last: u64,
    /// Offset of the end of the last segment's batches.
    pub(crate) end: u64,
    /// Whether bytes of a torn batch follow `end`.
    pub(crate) torn: bool,
    pub(crate) records: u64,
}

/// Damage and its offset in a segment file.
#[derive(Debug)]
pub(crate) struct DamageAt {
    pub(crate) offset: u64,
    pub(crate) damage: Damage,
}

/// Reads all segments of a directory.
pub(crate) fn recover(dir: &Path) -> Result<RecoveredLog, Fault> {
    let segments = file::list(dir)?;
    let mut recovered = RecoveredLog::default();
    for segment in &segments {
        let path = file::path(dir, *segment);
        let bytes = std::fs::read(&path).map_err(disk::fault("read", &path))?;
        let is_last = Some(segment) == segments.last();
        recovered
            .read_segment(*segment, &bytes, is_last)
            .map_err(|DamageAt { offset, damage }| {
                Fault::broken(format!(
                    "{} is damaged at byte {offset}: {damage}",
                    path.display()
                ))
            })?;
    }
    recovered.check_complete()?;
    Ok(recovered)
}

impl RecoveredLog {
    /// Applies the bytes of the next segment.
    pub(crate) fn read_segment(&mut self, segment: u64, bytes: &[u8], is_last: bool) -> Result<(), DamageAt> {
        let at = |offset| move |damage| DamageAt { offset, damage };
        if self.segments.last().is_some_and(|before| before + 1 != segment) {
            return Err(at(0)(Damage("the preceding segment is missing")));
        }
        frame::check_header(segment, bytes).map_err(at(0))?;
        self.end = HEADER_BYTES as u64;
        let checkpoint = read_batch(segment, self.end, bytes).map_err(at(self.end))?;
        self.check_sequence(checkpoint.sequence).map_err(at(self.end))?;
        self.apply_checkpoint(&checkpoint).map_err(at(self.end))?;
        self.last = self.end;
        self.segments.push(segment);
        loop {
            match read_batch(segment, self.end, bytes) {
                Err(damage) => {
                    return self
                        .end_segment(segment, bytes, is_last, damage)
                        .map_err(at(self.end));
                }
                Ok(batch) => self.apply_batch(&batch).map_err(at(self.end))?,
            }
        }
    }

    /// Checks that no group is missing a record.
    pub(crate) fn check_complete(&self) -> Result<(), Fault> {
        match self.groups.iter().find(|(_, durable)| !durable.is_complete()) {
            Some((group, _)) => Err(Fault::broken(format!(
                "the log of group {group} has a gap: a segment is missing"
            ))),
            None => Ok(()),
        }
    }

    fn check_sequence(&mut self, found: u64) -> Result<(), Damage> {
        if self.next_sequence.is_some_and(|expected| expected != found) {
            return Err(Damage("a batch is missing before this one"));
        }
        let next = found
            .checked_add(1)
            .ok_or(Damage("a batch's sequence number is out of range"))?;
        self.next_sequence = Some(next);
        Ok(())
    }

    /// The oldest checkpoint sets the initial state. Every later one must match the state recovered before
    /// it.
    fn apply_checkpoint(&mut self, batch: &Batch<'_>) -> Result<(), Damage> {
        let mut found: BTreeMap<GroupId, Checkpoint> = BTreeMap::new();
        for (frame, _) in &batch.frames {
            found.entry(frame.group).or_default().apply(frame)?;
        }
        if self.segments.is_empty() {
            self.groups = found
                .into_iter()
                .map(|(group, found)| (group, found.into_durable()))
                .collect();
        } else {
            let expected = self
                .groups
                .iter()
                .map(|(group, durable)| (*group, durable.checkpoint()));
            let is_non_empty = |(_, checkpoint): &(GroupId, Checkpoint)| *checkpoint != Checkpoint::default();
            if !expected
                .filter(is_non_empty)
                .eq(found.into_iter().filter(is_non_empty))
            {
                return Err(Damage("the checkpoint contradicts the preceding segments"));
            }
        }
        self.end = batch.end;
        Ok(())
    }

    fn apply_batch(&mut self, batch: &Batch<'_>) -> Result<(), Damage> {
        self.check_sequence(batch.sequence)?;
        for (frame, location) in &batch.frames {
            self.groups
                .entry(frame.group)
                .or_default()
                .apply(frame, *location)?;
            self.records += u64::from(frame.kind == Kind::Entry);
        }
        self.last = self.end;
        self.end = batch.end;
        Ok(())
    }

    /// Classifies the bytes after the last intact batch as zeros, a torn tail or damage.
    fn end_segment(
        &mut self,
        segment: u64,
        bytes: &[u8],
        is_last: bool,
        damage: Damage,
    ) -> Result<(), Damage> {
        let rest = bytes.get(self.end as usize..).unwrap_or_default();
        if rest.chunks(4096).all(|block| [0; 4096].starts_with(block)) {
            return Ok(());
        }
        if !is_last {
            return Err(damage);
        }
        if self.later_batch_exists(segment, bytes) {
            return Err(Damage("a batch is damaged, and later ones exist"));
        }
        self.torn = true;
        Ok(())
    }

    /// Whether a later batch follows the one at `end`. It can only have been written after that one was
    /// durable.
    fn later_batch_exists(&self, segment: u64, bytes: &[u8]) -> bool {
        let head =
            |at: usize| frame::read_batch_head(segment, at as u64, bytes.get(at..).unwrap_or_default());
        let end = self.end as usize;
        let from = match head(end) {
            Ok((frames_bytes, _)) => end + BATCH_HEAD_BYTES + frames_bytes,
            Err(_) => end + 1,
        };
        let expected = self.next_sequence.unwrap_or_default();
        let plausible = expected.saturating_add(1)..=expected.saturating_add(bytes.len() as u64);
        (from..bytes.len()).any(|at| head(at).is_ok_and(|(_, sequence)| plausible.contains(&sequence)))
    }
}

struct Batch<'a> {
    sequence: u64,
    frames: Vec<(Frame<'a>, Location)>,
    end: u64,
}

/// Reads the batch at `offset`, if it is intact.
fn read_batch(segment: u64, offset: u64, bytes: &[u8]) -> Result<Batch<'_>, Damage> {
    let at_offset = bytes.get(offset as usize..).unwrap_or_default();
    let (frames_bytes, sequence) = frame::read_batch_head(segment, offset, at_offset)?;
    let mut rest = at_offset.get(BATCH_HEAD_BYTES..BATCH_HEAD_BYTES + frames_bytes);
    let end = offset + (BATCH_HEAD_BYTES + frames_bytes) as u64;
    let mut frames = Vec::new();
    while let Some(bytes) = rest.filter(|rest| !rest.is_empty()) {
        let at = end - bytes.len() as u64;
        let (frame, frame_bytes) = frame::read_frame(segment, at, bytes)?;
        let data_bytes = (frame_bytes - FRAME_HEAD_BYTES) as u32;
        frames.push((
            frame,
            Location {
                segment,
                offset: at as u32,
                data_bytes,
            },
        ));
        rest = bytes.get(frame_bytes..);
    }
    match rest {
        Some(_) => Ok(Batch {
            sequence,
            frames,
            end,
        }),
        None => Err(Damage("the file ends inside a batch")),
    }
}
