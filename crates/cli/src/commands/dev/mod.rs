//! `eunoe dev`: runs a cluster of real `eunoed` processes on this machine, with throwaway certificates. Linux
//! only.

mod authority;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod grow;
mod health;
mod issuer;
mod layout;
mod node_config;
mod ports;
mod processes;
mod published;
mod run;
mod spawn;
mod start_node;
mod stop;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::options::{Global, seconds};

use layout::{Cluster, ClusterOptions, Layout};

/// Default number of nodes in a new cluster.
const NODES_DEFAULT: u64 = 3;

/// `eunoe dev`
#[derive(Args)]
pub(crate) struct DevArgs {
    /// Directory for certificates, configuration and data; kept between runs [default: .eunoe, or for a
    /// subcommand the context's directory if it has a cluster]
    #[arg(long, global = true)]
    dir: Option<PathBuf>,
    /// Seconds to wait for the nodes to become ready
    #[arg(long, global = true, value_name = "SECONDS", default_value = "60", value_parser = seconds)]
    timeout: Duration,
    /// Number of nodes in a new cluster [default: 3]; an existing cluster keeps its size
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=7))]
    nodes: Option<u64>,
    /// Number of data groups in a new cluster [default: 4]; fewer groups use less CPU, and more spread the load
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=64))]
    data_groups: Option<u32>,
    /// Site of a node in a new cluster, as <country>/<place>/<facility>; give it once per node, or omit it
    #[arg(long, value_name = "SITE")]
    site: Vec<String>,
    /// IPv4 address on which a node in a new cluster listens; give it once per node, or omit it [default:
    /// 127.0.0.1]
    #[arg(long, value_name = "ADDRESS")]
    host: Vec<Ipv4Addr>,
    /// Placement policy of a new cluster: EU27, EEA, EEA+ADEQUATE(<number of an adequacy decision>), or a list of
    /// countries such as ONLY(DE,AT)
    /// [default: EU27]
    #[arg(long)]
    policy: Option<String>,
    /// Seconds between re-keys, which destroy erased keys [default: 60]; kept between runs
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..=86_400))]
    epoch_period: Option<u32>,
    /// Seconds for which a node may use keys without contact with the others [default: 30]; kept between runs
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(5..=900))]
    lease: Option<u32>,
    /// Seconds after a re-key by which the ciphertext of erased keys must be purged from all files [default:
    /// 604800]; kept between runs
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..=2_592_000))]
    purge_deadline: Option<u32>,
    /// Let any page on http://localhost call the nodes with a token, without TLS; kept between runs
    #[arg(long)]
    browser: bool,
    /// Return once the nodes are ready, and leave them running
    #[arg(long)]
    detach: bool,
    #[command(subcommand)]
    command: Option<DevCommand>,
}

/// `eunoe dev …`
#[derive(Subcommand)]
enum DevCommand {
    /// Stop the nodes, keeping their data
    Stop,
    /// Restart stopped nodes with their existing data
    StartNode {
        /// Ids of the nodes
        #[arg(required = true)]
        ids: Vec<u64>,
        /// Return without waiting for the nodes to become ready, for example while a majority is still down
        #[arg(long)]
        no_wait: bool,
    },
    /// Print a token for --tenant and --role, and for --subject if the caller is a person
    Token(issuer::TokenArgs),
    /// Start a node with a new id, add it to the cluster and make it a voter. It stays a learner if there are
    /// seven voters, or five after `eunoe cluster set-replicas`
    AddNode {
        /// The node's site, as <country>/<place>/<facility>
        #[arg(long, value_name = "SITE")]
        site: Option<String>,
        /// IPv4 address on which the node listens [default: 127.0.0.1]
        #[arg(long, value_name = "ADDRESS")]
        host: Option<Ipv4Addr>,
        /// Leave the node a learner
        #[arg(long)]
        learner: bool,
    },
}

impl DevArgs {
    fn cluster_options(&self) -> ClusterOptions {
        ClusterOptions {
            nodes: self.nodes,
            data_groups: self.data_groups,
            sites: self.site.clone(),
            hosts: self.host.clone(),
            policy: self.policy.clone(),
            epoch_period_s: self.epoch_period,
            lease_s: self.lease,
            purge_deadline_s: self.purge_deadline,
            browser: self.browser,
        }
    }
}

/// Writes the files of a cluster whose nodes the caller runs.
pub(crate) fn prepare(arguments: &DevArgs) -> Result<(), Failure> {
    let dir = arguments.dir.as_ref();
    let layout = Layout::at(dir.ok_or_else(|| Failure::usage("--dir is missing"))?)?;
    let options = arguments.cluster_options();
    let mut cluster = Cluster::open_or_create(&layout, &options)?;
    cluster.keep_options(&layout, &options)?;
    for node in cluster.admitted() {
        node_config::write(&layout, &cluster, node)?;
        files::create_dir(&layout.data_dir(node.id))?;
    }
    published::write(&layout, &cluster).map(drop)
}

/// Runs the command.
pub(crate) async fn run(global: &Global, arguments: DevArgs) -> Result<(), Failure> {
    let options = arguments.cluster_options();
    let DevArgs {
        dir,
        timeout,
        detach,
        command,
        ..
    } = arguments;
    if command.is_some() && (options != ClusterOptions::default() || detach) {
        return Err(Failure::usage(
            "--nodes, --data-groups, --site, --host, --policy, --epoch-period, --lease, --purge-deadline, \
             --browser and --detach apply only to `eunoe dev` itself and cannot precede a subcommand",
        ));
    }
    let of_context = global
        .context
        .parent()
        .filter(|dir| command.is_some() && Layout::has_cluster(dir));
    let dir = dir.unwrap_or_else(|| of_context.unwrap_or(Path::new(".eunoe")).to_owned());
    match command {
        None => run::run(global.output, &dir, &options, detach, timeout).await,
        Some(DevCommand::Stop) => stop::run(global.output, &dir).await,
        Some(DevCommand::StartNode { ids, no_wait }) => {
            let ready_timeout = (!no_wait).then_some(timeout);
            start_node::run(global.output, &dir, &ids, ready_timeout).await
        }
        Some(DevCommand::Token(token)) => issuer::run(global, &dir, &token),
        Some(DevCommand::AddNode { site, host, learner }) => {
            grow::run(global.output, &dir, site, host, learner, timeout).await
        }
    }
}
