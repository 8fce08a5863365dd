//! The arguments of `eunoe kubernetes …`, which `eunoe` checks and `eunoe-kubernetes` acts on.

use clap::{Args, Subcommand};

/// The commands.
#[derive(Subcommand)]
pub enum KubernetesCommand {
    /// Check the requested change, and create the realm, the authority and the certificates
    Prepare(ReleaseArgs),
    /// Change clients' keys, remove the members that are no longer listed, and grow the volumes
    Resize(ReleaseArgs),
    /// Add and promote new members, replace outdated pods one at a time, change nodes' keys, set the
    /// replicas, and wait until all nodes serve
    Finish(ReleaseArgs),
    /// Renew all certificates of the built-in authority, for the same keys
    Renew(ReleaseArgs),
    /// Check the machine's region, and write the configuration of this pod's node
    Configure(ConfigureArgs),
}

/// The input of a job.
#[derive(Args)]
pub struct ReleaseArgs {
    /// The release as JSON, which the chart renders from its values
    #[arg(long, env = "EUNOE_HELM_RELEASE", value_name = "JSON", hide_env_values = true)]
    pub release: String,
    /// The chart's version. A program with another major or minor version changes nothing
    #[arg(long, value_name = "VERSION")]
    pub required_image_version: Option<String>,
}

/// `eunoe kubernetes configure`
#[derive(Args)]
pub struct ConfigureArgs {
    /// Kubernetes node whose region must not contradict the site
    #[arg(long, value_name = "NAME")]
    pub machine: Option<String>,
    /// Label that holds the machine's region
    #[arg(long, value_name = "LABEL", default_value = "topology.kubernetes.io/region")]
    pub region_label: String,
    /// Peer address of an old node that hands its share over to this one; may be repeated
    #[arg(long, value_name = "HOST:PORT")]
    pub restore_from: Vec<String>,
    /// This node restores the realm, even if no old node hands a share over
    #[arg(long)]
    pub restore: bool,
}
