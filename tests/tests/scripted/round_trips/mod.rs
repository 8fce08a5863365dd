//! Counts the round trips between nodes that each call of a chat platform waits for (docs/design/round-trips.md).

mod calls;

use std::collections::BTreeSet;
use std::time::Duration;

use eunoe_client::{TailEvent, TailStart, input};
use eunoe_types::Role;
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, run};
use crate::common::erasure::{create_chat, visitor};
use crate::common::tenant::Tenant;
use crate::links::{set_round_trips, until_leads_all};
use calls::{Call, Session};

/// Much longer than all other waits of a call.
const ROUND_TRIP_MS: u64 = 80;
const LEADER: u64 = 1;
const FOLLOWER: u64 = 2;

/// Rounds down from three quarters, because the other waits only add.
fn round_trips(time: Duration) -> u64 {
    (u64::try_from(time.as_millis()).unwrap() + ROUND_TRIP_MS / 4) / ROUND_TRIP_MS
}

async fn spread_over_cities(cluster: &Cluster) {
    until_leads_all(cluster, LEADER).await;
    for node in cluster.nodes() {
        set_round_trips(cluster, node, ROUND_TRIP_MS).await;
    }
}

#[test]
fn every_method_of_a_platform_has_a_limit() {
    let limited = BTreeSet::from_iter(calls::all().into_iter().map(|call| call.method));
    let is_for_platforms = |path: &str| {
        let roles = eunoe_server::grpc::roles(path);
        roles.is_some_and(|roles| roles.contains(&Role::Platform))
    };
    let methods = calls::methods().into_iter();
    let unlimited = methods.filter(|it| is_for_platforms(&calls::path(it)) && !limited.contains(it.name()));
    let unlimited = Vec::from_iter(unlimited.map(|it| it.name().to_owned()));
    assert!(unlimited.is_empty(), "calls.toml lacks {unlimited:?}");
}

/// A node's first calls also store things that all later ones share, and a periodic job can delay any one
/// call. So this takes the lowest count of three passes.
fn assert_within_limits(node: u64, limit: fn(&Call) -> u64) {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "cities").await;
        spread_over_cities(cluster).await;
        let calls = calls::all();
        let mut counts = vec![u64::MAX; calls.len()];
        for pass in 0..3 {
            let mut session = Session::new(cluster, tenant.name, node, pass);
            for (call, count) in calls.iter().zip(&mut counts) {
                let started = Instant::now();
                session.call(call).await;
                *count = round_trips(started.elapsed()).min(*count);
                // A follower learns of the commit, and no background work of one call delays the next.
                sleep(Duration::from_millis(ROUND_TRIP_MS)).await;
            }
        }
        let over = calls
            .iter()
            .zip(counts)
            .filter(|(call, count)| *count > limit(call));
        let over = Vec::from_iter(over.map(|(call, count)| format!("{}: {count}", call.method)));
        assert!(over.is_empty(), "too many round trips: {over:?}");
    });
}

#[test]
fn calls_through_the_leader_stay_within_their_limits() {
    assert_within_limits(LEADER, |call| call.leader);
}

#[test]
fn calls_through_a_follower_stay_within_their_limits() {
    assert_within_limits(FOLLOWER, |call| call.follower);
}

/// Each starts while earlier ones are in flight. Waiting for those would add half a round trip on average.
#[test]
fn overlapping_deliveries_and_pages_take_one_round_trip_each() {
    run(async |cluster| {
        let client = cluster.client_of(LEADER, "cities").await;
        let id = create_chat(&client, "anna").await;
        let message = || input::text_message(&id, visitor("anna"), "support", "hello");
        let first = client.append(message()).await.unwrap().seq;
        let tail = client.tail(input::by_id(&id), "support", TailStart::AfterSeq(first - 1));
        let mut tail = Box::pin(tail).await.unwrap();
        assert!(matches!(tail.next().await, Some(Ok(TailEvent::Message(_)))));
        spread_over_cities(cluster).await;
        let calls = (0..20).map(async |number| {
            sleep(Duration::from_millis(10 * number)).await;
            let sent = Instant::now();
            let read = async {
                client
                    .get_conversation(input::by_id(&id), "support")
                    .await
                    .unwrap();
                sent.elapsed()
            };
            let (ack, read) = tokio::join!(client.append(message()), read);
            ack.unwrap();
            (sent, read)
        });
        let deliveries = async {
            let mut times = Vec::new();
            while times.len() < 20 {
                if let TailEvent::Message(_) = Box::pin(tail.next()).await.unwrap().unwrap() {
                    times.push(Instant::now());
                }
            }
            times
        };
        let (calls, deliveries) = tokio::join!(join_all(calls), deliveries);
        let counts = calls.into_iter().zip(deliveries);
        let counts =
            Vec::from_iter(counts.map(|((sent, read), delivered)| [read, delivered - sent].map(round_trips)));
        assert_eq!(counts, [[1, 1]; 20]);
    });
}
