//! The `eunoe` command-line client: conversations, imports, consent and data subject rights, erasures,
//! cluster administration, evidence verification, a web console, a witness and a local development cluster.
//!
//! This library contains the whole program, so that fuzzers can reach its file parsers, and tests can
//! run its commands in their own process.
#![forbid(unsafe_code)]

mod args;
mod commands;
pub mod embedded;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod help;

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _};
use eunoe_cli_common::failure::Failure;

use args::{Arguments, Command, SubjectGroup};
use commands::accountability;

/// Runs the command given by the process arguments.
pub fn main() -> ExitCode {
    let arguments = Arguments::from_arg_matches(&help::command().get_matches());
    let arguments = arguments.unwrap_or_else(|error| error.exit());
    let output = arguments.global.output;
    match run(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            failure.report(output);
            ExitCode::from(failure.exit_code())
        }
    }
}

fn run(mut arguments: Arguments) -> Result<(), Failure> {
    arguments.select_purpose()?;
    arguments.default_tenant(std::env::var("EUNOE_TENANT").ok());
    if let Command::Completions { shell } = arguments.command {
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut Arguments::command(), "eunoe", &mut script);
        return eunoe_cli_common::output::bytes(&script);
    }
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::io("start the runtime", &error))?
        .block_on(dispatch(arguments))
}

async fn dispatch(arguments: Arguments) -> Result<(), Failure> {
    let global = &arguments.global;
    match arguments.command {
        Command::Conversation(command) => Box::pin(commands::chat::conversation::run(global, command)).await,
        Command::Append(command) => Box::pin(commands::chat::append::run(global, command)).await,
        Command::Read(command) => Box::pin(commands::chat::read::run(global, command)).await,
        Command::Edit(command) => Box::pin(commands::chat::revise::edit(global, command)).await,
        Command::Annotate(command) => Box::pin(commands::chat::append::annotate(global, command)).await,
        Command::Redact(command) => Box::pin(commands::chat::revise::redact(global, command)).await,
        Command::Attach(command) => Box::pin(commands::chat::attach::run(global, command)).await,
        Command::Tail(command) => Box::pin(commands::chat::tail::run(global, command)).await,
        Command::Inbox(command) => Box::pin(commands::chat::inbox::run(global, command)).await,
        Command::Relay(command) => Box::pin(eunoe_relay::changes::run(global, command)).await,
        Command::Search(command) => Box::pin(commands::chat::search::run(global, command)).await,
        Command::Export(command) => Box::pin(commands::tenant_export::run(global, command)).await,
        Command::Import(command) => Box::pin(eunoe_import::run(global, command)).await,
        Command::Policy(command) => Box::pin(commands::rights::policy::run(global, command)).await,
        Command::Notice(command) => Box::pin(commands::rights::notice::run(global, command)).await,
        Command::Consent(command) => Box::pin(commands::rights::consent::run(global, command)).await,
        Command::Hold(command) => Box::pin(commands::rights::hold::run(global, command)).await,
        Command::Case(command) => Box::pin(commands::rights::case::run(global, command)).await,
        Command::Subject(SubjectGroup::Rights(command)) => {
            Box::pin(commands::rights::subject::run(global, command)).await
        }
        Command::Subject(SubjectGroup::Erasure(command)) => {
            Box::pin(commands::erasure::subject(global, command)).await
        }
        Command::Subject(SubjectGroup::Access(command)) => {
            Box::pin(accountability::accesses::run(global, command)).await
        }
        Command::Recipient(command) => Box::pin(accountability::recipient::run(global, command)).await,
        Command::Breach(command) => Box::pin(accountability::breach::run(global, command)).await,
        Command::Document(command) => Box::pin(accountability::document::run(global, command)).await,
        Command::Ropa(arguments) => Box::pin(accountability::ropa::run(global, arguments)).await,
        Command::Evidence(arguments) => Box::pin(accountability::evidence::run(global, arguments)).await,
        Command::Doctor(arguments) => Box::pin(accountability::doctor::run(global, arguments)).await,
        Command::Console(arguments) => Box::pin(eunoe_console::run(global, arguments)).await,
        Command::Tenant(command) => Box::pin(commands::tenant::run(global, command)).await,
        Command::Move(command) => Box::pin(commands::tenant_move::run(global, command)).await,
        Command::Erasure(command) => Box::pin(commands::erasure::run(global, command)).await,
        Command::Retention(command) => Box::pin(commands::retention::run(global, command)).await,
        Command::Cluster(command) => Box::pin(commands::cluster::run(global, command)).await,
        Command::Audit(command) => Box::pin(commands::audit::run(global, command)).await,
        Command::Residency(command) => Box::pin(commands::residency::run(global, command)).await,
        Command::Verify(command) => commands::verify::run(global, command),
        Command::Witness(arguments) => Box::pin(commands::witness::run(global, arguments)).await,
        Command::Dev(command) => Box::pin(commands::dev::run(global, command)).await,
        Command::Setup(command) => commands::setup::run(global, command),
        Command::Kubernetes(_) => Err(commands::kubernetes::exec()),
        // Already handled before the runtime was started.
        Command::Completions { .. } => Ok(()),
    }
}
