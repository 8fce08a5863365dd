//! Which sets there are to restore a realm from.

use std::cmp::Reverse;

use eunoe_backup::{Destination, Found, Header, SetManifest};
use eunoe_core::control::{GenesisRow, SetKind};
use eunoe_node::backup::opens;
use eunoe_node::config::Config;

use super::{RestoreError, Wanted, what};

/// A complete set, with the SHA-256 of its manifest.
pub(super) type Set = (SetManifest, [u8; 32]);

/// The sets that may be taken: one of a kind that is named, or all.
pub(super) struct Sets {
    /// Key trees, those that know most first.
    pub(super) keys: Vec<Set>,
    /// Data, the newest first.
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

/// The newest data that these key trees open.
pub(super) fn newest_of(data: Vec<Set>, keys: &Header, genesis: &GenesisRow) -> Result<Set, RestoreError> {
    let newest = data.first().map(|(set, _)| set.header.name());
    let known = data
        .into_iter()
        .find(|(set, _)| opens(keys, &set.header, genesis));
    known.ok_or_else(|| RestoreError::DataNewerThanKeys(newest.unwrap_or_default()))
}

/// All complete sets of a kind, or the one that is named.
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
