//! Masking of card numbers and IBANs, as described in docs/dpo/policy.md.

use std::fs;

use eunoe_tests::cluster::{Cluster, Setup};
use serde_json::{Value, json};

const CARD: &str = "4111 1111 1111 1111";
const POLICY: &str = r#"
controller = {name = "Shop", contact = "privacy@shop.example"}
[[purpose]]
name = "support"
description = "Answers"
basis = "contract"
categories = ["messages"]
"#;

async fn run(cluster: &Cluster, words: &str, last: &str) -> Vec<Value> {
    cluster
        .cli(&Vec::from_iter(
            words.split(' ').chain([last, "--tenant", "shop"]),
        ))
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn appends_edits_and_imports_are_masked_and_retries_stay_idempotent() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..Setup::default()
    })
    .await;
    cluster.until_newest_version(1).await;
    let file = cluster.dir().join("file");
    let with_file = async |words: &str, text: String| {
        fs::write(&file, text).unwrap();
        run(&cluster, words, file.to_str().unwrap()).await
    };
    let append = async |id: &str| {
        let ack = &run(
            &cluster,
            &format!("append --ref a --from visitor --request-id {id} --text"),
            CARD,
        )
        .await[0];
        (ack["masked"].as_u64().unwrap(), ack["replayed"] == true)
    };
    with_file("policy apply", POLICY.to_owned()).await;
    run(&cluster, "conversation create --ref a --visitor", "anna").await;
    assert_eq!(append("before").await, (0, false));
    with_file("policy apply", format!("{POLICY}masking = true")).await;
    assert_eq!(append("before").await, (0, true));
    assert_eq!(append("after").await, (1, false));
    assert_eq!(append("after").await, (1, true));
    append("edited").await;
    let edited = run(&cluster, "edit --ref a --seq 3 --text", "DE89370400440532013000").await;
    assert_eq!(edited[0]["masked"], 1);
    let line = json!({"id": "b", "visitor": "bert", "turns": [{"from": "visitor", "text": CARD}]});
    assert_eq!(with_file("import", line.to_string()).await[0]["masked"], 1);

    let read = [
        run(&cluster, "read --ref", "a").await,
        run(&cluster, "read --ref", "b").await,
    ]
    .concat();
    let texts = Vec::from_iter(read.iter().map(|message| message["text"].as_str().unwrap()));
    assert_eq!(
        texts,
        [
            CARD,
            "**** **** **** 1111",
            "******************3000",
            "**** **** **** 1111"
        ]
    );
}
