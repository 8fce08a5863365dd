//! Search scopes, order and pages.

use eunoe_client::desk_types::SearchMessagesRequest;
use eunoe_tests::cluster::connect;
use serde_json::{Value, json};

use crate::cluster::run;
use crate::common::desk::assert_column;
use crate::common::desk::days_ago;
use crate::common::scenario::string;
use crate::common::tenant::Tenant;

/// Three conversations whose 300 messages alternate in time. Every tenth mentions a café.
fn chats() -> String {
    let chat = |first: u64| {
        let turn = |n: u64| {
            let word = if n.is_multiple_of(10) { "Café" } else { "tea" };
            json!({"from": "visitor", "time": days_ago(300 - n), "text": format!("{word} n{n}")})
        };
        let turns: Value = (first..300).step_by(3).map(turn).collect();
        format!(
            "{}\n",
            json!({"id": format!("c{first}"), "visitor": format!("v{first}"), "turns": turns})
        )
    };
    (0..3).map(chat).collect()
}

fn cafes(numbers: impl DoubleEndedIterator<Item = u64>) -> Value {
    numbers
        .rev()
        .filter(|n| n.is_multiple_of(10))
        .map(|n| format!("Café n{n}"))
        .collect()
}

#[test]
fn search_merges_conversations_newest_first() {
    run(async |cluster| {
        let tenant = &Tenant::new(cluster, "search");
        tenant
            .run(&format!("import {}", tenant.write("chats.jsonl", &chats())))
            .await;
        assert_column(tenant, "search CAFE", "text", cafes(0..300)).await;
        assert_column(tenant, "search caf* n20", "text", json!(["Café n20"])).await;
        assert_column(tenant, "search caf", "text", json!([])).await;
        assert_column(
            tenant,
            "search cafe --ref c1",
            "text",
            cafes((0..300).filter(|n| n % 3 == 1)),
        )
        .await;
        assert_column(
            tenant,
            "search cafe --subject v2",
            "text",
            cafes((0..300).filter(|n| n % 3 == 2)),
        )
        .await;
        let range = format!("search cafe --since {} --before {}", days_ago(205), days_ago(95));
        assert_column(tenant, &range, "text", cafes(95..205)).await;
        tenant.assert_refused("search ...", "INVALID_FIELD").await;

        let client = connect(cluster.context("platform", tenant.name, None)).await;
        let mut request = SearchMessagesRequest {
            query: "tea".into(),
            purpose: "support".into(),
            page_size: 7,
            ..Default::default()
        };
        let mut times = Vec::new();
        while times.is_empty() || !request.page_token.is_empty() {
            let page = client.search_messages(request.clone()).await.unwrap();
            times.extend(
                page.hits
                    .into_iter()
                    .map(|hit| hit.message.unwrap().time.unwrap().seconds),
            );
            request.page_token = page.next_page_token;
        }
        assert!(times.is_sorted_by(|newer, older| newer > older));
        assert_eq!(times.len(), 270);

        let hit = tenant.run("search n0").await;
        tenant
            .run(&format!(
                "redact --ref c0 --reason other --message-id {}",
                string(&hit, "id")
            ))
            .await;
        assert_column(tenant, "search cafe", "text", cafes(1..300)).await;
    });
}
