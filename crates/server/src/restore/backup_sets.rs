//! Lists the backup sets that a realm can be restored from.

use std::cmp::Reverse;

use eunoe_backup::{Destination, Header, ListedBackupSet, SetManifest, newest_if_damaged};
use eunoe_cluster::backup::can_decrypt;
use eunoe_cluster::backup::listing::is_of_former_cluster;
use eunoe_cluster::config::Config;
use eunoe_core::StateView;
use eunoe_core::control::{self, BackupSetKind};
use eunoe_types::TimeMs;

use super::{RestoreError, RestoreOptions, kind_label};

/// How much older than the requested time the data may be without a question.
const GAP_MS_MAX: u64 = 600_000;

/// A complete backup set, with the SHA-256 of its manifest.
pub(super) type Set = (SetManifest, [u8; 32]);

/// The candidate backup sets of each kind: the specified one, or all.
pub(super) struct CandidateSets {
    /// Key trees, most up to date first.
    pub(super) keys: Vec<Set>,
    /// Data, newest first.
    pub(super) data: Vec<Set>,
    /// The names of all data backup sets, also of unfinished and damaged ones.
    pub(super) data_names: Vec<String>,
}

impl CandidateSets {
    pub(super) async fn list(
        destination: &Destination,
        config: &Config,
        options: &RestoreOptions,
    ) -> Result<Self, RestoreError> {
        let keys = listed(destination, BackupSetKind::Keys, None, options.keys.as_deref()).await?;
        if keys.is_empty() && destination.is_shared().await? {
            return Err(RestoreError::OtherRealm);
        }
        let mut data = listed(
            destination,
            BackupSetKind::Data,
            options.at_ms,
            options.data.as_deref(),
        )
        .await?;
        if let Some(at) = options.at_ms {
            data = saved_by(data, at)?;
        }
        let existing = data.iter().filter(|set| !set.is_removed);
        let data_names = existing.map(|set| set.name.clone()).collect();
        let mut keys = complete(keys, config, BackupSetKind::Keys, options.keys.as_deref())?;
        let mut data = complete(data, config, BackupSetKind::Data, options.data.as_deref())?;
        for sets in [&mut keys, &mut data] {
            sets.sort_by_key(|(set, _)| Reverse(set.recency()));
        }
        Ok(Self {
            keys,
            data,
            data_names,
        })
    }
}

/// Lists the newest sets up to a time, or up to the named one if that is not among them.
async fn listed(
    destination: &Destination,
    kind: BackupSetKind,
    at_ms: Option<u64>,
    named: Option<&str>,
) -> Result<Vec<ListedBackupSet>, RestoreError> {
    let at = TimeMs(at_ms.unwrap_or(u64::MAX));
    let sets = destination.list_until(kind, at).await?;
    let missing = named.filter(|name| sets.iter().all(|set| set.name != *name));
    Ok(match missing.and_then(Header::parse_name) {
        Some((created, _)) if sets.last().is_some_and(|oldest| named < Some(&oldest.name)) => {
            destination.list_until(kind, created).await?
        }
        // The error names the time of the oldest.
        _ if sets.iter().all(|set| set.manifest.is_none()) => destination.list(kind).await?,
        _ => sets,
    })
}

/// Leaves out the data that may have writes from after a time.
fn saved_by(mut data: Vec<ListedBackupSet>, at_ms: u64) -> Result<Vec<ListedBackupSet>, RestoreError> {
    let finished = |set: &ListedBackupSet| Some(set.manifest.as_ref()?.0.finished().0);
    if let Some(oldest) = data
        .iter()
        .filter_map(finished)
        .min()
        .filter(|oldest| *oldest > at_ms)
    {
        let seconds = i64::try_from(oldest.div_ceil(1_000)).unwrap_or_default();
        return Err(RestoreError::NoDataAt(prost_types::Timestamp {
            seconds,
            nanos: 0,
        }));
    }
    let started = |set: &ListedBackupSet| Some(Header::parse_name(&set.name)?.0.0);
    data.retain(|set| finished(set).or(started(set)).is_some_and(|time| time <= at_ms));
    Ok(data)
}

/// Lets only the operator accept data that is older than a set of the requested time would suggest.
pub(super) fn check_age(set: &SetManifest, at_ms: Option<u64>) -> Result<(), RestoreError> {
    let saved = set.saved();
    match at_ms.is_some_and(|at| saved < set.header.created || at.saturating_sub(saved.0) > GAP_MS_MAX) {
        true => {
            let seconds = i64::try_from(saved.0 / 1_000).unwrap_or_default();
            Err(RestoreError::OlderData(
                set.header.name(),
                prost_types::Timestamp { seconds, nanos: 0 },
            ))
        }
        false => Ok(()),
    }
}

/// Returns the newest data that these key trees can decrypt.
pub(super) fn newest_of(data: Vec<Set>, keys: &Header, control: &dyn StateView) -> Result<Set, RestoreError> {
    let genesis = control::genesis(control)?.ok_or(RestoreError::Damaged("it has no realm"))?;
    let newest = data.first().map(|(set, _)| set.header.name());
    for set in data {
        if can_decrypt(keys, &set.0.header, &genesis) && !is_of_former_cluster(control, &set)? {
            return Ok(set);
        }
    }
    Err(RestoreError::DataNewerThanKeys(newest.unwrap_or_default()))
}

/// Returns all complete backup sets of a kind, or the specified one. Only the operator may decide to skip a
/// damaged one.
fn complete(
    found: Vec<ListedBackupSet>,
    config: &Config,
    kind: BackupSetKind,
    named: Option<&str>,
) -> Result<Vec<Set>, RestoreError> {
    let wanted = found
        .iter()
        .filter(|set| named.is_none_or(|name| name == set.name));
    if let Some(name) = newest_if_damaged(wanted) {
        let older = found
            .iter()
            .find(|set| set.manifest.is_some() && set.name.as_str() < name);
        return Err(RestoreError::DamagedManifest {
            kind: kind.name(),
            name: name.to_owned(),
            older: older.map(|set| set.name.clone()),
        });
    }
    let mut complete: Vec<Set> = found
        .into_iter()
        .filter_map(|ListedBackupSet { manifest, .. }| manifest)
        .collect();
    for (set, _) in &complete {
        if set.header.data_groups != config.data_groups {
            return Err(RestoreError::OtherGroups(set.header.data_groups));
        }
    }
    if complete.is_empty() {
        return Err(RestoreError::NoSet(kind_label(kind)));
    }
    if let Some(name) = named {
        complete.retain(|(set, _)| set.header.name() == name);
        if complete.is_empty() {
            return Err(RestoreError::NoSuchSet(kind.name(), name.to_owned()));
        }
    }
    Ok(complete)
}
