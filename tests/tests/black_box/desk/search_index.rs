//! What searches and lookups cost with the search index and without, counted in decrypted messages.

use eunoe_client::desk_types::SearchMessagesRequest;
use eunoe_client::types::{Attribute, FindSubjectsRequest, SetAttributesRequest};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::exposition;
use eunoe_tests::scan::Needles;
use eunoe_tests::wait::until_true;
use futures::future::join_all;
use serde_json::{Value, json};

use crate::common::desk::days_ago;
use crate::common::tenant::until_upgraded;
use crate::common::tenant::{POLICY, Tenant};
use crate::erasure::URGENT_REKEYS_ONLY;
use crate::rights::until_gauge;

const DECRYPTED: &str = "eunoe_decrypted_messages_total";
const BYTES: &str = "eunoe_search_index_bytes";
const BUILDING: &str = "eunoe_search_index_building";
/// Short conversations, each with two messages.
const CHATS: u64 = 300;
/// The messages of the one long conversation.
const LONG: u64 = 400;
/// The messages that a search of one match may decrypt: a block of the long conversation, and a few false candidates.
const FEW: f64 = 150.0;

async fn start(limits: &'static str, are_remote: bool) -> Cluster {
    let remote = if are_remote { "1" } else { "0" };
    let cluster = Cluster::start_with(Setup {
        arguments: URGENT_REKEYS_ONLY,
        limits,
        environment: vec![("EUNOE_TEST_REMOTE_GROUPS", remote.into())],
        ..Setup::default()
    })
    .await;
    until_upgraded(&cluster).await;
    cluster
}

/// Returns a word that no other number has.
fn word(number: u64) -> String {
    let letters = number.to_string().into_bytes().into_iter();
    String::from_iter(
        "word"
            .chars()
            .chain(letters.map(|digit| char::from(digit - b'0' + b'a'))),
    )
}

/// Imports conversations that all overlap in time.
async fn shop(cluster: &Cluster, chats: u64) -> Tenant<'_> {
    let shop = Tenant::new(cluster, "shop");
    let policy = POLICY.replace("recipients = [", "identifying = [\"email\"]\nrecipients = [");
    shop.run(&format!("policy apply {}", shop.write("policy.toml", &policy)))
        .await;
    let turn = |days, text| json!({"from": "visitor", "time": days_ago(days), "text": text});
    let short = (0..chats).map(|n| {
        let first = turn(
            200 + n % 100,
            format!("order 55 {n:04} is late, write to guest{n}@example.com or all@example.com"),
        );
        let turns = [first, turn(1 + n % 100, format!("thanks, {}", word(n)))];
        json!({"id": format!("c{n}"), "visitor": format!("v{n}"), "turns": turns})
    });
    let turns = Vec::from_iter((0..LONG).map(|n| turn(150, format!("thanks, long{}", word(n)))));
    let lines = short.chain([json!({"id": "long", "visitor": "lena", "turns": turns})]);
    let file = shop.write(
        "chats.jsonl",
        &String::from_iter(lines.map(|line| format!("{line}\n"))),
    );
    shop.run(&format!("import {file}")).await;
    shop
}

async fn metric(cluster: &Cluster, node: u64, name: &str) -> f64 {
    let families = exposition::parse(&cluster.metrics(node).await).unwrap();
    families.get(name).map_or(0.0, |family| family.sum(name, &[]))
}

/// Runs a command on node 2, and returns one key of its lines and the messages that the node decrypted.
async fn run(shop: &Tenant<'_>, line: &str, key: &str) -> (Value, f64) {
    let before = metric(shop.cluster, 2, DECRYPTED).await;
    let lines = shop.lines(&format!("{line} --node 2")).await;
    let values = lines.iter().map(|line| line[key].clone()).collect();
    (values, metric(shop.cluster, 2, DECRYPTED).await - before)
}

/// Waits until a command decrypts few messages. It must return the same before and after.
async fn until_indexed(shop: &Tenant<'_>, line: &str, key: &str, expected: Value) {
    until_true(&format!("the index answers `{line}`"), async || {
        until_gauge(shop.cluster, BUILDING, 0.0).await;
        let (found, decrypted) = run(shop, line, key).await;
        assert_eq!(found, expected, "{line}");
        decrypted < FEW
    })
    .await;
}

async fn assert_index_narrows_and_misses_no_write(are_remote: bool) {
    let cluster = start("", are_remote).await;
    let shop = &shop(&cluster, CHATS).await;
    assert_eq!(metric(&cluster, 2, BYTES).await, 0.0);
    shop.run("conversation assign --ref c9 otto").await;
    let otto = shop.token("agent", "otto").await;
    for (line, key, expected) in [
        (format!("search {}", word(7)), "ref", json!(["c7"])),
        ("search 550-123".to_owned(), "ref", json!(["c123"])),
        (format!("search long{}", word(100)), "seq", json!([101])),
        (format!("search {} {otto}", word(9)), "ref", json!(["c9"])),
        (format!("search {} {otto}", word(7)), "ref", json!([])),
        (
            "subject find GUEST42@example.com --in-messages".to_owned(),
            "subject",
            json!(["v42"]),
        ),
    ] {
        until_indexed(shop, &line, key, expected).await;
    }

    shop.run("edit --ref long --seq 4 --text lena@example.com").await;
    shop.append("c5", "support", "xylophone").await;
    shop.run("conversation update --ref c6 --field phone=+49-171-2345678")
        .await;
    for (line, key, expected) in [
        ("search xylophone".to_owned(), "ref", json!(["c5"])),
        ("search lena".to_owned(), "seq", json!([4])),
        (format!("search long{}", word(3)), "seq", json!([])),
        (
            "subject find lena@example.com --in-messages".to_owned(),
            "own_messages",
            json!([1]),
        ),
        (
            "subject find 0171/2345678 --in-messages".to_owned(),
            "subject",
            json!(["v6"]),
        ),
    ] {
        until_indexed(shop, &line, key, expected).await;
    }
    assert_attributes_are_indexed(shop).await;
}

async fn assert_attributes_are_indexed(shop: &Tenant<'_>) {
    let lines = Vec::from_iter((0..20).map(|n| format!("subject set v{n} email=mail{n}@example.com")));
    join_all(lines.iter().map(|line| shop.run(line))).await;
    let dpo = connect(shop.cluster.context("dpo", shop.name, Some(2))).await;
    let until_found = async |query: &str, expected: &[&str]| {
        until_true("the index answers for attributes", async || {
            let request = FindSubjectsRequest {
                query: query.into(),
                ..Default::default()
            };
            let page = dpo.find_subjects(request).await.unwrap();
            assert_eq!(
                Vec::from_iter(page.subjects.iter().map(|it| &it.subject)),
                expected,
                "{query}"
            );
            page.compared == expected.len() as u64
        })
        .await;
    };
    until_found("Mail7@example.com", &["v7"]).await;
    shop.run("subject set v7 email=new@example.com --node 1").await;
    until_found("new@example.com", &["v7"]).await;
    until_found("mail7@example.com", &[]).await;
    shop.run("subject set newcomer email=mail7@example.com --node 3")
        .await;
    until_found("mail7@example.com", &["newcomer"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_decrypts_only_candidates_and_sees_every_write() {
    assert_index_narrows_and_misses_no_write(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_index_of_a_replica_answers_for_a_node_without_the_group() {
    assert_index_narrows_and_misses_no_write(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_index_decrypts_only_the_new_message_of_a_conversation() {
    let cluster = start("", false).await;
    let shop = &shop(&cluster, 1).await;
    // It excludes every conversation, so the search itself decrypts nothing.
    let search = format!("search xylophone --before {} --node 2", days_ago(400));
    // The group's journal, which tells messages from other changes, starts within a second of the first search.
    until_true("the index adds one message alone", async || {
        let before = metric(&cluster, 2, DECRYPTED).await;
        shop.append("long", "support", "xylophone").await;
        shop.run(&search).await;
        until_gauge(&cluster, BUILDING, 0.0).await;
        metric(&cluster, 2, DECRYPTED).await - before == 1.0
    })
    .await;
    let (newest, _) = run(shop, "search xylophone --limit 1", "ref").await;
    assert_eq!(newest, json!(["long"]));
    let (older, _) = run(shop, &format!("search long{}", word(LONG - 1)), "seq").await;
    assert_eq!(older, json!([LONG]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_wipes_the_hashes_of_its_person_and_rebuilds_nothing_else() {
    let cluster = start("", false).await;
    let shop = &shop(&cluster, CHATS).await;
    shop.run("conversation create --ref pair --profile peer --visitor anna --purpose support")
        .await;
    for (author, text) in [("anna", "pregnant,bankrupt,divorced"), ("bert", "sorry")] {
        shop.run(&format!(
            "append --ref pair --from visitor --author {author} --text {text}"
        ))
        .await;
    }
    let secret = "search pregnant bankrupt divorced";
    until_indexed(shop, secret, "ref", json!(["pair"])).await;
    until_gauge(&cluster, BUILDING, 0.0).await;
    let before = metric(&cluster, 2, DECRYPTED).await;
    shop.run("subject erase anna --urgent --wait destroyed").await;
    // A filter that kept her words would make the node decrypt their conversation for every search.
    until_true("no filter has her words", async || {
        run(shop, secret, "ref").await == (json!([]), 0.0)
    })
    .await;
    assert_eq!(run(shop, "search sorry", "ref").await.0, json!(["pair"]));
    let decrypted = metric(&cluster, 2, DECRYPTED).await - before;
    assert!(
        decrypted < FEW,
        "{decrypted} messages were decrypted after the erasure"
    );
    for node in cluster.nodes() {
        let (found, files) = Needles::new(&["pregnant", "bankrupt"]).find_below(&cluster.node_dir(node));
        assert!(found.is_empty() && files > 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lookup_with_several_pages_counts_each_match_once_with_the_index_and_before_it() {
    let cluster = start("", false).await;
    let shop = &shop(&cluster, CHATS).await;
    let client = cluster.client(shop.name).await;
    let set = |n| {
        client.set_attributes(SetAttributesRequest {
            subject: format!("v{n}"),
            purpose: "support".into(),
            attributes: vec![Attribute {
                name: "email".into(),
                value: "all@example.com".into(),
                ..Default::default()
            }],
            ..Default::default()
        })
    };
    for result in join_all((0..CHATS).map(set)).await {
        result.unwrap();
    }
    for _before_and_after in 0..2 {
        for (option, key, each) in [
            ("--in-messages", "own_messages", json!(1)),
            ("", "attributes", json!(["email"])),
        ] {
            let (found, _) = run(shop, &format!("subject find all@example.com {option}"), key).await;
            assert_eq!(found, json!(vec![each; CHATS as usize]), "{key}");
        }
        until_gauge(&cluster, BUILDING, 0.0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_that_lacks_memory_covers_the_newest_conversations() {
    let cluster = start("search_index_bytes = 45000", false).await;
    let shop = &shop(&cluster, CHATS).await;
    let newest = format!("search {} --since {}", word(0), days_ago(10));
    shop.lines(&format!("{newest} --node 2")).await;
    until_gauge(&cluster, BUILDING, 0.0).await;
    let bytes = metric(&cluster, 2, BYTES).await;
    assert!((30_000.0..=45_000.0).contains(&bytes), "{bytes}");
    let (found, decrypted) = run(shop, &newest, "ref").await;
    assert!(found == json!(["c0"]) && decrypted < 20.0, "{found}, {decrypted}");
    let (found, decrypted) = run(shop, &format!("search {}", word(99)), "ref").await;
    assert!(
        found == json!(["c99"]) && decrypted > LONG as f64,
        "{found}, {decrypted}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_reads_each_message_once_and_caches_few_keys() {
    const MANY: u64 = 2_500;
    let cluster = start("search_index_bytes = 0", false).await;
    let shop = &shop(&cluster, MANY).await;
    let mut cluster_keys = Vec::new();
    for node in cluster.nodes() {
        cluster_keys.push((metric(&cluster, node, "eunoe_keys_in_memory").await as u64, node));
    }
    let (keys, node) = cluster_keys.into_iter().min().unwrap();
    let client = connect(cluster.context("platform", shop.name, Some(node))).await;
    let mut request = SearchMessagesRequest {
        query: "long*".into(),
        purpose: "support".into(),
        page_size: 20,
        ..Default::default()
    };
    let before = metric(&cluster, node, DECRYPTED).await;
    let mut hits = 0;
    loop {
        let page = client.search_messages(request.clone()).await.unwrap();
        assert_eq!(page.reached_time.is_some(), !page.next_page_token.is_empty());
        hits += page.hits.len() as u64;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    // A match is read again before it is returned.
    let decrypted = metric(&cluster, node, DECRYPTED).await - before;
    assert_eq!((hits, decrypted as u64), (LONG, 2 * MANY + 2 * LONG));
    // A conversation needs eight.
    let added = metric(&cluster, node, "eunoe_keys_in_memory").await as u64 - keys;
    assert!(added < 3 * MANY, "{added} keys");
    assert_eq!(metric(&cluster, node, BYTES).await, 0.0);
}
