//! The arguments of `eunoe breach …`, and the requests that they stand for.

use std::path::PathBuf;

use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::date_or_time;
use eunoe_client::accountability_types::{BreachRisk, BreachScope, OpenBreachRequest, UpdateBreachRequest};
use eunoe_client::types::Timestamp;
use eunoe_types::Role;

/// `eunoe breach …`
#[derive(Subcommand)]
pub(crate) enum BreachCommand {
    /// Record a breach and start its deadline of 72 hours. Texts survive erasures, so name no person in them
    Open(OpenArgs),
    /// Add the assessment, the measures and the notifications to a breach
    Update {
        /// The breach's id, 32 hex digits
        breach: String,
        #[command(flatten)]
        changes: Changes,
    },
    /// List the breaches, earliest deadline first
    List,
    /// Compute the extent of a breach, and draft the notifications of GDPR Art. 33 and 34
    Report {
        /// The breach's id, 32 hex digits
        breach: String,
        /// File to write or replace: .html for a printable page, or .json. Another extension gives a page, or
        /// JSON with --output json. Defaults to standard output
        #[arg(short, value_name = "FILE")]
        o: Option<PathBuf>,
    },
    /// List the people whom a breach affects
    People {
        /// The breach's id, 32 hex digits
        breach: String,
    },
    /// List the readers who, in the last seven days, read far more people's data than they usually do
    Readers,
}

/// `eunoe breach open`
#[derive(Args)]
pub(crate) struct OpenArgs {
    #[command(flatten)]
    pub(super) scope: Scope,
    /// When the breach started: an RFC 3339 time, or a date for the start of that day in UTC
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    since: Timestamp,
    /// When it ended. Omit this while it continues
    #[arg(long, value_name = "TIME", value_parser = end_of_period)]
    until: Option<Timestamp>,
    /// When the controller became aware of it. Defaults to now
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    aware: Option<Timestamp>,
    /// What happened
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Idempotency key: the same id never opens a second breach. Defaults to a random id
    #[arg(long, value_name = "ID")]
    request_id: Option<String>,
}

/// What was compromised. The group is optional because the global `--node` can replace it.
#[derive(Args)]
#[group(multiple = false)]
pub(super) struct Scope {
    /// This person's credentials were compromised
    #[arg(long, value_name = "SUBJECT")]
    pub(super) reader: Option<String>,
    /// The credentials of this role were compromised, such as the platform's certificate
    #[arg(long, value_name = "ROLE", value_parser = PossibleValuesParser::new([Role::Platform, Role::Agent, Role::Subject, Role::Recipient, Role::Dpo].map(Role::name)))]
    credential: Option<String>,
    /// This recipient was compromised
    #[arg(long, value_name = "NAME")]
    recipient: Option<String>,
    /// This running node was compromised, with its keys. On its own, --node means the same
    #[arg(long, value_name = "ID")]
    compromised_node: Option<u64>,
    /// A disk or a backup was exposed, without keys. With this, --node states whose disk it was
    #[arg(long)]
    storage: bool,
}

/// Parses the end of a period. A date includes its whole day.
fn end_of_period(text: &str) -> Result<Timestamp, String> {
    let time = date_or_time(text)?;
    Ok(match text.contains(':') {
        true => time,
        false => Timestamp {
            seconds: time.seconds + 86_399,
            nanos: 999_000_000,
        },
    })
}

impl OpenArgs {
    /// Builds the request. It takes `node`, the global `--node`, if that names what was compromised, so that
    /// the call does not go to that node.
    pub(super) fn request(self, node: &mut Option<u64>) -> Result<OpenBreachRequest, Failure> {
        let given = self.scope;
        let (scope, target, node_id) = if let Some(subject) = given.reader {
            (BreachScope::Reader, subject, 0)
        } else if let Some(role) = given.credential {
            (BreachScope::Role, role, 0)
        } else if let Some(name) = given.recipient {
            (BreachScope::Recipient, name, 0)
        } else if given.storage {
            (BreachScope::Storage, String::new(), node.take().unwrap_or(0))
        } else if let Some(id) = given.compromised_node.or_else(|| node.take()) {
            (BreachScope::Node, String::new(), id)
        } else {
            return Err(Failure::usage(
                "state what was compromised with one of --reader, --credential, --recipient, \
                 --compromised-node and --storage",
            ));
        };
        Ok(OpenBreachRequest {
            scope: scope.into(),
            target,
            node_id,
            since_time: Some(self.since),
            until_time: self.until,
            aware_time: self.aware,
            description: self.description.unwrap_or_default(),
            request_id: self.request_id.unwrap_or_default(),
            ..Default::default()
        })
    }
}

/// The fields that `eunoe breach update` changes.
#[derive(Args)]
#[group(required = true, multiple = true)]
pub(crate) struct Changes {
    /// When the breach started: an RFC 3339 time, or a date for the start of that day in UTC
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    since: Option<Timestamp>,
    /// When it ended
    #[arg(long, value_name = "TIME", value_parser = end_of_period)]
    until: Option<Timestamp>,
    /// What happened
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// The likely consequences (Art. 33(3)(c))
    #[arg(long, value_name = "TEXT")]
    consequences: Option<String>,
    /// The measures taken or proposed (Art. 33(3)(d))
    #[arg(long, value_name = "TEXT")]
    measures: Option<String>,
    /// The risk to the rights and freedoms of people
    #[arg(long, value_enum)]
    risk: Option<Risk>,
    /// The reasons for that assessment of the risk
    #[arg(long, value_name = "TEXT")]
    assessment: Option<String>,
    /// Record that the supervisory authority was notified, now or at this time
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    authority_notified: Option<Option<Timestamp>>,
    /// Why the authority was notified after the deadline
    #[arg(long, value_name = "TEXT")]
    delay_reason: Option<String>,
    /// Record that the people affected were notified, now or at this time
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    people_notified: Option<Option<Timestamp>>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Risk {
    /// No person need be notified. It needs --assessment
    Unlikely,
    /// The authority must be notified (Art. 33)
    Likely,
    /// The people affected must be notified too (Art. 34)
    High,
}

impl Changes {
    pub(super) fn request(self, breach_id: String, now: Timestamp) -> UpdateBreachRequest {
        let risk = match self.risk {
            None => BreachRisk::Unspecified,
            Some(Risk::Unlikely) => BreachRisk::Unlikely,
            Some(Risk::Likely) => BreachRisk::Likely,
            Some(Risk::High) => BreachRisk::High,
        };
        UpdateBreachRequest {
            breach_id,
            since_time: self.since,
            until_time: self.until,
            description: self.description,
            consequences: self.consequences,
            measures: self.measures,
            risk: risk.into(),
            assessment: self.assessment,
            authority_time: self.authority_notified.map(|time| time.unwrap_or(now)),
            delay_reason: self.delay_reason,
            people_time: self.people_notified.map(|time| time.unwrap_or(now)),
            ..Default::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::args::{Arguments, Command};

    fn parse(line: &str) -> Option<(Option<u64>, BreachCommand)> {
        let arguments = Arguments::try_parse_from(format!("eunoe breach {line}").split_whitespace()).ok()?;
        let Command::Breach(command) = arguments.command else {
            return None;
        };
        Some((arguments.global.node, command))
    }

    /// Returns the scope, the compromised node and the node to connect to.
    fn open(flags: &str) -> Option<(&'static str, u64, Option<u64>)> {
        let (mut node, BreachCommand::Open(arguments)) = parse(&format!("open --since 2026-01-01 {flags}"))?
        else {
            return None;
        };
        let request = arguments.request(&mut node).ok()?;
        Some((request.scope().as_str_name(), request.node_id, node))
    }

    #[test]
    fn a_breach_has_one_scope_and_its_node_is_not_the_one_that_is_called() {
        assert_eq!(open("--node 2"), Some(("BREACH_SCOPE_NODE", 2, None)));
        assert_eq!(
            open("--storage --node 2"),
            Some(("BREACH_SCOPE_STORAGE", 2, None))
        );
        assert_eq!(
            open("--compromised-node 2 --node 1"),
            Some(("BREACH_SCOPE_NODE", 2, Some(1)))
        );
        assert_eq!(
            open("--credential agent --node 1"),
            Some(("BREACH_SCOPE_ROLE", 0, Some(1)))
        );
        for flags in ["", "--reader a --storage", "--credential root"] {
            assert_eq!(open(flags), None, "{flags}");
        }
    }

    #[test]
    fn a_notification_without_a_time_is_now_and_other_fields_stay() {
        let line = "update 0d --authority-notified --people-notified 1970-01-02";
        let Some((_, BreachCommand::Update { breach, changes })) = parse(line) else {
            panic!("{line}");
        };
        let request = changes.request(breach, Timestamp { seconds: 7, nanos: 0 });
        let times = [request.authority_time, request.people_time, request.until_time];
        assert_eq!(
            times.map(|time| time.map(|time| time.seconds)),
            [Some(7), Some(86_400), None]
        );
        assert_eq!(request.description, None);
        assert!(parse("update 0d").is_none());
    }
}
