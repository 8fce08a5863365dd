//! Entries of a group's log, for callers that store them outside the cluster.

use std::ops::RangeInclusive;

use bytes::Bytes;
use eunoe_types::{DecodeError, GroupId, LogPosition, NodeId};
use openraft::{EntryPayload, RaftLogReader as _};

use super::RaftNode;
use crate::codec::{decode_entry, encode_entry, voters_of};
use crate::types::position;

/// An entry of an [excerpt](RaftNode::log_excerpt).
pub struct LoggedEntry {
    /// Its position.
    pub position: LogPosition,
    /// Its command, if it has one.
    pub command: Option<Bytes>,
    /// The voters from then on, if it changes the membership: one set, or the old and the new.
    pub voters: Option<Vec<Vec<NodeId>>>,
}

impl LoggedEntry {
    /// Decodes it.
    pub fn decode(encoded: &Bytes) -> Result<Self, DecodeError> {
        let entry = decode_entry(encoded)?;
        let mut logged = Self {
            position: position(&entry.log_id),
            command: None,
            voters: None,
        };
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Normal(command) => logged.command = Some(command.0),
            EntryPayload::Membership(membership) => logged.voters = Some(voters_of(&membership)),
        }
        Ok(logged)
    }
}

impl RaftNode {
    /// Returns applied entries in their encoding. `None` if the log no longer has all of them, or they exceed `bytes_max`.
    pub async fn log_excerpt(
        &self,
        group: GroupId,
        indexes: RangeInclusive<u64>,
        bytes_max: usize,
    ) -> Option<Vec<Bytes>> {
        let mut log = self.inner.starter.open_log(group);
        let mut excerpt = Vec::new();
        let mut bytes = 0;
        let mut next = *indexes.start();
        while next <= *indexes.end() {
            // The read fails if a compaction overtakes it.
            let entries = log.limited_get_log_entries(next, indexes.end() + 1).await.ok()?;
            entries.first().filter(|it| it.log_id.index == next)?;
            next += entries.len() as u64;
            for encoded in entries.iter().map(encode_entry) {
                bytes += encoded.len();
                excerpt.push(encoded);
            }
            if bytes > bytes_max {
                return None;
            }
            tokio::task::yield_now().await;
        }
        Some(excerpt)
    }
}
