//! `eunoe kubernetes …`: the steps that the Helm chart's jobs run (docs/adr/0022-kubernetes.md). Each can be
//! repeated after an interruption.

mod api;
mod credentials;
mod health;
mod issuer;
mod key_change;
mod manager;
mod membership;
mod plan;
mod pod_files;
mod record;
mod release;
mod rollout;
mod secrets;
mod steps;
mod volumes;
mod wait;
mod workloads;

use clap::{Args, Subcommand};
use eunoe_cli_common::failure::Failure;

/// The commands.
#[derive(Subcommand)]
pub(crate) enum KubernetesCommand {
    /// Check the requested change, and create the realm, the authority and the certificates
    Prepare(ReleaseArgs),
    /// Remove the members that are no longer listed, and grow the volumes
    Resize(ReleaseArgs),
    /// Add and promote new members, replace outdated pods one at a time, change keys, and wait until all
    /// nodes serve
    Finish(ReleaseArgs),
    /// Renew all certificates of the built-in authority, for the same keys
    Renew(ReleaseArgs),
    /// Check the machine's region, and write the configuration of this pod's node
    Configure(pod_files::ConfigureArgs),
}

/// The input of a job.
#[derive(Args)]
pub(crate) struct ReleaseArgs {
    /// The release as JSON, which the chart renders from its values
    #[arg(long, env = "EUNOE_HELM_RELEASE", value_name = "JSON", hide_env_values = true)]
    release: String,
}

pub(crate) async fn run(command: KubernetesCommand) -> Result<(), Failure> {
    let open = |arguments: ReleaseArgs| manager::Manager::open(&arguments.release);
    match command {
        KubernetesCommand::Prepare(arguments) => steps::prepare(open(arguments)?).await,
        KubernetesCommand::Resize(arguments) => Box::pin(steps::resize(open(arguments)?)).await,
        KubernetesCommand::Finish(arguments) => Box::pin(steps::finish(open(arguments)?)).await,
        KubernetesCommand::Renew(arguments) => credentials::renew(&open(arguments)?).await,
        KubernetesCommand::Configure(arguments) => pod_files::configure(&arguments).await,
    }
}
