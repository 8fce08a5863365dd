//! Eunoe's subscribers in the live chat.

use std::collections::HashMap;
use std::sync::Arc;

use super::deliveries::Deliveries;
use crate::cases::PURPOSE;
use eunoe_client::types::part;
use eunoe_client::{Client, ClientError, TailEvent, TailStart, input};
use tokio::sync::mpsc;

use crate::Failure;

/// How subscribers reach the cluster.
#[derive(Clone, Copy)]
pub enum Subscribers {
    /// Each feed has one subscriber of every conversation.
    Feeds,
    /// Each has a connection and a tail.
    OwnConnections,
}

/// One of the subscribers of some conversations. Only a message proves that a node holds a subscription, so each
/// starts before the newest message, and reports that to `proofs`.
#[derive(Clone)]
pub(super) struct Subscriber {
    pub(super) number: usize,
    pub(super) proofs: mpsc::UnboundedSender<Result<(), String>>,
    pub(super) deliveries: Arc<Deliveries>,
}

impl Subscriber {
    pub(super) async fn follow_all(self, client: Client, ids: Arc<[String]>) {
        let mut feed = client.feed();
        let mut conversations = HashMap::with_capacity(ids.len());
        for (conversation, id) in ids.iter().enumerate() {
            let id = feed.subscribe(input::by_id(id), PURPOSE, self.start(conversation));
            conversations.insert(id, (conversation, false));
        }
        let followed = async {
            while let Some((id, event)) = feed.next().await {
                let (conversation, is_proven) =
                    conversations.get_mut(&id).ok_or("an event has no subscription")?;
                self.receive(*conversation, is_proven, event)?;
            }
            Ok(())
        };
        self.end(followed.await);
    }

    pub(super) async fn follow_one(self, client: Client, conversation: usize, id: String) {
        let followed = async {
            let mut tail = client
                .tail(input::by_id(id), PURPOSE, self.start(conversation))
                .await?;
            let mut is_proven = false;
            while let Some(event) = tail.next().await {
                self.receive(conversation, &mut is_proven, event)?;
            }
            Ok(())
        };
        self.end(followed.await);
    }

    fn start(&self, conversation: usize) -> TailStart {
        TailStart::AfterSeq(self.deliveries.acknowledged(conversation) - 1)
    }

    fn receive(
        &self,
        conversation: usize,
        is_proven: &mut bool,
        event: Result<TailEvent, ClientError>,
    ) -> Result<(), Failure> {
        let TailEvent::Message(mut message) = event? else {
            return Err("an event is not a message".into());
        };
        let Some(part::Content::Text(text)) = message.parts.pop().and_then(|part| part.content) else {
            return Err("a message has no text".into());
        };
        if std::mem::replace(is_proven, true) {
            self.deliveries
                .deliver(conversation, self.number, message.seq, &text);
        } else {
            // Sending fails only once the preparation is over.
            let _ = self.proofs.send(Ok(()));
        }
        Ok(())
    }

    fn end(&self, followed: Result<(), Failure>) {
        let cause = followed.map_or_else(|error| error.to_string(), |()| "its stream ended".to_owned());
        self.deliveries.lose(format!("a subscriber was lost: {cause}"));
        let _ = self.proofs.send(Err(cause));
    }
}
