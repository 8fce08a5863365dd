//! Finds the conversations that changed during an export, and remembers which ones it has visited.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write as _};
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_client::desk_types::{InboxFilter, ListInboxRequest, WatchInboxResponse};
use eunoe_client::{Client, InboxWatch};
use tokio::time::{Instant, timeout_at};

/// The inbox of a busy tenant is never idle.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
const CHANGES_MAX: usize = 1_000_000;

/// The changes of an inbox since a position.
#[derive(Default)]
pub(super) struct Changes {
    /// The purposes of each conversation by id, or `None` if it can no longer be read.
    pub(super) conversations: BTreeMap<String, Option<Vec<String>>>,
    /// Whether content was erased, expired or became withheld.
    pub(super) has_erasures: bool,
    /// Whether every change up to the end of the listing is known to be included.
    pub(super) is_complete: bool,
}

impl Changes {
    /// Watches the inbox from `start` until it reaches the present.
    pub(super) async fn since(client: &Client, filter: InboxFilter, start: String) -> Result<Self, Failure> {
        let request = ListInboxRequest {
            filter: Some(filter.clone()),
            page_size: 1,
            ..Default::default()
        };
        let end = client.list_inbox(request).await?.position;
        let mut changes = Self {
            is_complete: start == end,
            ..Self::default()
        };
        let mut watch = client.watch_inbox(filter, start);
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        while !changes.is_complete
            && changes.conversations.len() < CHANGES_MAX
            && Instant::now() < deadline
            && let Ok(Some(response)) = timeout_at(deadline, watch.next()).await
        {
            changes.add(response?, &end);
        }
        Ok(changes)
    }

    fn add(&mut self, response: WatchInboxResponse, end: &str) {
        self.is_complete = InboxWatch::is_idle(&response) || response.position == end;
        self.has_erasures |= response.reload || !response.erased_ids.is_empty();
        for conversation in response
            .entries
            .into_iter()
            .filter_map(|entry| entry.conversation)
        {
            self.conversations
                .insert(conversation.id, Some(conversation.purposes));
        }
        for id in response.removed_ids.into_iter().chain(response.erased_ids) {
            self.conversations.insert(id, None);
        }
    }
}

/// The ids of the listed conversations. An unlinked file holds them, because their number has no limit.
pub(super) struct Visited(BufWriter<File>);

impl Visited {
    pub(super) fn new() -> Result<Self, Failure> {
        Ok(Self(BufWriter::new(tempfile::tempfile().map_err(unusable)?)))
    }

    pub(super) fn add(&mut self, id: &str) -> Result<(), Failure> {
        writeln!(self.0, "{id}").map_err(unusable)
    }

    pub(super) fn into_ids(self) -> Result<impl Iterator<Item = Result<String, Failure>>, Failure> {
        let mut file = self
            .0
            .into_inner()
            .map_err(|error| unusable(error.into_error()))?;
        file.rewind().map_err(unusable)?;
        Ok(BufReader::new(file).lines().map(|id| id.map_err(unusable)))
    }
}

fn unusable(error: io::Error) -> Failure {
    Failure::io("use a temporary file in TMPDIR", &error)
}

#[cfg(test)]
mod tests {
    use eunoe_client::desk_types::InboxEntry;
    use eunoe_client::types::Conversation;

    use super::*;

    #[test]
    fn the_last_change_counts_and_an_idle_inbox_ends_the_watch() {
        let entry = InboxEntry {
            conversation: Some(Conversation {
                id: "0a".to_owned(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let mut changes = Changes::default();
        changes.add(
            WatchInboxResponse {
                entries: vec![entry],
                ..Default::default()
            },
            "end",
        );
        assert!(changes.conversations["0a"].is_some());
        changes.add(
            WatchInboxResponse {
                erased_ids: vec!["0a".to_owned()],
                ..Default::default()
            },
            "end",
        );
        assert!(changes.conversations["0a"].is_none() && changes.has_erasures && !changes.is_complete);
        changes.add(WatchInboxResponse::default(), "end");
        assert!(changes.is_complete);
    }
}
