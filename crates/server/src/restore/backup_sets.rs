//! Lists the backup sets that a realm can be restored from.

use std::cmp::Reverse;

use eunoe_backup::{Destination, Found, Header, SetManifest};
use eunoe_core::control::{GenesisRow, SetKind};
use eunoe_node::backup::opens;
use eunoe_node::config::Config;

use super::{RestoreError, Wanted, what};

/// A complete backup set, with the SHA-256 of its manifest.
pub(super) type Set = (SetManifest, [u8; 32]);

/// The candidate backup sets of each kind: the specified one, or all.
pub(super) struct Sets {
    /// Key trees, most up to date first.
    pub(super) keys: Vec<Set>,
    /// Data, newest first.
    pub(super) data: Vec<Set>,
}

impl Sets {
    pub(super) async fn list(
        destination: &Destination,
        config: &Config,
        wanted: &Wanted,
    ) -> Result<Self, RestoreError> {
        let keys = complete(destination, config, SetKind::Keys, wanted.keys.as_deref());
        let mut keys = keys.await?;
        let data = complete(destination, config, SetKind::Data, wanted.data.as_deref());
        let mut data = data.await?;
        for sets in [&mut keys, &mut data] {
            sets.sort_by_key(|(set, _)| Reverse(set.reach()));
        }
        Ok(Self { keys, data })
    }
}

/// Returns the newest data that these key trees can decrypt.
pub(super) fn newest_of(data: Vec<Set>, keys: &Header, genesis: &GenesisRow) -> Result<Set, RestoreError> {
    let newest = data.first().map(|(set, _)| set.header.name());
    let known = data
        .into_iter()
        .find(|(set, _)| opens(keys, &set.header, genesis));
    known.ok_or_else(|| RestoreError::DataNewerThanKeys(newest.unwrap_or_default()))
}

/// Returns all complete backup sets of a kind, or the specified one.
async fn complete(
    destination: &Destination,
    config: &Config,
    kind: SetKind,
    named: Option<&str>,
) -> Result<Vec<Set>, RestoreError> {
    let found = destination.list(kind).await?;
    let mut complete: Vec<Set> = found
        .into_iter()
        .filter_map(|Found { manifest, .. }| manifest)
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
        return Err(RestoreError::NoSet(what(kind)));
    }
    if let Some(name) = named {
        complete.retain(|(set, _)| set.header.name() == name);
        if complete.is_empty() {
            return Err(RestoreError::NoSuchSet(kind.name(), name.to_owned()));
        }
    }
    Ok(complete)
}
