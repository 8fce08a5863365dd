//! `eunoe-kubernetes`: the steps that the Helm chart's jobs run (docs/adr/0022-kubernetes.md). Each can be
//! repeated after an interruption.
#![forbid(unsafe_code)]

mod api;
mod credentials;
mod health;
mod issuer;
mod key_change;
mod leader_site;
mod manager;
mod membership;
mod plan;
mod pod_files;
mod policies;
mod pruning;
mod record;
mod release;
mod removal;
mod replicas;
mod retained;
mod rollout;
mod secrets;
mod steps;
mod trust;
mod volumes;
mod wait;
mod workloads;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::kubernetes::{KubernetesCommand, ReleaseArgs};
use eunoe_cli_common::options::Global;

/// The jobs of Eunoe's Helm chart. `eunoe kubernetes` starts this program with its own arguments.
#[derive(Parser)]
#[command(name = "eunoe-kubernetes", version, max_term_width = 100)]
struct Arguments {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a step of the Helm chart
    #[command(subcommand)]
    Kubernetes(KubernetesCommand),
}

fn main() -> ExitCode {
    let Arguments {
        global,
        command: Command::Kubernetes(command),
    } = Arguments::parse();
    let result = tokio::runtime::Runtime::new()
        .map_err(|error| Failure::io("start the runtime", &error))
        .and_then(|runtime| runtime.block_on(run(command)))
        .map_err(with_remedy);
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            failure.report(global.output);
            ExitCode::from(failure.exit_code())
        }
    }
}

/// A node refuses a certificate only after the handshake, so any call can fail in this way.
fn with_remedy(mut failure: Failure) -> Failure {
    if let Failure::Client { prefix, error } = &mut failure
        && error.reason == "KEY_REVOKED"
    {
        prefix.push_str("the operator needs a new key (automation.operatorKeyGeneration): ");
    }
    failure
}

async fn run(command: KubernetesCommand) -> Result<(), Failure> {
    let open = async |arguments: ReleaseArgs| {
        if let Some(required) = &arguments.required_image_version {
            plan::check_image(required, env!("CARGO_PKG_VERSION"))?;
        }
        manager::Manager::open(&arguments.release).await
    };
    match command {
        KubernetesCommand::Prepare(arguments) => Box::pin(steps::prepare(open(arguments).await?)).await,
        KubernetesCommand::Resize(arguments) => Box::pin(steps::resize(open(arguments).await?)).await,
        KubernetesCommand::Finish(arguments) => Box::pin(steps::finish(open(arguments).await?)).await,
        KubernetesCommand::Renew(arguments) => Box::pin(credentials::renew(&open(arguments).await?)).await,
        KubernetesCommand::Configure(arguments) => pod_files::configure(&arguments).await,
    }
}
