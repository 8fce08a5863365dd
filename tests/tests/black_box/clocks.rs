//! Wrong wall clocks destroy nothing and date no message. The nodes are instrumented, so that their wall
//! clocks can jump while their monotonic clocks do not.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use eunoe_client::erasure_types::{ErasureKind, ErasureState};
use eunoe_client::{Client, input};
use eunoe_tests::cluster::{Cluster, Setup, connect, instrumented};
use eunoe_tests::wait::until;
use serde_json::Value;
use tempfile::TempDir;

use crate::erasure::{
    MESSAGES, PURPOSE, TENANT, append_text, assert_erased, assert_intact, create_chat, read_conversation,
    reason, visitor, wait_for,
};
use crate::retention::{expired, open, put};

const DAY_S: i64 = 86_400;
/// Longer than the default retention period.
const FAR_DAYS: i64 = 400;

async fn start(nodes: u64) -> (Cluster, TempDir) {
    let failpoints = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        nodes,
        arguments: &["--epoch-period", "1"],
        eunoed: instrumented::eunoed(),
        environment: vec![(instrumented::FAILPOINTS, failpoints.path().to_owned())],
        ..Setup::default()
    })
    .await;
    cluster.until_newest_version(1).await;
    (cluster, failpoints)
}

fn now_s() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    since.as_secs().try_into().unwrap()
}

/// Waits until `eunoe cluster status` reports this state of the clocks, and returns its report.
async fn until_clocks_are(cluster: &Cluster, state: &str) -> Value {
    until("the status reports the state of the clocks", async || {
        let status = cluster.cli(&["cluster", "status", "--role", "operator"]).await;
        Some(status[0]["clock"].clone()).filter(|clock| clock["state"] == state)
    })
    .await
}

/// Appends a message and returns the whole days between the machine's date and the message's.
async fn days_off(client: &Client, id: &str, name: &str) -> i64 {
    let message = input::text_message(id, visitor(name), PURPOSE, "what time is it");
    let ack = client.append(message).await.unwrap();
    (ack.time.unwrap().seconds - now_s() + DAY_S / 2).div_euclid(DAY_S)
}

/// Returns the reason for which an append is refused.
async fn refusal(cluster: &Cluster, id: &str, name: &str) -> String {
    let mut context = cluster.context("platform", TENANT, None);
    context.timeouts.call = Duration::from_secs(3);
    let refused = append_text(&connect(context).await, id, name, "refused").await;
    reason(&refused.err().unwrap()).to_owned()
}

async fn restart_with_error(cluster: &mut Cluster, failpoints: &TempDir, days: i64) {
    cluster.stop().await;
    instrumented::set_clock_error(failpoints.path(), days, &[]);
    cluster.start_again().await;
}

async fn confirm(cluster: &Cluster, days: i64) {
    let now = (now_s() + days * DAY_S).to_string();
    let confirm = ["cluster", "clock", "confirm", "--role", "operator", "--now", &now];
    assert_eq!(cluster.cli(&confirm).await[0]["state"], "OK");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_jump_of_all_clocks_erases_nothing_and_dates_no_message() {
    let (cluster, failpoints) = start(3).await;
    let client = cluster.client(TENANT).await;
    put(&cluster, "closing", 30, Some(0)).await;
    let kept = create_chat(&client, "kept").await;
    let closing = open(&client, "bert", "closing").await;
    let id = create_chat(&client, "anna").await;

    instrumented::set_clock_error(failpoints.path(), FAR_DAYS, &[]);
    until_clocks_are(&cluster, "UNCONFIRMED").await;
    assert_eq!(days_off(&client, &id, "anna").await, 0);
    // This conversation expires immediately, which shows that the leader has looked for expired data.
    let closed = client.close_conversation(input::by_id(&closing), PURPOSE).await;
    closed.unwrap();
    assert!(expired(&client, 1).await[0].kind() == ErasureKind::Conversation);
    assert!(
        cluster
            .metrics(1)
            .await
            .contains("eunoe_clock_unconfirmed_seconds")
    );
    let confirm = ["cluster", "clock", "confirm", "--role", "operator"];
    assert_eq!(cluster.cli_refused(&confirm).await["reason"], "CLOCKS_DIFFER");

    instrumented::set_clock_error(failpoints.path(), 0, &[]);
    until_clocks_are(&cluster, "OK").await;
    assert_eq!(days_off(&client, &id, "anna").await, 0);
    assert_intact(&client, &kept).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_with_a_wrong_clock_gives_messages_the_right_date() {
    let (cluster, failpoints) = start(3).await;
    let client = cluster.client_of(2, TENANT).await;
    let id = create_chat(&client, "anna").await;
    for days in [FAR_DAYS, -FAR_DAYS] {
        instrumented::set_clock_error(failpoints.path(), days, &[cluster.process(2).id()]);
        until_clocks_are(&cluster, "SKEWED").await;
        assert_eq!(days_off(&client, &id, "anna").await, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_restart_with_a_wrong_clock_erases_nothing_and_one_after_days_serves() {
    let (mut cluster, failpoints) = start(1).await;
    let id = create_chat(&cluster.client(TENANT).await, "anna").await;
    for (days, state, refused) in [
        (FAR_DAYS, "UNCONFIRMED", "CLOCK_UNCONFIRMED"),
        (-FAR_DAYS, "BEHIND", "CLOCK_BEHIND"),
    ] {
        restart_with_error(&mut cluster, &failpoints, days).await;
        until_clocks_are(&cluster, state).await;
        assert_eq!(refusal(&cluster, &id, "anna").await, refused);
        instrumented::set_clock_error(failpoints.path(), 0, &[]);
        until_clocks_are(&cluster, "OK").await;
        assert_eq!(days_off(&cluster.client(TENANT).await, &id, "anna").await, 0);
    }
    restart_with_error(&mut cluster, &failpoints, 5).await;
    let client = cluster.client(TENANT).await;
    assert_eq!(days_off(&client, &id, "anna").await, 5);
    confirm(&cluster, 5).await;
    let (texts, erased) = read_conversation(&client, &id).await;
    assert_eq!((texts.len() as u64, erased), (MESSAGES + 3, 0));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_rewind_ends_clock_behind_and_erased_data_stays_erased() {
    let (mut cluster, failpoints) = start(1).await;
    let client = cluster.client(TENANT).await;
    let old = create_chat(&client, "anna").await;
    instrumented::set_clock_error(failpoints.path(), FAR_DAYS, &[]);
    confirm(&cluster, FAR_DAYS).await;
    let day = expired(&client, 1).await.remove(0);
    wait_for(&client, &day.id, ErasureState::Destroyed).await;

    restart_with_error(&mut cluster, &failpoints, 0).await;
    assert!(until_clocks_are(&cluster, "BEHIND").await["message_time_ms"].is_null());
    assert_eq!(refusal(&cluster, &old, "anna").await, "CLOCK_BEHIND");
    let rewind = ["cluster", "clock", "rewind", "--role", "operator"];
    assert_eq!(cluster.cli(&rewind).await[0]["state"], "OK");

    let client = cluster.client(TENANT).await;
    let new = create_chat(&client, "bert").await;
    assert_intact(&client, &new).await;
    assert_erased(&client, &old).await;
    assert_eq!(days_off(&client, &old, "anna").await, 0);
}
