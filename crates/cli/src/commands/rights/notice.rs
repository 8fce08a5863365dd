//! `eunoe notice …`: prints privacy notices and records that they were shown.

use clap::Subcommand;
use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_time, object, spelling, time_text};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, printable};
use eunoe_client::types::{GetNoticeRequest, Notice, NoticeShown, ProcessingFacts, RecordNoticeShownRequest};
use eunoe_views::policy::{basis, controller_fields, purpose_json, recipient_fields};
use eunoe_views::retention;
use serde_json::{Map, Value};

use super::client_for;

/// `eunoe notice …`
#[derive(Subcommand)]
pub(crate) enum NoticeCommand {
    /// Print a notice with its purposes, recipients, countries and retention periods
    Show {
        /// The notice's name
        notice: String,
        /// The notice's version. Defaults to the current one
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
        version: Option<u32>,
    },
    /// Record that a person was shown a notice
    Shown {
        /// The tenant's reference for the person
        subject: String,
        /// The notice's name
        #[arg(long, value_name = "NAME")]
        notice: String,
        /// The version that was shown. Defaults to the current one
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
        version: Option<u32>,
    },
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: NoticeCommand) -> Result<(), Failure> {
    match command {
        NoticeCommand::Show { notice, version } => {
            let request = GetNoticeRequest {
                notice,
                version: version.unwrap_or_default(),
                ..Default::default()
            };
            let served = tenant_client(global).await?.get_notice(request).await?;
            let notice = served.notice.unwrap_or_default();
            let facts = served.facts.unwrap_or_default();
            output::result(global.output, &notice_json(&notice, &facts).into(), || {
                notice_text(&notice, &facts)
            })
        }
        NoticeCommand::Shown {
            subject,
            notice,
            version,
        } => {
            let client = client_for(global, &subject).await?;
            let request = RecordNoticeShownRequest {
                subject,
                notice,
                version: version.unwrap_or_default(),
                ..Default::default()
            };
            let recorded = client.record_notice_shown(request).await?;
            print_shown(global, &recorded.shown.unwrap_or_default())
        }
    }
}

fn print_shown(global: &Global, shown: &NoticeShown) -> Result<(), Failure> {
    let mut json = object([
        ("notice", shown.notice.clone().into()),
        ("version", shown.version.into()),
        ("purposes", shown.purposes.clone().into()),
    ]);
    insert_time(&mut json, "time_ms", shown.time.as_ref());
    output::result(global.output, &json.into(), || {
        let time = time_text(shown.time.as_ref());
        let purposes = shown.purposes.join(", ");
        printable(&format!(
            "{}  version {}  shown {time}  covers {purposes}",
            shown.notice, shown.version
        ))
    })
}

fn notice_json(notice: &Notice, facts: &ProcessingFacts) -> Map<String, Value> {
    let controller = facts.controller.clone().unwrap_or_default();
    let recipients = facts.recipients.iter().map(recipient_fields).map(object);
    object([
        ("notice", notice.name.clone().into()),
        ("version", notice.version.into()),
        ("language", notice.language.clone().into()),
        ("text", notice.text.clone().into()),
        ("controller", object(controller_fields(&controller)).into()),
        (
            "purposes",
            Value::from_iter(facts.purposes.iter().map(purpose_json)),
        ),
        ("recipients", Value::from_iter(recipients)),
        ("countries", facts.countries.clone().into()),
        (
            "retentions",
            Value::from_iter(facts.retentions.iter().map(retention::json)),
        ),
    ])
}

fn notice_text(notice: &Notice, facts: &ProcessingFacts) -> String {
    let controller = facts.controller.clone().unwrap_or_default();
    let contacts = [
        ("Controller", &controller.name),
        ("Address", &controller.address),
        ("Contact", &controller.contact),
        ("Data protection officer", &controller.dpo),
        ("Supervisory authority", &controller.authority),
    ];
    let contacts = contacts.into_iter().filter(|(_, value)| !value.is_empty());
    let mut lines = Vec::from_iter(contacts.map(|(label, value)| format!("{label}: {value}")));
    for purpose in &facts.purposes {
        let basis = spelling(basis(purpose));
        let data = purpose.categories.join(", ");
        let name = &purpose.name;
        let description = &purpose.description;
        lines.push(format!(
            "Purpose {name}: {description} (basis: {basis}; data: {data})"
        ));
    }
    for recipient in &facts.recipients {
        let name = &recipient.name;
        let country = &recipient.country;
        lines.push(format!("Recipient {name}: {} ({country})", recipient.description));
    }
    lines.push(format!("Stored in: {}", facts.countries.join(", ")));
    for rule in &facts.retentions {
        lines.push(format!("Retention: {}", retention::text(rule)));
    }
    let title = format!("{}  version {}  {}", notice.name, notice.version, notice.language);
    format!(
        "{}\n\n{}\n\n{}",
        title.trim_end(),
        notice.text.trim_end(),
        lines.join("\n")
    )
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::{Controller, Retention};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_notice_is_printed_with_countries_and_retention_periods() {
        let notice = Notice {
            name: "chat".to_owned(),
            text: "We keep this chat.".to_owned(),
            version: 2,
            ..Default::default()
        };
        let facts = ProcessingFacts {
            controller: Some(Controller {
                name: "Shop".to_owned(),
                ..Default::default()
            }),
            countries: vec!["DE".to_owned(), "FR".to_owned()],
            retentions: vec![Retention {
                retention_class: "default".to_owned(),
                version: 1,
                message_days: 30,
                ..Default::default()
            }],
            ..Default::default()
        };
        assert_eq!(
            notice_text(&notice, &facts),
            "chat  version 2\n\nWe keep this chat.\n\nController: Shop\nStored in: DE, FR\n\
             Retention: default  messages 30 days  (version 1)"
        );
        let printed = notice_json(&notice, &facts);
        assert_eq!(printed["countries"], json!(["DE", "FR"]));
        assert_eq!(printed["retentions"][0]["message_days"], 30);
    }
}
