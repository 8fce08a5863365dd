//! `eunoe recipient …`: delivers the notifications that a controller owes its recipients (GDPR Art. 19).

mod args;

use std::collections::BTreeMap;

use eunoe_cli_common::context::{tenant_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::short;
use eunoe_cli_common::options::{Global, attribute_pairs};
use eunoe_cli_common::output::{self, counted, printable};
use eunoe_cli_common::reference;
use eunoe_client::accountability_types::{
    GetHandlesRequest, ListRecipientsRequest, WaiveNotificationRequest, WaiverGround, WriteBackRequest,
};
use eunoe_relay::Outbox;
use eunoe_types::Role;
use eunoe_views::recipient as show;
use serde_json::json;

use args::{PullArgs, WaiveArgs, WriteBackArgs};

pub(crate) use args::RecipientCommand;

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: RecipientCommand) -> Result<(), Failure> {
    match command {
        RecipientCommand::Pull(arguments) => Box::pin(pull(global, arguments)).await,
        RecipientCommand::Ack { recipient, ids } => Box::pin(ack(global, &recipient, &ids)).await,
        RecipientCommand::Relay(arguments) => Box::pin(eunoe_relay::run(global, arguments)).await,
        RecipientCommand::List => Box::pin(list(global)).await,
        RecipientCommand::Handles { subject } => Box::pin(handles(global, subject)).await,
        RecipientCommand::Set(arguments) => Box::pin(write_back(global, arguments)).await,
        RecipientCommand::Waive(arguments) => Box::pin(waive(global, arguments)).await,
    }
}

async fn pull(global: &Global, arguments: PullArgs) -> Result<(), Failure> {
    let outbox = Outbox::connect(global, &arguments.recipient).await?;
    let mut left = arguments.limit.unwrap_or(usize::MAX);
    let mut token = String::new();
    let mut has_warned = false;
    while left > 0 {
        let page = outbox.pull(&token, left).await?;
        if page.transfer_blocked && !has_warned {
            outbox.warn_blocked(global.output);
            has_warned = true;
        }
        let mut printed = Vec::new();
        for notification in page.notifications.iter().take(left) {
            let json = show::notification_json(notification);
            output::result(global.output, &json.into(), || {
                show::notification_text(notification)
            })?;
            printed.push(notification.id.clone());
        }
        if arguments.ack {
            outbox.ack(&printed).await?;
        }
        if page.next_page_token.is_empty() {
            break;
        }
        left -= printed.len();
        token = page.next_page_token;
    }
    Ok(())
}

async fn ack(global: &Global, recipient: &str, ids: &[String]) -> Result<(), Failure> {
    let outbox = Outbox::connect(global, recipient).await?;
    let acknowledged = outbox.ack(ids).await?;
    let json = json!({"recipient": recipient, "acknowledged": acknowledged});
    output::result(global.output, &json, || {
        format!("acknowledged {}", counted(acknowledged, "notification"))
    })
}

async fn list(global: &Global) -> Result<(), Failure> {
    let client = tenant_client_as(global, Role::Dpo).await?;
    let listed = client.list_recipients(ListRecipientsRequest::default()).await?;
    for status in &listed.recipients {
        output::result(global.output, &show::status_json(status).into(), || {
            show::status_text(status)
        })?;
    }
    Ok(())
}

async fn handles(global: &Global, subject: String) -> Result<(), Failure> {
    reference::warn(global.output, [("subject", &subject)]);
    let client = tenant_client(global).await?;
    let request = GetHandlesRequest {
        subject,
        ..Default::default()
    };
    for (recipient, handle) in client.get_handles(request).await?.handles {
        let json = json!({"recipient": recipient, "handle": handle});
        output::result(global.output, &json, || {
            printable(&format!("{recipient}  {handle}"))
        })?;
    }
    Ok(())
}

async fn write_back(global: &Global, arguments: WriteBackArgs) -> Result<(), Failure> {
    let mut attributes = BTreeMap::new();
    for (number, (name, value)) in (1_usize..).zip(attribute_pairs(&arguments.attributes)?) {
        if attributes.insert(name, value).is_some() {
            return Err(Failure::usage(format!(
                "attribute {number}: the name is repeated"
            )));
        }
    }
    let client = tenant_client(global).await?;
    let request = WriteBackRequest {
        recipient: arguments.recipient,
        handle: arguments.handle,
        purpose: global.purpose.clone(),
        attributes,
        ..Default::default()
    };
    let stored = client.write_back(request).await?.attributes;
    let json = json!({"purpose": global.purpose, "attributes": stored});
    output::result(global.output, &json, || match stored.is_empty() {
        true => "no value was stored".to_owned(),
        false => show::attribute_texts(&stored).join("\n"),
    })
}

async fn waive(global: &Global, arguments: WaiveArgs) -> Result<(), Failure> {
    let recipient = arguments.recipient;
    let erasure = arguments.erasure;
    let ground = WaiverGround::from(arguments.ground);
    let client = tenant_client_as(global, Role::Dpo).await?;
    let request = WaiveNotificationRequest {
        recipient: recipient.clone(),
        erasure_id: erasure.clone(),
        ground: ground.into(),
        ..Default::default()
    };
    let waived = client.waive_notification(request).await?.waived;
    let mut json = json!({"recipient": recipient, "erasure": erasure, "waived": waived});
    let mut state = "already acknowledged or waived";
    if waived {
        json["ground"] = short(ground.as_str_name(), "WAIVER_GROUND_").into();
        state = "waived";
    }
    output::result(global.output, &json, || {
        printable(&format!("{erasure}  {recipient}  {state}"))
    })
}
