//! A tail with the events that it must ask for, and the events for read markers.

use std::fs;
use std::time::Duration;

use bytes::Bytes;
use eunoe_client::input;
use eunoe_client::types::part::Content;
use eunoe_proto::chat::tail_conversation_response::Event;
use eunoe_proto::chat::{TailConversationRequest, TailConversationResponse};
use futures::{StreamExt as _, stream};
use prost::Message as _;
use tonic::Streaming;
use tonic_types::StatusExt as _;

use crate::cluster::run;
use crate::common::caller::{Address, Caller};
use crate::common::tenant::Tenant;

/// Much longer than a notice takes, and shorter than the time between heartbeats.
const QUIET: Duration = Duration::from_secs(2);

/// One person's tail on one node. The SDK would resume it, and does not ask for these events.
pub(super) struct RawTail(Streaming<Bytes>);

impl RawTail {
    /// Follows a conversation from now, with drafts and read markers.
    pub(super) async fn open(
        tenant: &Tenant<'_>,
        reference: &str,
        role: &str,
        subject: &str,
        node: u64,
    ) -> Self {
        let option = tenant.token(role, subject).await;
        let token = fs::read_to_string(option.trim_start_matches("--token-file ")).unwrap();
        let caller = Caller {
            authorization: Some(format!("Bearer {token}")),
            ..Caller::default()
        };
        let cluster = tenant.cluster;
        let address = Address {
            endpoint: cluster.context("platform", tenant.name, Some(node)).endpoints[0].clone(),
            ca: fs::read(cluster.dir().join("tls/ca.pem")).unwrap(),
        };
        let request = TailConversationRequest {
            tenant: tenant.name.to_owned(),
            conversation: Some(input::by_ref(reference)),
            purpose: "support".to_owned(),
            drafts: true,
            read_markers: true,
            ..Default::default()
        };
        let requests = stream::iter([Bytes::from(request.encode_to_vec())]);
        let path = "/eunoe.chat.v1.ChatService/TailConversation";
        let opened = Box::pin(caller.open(caller.connect(&address), path, requests));
        Self(opened.await.unwrap())
    }

    /// Returns the next event other than a heartbeat, or the reason for which the tail ends.
    pub(super) async fn event(&mut self) -> Option<Result<Event, String>> {
        loop {
            let response = tokio::time::timeout(QUIET, self.0.next()).await.ok()??;
            let event = response.map(|it| TailConversationResponse::decode(it).unwrap().event.unwrap());
            match event {
                Ok(Event::Heartbeat(_)) => {}
                Ok(event) => return Some(Ok(event)),
                Err(status) => return Some(Err(status.get_details_error_info().unwrap().reason)),
            }
        }
    }

    /// Describes the events until the tail ends or is quiet.
    pub(super) async fn events(&mut self) -> Vec<String> {
        let mut events = Vec::new();
        while let Some(event) = self.event().await {
            events.push(event.map_or_else(|reason| reason, describe));
        }
        events
    }
}

fn describe(event: Event) -> String {
    match event {
        Event::Draft(draft) => format!("draft {}", draft.text),
        Event::ReadMarker(marker) => format!("{} read {}", marker.participant.unwrap().subject, marker.seq),
        Event::Message(message) => match &message.parts[0].content {
            Some(Content::Text(text)) => format!("message {text}"),
            Some(_) | None => "message".to_owned(),
        },
        Event::Redacted(_) => "redacted".to_owned(),
        Event::Closed(_)
        | Event::Typing(_)
        | Event::Heartbeat(_)
        | Event::Erased(_)
        | Event::Edited(_)
        | Event::Withheld(_) => "other".to_owned(),
    }
}

#[test]
fn each_reader_hears_of_a_read_marker_under_their_own_numbers() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "markers").await;
        tenant.chat("anna").await;
        tenant.run("conversation assign --ref anna ida").await;
        tenant.run("append --ref anna --private --text note").await;
        tenant.append("anna", "support", "more").await;
        let mut visitor = RawTail::open(&tenant, "anna", "subject", "anna", 1).await;
        let mut agent = RawTail::open(&tenant, "anna", "agent", "ida", 2).await;

        // The second call moves nothing.
        for _ in 0..2 {
            tenant.run("conversation mark-read --ref anna ida --node 3").await;
        }
        assert_eq!(visitor.events().await, ["ida read 2"]);
        assert_eq!(agent.events().await, ["ida read 3"]);
    });
}
