//! Original times, and moving a tenant to another cluster.

use std::fs;
use std::time::SystemTime;

use eunoe_client::input;
use eunoe_client::types::{MessageInput, ParticipantKind, Timestamp};
use eunoe_tests::cluster::connect;
use serde_json::{Value, json};

use crate::common::desk::{assert_column, days_ago};
use crate::common::scenario::string;
use crate::common::tenant::Tenant;
use crate::rights::start_cluster;

fn chats() -> String {
    let turn = |from: &str, days, text: &str| json!({"from": from, "time": days_ago(days), "text": text});
    let turns = json!([
        turn("visitor", 400, "expired"),
        turn("visitor", 30, "Grüße\n=1+1"),
        {"from": "agent", "author": "ida", "time": days_ago(29), "private": true, "text": "note"},
        {"from": "agent", "author": "jon", "time": days_ago(28), "parts": [{"quote": 1}, {"text": "see"}],
         "attachments": [{"path": "move-plan.txt"}]},
    ]);
    let chats = [
        json!({"id": "gone", "turns": [turn("visitor", 500, "expired")], "status": "closed"}),
        json!({"id": "closed", "turns": [turn("bot", 40, "bye")], "status": "resolved", "title": "Old"}),
        json!({"id": "full", "visitor": "anna", "turns": turns, "assignee": "jon", "labels": ["vip"],
               "fields": {"order": "17"}, "former_participants": [{"subject": "ida", "kind": "agent"}]}),
    ];
    chats.map(|chat| format!("{chat}\n")).concat()
}

/// Every conversation and message, without the ids that a cluster assigns.
async fn contents(tenant: &Tenant<'_>) -> Vec<Value> {
    fn drop_ids(value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(drop_ids),
            Value::Object(object) => {
                object.retain(|key, _| !["id", "reply_to", "quoted_message_id"].contains(&key.as_str()));
                object.values_mut().for_each(drop_ids);
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }
    let mut lines = tenant.lines("inbox").await;
    for reference in ["closed", "full"] {
        lines.extend(tenant.lines(&format!("read --ref {reference}")).await);
    }
    lines.iter_mut().for_each(drop_ids);
    lines
}

#[tokio::test(flavor = "multi_thread")]
async fn history_keeps_its_times_and_moves_to_another_cluster() {
    let old = start_cluster().await;
    let source = &Tenant::new(&old, "move");
    source.write("plan.txt", "the plan");
    source.run("retention put default --messages 365").await;
    let import = format!("import {}", source.write("chats.jsonl", &chats()));
    let counts = source.run(&import).await;
    let keys = ["conversations", "messages", "expired", "expired_conversations"];
    assert_eq!(
        keys.map(|key| counts[key].as_u64().unwrap()),
        [2, 4, 2, 1],
        "{counts}"
    );
    assert_eq!(source.run(&import).await["already_stored"], 4);
    assert_column(source, "inbox", "state", json!(["OPEN", "CLOSED"])).await;
    assert_column(source, "read --ref full", "author", json!(["anna", "ida", "jon"])).await;
    let append = |time: String| format!("append --ref full --from visitor --text late --time {time}");
    source
        .assert_refused(&append("2999-01-01".into()), "INVALID_FIELD")
        .await;
    source.run("conversation create --ref empty --visitor bert").await;

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("tenant.jsonl");
    assert_eq!(
        source.run(&format!("export -o {}", file.display())).await["messages"],
        4
    );
    let expected = contents(source).await;
    drop(old);
    let new = start_cluster().await;
    let target = &Tenant::new(&new, "move");
    target.run(&format!("import {}", file.display())).await;
    assert_eq!(expected.len(), 7);
    assert_eq!(contents(target).await, expected);
    let messages = target.lines("read --ref full").await;
    assert_eq!(messages[2]["reply_to"], messages[0]["id"]);
    let age = Timestamp::from(SystemTime::now()).seconds - messages[0]["time_ms"].as_i64().unwrap() / 1_000;
    assert_eq!(age / 86_400, 30);
    let id = messages[2]["attachments"][0]["id"].as_str().unwrap();
    target.run(&format!("attach get --ref full {id} -o copy")).await;
    assert_eq!(fs::read(new.dir().join("copy")).unwrap(), b"the plan");
    an_expired_message_does_not_block_its_batch(target).await;
}

async fn an_expired_message_does_not_block_its_batch(tenant: &Tenant<'_>) {
    let id = string(
        &tenant.run("conversation create --ref batch --visitor cleo").await,
        "id",
    );
    let message = |days| MessageInput {
        time: Some(days_ago(days).parse().unwrap()),
        ..input::text_message(
            &id,
            input::participant(ParticipantKind::Visitor, "cleo"),
            "support",
            "hi",
        )
    };
    let client = connect(tenant.cluster.context("platform", tenant.name, None)).await;
    let results = client.append_many([3, 400, 2].map(message).to_vec()).await;
    let results = results
        .into_iter()
        .map(|result| result.map(|ack| ack.seq).map_err(|error| error.reason));
    assert_eq!(
        results.collect::<Vec<_>>(),
        [Ok(1), Err("ALREADY_EXPIRED".into()), Ok(2)]
    );
}
