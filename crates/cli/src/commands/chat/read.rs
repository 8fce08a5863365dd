//! `eunoe read`

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_client::types::{Message, Order};
use eunoe_client::{MessageQuery, MessageStart};
use eunoe_types::limits;
use serde_json::Value;

use super::args::ReadArgs;
use super::name_of;
use super::show::{message_json, message_text};

/// Prints messages page by page, one per line.
pub(crate) async fn run(global: &Global, arguments: ReadArgs) -> Result<(), Failure> {
    let client = tenant_client(global).await?;
    let mut left = arguments.limit.unwrap_or(usize::MAX);
    let order = if arguments.backward {
        Order::Backward
    } else {
        Order::Forward
    };
    let mut pages = client.list_messages(MessageQuery {
        conversation: name_of(arguments.which),
        purpose: global.purpose.clone(),
        order,
        start: arguments.from_seq.map_or(MessageStart::End, MessageStart::Seq),
        page_size: i32::try_from(left.min(limits::PAGE_MAX)).unwrap_or(0),
    });
    if let Some(root) = arguments.thread {
        pages = pages.replies_to(root);
    } else if arguments.roots {
        pages = pages.roots_only();
    }
    while left > 0
        && let Some(page) = pages.next_page().await?
    {
        let mut lines = String::new();
        for message in page.messages.iter().take(left) {
            lines.push_str(&line(global.output, message));
            lines.push('\n');
        }
        output::bytes(lines.as_bytes())?;
        left = left.saturating_sub(page.messages.len());
    }
    Ok(())
}

fn line(output: Output, message: &Message) -> String {
    match output {
        Output::Json => output::json_line(&Value::from(message_json(message))),
        Output::Text => message_text(message),
    }
}
