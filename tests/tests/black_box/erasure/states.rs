//! From FENCED to DESTROYED, for a person, a conversation and a tenant.

use eunoe_client::erasure_types::{ErasureGrade, ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::input;
use eunoe_tests::cluster::connect;
use eunoe_tests::wait::until_true;

use super::isolated_copy::assert_copy_stays_sealed;
use super::{
    MESSAGES, PURPOSE, SHORT_LEASE, TENANT, URGENT_REKEYS_ONLY, append_text, assert_erased, assert_intact,
    create_chat, erase, reason, start, state, subject, until_destroyed, visitor, wait_for,
};

#[tokio::test(flavor = "multi_thread")]
async fn e8_unresponsive_node_is_listed_as_missing_until_it_attests() {
    // Destruction waits for an unresponsive node's lease to expire, because its memory may still hold keys.
    let mut cluster = start(SHORT_LEASE).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let carl = create_chat(&client, "carl").await;
    let erasure = erase(&client, subject("anna", true)).await;
    let erasure = wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    assert!(erasure.grade() == ErasureGrade::Full && erasure.keys_left == 0);
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        assert_erased(&node_client, &anna).await;
        assert_intact(&node_client, &bert).await;
        let lookup = node_client.get_conversation(input::by_ref("anna"), PURPOSE).await;
        assert_eq!(reason(&lookup.err().unwrap()), "NOT_FOUND");
        assert!(
            node_client
                .get_conversation(input::by_ref("bert"), PURPOSE)
                .await
                .is_ok()
        );
    }

    cluster.kill(3).await;
    let erasure = erase(&client, subject("bert", true)).await;
    let (destroyed, _) = until_destroyed(&client, &erasure.id).await;
    assert!(
        destroyed.grade() == ErasureGrade::Threshold,
        "node 3 did not attest"
    );
    assert_eq!(destroyed.missing_nodes, [3]);
    assert_erased(&client, &bert).await;
    assert_copy_stays_sealed(&mut cluster, 3, &carl).await;
    cluster.restart(&[3]).await;
    until_true("the restarted node attests the destruction too", async || {
        let erasure = client.erasures().get(&erasure.id).await.unwrap();
        assert_eq!(state(&erasure), "ERASURE_STATE_DESTROYED");
        erasure.grade() == ErasureGrade::Full && erasure.missing_nodes.is_empty()
    })
    .await;
    let restarted = cluster.client_of(3, TENANT).await;
    assert_erased(&restarted, &anna).await;
    assert_erased(&restarted, &bert).await;
    assert_intact(&restarted, &carl).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn erasing_a_conversation_leaves_the_persons_other_conversations() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let first = create_chat(&client, "anna").await;
    let second = client
        .create_conversation(input::support("anna again", visitor("anna"), PURPOSE))
        .await
        .unwrap()
        .conversation
        .id;
    for _ in 0..MESSAGES {
        append_text(&client, &second, "anna", "kept").await.unwrap();
    }
    let request = RequestErasureRequest {
        target: Some(Target::ConversationExternalRef("anna".into())),
        ..subject("", true)
    };
    let erasure = erase(&client, request).await;
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        assert_erased(&node_client, &first).await;
        assert_intact(&node_client, &second).await;
        assert_eq!(
            reason(&append_text(&node_client, &first, "anna", "no").await.unwrap_err()),
            "ERASED"
        );
    }
    // The conversation's external reference can be reused.
    assert_ne!(create_chat(&client, "anna").await, first);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn tenant_erasure_needs_two_requesters_and_spares_other_tenants() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let other = cluster.client("other").await;
    let anna = create_chat(&client, "anna").await;
    let kept = create_chat(&other, "anna").await;
    let request = RequestErasureRequest {
        target: Some(Target::WholeTenant(true)),
        reason: ErasureReason::ContractEnded.into(),
        request_id: "leaving".into(),
        urgent: true,
        ..RequestErasureRequest::default()
    };
    let single_request = client.erasures().request(request.clone()).await;
    assert_eq!(reason(&single_request.err().unwrap()), "ROLE");
    let dpo = connect(cluster.context("dpo", TENANT, None)).await;
    for _ in 0..2 {
        // Two requests from the same person count as one approval.
        let requested = dpo.erasures().request(request.clone()).await.unwrap().erasure;
        assert_eq!(state(&requested), "ERASURE_STATE_REQUESTED");
    }
    assert_intact(&client, &anna).await;
    let erasure = erase(&client, request).await;
    let erasure = wait_for(&dpo, &erasure.id, ErasureState::Destroyed).await;
    // Tenant, subject, conversation, day.
    assert_eq!((erasure.keys, erasure.keys_left), (4, 0));
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        let lookup = node_client.get_conversation(input::by_id(&anna), PURPOSE).await;
        assert_eq!(reason(&lookup.err().unwrap()), "NOT_FOUND");
        assert_intact(&cluster.client_of(node, "other").await, &kept).await;
    }
}
