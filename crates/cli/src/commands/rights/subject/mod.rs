//! The subcommands of `eunoe subject` that serve a person's rights and attributes.

pub(crate) mod args;
mod attributes;
mod decisions;
mod find;
mod rectify;
mod status;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;

use args::RightsCommand;

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: RightsCommand) -> Result<(), Failure> {
    match command {
        RightsCommand::Find { query, in_messages } => Box::pin(find::run(global, query, in_messages)).await,
        RightsCommand::Show { subject } => Box::pin(status::show(global, subject)).await,
        RightsCommand::Set(arguments) => Box::pin(attributes::set(global, arguments)).await,
        RightsCommand::Get { subject } => Box::pin(attributes::get(global, subject)).await,
        RightsCommand::Rectify(arguments) => Box::pin(rectify::run(global, arguments)).await,
        RightsCommand::Restrict(arguments) => Box::pin(status::restrict(global, arguments)).await,
        RightsCommand::Lift { subject, informed } => Box::pin(status::lift(global, subject, informed)).await,
        RightsCommand::Object(arguments) => Box::pin(decisions::object_to(global, arguments)).await,
        RightsCommand::Complete { subject, resume } => {
            Box::pin(decisions::complete(global, subject, resume)).await
        }
        RightsCommand::Decision(arguments) => Box::pin(decisions::record(global, arguments)).await,
        RightsCommand::Review(arguments) => Box::pin(decisions::review(global, arguments)).await,
        RightsCommand::Link { visitor, person } => Box::pin(status::link(global, visitor, person)).await,
    }
}
