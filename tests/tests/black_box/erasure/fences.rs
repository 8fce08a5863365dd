//! FENCED holds on every node, including nodes that were paused or killed in the meantime.

use eunoe_client::erasure_types::{ErasureGrade, ErasureState, RequestErasureRequest};
use eunoe_client::types::ContentState;
use eunoe_client::{MessageQuery, TailStart, input};
use rustix::process::Signal;

use super::{
    PURPOSE, SHORT_LEASE, TENANT, URGENT_REKEYS_ONLY, append_text, assert_erased, assert_intact, create_chat,
    erase, reason, start, state, subject, until_full_grade, wait_for,
};

#[tokio::test(flavor = "multi_thread")]
async fn e14_fence_applies_to_every_read_on_every_node_and_only_to_its_target() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let mut nodes = Vec::new();
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        // Read the first page before the fence, and use the token for the second page after it.
        let query = MessageQuery {
            page_size: 5,
            ..MessageQuery::all(input::by_id(&anna), PURPOSE)
        };
        let mut pages = node_client.list_messages(query);
        assert_eq!(pages.next_page().await.unwrap().unwrap().messages.len(), 5);
        let tail = node_client
            .tail(input::by_id(&anna), PURPOSE, TailStart::AfterSeq(0))
            .await
            .unwrap();
        nodes.push((node_client, pages, tail));
    }

    let request = RequestErasureRequest {
        request_id: "case-1".into(),
        ..subject("anna", false)
    };
    let erasure = erase(&client, request.clone()).await;
    assert_eq!(
        (state(&erasure), erasure.keys, erasure.keys_left),
        ("ERASURE_STATE_FENCED", 2, 2)
    );
    for (node_client, pages, _) in &mut nodes {
        assert_erased(node_client, &anna).await;
        assert_intact(node_client, &bert).await;
        for message in pages.next_page().await.unwrap().unwrap().messages {
            assert!(message.state() == ContentState::Erased);
        }
        let first = node_client
            .get_message_by_seq(input::by_ref("anna"), 1, PURPOSE)
            .await
            .unwrap();
        assert!(first.state() == ContentState::Erased);
        let whole = node_client
            .get_conversation(input::by_id(&anna), PURPOSE)
            .await
            .unwrap();
        assert!(whole.content_state() == ContentState::Erased);
        assert!(whole.external_ref.is_empty() && whole.participants[0].subject.is_empty());
        let refused = append_text(node_client, &anna, "anna", "too late")
            .await
            .unwrap_err();
        assert_eq!(reason(&refused), "ERASED");
        // Repeating the request returns the same erasure.
        let again = node_client.erasures().request(request.clone()).await.unwrap();
        assert_eq!((again.erasure.id, again.created), (erasure.id.clone(), false));
    }

    // The person can return immediately as a new subject. The old conversation stays erased.
    let new = create_chat(&client, "anna").await;
    assert_ne!(new, anna);
    for (node_client, ..) in &nodes {
        assert_intact(node_client, &new).await;
        assert_erased(node_client, &anna).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e19_node_paused_beyond_its_lease_serves_nothing_erased_meanwhile() {
    let cluster = start(SHORT_LEASE).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    for paused in cluster.nodes() {
        let paused_client = cluster.client_of(paused, TENANT).await;
        assert_intact(&paused_client, &bert).await;
    }
    let paused = 3;
    let awake = cluster.client_of(1, TENANT).await;
    let paused_client = cluster.client_of(paused, TENANT).await;
    cluster.process(paused).signal(Signal::STOP);
    let erasure = erase(&awake, subject("anna", true)).await;
    assert_erased(&awake, &anna).await;
    // The paused node still has the old root in memory, so destruction relies on its lease expiring.
    let destroyed = wait_for(&awake, &erasure.id, ErasureState::Destroyed).await;
    assert!(
        destroyed.grade() == ErasureGrade::Threshold,
        "a paused node attested the destruction"
    );
    assert_eq!(destroyed.missing_nodes, [paused]);
    let reads: Vec<_> = (0..8)
        .map(|_| {
            let paused_client = paused_client.clone();
            let anna = anna.clone();
            tokio::spawn(async move { assert_erased(&paused_client, &anna).await })
        })
        .collect();
    cluster.process(paused).signal(Signal::CONT);
    for read in reads {
        read.await.unwrap();
    }
    assert_intact(&paused_client, &bert).await;
    until_full_grade(&awake, &erasure.id).await;
    let refused = append_text(&paused_client, &anna, "anna", "too late")
        .await
        .unwrap_err();
    assert_eq!(reason(&refused), "ERASED");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_fence_survives_every_kill() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    erase(&client, subject("anna", false)).await;
    // Nothing is flushed yet, so the state is rebuilt from the Raft log.
    cluster.kill_all().await;
    cluster.start_again().await;
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        assert_erased(&node_client, &anna).await;
        assert_intact(&node_client, &bert).await;
    }
    // The pending erasure also continues.
    let dora = create_chat(&client, "dora").await;
    let erasure = erase(&client, subject("dora", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    let mut all = client.erasures().list(0);
    let mut rekeyed = 0;
    while let Some(page) = all.next_page().await.unwrap() {
        rekeyed += page
            .iter()
            .filter(|erasure| erasure.state() == ErasureState::Destroyed)
            .count();
    }
    assert_eq!(
        rekeyed, 2,
        "an urgent erasure's re-key includes the waiting erasures"
    );
    assert_erased(&client, &dora).await;
    assert_intact(&client, &bert).await;
}
