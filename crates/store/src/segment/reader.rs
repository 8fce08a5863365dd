//! Reads records from memory if they are cached, and otherwise from the segment files.

use bytes::Bytes;
use eunoe_types::{Fault, GroupId};

use super::durable_log::DurableLog;
use super::file;
use super::frame::Location;
use super::shared::{Group, OpenSegment, SharedLog, State};
use crate::LogRecord;

/// Where a record is read from.
enum Source {
    Memory(Bytes),
    File(OpenSegment, Location),
}

/// Reads records in `[from, to)`: at least one if any exists, then as many as fit in `bytes_max`. Files are
/// read without holding the lock.
pub(crate) fn read(
    shared: &SharedLog,
    group: GroupId,
    from: u64,
    to: u64,
    bytes_max: usize,
) -> Result<Vec<LogRecord>, Fault> {
    let sources = shared.lock().sources(group, from, to, bytes_max)?;
    let read = sources.into_iter().map(|(index, source)| {
        let data = match source {
            Source::Memory(data) => data,
            Source::File(open, at) => file::read_record(&open.file, at, group, index)?,
        };
        Ok(LogRecord { index, data })
    });
    read.collect()
}

impl State {
    /// Locates the records of a range, as many as fit in `bytes_max`. An open file stays readable after it is
    /// removed.
    fn sources(
        &self,
        group: GroupId,
        from: u64,
        to: u64,
        bytes_max: usize,
    ) -> Result<Vec<(u64, Source)>, Fault> {
        let Some(Group {
            pending: called,
            durable: written,
        }) = self.groups.get(&group)
        else {
            return Ok(Vec::new());
        };
        let range = called.span.clip(from, to);
        let mut sources = Vec::new();
        let mut total = 0usize;
        for index in range
            .first()
            .into_iter()
            .flat_map(|first| first..=range.last().unwrap_or(first))
        {
            let (bytes, source) = match called.cached(index) {
                Some(data) => (data.len(), Source::Memory(data.clone())),
                None => self.in_file(group, index, written)?,
            };
            total += bytes;
            if total > bytes_max && !sources.is_empty() {
                break;
            }
            sources.push((index, source));
        }
        Ok(sources)
    }

    fn in_file(&self, group: GroupId, index: u64, written: &DurableLog) -> Result<(usize, Source), Fault> {
        let at = written.locate(index);
        let found = at.and_then(|at| Some((at, self.segments.get(&at.segment)?.clone())));
        let (at, open) = found.ok_or_else(|| {
            Fault::broken(format!(
                "record {index} of group {group} is neither in memory nor in a segment"
            ))
        })?;
        Ok((at.data_bytes as usize, Source::File(open, at)))
    }
}
