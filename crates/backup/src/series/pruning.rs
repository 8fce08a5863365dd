//! Decides which objects of a series can be deleted.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::control::BackupSetKind;
use eunoe_types::TimeMs;

use super::names::{SetName, file_name, upload_of_file};
use crate::{Header, SetManifest, UploadId};

/// How long a file stays that no manifest names, because a former leader's manifest may still arrive.
pub(super) const ORPHAN_MS: u64 = 2 * 3_600_000;

/// The sets of a kind, and which of them need each file.
#[derive(Clone, Debug)]
pub struct SeriesContents {
    kind: BackupSetKind,
    /// Oldest first. A damaged one has no header.
    sets: Vec<(SetName, Option<Header>)>,
    files: BTreeMap<String, Vec<usize>>,
}

/// Objects that no kept set and no set in progress needs.
#[derive(Clone, Debug)]
pub struct Removal {
    pub(super) kind: BackupSetKind,
    pub(super) sets: Vec<SetName>,
    pub(super) files: Vec<String>,
}

impl SeriesContents {
    pub(super) fn new(kind: BackupSetKind, files: impl Iterator<Item = String>) -> Self {
        Self {
            kind,
            sets: Vec::new(),
            files: files.map(|name| (name, Vec::new())).collect(),
        }
    }

    /// Adds a set that is newer than the others.
    pub(super) fn add(&mut self, name: SetName, set: Option<&SetManifest>) {
        for (file, upload) in set.into_iter().flat_map(SetManifest::shared_files) {
            if let Some(users) = self.files.get_mut(&file_name(upload, &file.hash)) {
                users.push(self.sets.len());
            }
        }
        self.sets.push((name, set.map(|set| set.header)));
    }

    /// Returns the headers of the intact sets, oldest first.
    pub fn headers(&self) -> Vec<Header> {
        self.sets.iter().filter_map(|(_, header)| *header).collect()
    }

    /// Returns what to delete so that the `kept` sets and the newest remain. `own` is the last manifest that the caller
    /// had sent by the time of the listing. `None` unless that is the newest, because a late one may otherwise still
    /// become the newest.
    ///
    /// The caller must have had no set of this kind in progress during the listing, and must have confirmed since then
    /// that it leads in that term. Every later set then reuses only files of the newest one or of a later one.
    pub fn removal(self, own: UploadId, kept: &[Header], now: TimeMs) -> Option<Removal> {
        let (newest, _) = self.sets.iter().rfind(|(_, header)| header.is_some())?;
        let newest = Some(newest.upload).filter(|newest| *newest == own)?;
        Some(self.removal_before(newest, Some(newest), kept, now))
    }

    /// Like [`Self::removal`], for a leader that cannot write a manifest, as on a full volume. Time takes the place of
    /// that manifest: none arrives `ORPHAN_MS` after its start. A set of twice that age had therefore arrived when any
    /// set in flight started, which is based on it or on a later one. `now` must be from before the listing.
    pub fn removal_without_own(self, kept: &[Header], now: TimeMs) -> Removal {
        let mut intact = self.sets.iter().filter(|(_, header)| header.is_some());
        let earliest_start = TimeMs(now.0.saturating_sub(ORPHAN_MS));
        let last_old = intact.rfind(|(name, _)| is_old(name.upload, earliest_start));
        let first_kept = last_old.map_or_else(UploadId::default, |(name, _)| name.upload);
        self.removal_before(first_kept, None, kept, now)
    }

    /// Keeps the sets from `first_set` on, and the files that no set names from `first_file` on.
    fn removal_before(
        self,
        first_set: UploadId,
        first_file: Option<UploadId>,
        kept: &[Header],
        now: TimeMs,
    ) -> Removal {
        let is_orphan = |upload| is_old(upload, now) && first_file.is_none_or(|first| upload < first);
        let is_dropped = Vec::from_iter(self.sets.iter().map(|(name, header)| {
            name.upload < first_set
                && header.map_or(is_old(name.upload, now), |header| !kept.contains(&header))
        }));
        let is_unused = |(name, users): &(String, Vec<usize>)| match users.is_empty() {
            true => upload_of_file(name).is_some_and(is_orphan),
            false => users.iter().all(|set| is_dropped[*set]),
        };
        let sets = self.sets.into_iter().zip(&is_dropped);
        Removal {
            kind: self.kind,
            sets: sets
                .filter(|(_, is_dropped)| **is_dropped)
                .map(|((name, _), _)| name)
                .collect(),
            files: self
                .files
                .into_iter()
                .filter(is_unused)
                .map(|(name, _)| name)
                .collect(),
        }
    }
}

fn is_old(upload: UploadId, now: TimeMs) -> bool {
    upload.number.saturating_add(ORPHAN_MS) < now.0
}

/// Returns the files of an attempt that the manifest which it has sent does not name.
pub(super) fn unused_of(
    upload: UploadId,
    sent: Option<&SetManifest>,
    files: impl Iterator<Item = String>,
) -> Vec<String> {
    let named = sent.into_iter().flat_map(SetManifest::shared_files);
    let named = BTreeSet::from_iter(named.map(|(file, origin)| file_name(origin, &file.hash)));
    files
        .filter(|name| upload_of_file(name) == Some(upload) && !named.contains(name))
        .collect()
}
