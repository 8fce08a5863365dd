//! Lists the backup sets that a realm can be restored from.

use std::cmp::Reverse;

use eunoe_backup::{Destination, Header, ListedBackupSet, SetManifest};
use eunoe_core::control::{BackupSetKind, GenesisRow};
use eunoe_node::backup::can_decrypt;
use eunoe_node::config::Config;

use super::{RestoreError, RestoreOptions, kind_label};

/// A complete backup set, with the SHA-256 of its manifest.
pub(super) type Set = (SetManifest, [u8; 32]);

/// The candidate backup sets of each kind: the specified one, or all.
pub(super) struct CandidateSets {
    /// Key trees, most up to date first.
    pub(super) keys: Vec<Set>,
    /// Data, newest first.
    pub(super) data: Vec<Set>,
}

impl CandidateSets {
    pub(super) async fn list(
        destination: &Destination,
        config: &Config,
        options: &RestoreOptions,
    ) -> Result<Self, RestoreError> {
        let keys = complete(destination, config, BackupSetKind::Keys, options.keys.as_deref());
        let mut keys = keys.await?;
        let data = complete(destination, config, BackupSetKind::Data, options.data.as_deref());
        let mut data = data.await?;
        for sets in [&mut keys, &mut data] {
            sets.sort_by_key(|(set, _)| Reverse(set.recency()));
        }
        Ok(Self { keys, data })
    }
}

/// Returns the newest data that these key trees can decrypt.
pub(super) fn newest_of(data: Vec<Set>, keys: &Header, genesis: &GenesisRow) -> Result<Set, RestoreError> {
    let newest = data.first().map(|(set, _)| set.header.name());
    let compatible = data
        .into_iter()
        .find(|(set, _)| can_decrypt(keys, &set.header, genesis));
    compatible.ok_or_else(|| RestoreError::DataNewerThanKeys(newest.unwrap_or_default()))
}

/// Returns all complete backup sets of a kind, or the specified one.
async fn complete(
    destination: &Destination,
    config: &Config,
    kind: BackupSetKind,
    named: Option<&str>,
) -> Result<Vec<Set>, RestoreError> {
    let found = destination.list(kind).await?;
    let mut complete: Vec<Set> = found
        .into_iter()
        .filter_map(|ListedBackupSet { manifest, .. }| manifest)
        .collect();
    for (set, _) in &complete {
        if set.header.realm != config.realm {
            return Err(RestoreError::OtherRealm);
        }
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
