//! Fuzzing entry points for the files in a development cluster's directory.

use eunoe_types::fuzzing::Bytes;

use super::layout::Cluster;
use super::processes::Processes;

/// Returns whether `text` parses as `cluster.toml`.
pub(crate) fn is_cluster(text: &str) -> bool {
    toml::from_str::<Cluster>(text).is_ok()
}

/// Returns whether `json` parses as `processes.json`.
pub(crate) fn is_processes(json: &Bytes) -> bool {
    serde_json::from_slice::<Processes>(json).is_ok()
}
