//! `eunoe retention …`: manages the retention periods of conversations and messages.

use clap::Subcommand;
use eunoe_client::policy_types::{PutRetentionRequest, Retention};
use eunoe_types::{Role, limits};
use serde_json::{Map, Value};

use crate::common::context::{tenant_client, tenant_client_as};
use crate::common::failure::Failure;
use crate::common::json::insert_time;
use crate::common::options::Global;
use crate::common::output::{self, printable};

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
        /// Days after which a closed conversation is erased, 0 for immediately; if omitted, the conversation
        /// remains and only its messages expire
        #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(..=i64::from(limits::RETENTION_DAYS_MAX)))]
        closed: Option<u32>,
        /// Apply only if this is the latest version of the rule; 0 if there is no rule yet
        #[arg(long, value_name = "VERSION")]
        after: Option<u32>,
    },
    /// List all classes with their rules
    List,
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
                closed_days: closed,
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

/// Formats a rule as JSON.
pub(crate) fn json(rule: &Retention) -> Map<String, Value> {
    let mut object = Map::new();
    object.insert("class".to_owned(), rule.retention_class.clone().into());
    object.insert("version".to_owned(), rule.version.into());
    object.insert("message_days".to_owned(), rule.message_days.into());
    if let Some(days) = rule.closed_days {
        object.insert("closed_days".to_owned(), days.into());
    }
    insert_time(&mut object, "put_at_ms", rule.put_time.as_ref());
    insert_time(&mut object, "in_force_at_ms", rule.in_force_time.as_ref());
    object
}

/// Formats a rule as one line of text.
pub(crate) fn text(rule: &Retention) -> String {
    let closed = match rule.closed_days {
        Some(days) => format!(", closed conversations {days} days"),
        None => String::new(),
    };
    let version = match rule.version {
        0 => "no rule set".to_owned(),
        version => format!("version {version}"),
    };
    format!(
        "{}  messages {} days{closed}  ({version})",
        printable(&rule.retention_class),
        rule.message_days
    )
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use eunoe_client::types::Timestamp;

    use super::*;
    use crate::args::Arguments;

    #[test]
    fn rule_prints_as_one_json_object_or_one_line() {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        let rule = Retention {
            retention_class: "sales".to_owned(),
            version: 2,
            message_days: 30,
            closed_days: Some(7),
            put_time: at(1),
            in_force_time: at(2),
        };
        assert_eq!(
            Value::from(json(&rule)).to_string(),
            r#"{"class":"sales","closed_days":7,"in_force_at_ms":2000,"message_days":30,"put_at_ms":1000,"version":2}"#
        );
        assert_eq!(
            text(&rule),
            "sales  messages 30 days, closed conversations 7 days  (version 2)"
        );
    }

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
