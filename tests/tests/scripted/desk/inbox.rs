//! The inbox's order, pages, unread counts and previews.

use eunoe_client::desk_types::ListInboxRequest;
use eunoe_tests::cluster::connect;
use serde_json::json;

use crate::cluster::run;
use crate::common::desk::{assert_column, open};
use crate::common::scenario::string;
use crate::common::tenant::Tenant;

#[test]
fn the_inbox_follows_activity_and_rights() {
    run(async |cluster| {
        // The first listing builds the index, so it must find conversations that are older.
        pages_are_in_the_order_of_activity(&Tenant::new(cluster, "order")).await;
        let unread = Tenant::new(cluster, "unread");
        let rights = Tenant::with_policy(cluster, "rights").await;
        tokio::join!(
            Box::pin(markers_and_replies_reset_the_unread_count(&unread)),
            Box::pin(restrictions_and_withdrawals_hide_content(&rights)),
        );
    });
}

async fn pages_are_in_the_order_of_activity(tenant: &Tenant<'_>) {
    for visitor in ["a", "b", "c", "d", "e"] {
        open(tenant, visitor, "hello").await;
    }
    assert_column(tenant, "inbox", "ref", json!(["e", "d", "c", "b", "a"])).await;
    tenant.append("b", "support", "again").await;
    let client = connect(tenant.cluster.context("platform", tenant.name, None)).await;
    let mut request = ListInboxRequest {
        page_size: 2,
        ..Default::default()
    };
    let mut pages = Vec::new();
    while pages.is_empty() || !request.page_token.is_empty() {
        let page = client.list_inbox(request.clone()).await.unwrap();
        let references = page
            .entries
            .into_iter()
            .map(|entry| entry.conversation.unwrap().external_ref);
        pages.push(references.collect::<String>());
        request.page_token = page.next_page_token;
    }
    assert_eq!(pages, ["be", "dc", "a"]);
    request.page_token = "nonsense".to_owned();
    assert_eq!(
        client.list_inbox(request).await.err().unwrap().reason,
        "INVALID_FIELD"
    );
}

async fn markers_and_replies_reset_the_unread_count(tenant: &Tenant<'_>) {
    open(tenant, "anna", "one").await;
    let two = string(
        &tenant.run("append --ref anna --from visitor --text two").await,
        "message_id",
    );
    tenant.run("conversation assign --ref anna ida").await;
    let ida = tenant.token("agent", "ida").await;
    let inbox = format!("inbox {ida}");
    assert_column(tenant, &inbox, "unread", json!([2])).await;
    tenant
        .run(&format!("conversation mark-read --ref anna --seq 1 {ida}"))
        .await;
    tenant
        .run(&format!(
            "append --ref anna --from visitor --reply-to {two} --react 👍"
        ))
        .await;
    tenant
        .run("append --ref anna --from agent --event assigned")
        .await;
    assert_column(tenant, &inbox, "preview", json!(["two"])).await;
    assert_column(tenant, &inbox, "unread", json!([1])).await;
    tenant
        .run(&format!(
            "append --ref anna --from agent --reply-to {two} --text three"
        ))
        .await;
    assert_column(tenant, &inbox, "unread", json!([0])).await;
    assert_column(
        tenant,
        "read --ref anna",
        "reply_to",
        json!([null, null, two, null, two]),
    )
    .await;
    let markers = &tenant.run("conversation show --ref anna").await["read_markers"];
    assert_eq!(
        (&markers[0]["subject"], &markers[0]["seq"]),
        (&json!("ida"), &json!(1))
    );
}

async fn restrictions_and_withdrawals_hide_content(tenant: &Tenant<'_>) {
    tenant.marketing_chat("anna").await;
    tenant.chat("bert").await;
    assert_column(tenant, "search offer --purpose marketing", "ref", json!(["anna"])).await;
    tenant.run("consent withdraw anna --purpose marketing").await;
    assert_column(tenant, "inbox", "preview", json!(["help", "help"])).await;
    for purpose in ["support", "marketing"] {
        assert_column(
            tenant,
            &format!("search offer --purpose {purpose}"),
            "ref",
            json!([]),
        )
        .await;
    }
    tenant.run("subject restrict bert --ground accuracy").await;
    assert_column(tenant, "inbox", "ref", json!(["anna"])).await;
    assert_column(tenant, "search help", "ref", json!(["anna"])).await;
    tenant.error("conversation assign --ref bert ida").await;

    tenant.run("conversation assign --ref anna ida").await;
    assert_column(tenant, "search help --subject ida", "ref", json!(["anna"])).await;
    tenant.run("subject restrict ida --ground accuracy").await;
    assert_column(tenant, "search help --subject ida", "ref", json!([])).await;
    assert_column(tenant, "inbox --assignee ida", "ref", json!([])).await;
    tenant.error("conversation mark-read --ref anna ida").await;
}
