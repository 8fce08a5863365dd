//! The ledger shows who read a person's data, stays small under repeated reads, and is erased with the person.

use eunoe_client::accountability_types::ListAccessesRequest;
use eunoe_client::{MessageQuery, input};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::exposition;
use eunoe_tests::wait::until_true;
use serde_json::json;

use super::shutdown;
use crate::common::shop::{column, erase, shop};
use crate::common::tenant::{Tenant, caught_up, next_event};
use crate::erasure::visitor;
use crate::rights::start_cluster;

#[tokio::test(flavor = "multi_thread")]
async fn the_ledger_records_every_kind_of_read() {
    let mut cluster = start_cluster().await;
    a_thousand_pages_are_one_entry(&cluster).await;
    readers_are_named_until_they_are_erased(&shop(&cluster, "readers").await).await;
    only_people_whose_data_was_served_get_an_entry(&shop(&cluster, "owners").await).await;
    a_purpose_key_gets_no_entry(&Tenant::with_policy(&cluster, "keys").await).await;
    Box::pin(a_crash_loses_the_count_of_a_subscription_but_not_its_access(
        &mut cluster,
    ))
    .await;
    let plain = Tenant::new(&cluster, "plain");
    plain.chat("anna").await;
    plain.assert_refused("subject accesses anna", "NO_POLICY").await;
    Box::pin(shutdown::idle_streams_end_and_a_stalled_upload_loses_no_read(
        &mut cluster,
    ))
    .await;
}

async fn pending_entries(cluster: &Cluster, node: u64) -> f64 {
    let name = "eunoe_ledger_pending_entries";
    exposition::parse(&cluster.metrics(node).await).unwrap()[name].sum(name, &[])
}

async fn until_stored(cluster: &Cluster, node: u64) {
    until_true("the node has stored its entries", async || {
        pending_entries(cluster, node).await < 1.0
    })
    .await;
}

/// It would take one of the places for open entries, so that half as many subscriptions had one.
async fn a_purpose_key_gets_no_entry(tenant: &Tenant<'_>) {
    tenant.marketing_chat("anna").await;
    until_stored(tenant.cluster, 1).await;
    let read = tenant.lines("read --ref anna --purpose marketing --node 1").await;
    assert_eq!(read.last().unwrap()["text"], "offer");
    assert!(pending_entries(tenant.cluster, 1).await <= 1.0);
}

async fn a_crash_loses_the_count_of_a_subscription_but_not_its_access(cluster: &mut Cluster) {
    const NODE: u64 = 3;
    let tenant = shop(cluster, "crashed").await;
    tenant.chat("anna").await;
    let client = tenant.client_on("subject", "anna", Some(NODE)).await;
    let mut tail = caught_up(&client, "anna", "support", 1).await;
    let mut deliver = async || {
        tenant.append("anna", "support", "more").await;
        next_event(&mut tail).await.unwrap();
        until_stored(cluster, NODE).await;
    };
    // The hour may change during the test, so the newest entry is the one to check.
    let own = async |tenant: &Tenant<'_>| {
        let entries = tenant.lines("subject accesses anna").await;
        Vec::from_iter(entries.into_iter().filter(|entry| entry["self"] == true))
    };
    deliver().await;
    deliver().await;
    let counted = own(&tenant).await;
    assert_eq!(
        counted
            .iter()
            .map(|entry| entry["reads"].as_u64().unwrap())
            .sum::<u64>(),
        3
    );
    assert!(counted.iter().all(|entry| entry.get("open").is_none()));

    deliver().await;
    deliver().await;
    drop(tail);
    cluster.kill(NODE).await;
    cluster.restart(&[NODE]).await;
    let kept = own(&Tenant::new(cluster, "crashed")).await.pop().unwrap();
    assert_eq!(
        (&kept["open"], kept["last_at_ms"].as_u64().unwrap() % 3_600_000),
        (&json!(true), 3_599_999)
    );
}

async fn a_thousand_pages_are_one_entry(cluster: &Cluster) {
    let tenant = shop(cluster, "pages").await;
    tenant.chat("anna").await;
    let reads = async || {
        let entries = tenant.lines("subject accesses anna").await;
        // The hour may change during the test.
        assert!((1..=2).contains(&entries.len()));
        entries
            .iter()
            .map(|entry| entry["reads"].as_u64().unwrap())
            .sum::<u64>()
    };
    let before = reads().await;
    let entries = async || cluster.status_of(1).await.groups[0].applied;
    let applied = entries().await;
    for node in cluster.nodes() {
        let client = cluster.client_of(node, "pages").await;
        for _ in 0..334 {
            let query = MessageQuery::all(input::by_ref("anna"), "support");
            client.list_messages(query).next_page().await.unwrap();
        }
    }
    assert_eq!(reads().await, before + 1_002);
    // The control group has entries of its own, such as round-trip times.
    assert!(entries().await - applied < 20);

    erase(&tenant, "anna").await;
    tenant.assert_refused("subject accesses anna", "NOT_FOUND").await;
    tenant.run("subject set anna email=new@nord.example").await;
    assert!(tenant.lines("subject accesses anna").await.is_empty());
}

async fn readers_are_named_until_they_are_erased(tenant: &Tenant<'_>) {
    tenant
        .run("conversation create --ref t --visitor anna --agent ute")
        .await;
    tenant.append("t", "support", "help").await;
    let agent = tenant.token("agent", "ute").await;
    let own = tenant.token("subject", "anna").await;
    let admin = tenant.token("platform", "admin-7").await;
    for token in [&agent, &own, &admin] {
        tenant.run(&format!("read --ref t {token}")).await;
    }
    let named = async |options: &str| {
        let mut entries = tenant.lines(&format!("subject accesses anna {options}")).await;
        entries.retain(|entry| entry.get("pseudonym").is_some());
        entries
    };
    let all = named("").await;
    assert_eq!(column(&all, "reader"), ["ute", "anna", "admin-7"]);
    assert_eq!(column(&all, "purpose"), ["support"; 3]);
    let seen = named(&own).await;
    assert_eq!(column(&seen, "role"), ["agent", "subject", "platform"]);
    assert_eq!(
        (column(&seen, "reader"), &seen[1]["self"]),
        (vec![""; 3], &json!(true))
    );
    assert!(
        tenant.lines("subject accesses ute").await.is_empty(),
        "staff own nothing here"
    );

    let export = tenant.export("anna", "export", "").await;
    assert!(export.contains("\"access\"") && export.contains("EXPORT") && !export.contains("admin-7"));
    erase(tenant, "admin-7").await;
    assert_eq!(column(&named("").await, "reader"), ["ute", "anna", ""]);

    let client = tenant.cluster.client(tenant.name).await;
    let mut paged = 0;
    let mut request = ListAccessesRequest {
        subject: "anna".into(),
        page_size: 1,
        ..Default::default()
    };
    while paged == 0 || !request.page_token.is_empty() {
        let page = client.list_accesses(request.clone()).await.unwrap();
        paged += page.accesses.len();
        request.page_token = page.next_page_token;
    }
    assert_eq!(paged, tenant.lines("subject accesses anna").await.len());
}

async fn only_people_whose_data_was_served_get_an_entry(tenant: &Tenant<'_>) {
    tenant.run("conversation create --ref t --visitor anna").await;
    let client = tenant.cluster.client(tenant.name).await;
    let created = client.create_conversation(input::support("u", visitor("dora"), "support"));
    let id = created.await.unwrap().conversation.id;
    for about in ["bert", "carl"] {
        let mut message = input::text_message(&id, visitor("dora"), "support", "news");
        message.parts[0].about = vec![about.into()];
        client.append(message).await.unwrap();
    }
    tenant.run("subject restrict carl").await;
    let _tail = caught_up(&client, "u", "support", 2).await;
    for (subject, entries) in [("visitor/dora", 1), ("bert", 1), ("carl", 0), ("anna", 0)] {
        assert_eq!(
            tenant.lines(&format!("subject accesses {subject}")).await.len(),
            entries,
            "{subject}"
        );
    }
}
