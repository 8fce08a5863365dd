//! A feed carries many tails on one stream per node, and keeps its subscriptions independent.

use std::collections::HashMap;
use std::time::Duration;

use eunoe_client::types::ContentState;
use eunoe_client::{Client, Feed, SubscriptionId, TailEvent, TailStart, input};
use eunoe_proto::chat::{Subscription, TailConversationRequest, TailConversationsRequest};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use futures::{StreamExt as _, stream};

use super::raw::raw_chat;
use crate::common::tenant::Tenant;
use crate::erasure::{PURPOSE, TENANT, append_text, erase, read_conversation, subject, visitor};
use crate::rights::start_cluster;

/// The next event in words, or the reason of the error.
async fn next(feed: &mut Feed) -> (SubscriptionId, String) {
    let next = tokio::time::timeout(WAIT_TIMEOUT, Box::pin(feed.next())).await;
    let (id, event) = next.expect("an event arrives").expect("a subscription is left");
    let words = match event {
        Ok(TailEvent::Message(message)) => format!("message {}", message.seq),
        Ok(TailEvent::Edited(message)) => format!("edited {}", message.seq),
        Ok(TailEvent::Redacted(message)) => format!("redacted {}", message.seq),
        Ok(TailEvent::Closed(_)) => "closed".to_owned(),
        Ok(TailEvent::Typing(_)) => "typing".to_owned(),
        Ok(TailEvent::Erased) => "erased".to_owned(),
        Ok(TailEvent::Withheld) => "withheld".to_owned(),
        Err(error) => error.reason.into_owned(),
    };
    (id, words)
}

/// Asserts the next event of a feed, apart from those of the same subscription that are `skipped`.
async fn assert_next(feed: &mut Feed, id: SubscriptionId, expected: &str, skipped: &[&str]) {
    loop {
        let (actual, words) = next(feed).await;
        if actual != id || !skipped.contains(&words.as_str()) {
            return assert_eq!((actual, words.as_str()), (id, expected));
        }
    }
}

fn subscribe(feed: &mut Feed, reference: &str, purpose: &str, after: u64) -> SubscriptionId {
    feed.subscribe(input::by_ref(reference), purpose, TailStart::AfterSeq(after))
}

/// Subscribes, and receives the conversation's `last` message.
async fn follow(feed: &mut Feed, reference: &str, purpose: &str, last: u64) -> SubscriptionId {
    let id = subscribe(feed, reference, purpose, last - 1);
    assert_next(feed, id, &format!("message {last}"), &[]).await;
    id
}

/// Creates a conversation that is named after its visitor and has one message. Returns its id.
async fn create(client: &Client, name: &str) -> String {
    let request = input::support(name, visitor(name), PURPOSE);
    let id = client.create_conversation(request).await.unwrap().conversation.id;
    append_text(client, &id, name, "first").await.unwrap();
    id
}

#[tokio::test(flavor = "multi_thread")]
async fn subscriptions_are_independent_and_survive_a_killed_node() {
    let cluster = start_cluster().await;
    tokio::join!(
        Box::pin(every_kind_of_event_arrives(&cluster)),
        Box::pin(an_erasure_resets_only_its_subscription(&cluster)),
        Box::pin(an_erasure_drops_what_a_finished_tail_has_buffered(&cluster)),
        Box::pin(a_withdrawal_ends_only_its_subscription(&cluster)),
        Box::pin(a_subscription_far_behind_on_changes_still_ends(&cluster)),
        Box::pin(a_visitor_gets_only_what_is_theirs(&cluster)),
    );
    Box::pin(each_message_arrives_once_and_in_order(&cluster)).await;
}

async fn every_kind_of_event_arrives(cluster: &Cluster) {
    let tenant = Tenant::new(cluster, "events");
    let client = cluster.client(tenant.name).await;
    let conversation = create(&client, "anna").await;
    let mut feed = client.feed();
    let anna = follow(&mut feed, "anna", PURPOSE, 1).await;
    let absent = subscribe(&mut feed, "absent", PURPOSE, 0);
    assert_next(&mut feed, absent, "NOT_FOUND", &[]).await;
    // A notice may be lost, so repeat it until it is received.
    until_true("the typing notice is delivered", async || {
        client.typing(&conversation, visitor("anna"), true).await.unwrap();
        let notice = tokio::time::timeout(Duration::from_millis(500), next(&mut feed)).await;
        notice.is_ok_and(|(id, words)| id == anna && words == "typing")
    })
    .await;
    tenant.run("edit --ref anna --seq 1 --text changed").await;
    assert_next(&mut feed, anna, "edited 1", &["typing"]).await;
    tenant.run("conversation close --ref anna").await;
    assert_next(&mut feed, anna, "closed", &["typing"]).await;
    assert!(feed.next().await.is_none());
}

async fn an_erasure_resets_only_its_subscription(cluster: &Cluster) {
    let client = cluster.client_of(2, "erasure").await;
    create(&client, "anna").await;
    let kept = create(&client, "bert").await;
    let mut feed = client.feed();
    let anna = follow(&mut feed, "anna", PURPOSE, 1).await;
    let bert = follow(&mut feed, "bert", PURPOSE, 1).await;
    erase(&client, subject("anna", false)).await;
    assert_next(&mut feed, anna, "erased", &[]).await;
    append_text(&client, &kept, "bert", "second").await.unwrap();
    assert_next(&mut feed, bert, "message 2", &[]).await;
}

/// The conversation exceeds the SDK's flow-control window by less than the node buffers. So the node has read
/// all of it, and still holds its end.
async fn an_erasure_drops_what_a_finished_tail_has_buffered(cluster: &Cluster) {
    const LAST: u64 = 47;
    let tenant = Tenant::new(cluster, "buffers");
    let client = cluster.client(tenant.name).await;
    let id = create(&client, "anna").await;
    let text = "x".repeat(100_000);
    for _ in 1..LAST {
        append_text(&client, &id, "anna", &text).await.unwrap();
    }
    tenant.run("conversation close --ref anna").await;
    let start = TailStart::AfterSeq(0);
    let mut tail = client.tail(input::by_id(&id), PURPOSE, start).await.unwrap();
    assert!(matches!(tail.next().await, Some(Ok(TailEvent::Message(_)))));
    assert_eq!(read_conversation(&client, &id).await.0.len() as u64, LAST);
    erase(&client, subject("anna", false)).await;
    let mut last_readable = 1;
    let ending = loop {
        let event = tail.next().await.expect("the erasure is reported").unwrap();
        let TailEvent::Message(message) = event else {
            break event;
        };
        last_readable = message.seq;
    };
    assert!(matches!(ending, TailEvent::Erased) && last_readable < LAST);
}

/// Past a few changes, a subscription lists its conversation's keys instead of looking up each change.
async fn a_subscription_far_behind_on_changes_still_ends(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "behind").await;
    let client = cluster.client_of(1, tenant.name).await;
    let mut feed = client.feed();
    let mut subscriptions = Vec::new();
    for (name, guest) in [("anna", "ada"), ("bert", "ben")] {
        let id = create(&client, name).await;
        let mut message = input::text_message(id, visitor(name), PURPOSE, "news");
        message.parts[0].about = vec![visitor(guest).subject];
        client.append(message).await.unwrap();
        subscriptions.push(follow(&mut feed, name, PURPOSE, 2).await);
    }
    for number in 0..10 {
        let name = format!("other-{number}");
        tenant.consent(&visitor(&name).subject).await;
        erase(&client, subject(&name, false)).await;
    }
    erase(&client, subject("ada", false)).await;
    assert_next(&mut feed, subscriptions[0], "erased", &[]).await;
    tenant.run("subject restrict visitor/ben").await;
    assert_next(&mut feed, subscriptions[1], "withheld", &[]).await;
}

async fn a_withdrawal_ends_only_its_subscription(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "withdrawal").await;
    tenant.marketing_chat("anna").await;
    tenant.marketing_chat("bert").await;
    let mut feed = cluster.client_of(3, tenant.name).await.feed();
    let anna = follow(&mut feed, "anna", "marketing", 2).await;
    let bert = follow(&mut feed, "bert", "marketing", 2).await;
    tenant.run("consent withdraw anna --purpose marketing").await;
    assert_next(&mut feed, anna, "PURPOSE_ENDED", &["withheld", "erased"]).await;
    tenant.append("bert", "marketing", "more").await;
    assert_next(&mut feed, bert, "message 3", &[]).await;
}

async fn a_visitor_gets_only_what_is_theirs(cluster: &Cluster) {
    let tenant = Tenant::new(cluster, "visitors");
    for name in ["anna", "bert"] {
        let create = format!("conversation create --ref {name} --visitor {name} --agent ida");
        tenant.run(&create).await;
        tenant.append(name, PURPOSE, "question").await;
    }
    let mut feed = tenant.client_of("subject", "anna").await.feed();
    let own = follow(&mut feed, "anna", PURPOSE, 1).await;
    let foreign = subscribe(&mut feed, "bert", PURPOSE, 0);
    assert_next(&mut feed, foreign, "NOT_FOUND", &[]).await;
    tenant.run("append --ref anna --private --text SECRET").await;
    tenant.run("append --ref anna --from agent --text answer").await;
    let event = tokio::time::timeout(WAIT_TIMEOUT, feed.next()).await.unwrap();
    let Some((id, Ok(TailEvent::Message(message)))) = event else {
        panic!("expected a message");
    };
    assert_eq!((id, message.seq), (own, 2));
    assert!(message.parts[0].content == input::text("answer").content);
}

async fn each_message_arrives_once_and_in_order(cluster: &Cluster) {
    let client = cluster.client(TENANT).await;
    let mut feed = client.feed();
    let mut chats = HashMap::new();
    for number in 0..24 {
        let name = format!("chat-{number}");
        let conversation = create(&client, &name).await;
        let id = feed.subscribe(input::by_id(&conversation), PURPOSE, TailStart::AfterSeq(0));
        chats.insert(id, (name, conversation, 0));
    }
    for last in [2, 3] {
        for (name, conversation, _) in chats.values() {
            append_text(&client, conversation, name, "more").await.unwrap();
        }
        while chats.values().any(|(_, _, seq)| *seq < last) {
            let (id, words) = next(&mut feed).await;
            let (_, _, seq) = chats.get_mut(&id).unwrap();
            *seq += 1;
            assert_eq!(words, format!("message {seq}"));
        }
        if last == 2 {
            // The subscriptions are on the leaders.
            let mut groups = cluster.status_of(1).await.groups.into_iter();
            let leader = groups.find_map(|group| group.leader.filter(|_| group.kind == "data"));
            cluster.kill(leader.unwrap()).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unsubscribing_releases_the_tail_limit() {
    let setup = Setup {
        limits: "tails_per_tenant = 2",
        ..Setup::default()
    };
    let cluster = Cluster::start_with(setup).await;
    create(&cluster.client_of(1, TENANT).await, "anna").await;
    let mut context = cluster.context("platform", TENANT, Some(1));
    // Shorter than the wait that a full node asks for, so its refusal is final.
    context.timeouts.call = Duration::from_secs(4);
    let mut feed = connect(context).await.feed();
    let first = follow(&mut feed, "anna", PURPOSE, 1).await;
    follow(&mut feed, "anna", PURPOSE, 1).await;
    let refused = subscribe(&mut feed, "anna", PURPOSE, 0);
    assert_next(&mut feed, refused, "CALLER_TAILS", &[]).await;
    feed.unsubscribe(first);
    until_true("the node accepts another subscription", async || {
        let id = subscribe(&mut feed, "anna", PURPOSE, 0);
        next(&mut feed).await == (id, "message 1".to_owned())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_feed_counts_as_one_tail() {
    let setup = Setup {
        nodes: 1,
        limits: "tails_per_tenant = 1\nsubscriptions_per_tenant = 4",
        ..Setup::default()
    };
    let cluster = Cluster::start_with(setup).await;
    create(&cluster.client_of(1, TENANT).await, "anna").await;
    let mut context = cluster.context("platform", TENANT, Some(1));
    // Shorter than the wait that a full node asks for, so its refusal is final.
    context.timeouts.call = Duration::from_secs(4);
    let client = connect(context).await;
    let mut first = client.feed();
    let mut second = client.feed();
    for _ in 0..3 {
        follow(&mut first, "anna", PURPOSE, 1).await;
    }
    let refused = subscribe(&mut second, "anna", PURPOSE, 0);
    assert_next(&mut second, refused, "CALLER_TAILS", &[]).await;
    follow(&mut first, "anna", PURPOSE, 1).await;
    let refused = subscribe(&mut first, "anna", PURPOSE, 0);
    assert_next(&mut first, refused, "CALLER_TAILS", &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_interval_is_accepted_and_feeds_work() {
    let setup = Setup {
        limits: "round_interval_ms = 12",
        ..Setup::default()
    };
    let cluster = Cluster::start_with(setup).await;
    until_true("one node leads all groups", async || {
        let groups = cluster.status_of(1).await.groups;
        groups.iter().all(|group| group.leader == Some(1))
    })
    .await;
    Box::pin(an_erasure_resets_only_its_subscription(&cluster)).await;
    Box::pin(each_message_arrives_once_and_in_order(&cluster)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_decryption_serves_each_subscriber_only_what_its_purpose_permits() {
    let cluster = start_cluster().await;
    let tenant = Tenant::with_policy(&cluster, "shared").await;
    let client = cluster.client("shared").await;
    let mut new = input::support("chat", visitor("anna"), "support");
    new.purposes.push("fraud".into());
    let id = client.create_conversation(new).await.unwrap().conversation.id;
    tenant.chat("carl").await;
    tenant.run("subject object carl --purpose fraud").await;
    let mut feed = client.feed();
    let subscribe = |purpose| {
        (
            feed.subscribe(input::by_id(&id), purpose, TailStart::AfterSeq(0)),
            purpose,
        )
    };
    let purposes = HashMap::from(["support", "fraud", "support", "fraud"].map(subscribe));
    for _ in 0..4 {
        let mut message = input::text_message(&id, visitor("anna"), "support", "Carl has my bicycle");
        message.parts[0].about.push("carl".into());
        client.append(message).await.unwrap();
        for _ in &purposes {
            let next = tokio::time::timeout(WAIT_TIMEOUT, Box::pin(feed.next())).await;
            let (subscription, Ok(TailEvent::Message(message))) = next.unwrap().unwrap() else {
                panic!("expected a message");
            };
            let expected = match purposes[&subscription] {
                "support" => (ContentState::Ok, 1),
                _ => (ContentState::Withheld, 0),
            };
            assert!(
                (message.state(), message.parts.len()) == expected,
                "{}",
                purposes[&subscription]
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_event_after_a_change_of_leader_names_the_new_one() {
    let cluster = Cluster::start().await;
    cluster.until_newest_version(1).await;
    let client = cluster.client(TENANT).await;
    let id = create(&client, "anna").await;
    let lead = async |node: u64| {
        let row = cluster.status_of(1).await.nodes.remove(node as usize - 1);
        cluster
            .operator_of(1)
            .await
            .cluster()
            .set_leader_site(&row.site)
            .await
            .unwrap();
        until_true("the node leads all groups", async || {
            let groups = cluster.status_of(1).await.groups;
            groups.iter().all(|group| group.leader == Some(node))
        })
        .await;
        row.client_address
    };
    lead(1).await;
    let tail = TailConversationRequest {
        conversation: Some(input::by_id(&id)),
        purpose: PURPOSE.to_owned(),
        ..Default::default()
    };
    let request = TailConversationsRequest {
        tenant: TENANT.to_owned(),
        subscribe: vec![Subscription {
            id: 1,
            tail: Some(tail),
        }],
        ..Default::default()
    };
    let mut chat = raw_chat(&cluster, TENANT, 1);
    let responses = chat
        .tail_conversations(stream::iter([request]))
        .await
        .unwrap()
        .into_inner();
    let mut events = responses.flat_map(|response| stream::iter(response.unwrap().events));
    assert_eq!(events.next().await.unwrap().leader, "");
    for node in [2, 3] {
        let address = lead(node).await;
        for expected in [address.as_str(), ""] {
            append_text(&client, &id, "anna", "news").await.unwrap();
            assert_eq!(events.next().await.unwrap().leader, expected);
        }
    }
}
