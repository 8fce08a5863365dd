//! `eunoe inbox`

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use eunoe_cli_common::context::{has_token, tenant_client};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_text, insert_time, time_text};
use eunoe_cli_common::options::{Global, desk_page_size};
use eunoe_cli_common::output::{self, Output, printable};
use eunoe_cli_common::reference;
use eunoe_cli_common::signals::StopSignals;
use eunoe_client::InboxWatch;
use eunoe_client::desk_types::{InboxEntry, InboxFilter, ListInboxRequest, WatchInboxResponse};
use eunoe_client::types::ConversationState;
use serde_json::{Map, Value, json};

use super::show::{conversation_json, conversation_text, kind, participant_text};

/// `eunoe inbox`
#[derive(Args)]
pub(crate) struct InboxArgs {
    /// Only conversations that are assigned to this agent
    #[arg(long, value_name = "AGENT", value_parser = NonEmptyStringValueParser::new())]
    assignee: Option<String>,
    /// Only conversations without an assignee
    #[arg(long, conflicts_with = "assignee")]
    unassigned: bool,
    /// Only conversations in this state
    #[arg(long, value_enum)]
    state: Option<State>,
    /// Only conversations with this label
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    label: Option<String>,
    /// Maximum number of conversations to list. Defaults to all
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
    /// After the list, print changes as they happen
    #[arg(long)]
    follow: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum State {
    Open,
    Closed,
}

/// Prints conversations, one per line, and then their changes if asked to.
pub(crate) async fn run(global: &Global, arguments: InboxArgs) -> Result<(), Failure> {
    reference::warn(
        global.output,
        arguments.assignee.iter().map(|agent| ("--assignee", agent)),
    );
    let state = match arguments.state {
        None => ConversationState::Unspecified,
        Some(State::Open) => ConversationState::Open,
        Some(State::Closed) => ConversationState::Closed,
    };
    let has_purpose = !global.purposes.is_empty() || has_token(global)?;
    let filter = InboxFilter {
        purpose: if has_purpose {
            global.purpose.clone()
        } else {
            String::new()
        },
        state: state.into(),
        assignee: arguments.assignee.unwrap_or_default(),
        unassigned: arguments.unassigned,
        label: arguments.label.unwrap_or_default(),
    };
    let client = tenant_client(global).await?;
    let mut left = arguments.limit.unwrap_or(usize::MAX);
    let mut page_token = String::new();
    let mut position = None;
    loop {
        let request = ListInboxRequest {
            filter: Some(filter.clone()),
            page_size: desk_page_size(left),
            page_token,
            ..Default::default()
        };
        let page = client.list_inbox(request).await?;
        position.get_or_insert(page.position);
        for entry in page.entries.iter().take(left) {
            output::result(global.output, &entry_json(entry).into(), || entry_text(entry))?;
        }
        left = left.saturating_sub(page.entries.len());
        page_token = page.next_page_token;
        if left == 0 || page_token.is_empty() {
            break;
        }
    }
    if !arguments.follow {
        return Ok(());
    }
    let watch = client.watch_inbox(filter, position.unwrap_or_default());
    Box::pin(follow(global.output, watch)).await
}

async fn follow(format: Output, mut watch: InboxWatch) -> Result<(), Failure> {
    let mut signals = StopSignals::new()?;
    loop {
        let response = tokio::select! {
            response = watch.next() => response,
            () = signals.next() => None,
        };
        let Some(response) = response else {
            return Ok(());
        };
        for (json, text) in events(&response?) {
            output::result(format, &json, || text)?;
        }
    }
}

/// Returns the JSON and the text of each change. A reload is last, because it discards the others too.
fn events(response: &WatchInboxResponse) -> Vec<(Value, String)> {
    let mut events = Vec::new();
    for entry in &response.entries {
        let mut json = entry_json(entry);
        json.insert("event".to_owned(), "changed".into());
        events.push((Value::from(json), format!("[changed] {}", entry_text(entry))));
    }
    for (event, ids) in [
        ("removed", &response.removed_ids),
        ("erased", &response.erased_ids),
    ] {
        for id in ids {
            events.push((json!({"event": event, "id": id}), format!("[{event}] {id}")));
        }
    }
    if response.reload {
        let text = "[reload] content was erased or is now withheld: list the inbox again";
        events.push((json!({"event": "reload"}), text.to_owned()));
    }
    events
}

fn entry_json(entry: &InboxEntry) -> Map<String, Value> {
    let mut object = entry
        .conversation
        .as_ref()
        .map(conversation_json)
        .unwrap_or_default();
    insert_time(&mut object, "activity_at_ms", entry.activity_time.as_ref());
    object.insert("preview".to_owned(), entry.preview.as_str().into());
    if let Some(author) = &entry.preview_author {
        insert_text(&mut object, "preview_author", &author.subject);
        object.insert("preview_from".to_owned(), kind(author).into());
    }
    object.insert("preview_private".to_owned(), entry.preview_private.into());
    object.insert("unread".to_owned(), entry.unread.into());
    object
}

fn entry_text(entry: &InboxEntry) -> String {
    let conversation = entry
        .conversation
        .as_ref()
        .map(conversation_text)
        .unwrap_or_default();
    let preview = entry.preview_author.as_ref().map(|author| {
        let note = if entry.preview_private {
            "[private note] "
        } else {
            ""
        };
        let author = participant_text(author, &author.subject);
        format!("  {author}: {note}{}", printable(&entry.preview))
    });
    let time = time_text(entry.activity_time.as_ref());
    format!(
        "{time}  {conversation}  {} unread{}",
        entry.unread,
        preview.unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    use eunoe_client::input;
    use eunoe_client::types::ParticipantKind;

    use super::*;

    #[test]
    fn each_change_is_one_line() {
        let entry = InboxEntry {
            preview: "two\nlines".to_owned(),
            preview_author: Some(input::participant(ParticipantKind::Agent, "agent/4")),
            preview_private: true,
            ..Default::default()
        };
        let events = events(&WatchInboxResponse {
            entries: vec![entry],
            removed_ids: vec!["0a".to_owned()],
            erased_ids: vec!["0b".to_owned()],
            reload: true,
            ..Default::default()
        });
        let names: Value = events.iter().map(|(json, _)| json["event"].clone()).collect();
        assert_eq!(names, json!(["changed", "removed", "erased", "reload"]));
        assert_eq!(events[0].0["preview_author"], "agent/4");
        assert!(
            events[0]
                .1
                .ends_with(r"agent/4 (agent): [private note] two\nlines")
        );
    }
}
