//! Eunoe's agents in the live chat. Each watches their own inbox, with their own token and connection.

use std::collections::HashMap;
use std::sync::Arc;

use super::deliveries::Deliveries;
use super::inboxes::{AGENTS, Inboxes, Shown};
use crate::cases::PURPOSE;
use crate::cluster::Cluster;
use eunoe_client::desk_types::{InboxFilter, ListInboxRequest, WatchInboxResponse};
use eunoe_client::{Client, ClientError};
use tokio::task::JoinSet;

use crate::Failure;

pub(super) fn name(agent: usize) -> String {
    format!("agent/{agent}")
}

struct Agent {
    number: usize,
    client: Client,
    /// The conversations' numbers by their ids.
    numbers: Arc<HashMap<String, usize>>,
    inboxes: Arc<Inboxes>,
}

/// Starts the watches. They miss no message that is sent after this returns.
pub(super) async fn watch(
    cluster: &Cluster,
    ids: &[String],
    deliveries: &Arc<Deliveries>,
    tasks: &mut JoinSet<()>,
) -> Result<Arc<Inboxes>, Failure> {
    let inboxes = Arc::new(Inboxes::new(ids.len()));
    let numbers = Arc::new(HashMap::from_iter(ids.iter().cloned().zip(0..)));
    for number in 0..AGENTS {
        let agent = Agent {
            number,
            client: Client::connect(cluster.context_of_agent(&name(number))?).await?,
            numbers: Arc::clone(&numbers),
            inboxes: Arc::clone(&inboxes),
        };
        let position = agent.list().await?;
        let deliveries = Arc::clone(deliveries);
        tasks.spawn(async move {
            let cause = agent
                .follow(position)
                .await
                .map_or_else(|it| it.to_string(), |()| "it ended".to_owned());
            deliveries.lose(format!("an inbox watch was lost: {cause}"));
        });
    }
    Ok(inboxes)
}

fn filter() -> InboxFilter {
    InboxFilter {
        purpose: PURPOSE.to_owned(),
        ..InboxFilter::default()
    }
}

impl Agent {
    /// Reads the first page, and returns its position.
    async fn list(&self) -> Result<String, ClientError> {
        let request = ListInboxRequest {
            filter: Some(filter()),
            ..ListInboxRequest::default()
        };
        Ok(self.client.list_inbox(request).await?.position)
    }

    async fn follow(&self, position: String) -> Result<(), ClientError> {
        let mut watch = self.client.watch_inbox(filter(), position).with_updates();
        while let Some(response) = watch.next().await {
            let response = response?;
            self.receive(&response);
            if response.reload {
                self.list().await?;
                self.inboxes.reload(self.number);
            }
        }
        Ok(())
    }

    fn receive(&self, response: &WatchInboxResponse) {
        for entry in &response.entries {
            if let Some(conversation) = &entry.conversation {
                self.show(
                    &conversation.id,
                    conversation.head_seq,
                    &entry.preview,
                    entry.unread,
                );
            }
        }
        for update in &response.updates {
            self.show(
                &update.conversation_id,
                update.head_seq,
                &update.preview,
                update.unread,
            );
        }
    }

    /// The conversations that the load creates get no messages.
    fn show(&self, id: &str, head: u64, preview: &str, unread: u32) {
        if let Some(conversation) = self.numbers.get(id) {
            self.inboxes.show(&Shown {
                agent: self.number,
                conversation: *conversation,
                head,
                preview,
                unread,
            });
        }
    }
}
