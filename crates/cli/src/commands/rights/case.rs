//! `eunoe case …`: tracks the requests of data subjects and their deadlines.

use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::context::{tenant_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::options::date_or_time;
use eunoe_cli_common::output;
use eunoe_client::Client;
use eunoe_client::types::{
    Case, CaseKind, CaseOutcome, CloseCaseRequest, ConfirmIdentityRequest, ExtendCaseRequest, GetCaseRequest,
    IdentityMethod, OpenCaseRequest, SetFileNumberRequest, Timestamp,
};
use eunoe_types::Role;
use jiff::tz::TimeZone;

use super::client_for;
use super::show::{case_json, case_text, step_json, step_text};
use crate::commands::coverage;

/// `eunoe case …`
#[derive(Subcommand)]
pub(crate) enum CaseCommand {
    /// Open a case that is due one calendar month after the request was received
    Open(OpenArgs),
    /// Show a case, and who did what for it
    Show {
        /// The case's id, 32 hex digits
        case: String,
    },
    /// Record that the requester is the case's person (role dpo)
    Confirm {
        /// The case's id, 32 hex digits
        case: String,
        /// How the requester proved who they are
        #[arg(long, value_enum)]
        method: Method,
    },
    /// Give a case your own file number (role dpo). It survives the person's erasure, so it must not name them
    Number {
        /// The case's id, 32 hex digits
        case: String,
        /// At most 64 bytes. An empty one removes the number
        file_number: String,
    },
    /// Extend the deadline by two months (role dpo). This is possible once, and is recorded as late after the deadline
    Extend {
        /// The case's id, 32 hex digits
        case: String,
        /// Reason for the delay
        #[arg(long, value_name = "TEXT")]
        reason: String,
    },
    /// Close a case (role dpo). Closing a review needs a token that names the reviewer
    Close {
        /// The case's id, 32 hex digits
        case: String,
        /// How the case ended
        #[arg(long, value_enum)]
        outcome: Outcome,
        /// Ground of a refusal, which requires one, or a note on another outcome
        #[arg(long, value_name = "TEXT")]
        ground: Option<String>,
    },
    /// List the open cases, earliest deadline first
    List {
        /// List the closed cases instead
        #[arg(long)]
        closed: bool,
        /// Maximum number of cases to list
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
    },
}

/// `eunoe case open`
#[derive(Args)]
pub(crate) struct OpenArgs {
    /// The tenant's reference for the person
    subject: String,
    /// The right that the request exercises. `eunoe subject object` and `review` open their own cases
    #[arg(long, value_enum)]
    kind: Kind,
    /// When the request was received: a date or an RFC 3339 time. Defaults to now
    #[arg(long, value_name = "DATE", value_parser = received)]
    received: Option<Received>,
    /// The time zone in which the case's days end, such as Europe/Berlin. Defaults to UTC
    #[arg(long, value_name = "NAME")]
    time_zone: Option<String>,
    /// Description of the request. It is erased with the person
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// Your own number for the request. It survives the person's erasure, so it must not name them
    #[arg(long, value_name = "TEXT")]
    file_number: Option<String>,
    /// Idempotency key: the same id never opens a second case. Defaults to a random id
    #[arg(long, value_name = "ID")]
    request_id: Option<String>,
}

/// When a request was received.
#[derive(Clone, Copy)]
struct Received {
    /// A date stands for the start of its day in UTC.
    time: Timestamp,
    is_date: bool,
}

fn received(text: &str) -> Result<Received, String> {
    Ok(Received {
        time: date_or_time(text)?,
        is_date: !text.contains(':'),
    })
}

impl Received {
    /// Returns the time, with a date as the start of its day in a zone. The cluster rejects an unknown zone.
    fn in_zone(self, zone: Option<&str>) -> Timestamp {
        let start = || {
            let date = jiff::Timestamp::from_second(self.time.seconds)
                .ok()?
                .to_zoned_datetime(TimeZone::UTC)
                .date();
            Some(date.in_tz(zone?).ok()?.timestamp().as_second())
        };
        let seconds = start().filter(|_| self.is_date).unwrap_or(self.time.seconds);
        Timestamp { seconds, ..self.time }
    }
}

/// The right that a request exercises.
#[derive(Clone, Copy, ValueEnum)]
enum Kind {
    /// GDPR Art. 15
    Access,
    /// GDPR Art. 16
    Rectification,
    /// GDPR Art. 17
    Erasure,
    /// GDPR Art. 18
    Restriction,
    /// GDPR Art. 20
    Portability,
}

/// How a requester proved who they are.
#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum Method {
    /// They answered a message to a stored address
    Reply,
    /// They made the request while signed in
    SignIn,
    /// They showed a document
    Document,
    /// In another way
    Other,
}

/// How a case ended.
#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum Outcome {
    /// The controller did what the person requested. This upholds an objection
    Fulfilled,
    /// The controller refused. This overrules an objection
    Refused,
    /// The person withdrew the request
    Withdrawn,
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: CaseCommand) -> Result<(), Failure> {
    let case = match command {
        CaseCommand::Open(arguments) => return open(global, arguments).await,
        CaseCommand::Extend { case, reason } => {
            let request = ExtendCaseRequest {
                case_id: case,
                reason,
                ..Default::default()
            };
            let client = tenant_client_as(global, Role::Dpo).await?;
            let case = client.extend_case(request).await?.case;
            if case.as_ref().is_some_and(|case| case.extended_late) {
                output::warn(
                    global.output,
                    "the deadline had already passed, so the extension is recorded as late",
                );
            }
            case
        }
        CaseCommand::Close {
            case,
            outcome,
            ground,
        } => {
            let outcome = match outcome {
                Outcome::Fulfilled => CaseOutcome::Fulfilled,
                Outcome::Refused => CaseOutcome::Refused,
                Outcome::Withdrawn => CaseOutcome::Withdrawn,
            };
            let request = CloseCaseRequest {
                case_id: case,
                outcome: outcome.into(),
                ground: ground.unwrap_or_default(),
                ..Default::default()
            };
            let client = tenant_client_as(global, Role::Dpo).await?;
            client.close_case(request).await?.case
        }
        CaseCommand::Number { case, file_number } => {
            let request = SetFileNumberRequest {
                case_id: case.clone(),
                file_number,
                ..Default::default()
            };
            let client = tenant_client_as(global, Role::Dpo).await?;
            client.set_file_number(request).await?;
            return show(global, &client, case).await;
        }
        CaseCommand::Show { case } => return show(global, &tenant_client(global).await?, case).await,
        CaseCommand::Confirm { case, method } => return confirm(global, case, method).await,
        CaseCommand::List { closed, limit } => return list(global, closed, limit).await,
    };
    print(global, &case.unwrap_or_default())
}

async fn open(global: &Global, arguments: OpenArgs) -> Result<(), Failure> {
    let client = client_for(global, &arguments.subject).await?;
    let opened = client.open_case(open_request(arguments)).await?;
    let case = opened.case.unwrap_or_default();
    coverage::warn_if_none(global.output, opened.conversations);
    let mut json = case_json(&case);
    json.extend(
        opened
            .conversations
            .map(|count| ("conversations".to_owned(), count.into())),
    );
    output::result(global.output, &json.into(), || {
        format!("{}\n{}", case_text(&case), coverage::text(opened.conversations))
    })
}

async fn show(global: &Global, client: &Client, case_id: String) -> Result<(), Failure> {
    let found = client
        .get_case(GetCaseRequest {
            case_id,
            ..Default::default()
        })
        .await?;
    let case = found.case.unwrap_or_default();
    let mut json = case_json(&case);
    json.insert("steps".to_owned(), found.steps.iter().map(step_json).collect());
    output::result(global.output, &json.into(), || {
        found.steps.iter().fold(case_text(&case), |text, step| {
            format!("{text}\n  {}", step_text(step))
        })
    })
}

async fn confirm(global: &Global, case_id: String, method: Method) -> Result<(), Failure> {
    let method = match method {
        Method::Reply => IdentityMethod::Reply,
        Method::SignIn => IdentityMethod::SignIn,
        Method::Document => IdentityMethod::Document,
        Method::Other => IdentityMethod::Other,
    };
    let client = tenant_client_as(global, Role::Dpo).await?;
    let request = ConfirmIdentityRequest {
        case_id: case_id.clone(),
        method: method.into(),
        ..Default::default()
    };
    client.confirm_identity(request).await?;
    show(global, &client, case_id).await
}

fn open_request(arguments: OpenArgs) -> OpenCaseRequest {
    let kind = match arguments.kind {
        Kind::Access => CaseKind::Access,
        Kind::Rectification => CaseKind::Rectification,
        Kind::Erasure => CaseKind::Erasure,
        Kind::Restriction => CaseKind::Restriction,
        Kind::Portability => CaseKind::Portability,
    };
    OpenCaseRequest {
        subject: arguments.subject,
        kind: kind.into(),
        receive_time: arguments
            .received
            .map(|it| it.in_zone(arguments.time_zone.as_deref())),
        time_zone: arguments.time_zone.unwrap_or_default(),
        file_number: arguments.file_number.unwrap_or_default(),
        note: arguments.note.unwrap_or_default(),
        request_id: arguments.request_id.unwrap_or_default(),
        ..Default::default()
    }
}

async fn list(global: &Global, closed: bool, limit: Option<usize>) -> Result<(), Failure> {
    let mut left = limit.unwrap_or(usize::MAX);
    let mut pages = tenant_client(global).await?.case_pages(closed, 0);
    while left > 0
        && let Some(cases) = pages.next_page().await?
    {
        for case in cases.iter().take(left) {
            print(global, case)?;
        }
        left = left.saturating_sub(cases.len());
    }
    Ok(())
}

/// Prints a case on one line.
pub(super) fn print(global: &Global, case: &Case) -> Result<(), Failure> {
    output::result(global.output, &case_json(case).into(), || case_text(case))
}
