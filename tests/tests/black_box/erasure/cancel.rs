//! E15: erasures that are held and cancelled, and names that are reused in the meantime, checked on every
//! node.

use eunoe_client::erasure_types::{Erasure, ErasureState, RequestErasureRequest};
use eunoe_client::{Client, Waited};
use eunoe_tests::cluster::{Cluster, connect};
use eunoe_tests::wait::WAIT_TIMEOUT;

use super::{
    TENANT, URGENT_REKEYS_ONLY, append_text, assert_erased, assert_intact, create_chat, erase,
    read_conversation, reason, start, state, subject, wait_for,
};

const HOUR: u32 = 3_600;

/// A request to erase a subject, with a hold during which it can be cancelled.
fn held(name: &str) -> RequestErasureRequest {
    RequestErasureRequest {
        hold_seconds: HOUR,
        ..subject(name, true)
    }
}

async fn refusal(client: &Client, id: &str) -> String {
    let refused = client
        .erasures()
        .cancel(id)
        .await
        .err()
        .expect("the cancellation is refused");
    reason(&refused).to_owned()
}

/// Waits until all keys of a cancelled erasure are reinstated.
async fn until_keys_reinstated(client: &Client, id: &str) -> Erasure {
    let mut watch = client.erasures().watch(id);
    tokio::time::timeout(WAIT_TIMEOUT, async {
        let mut last = None;
        while let Some(step) = watch.next().await {
            last = Some(step.expect("the watch yields an update"));
        }
        last.expect("the watch yields at least one update")
    })
    .await
    .expect("the watch ends when the erasure is cancelled")
}

async fn assert_everywhere_intact(cluster: &Cluster, conversation: &str) {
    for node in cluster.nodes() {
        assert_intact(&cluster.client_of(node, TENANT).await, conversation).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn e15_held_erasure_waits_and_can_be_cancelled_until_keys_are_destroyed() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let request = RequestErasureRequest {
        request_id: "thought again".into(),
        ..held("anna")
    };
    let erasure = erase(&client, request.clone()).await;
    let fence = erasure.fence_time.expect("is fenced");
    let end = erasure.hold_end_time.expect("is held");
    assert_eq!(end.seconds, fence.seconds + i64::from(HOUR));

    // A re-key skips the held erasure, even though it is urgent.
    let other = erase(&client, subject("bert", true)).await;
    wait_for(&client, &other.id, ErasureState::Destroyed).await;
    assert_eq!(refusal(&client, &other.id).await, "TOO_LATE");
    let now = client.erasures().get(&erasure.id).await.unwrap();
    assert_eq!((state(&now), now.keys_left), ("ERASURE_STATE_FENCED", 2));
    for node in cluster.nodes() {
        assert_erased(&cluster.client_of(node, TENANT).await, &anna).await;
    }

    for node in cluster.nodes() {
        // Cancelling again succeeds, on any node.
        let node_client = cluster.client_of(node, TENANT).await;
        let cancelled = node_client.erasures().cancel(&erasure.id).await.unwrap();
        assert_eq!(
            (state(&cancelled), cancelled.keys_left),
            ("ERASURE_STATE_CANCELLED", 0)
        );
        assert!(cancelled.cancel_time.is_some());
        assert_intact(&node_client, &anna).await;
    }
    assert_eq!(until_keys_reinstated(&client, &erasure.id).await.keys_left, 0);
    let waited = client
        .erasures()
        .wait_for(&erasure.id, ErasureState::Destroyed, WAIT_TIMEOUT)
        .await;
    assert!(matches!(waited, Ok(Waited::Cancelled(_))));
    let again = client.erasures().request(request).await.err().unwrap();
    assert_eq!(reason(&again), "CANCELLED");

    // The reinstated keys survive a restart of all nodes.
    cluster.kill_all().await;
    cluster.start_again().await;
    assert_everywhere_intact(&cluster, &anna).await;
    assert_erased(&client, &bert).await;
    append_text(&client, &anna, "anna", "still here").await.unwrap();
    let (texts, erased) = read_conversation(&client, &anna).await;
    assert_eq!(
        (texts.last().map(String::as_str), erased),
        (Some("still here"), 0)
    );

    let last = erase(&client, subject("anna", true)).await;
    assert_ne!(last.id, erasure.id);
    wait_for(&client, &last.id, ErasureState::Destroyed).await;
    assert_eq!(refusal(&client, &last.id).await, "TOO_LATE");
    assert!(read_conversation(&client, &anna).await.0.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e15_erasure_cannot_be_cancelled_while_a_later_one_supersedes_it() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    cluster.until_newest_version(1).await;
    let client = cluster.client(TENANT).await;
    let first = create_chat(&client, "anna").await;
    let by_platform = erase(&client, held("anna")).await;
    let second = create_chat(&client, "anna").await;
    let by_anna = erase(&client, held("anna")).await;
    assert_ne!(by_anna.id, by_platform.id);
    assert_eq!(refusal(&client, &by_platform.id).await, "ASKED_AGAIN");
    for conversation in [&first, &second] {
        assert_erased(&client, conversation).await;
    }
    for (erasure, conversation) in [(&by_anna, &second), (&by_platform, &first)] {
        client.erasures().cancel(&erasure.id).await.unwrap();
        assert_everywhere_intact(&cluster, conversation).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e15_reused_name_has_two_keys_after_a_cancel_and_both_are_erased() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let first = create_chat(&client, "anna").await;
    let erasure = erase(&client, held("anna")).await;
    let second = create_chat(&client, "anna").await;
    assert_ne!(first, second);
    assert_erased(&client, &first).await;
    assert_everywhere_intact(&cluster, &second).await;

    assert_eq!(
        state(&client.erasures().cancel(&erasure.id).await.unwrap()),
        "ERASURE_STATE_CANCELLED"
    );
    for conversation in [&first, &second] {
        assert_everywhere_intact(&cluster, conversation).await;
    }
    let both = erase(&client, subject("anna", true)).await;
    let both = wait_for(&client, &both.id, ErasureState::Destroyed).await;
    // Two subject keys for the same name, and one conversation key for each.
    assert_eq!((both.keys, both.keys_left), (4, 0));
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        for conversation in [&first, &second] {
            assert_erased(&node_client, conversation).await;
        }
    }
    let third = create_chat(&client, "anna").await;
    assert_everywhere_intact(&cluster, &third).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn dpo_cancels_any_erasure_and_a_platform_only_its_own() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let dpo = connect(cluster.context("dpo", TENANT, None)).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let by_dpo = erase(&dpo, held("anna")).await;
    let by_platform = erase(&client, held("bert")).await;
    assert_eq!(refusal(&client, &by_dpo.id).await, "ROLE");
    assert_erased(&client, &anna).await;
    dpo.erasures().cancel(&by_dpo.id).await.unwrap();
    dpo.erasures().cancel(&by_platform.id).await.unwrap();
    for conversation in [&anna, &bert] {
        assert_everywhere_intact(&cluster, conversation).await;
    }
    let other = cluster.client("other").await;
    create_chat(&other, "anna").await;
    assert_eq!(refusal(&other, &by_dpo.id).await, "NOT_FOUND");
}
