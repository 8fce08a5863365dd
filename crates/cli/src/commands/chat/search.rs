//! `eunoe search`

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_text, time_text};
use eunoe_cli_common::options::{Global, date_or_time, desk_page_size};
use eunoe_cli_common::output::{self, Output, printable};
use eunoe_cli_common::reference;
use eunoe_client::desk_types::{SearchHit, SearchMessagesRequest};
use eunoe_client::input;
use eunoe_client::types::Timestamp;

use super::show::{message_json, message_text};

/// `eunoe search`
#[derive(Args)]
pub(crate) struct SearchArgs {
    /// 1 to 16 words. Case, accents and punctuation are ignored, and a final * matches any ending
    #[arg(required = true)]
    words: Vec<String>,
    #[command(flatten)]
    scope: Scope,
    /// Only messages from this date or time on
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    since: Option<Timestamp>,
    /// Only messages before this date or time
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    before: Option<Timestamp>,
    /// Maximum number of messages to print. Defaults to all
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
}

/// Narrows a search in at most one way.
#[derive(Args)]
#[group(multiple = false)]
struct Scope {
    /// Only the conversation with this reference
    #[arg(long, value_name = "REF")]
    r#ref: Option<String>,
    /// Only the conversation with this id
    #[arg(long)]
    id: Option<String>,
    /// Only the conversations that concern this person
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    subject: Option<String>,
}

/// Prints the matching messages, one per line.
pub(crate) async fn run(global: &Global, arguments: SearchArgs) -> Result<(), Failure> {
    let scope = arguments.scope;
    reference::warn(
        global.output,
        scope.subject.iter().map(|subject| ("--subject", subject)),
    );
    let client = tenant_client(global).await?;
    let mut request = SearchMessagesRequest {
        query: arguments.words.join(" "),
        purpose: global.purpose.clone(),
        conversation: scope.id.map(input::by_id).or(scope.r#ref.map(input::by_ref)),
        subject: scope.subject.unwrap_or_default(),
        since_time: arguments.since,
        before_time: arguments.before,
        ..Default::default()
    };
    let mut left = arguments.limit.unwrap_or(usize::MAX);
    let spinner = output::spinner();
    while left > 0 {
        request.page_size = desk_page_size(left);
        let page = client.search_messages(request.clone()).await?;
        spinner.suspend(|| {
            page.hits
                .iter()
                .take(left)
                .try_for_each(|hit| print(global.output, hit))
        })?;
        left = left.saturating_sub(page.hits.len());
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
        if let Some(time) = &page.reached_time {
            spinner.set_message(format!("searched back to {}", time_text(Some(time))));
        }
    }
    Ok(())
}

fn print(format: Output, hit: &SearchHit) -> Result<(), Failure> {
    let mut json = hit.message.as_ref().map(message_json).unwrap_or_default();
    insert_text(&mut json, "conversation", &hit.conversation_id);
    insert_text(&mut json, "ref", &hit.external_ref);
    output::result(format, &json.into(), || {
        let name = match hit.external_ref.as_str() {
            "" => hit.conversation_id.as_str(),
            name => name,
        };
        let message = hit.message.as_ref().map(message_text).unwrap_or_default();
        format!("{}  {message}", printable(name))
    })
}
