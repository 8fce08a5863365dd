//! The options for starting a cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use super::programs;

/// Options for starting a cluster.
pub struct Setup {
    /// Number of nodes.
    pub nodes: u64,
    /// The site of each node. If empty, `eunoe dev` chooses the sites.
    pub sites: &'static [&'static str],
    /// The residency policy, which limits where nodes may be located.
    pub policy: &'static str,
    /// Lines of the `[limits]` table of every node's configuration.
    pub limits: &'static str,
    /// A further line of that table for individual nodes.
    pub limits_of: BTreeMap<u64, &'static str>,
    /// Whether the nodes have `recommended = true`, and none of the exemptions of `eunoe dev`.
    pub recommended: bool,
    /// Extra tables for every node's configuration.
    pub tables: String,
    /// Extra configuration tables for individual nodes.
    pub tables_of: BTreeMap<u64, String>,
    /// Extra arguments for `eunoe dev`.
    pub arguments: &'static [&'static str],
    /// Number of data groups. If `None`, `eunoe dev` chooses it.
    pub data_groups: Option<usize>,
    /// The program to run as `eunoe`.
    pub eunoe: PathBuf,
    /// The program to run as `eunoed`.
    pub eunoed: PathBuf,
    /// Extra environment variables for the nodes.
    pub environment: Vec<(&'static str, PathBuf)>,
    /// Whether the links between the nodes can be cut: see [`super::Cluster::cut_off`].
    pub cuttable: bool,
    /// Gives each node a [machine](super::machines) of its own, with this delay in each direction between nodes.
    pub machines: Option<Duration>,
    /// Custom data directories, by node.
    pub data: BTreeMap<u64, PathBuf>,
    /// A directory for `eunoe dev` that is kept afterwards. If it already holds a cluster, that one starts.
    pub kept_dir: Option<PathBuf>,
    /// Whether to wait until no other exclusive cluster runs in this process.
    pub exclusive: bool,
    /// Whether dropping the cluster kills the nodes. Otherwise they stop gracefully.
    pub kill_on_drop: bool,
}

impl Default for Setup {
    /// Three nodes with default settings.
    fn default() -> Self {
        Self::with_programs(programs::eunoe(), programs::eunoed())
    }
}

impl Setup {
    /// Three nodes with default settings, run by these programs.
    pub fn with_programs(eunoe: PathBuf, eunoed: PathBuf) -> Self {
        Self {
            nodes: 3,
            sites: &[],
            policy: "EU27",
            limits: "",
            limits_of: BTreeMap::new(),
            recommended: false,
            tables: String::new(),
            tables_of: BTreeMap::new(),
            arguments: &[],
            data_groups: None,
            eunoe,
            eunoed,
            environment: Vec::new(),
            cuttable: false,
            machines: None,
            data: BTreeMap::new(),
            kept_dir: None,
            exclusive: true,
            kill_on_drop: true,
        }
    }
}
