//! `eunoe retention …`: manages the retention periods of conversations and messages.

use clap::Subcommand;
use eunoe_cli_common::context::{tenant_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self};
use eunoe_client::policy_types::{PutRetentionRequest, Retention};
use eunoe_types::{Role, limits};
use eunoe_views::retention::{json, text};

/// `eunoe retention …`
#[derive(Subcommand)]
pub(crate) enum RetentionCommand {
    /// Set the retention rule of a class (role dpo). A shorter rule takes effect after one day and also
    /// applies to data that is already stored
    Put {
        /// Retention class; "default" applies to conversations that specify none
        class: String,
        /// Days to keep messages after the day on which they were written
        #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(1..=i64::from(limits::RETENTION_DAYS_MAX)))]
        messages: u32,
        /// Days after which a closed conversation is erased: 0 for immediately, or "never", so that only its messages
        /// expire [default: the class's period, and at first 365 or --messages, whichever is more]
        #[arg(long, value_name = "DAYS", value_parser = closed)]
        closed: Option<Closed>,
        /// Apply only if this is the latest version of the rule; 0 if there is no rule yet
        #[arg(long, value_name = "VERSION")]
        after: Option<u32>,
    },
    /// List all classes with their rules
    List,
}

/// The days for which a closed conversation stays, if they ever end.
#[derive(Clone, Copy)]
pub(crate) struct Closed(Option<u32>);

fn closed(text: &str) -> Result<Closed, String> {
    match text.parse() {
        Ok(days @ ..=limits::RETENTION_DAYS_MAX) => Ok(Closed(Some(days))),
        _ if text == "never" => Ok(Closed(None)),
        _ => Err(format!("expected 0 to {}, or never", limits::RETENTION_DAYS_MAX)),
    }
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: RetentionCommand) -> Result<(), Failure> {
    match command {
        RetentionCommand::Put {
            class,
            messages,
            closed,
            after,
        } => {
            let client = tenant_client_as(global, Role::Dpo).await?;
            let request = PutRetentionRequest {
                retention_class: class,
                message_days: messages,
                closed_days: closed.and_then(|closed| closed.0),
                keep_closed: closed.is_some_and(|closed| closed.0.is_none()),
                after_version: after,
                ..Default::default()
            };
            print(global, &client.policies().put_retention(request).await?)
        }
        RetentionCommand::List => {
            let client = tenant_client(global).await?;
            let rules = client.policies().retentions().await?;
            rules.iter().try_for_each(|rule| print(global, rule))
        }
    }
}

fn print(global: &Global, rule: &Retention) -> Result<(), Failure> {
    output::result(global.output, &json(rule).into(), || text(rule))
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use crate::args::Arguments;

    #[test]
    fn retention_period_is_required_and_bounded() {
        let parse = |line: &str| Arguments::try_parse_from(line.split(' ')).is_ok();
        assert!(parse("eunoe retention put default --messages 30"));
        assert!(parse(
            "eunoe retention put sales --messages 30 --closed 0 --after 2"
        ));
        for line in [
            "eunoe retention put default",
            "eunoe retention put default --messages 0",
            "eunoe retention put default --messages 36526",
            "eunoe retention put default --messages 1 --closed 36526",
        ] {
            assert!(!parse(line), "{line}");
        }
    }
}
