//! Shows which data a restore could return, from the manifests alone. It needs no running node, and changes nothing.

use eunoe_backup::{Destination, SetManifest};
use eunoe_cluster::config::Config;

use super::backup_sets::{CandidateSets, check_age};
use super::{RestoreError, RestoreOptions};

/// The backup sets that a restore would choose from.
pub struct Preview {
    /// The newest key trees. A restore takes older ones if the old nodes' shares decrypt only those.
    pub keys: SetManifest,
    /// The data from before them, the preferred one first. It is never empty.
    pub data: Vec<SetManifest>,
}

/// Reads the destination, and leaves out the data that was saved after `at_ms`.
///
/// # Errors
///
/// If a restore would fail for its choice of sets.
pub async fn preview(config: &Config, at_ms: Option<u64>) -> Result<Preview, RestoreError> {
    let options = RestoreOptions {
        at_ms,
        ..RestoreOptions::default()
    };
    let sets = CandidateSets::list(&destination(config)?, config, &options).await?;
    let newest = sets.keys.into_iter().next();
    let (keys, _) = newest.ok_or(RestoreError::NoSet("key trees"))?;
    let mut data = Vec::from_iter(sets.data.into_iter().map(|(set, _)| set));
    let newest = data.first().map(|set| set.header.name()).unwrap_or_default();
    let position = |set: &SetManifest| (set.header.incarnation, set.header.control_index);
    data.retain(|set| position(set) <= position(&keys));
    check_age(
        data.first().ok_or(RestoreError::DataNewerThanKeys(newest))?,
        at_ms,
    )?;
    Ok(Preview { keys, data })
}

pub(super) fn destination(config: &Config) -> Result<Destination, RestoreError> {
    let backup = config.backup.as_ref().ok_or(RestoreError::NoDestination)?;
    backup.check_key_files()?;
    Ok(Destination::open(&backup.location(), config.realm)?)
}
