//! A node whose backlog stays full refuses appends (docs/design/overload.md).

use std::time::Duration;

use eunoe_client::types::ParticipantKind;
use eunoe_client::{ClientError, ErrorCode, Outcome, Retry, input};
use eunoe_proto::chat::AppendMessageRequest;
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::{until, until_true};
use rustix::process::Signal;
use tokio::time::timeout;

use crate::chat::raw::raw_chat;
use crate::common::tenant::Tenant;

const TENANT: &str = "flood";
/// More messages than the smallest full backlog has.
const FLOOD: usize = 160;

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_message_has_a_delay_is_counted_and_is_not_stored() {
    let cluster = Cluster::start().await;
    let anna = || input::participant(ParticipantKind::Visitor, "anna");
    let client = cluster.client_of(1, TENANT).await;
    let created = client.create_conversation(input::support("chat", anna(), "support"));
    let id = created.await.unwrap().conversation.id;
    // The SDK would repeat a refused call.
    let node = raw_chat(&cluster, TENANT, 1);
    let append = |text: String| {
        let mut message = input::text_message(&id, anna(), "support", &text);
        message.request_id = text;
        let request = AppendMessageRequest {
            tenant: TENANT.to_owned(),
            message: Some(message),
            ..Default::default()
        };
        let mut node = node.clone();
        tokio::spawn(async move { node.append_message(request).await })
    };
    append("first".to_owned()).await.unwrap().unwrap();

    let signal_others = |signal| [2, 3].map(|node| cluster.process(node).signal(signal));
    signal_others(Signal::STOP);
    let flood = Vec::from_iter((0..FLOOD).map(|number| append(format!("flood-{number}"))));
    let mut probes = 0..;
    let (text, refusal) = until("a message is refused", async || {
        let text = format!("probe-{}", probes.next()?);
        let answer = timeout(Duration::from_millis(100), append(text.clone())).await;
        Some((text, ClientError::from(answer.ok()?.unwrap().err()?)))
    })
    .await;
    signal_others(Signal::CONT);
    assert_eq!(
        (refusal.code, &*refusal.reason, refusal.outcome),
        (ErrorCode::ResourceExhausted, "OVERLOADED", Outcome::NoEffect)
    );
    assert!(matches!(refusal.retry, Retry::AfterMs(1..)));
    let metrics = cluster.metrics(1).await;
    assert!(metrics.contains("eunoe_refusals_total{reason=\"OVERLOADED\"}"));

    futures::future::join_all(flood).await;
    until_true("messages are admitted again", async || {
        append("last".to_owned()).await.unwrap().is_ok()
    })
    .await;
    let stored = Tenant::new(&cluster, TENANT)
        .lines("read --ref chat --purpose support")
        .await;
    assert!(stored.iter().any(|it| it["text"] == "last"));
    assert!(stored.iter().all(|it| it["text"] != text));
}
