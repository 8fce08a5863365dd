//! `eunoe-kubernetes`: the steps that the Helm chart's jobs run (docs/adr/0022-kubernetes.md). Each can be
//! repeated after an interruption.
#![forbid(unsafe_code)]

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
        .and_then(|runtime| runtime.block_on(run(command)));
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            failure.report(global.output);
            ExitCode::from(failure.exit_code())
        }
    }
}

async fn run(command: KubernetesCommand) -> Result<(), Failure> {
    let open = async |arguments: ReleaseArgs| manager::Manager::open(&arguments.release).await;
    match command {
        KubernetesCommand::Prepare(arguments) => Box::pin(steps::prepare(open(arguments).await?)).await,
        KubernetesCommand::Resize(arguments) => Box::pin(steps::resize(open(arguments).await?)).await,
        KubernetesCommand::Finish(arguments) => Box::pin(steps::finish(open(arguments).await?)).await,
        KubernetesCommand::Renew(arguments) => Box::pin(credentials::renew(&open(arguments).await?)).await,
        KubernetesCommand::Configure(arguments) => pod_files::configure(&arguments).await,
    }
}
