//! A tenant moves between two clusters, while its import is killed again and again.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::random::Random;
use serde_json::{Value, json};

use crate::common::tenant::{Tenant, until_upgraded};

const PEOPLE: usize = 1_200;
const BLOCKED: [&str; 2] = ["restricted", "withdrawn"];

async fn one_node() -> Cluster {
    let setup = Setup {
        nodes: 1,
        exclusive: false,
        ..Setup::default()
    };
    let cluster = Cluster::start_with(setup).await;
    until_upgraded(&cluster).await;
    cluster
}

/// Stores many ordinary people, and two whose messages are kept and must not be served.
async fn fill(shop: &Tenant<'_>) {
    let turn = json!({"from": "visitor", "text": "hello"});
    let line = |at| {
        json!({"id": format!("t{at}"), "visitor": format!("v{at}"), "turns": vec![&turn; 5]}).to_string()
    };
    let file = shop.write("chats.jsonl", &Vec::from_iter((0..PEOPLE).map(line)).join("\n"));
    shop.run(&format!("import {file} --purpose support")).await;
    for person in BLOCKED {
        shop.marketing_chat(person).await;
    }
    for line in [
        "subject restrict restricted",
        "hold place --subject withdrawn --ground legal-claims --review 2099-01-31",
        "consent withdraw withdrawn --purpose marketing",
    ] {
        shop.run(line).await;
    }
}

async fn assert_nothing_blocked_is_served(target: &Tenant<'_>) {
    for person in BLOCKED {
        for purpose in ["support", "marketing"] {
            let read = target
                .output(&format!("read --ref {person} --purpose {purpose}"))
                .await;
            let text = String::from_utf8_lossy(&read.stdout);
            assert!(!text.contains("offer"), "{person}: {text}");
            assert!(person != "restricted" || !text.contains("help"), "{text}");
        }
    }
}

/// Imports a file with attempts that are killed after random and growing times. Returns how many were killed.
async fn import_despite_kills(target: &Tenant<'_>, file: &str, random: &mut Random) -> u64 {
    for killed in 0.. {
        let mut command = target
            .cluster
            .eunoe(&["move", "import", file, "--tenant", target.name]);
        command.current_dir(target.cluster.dir());
        let mut import = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let limit = Duration::from_millis(random.below(40 * (killed + 1)));
        let ended = tokio::time::timeout(limit, import.wait()).await;
        if let Ok(status) = ended {
            assert!(status.unwrap().success());
            return killed;
        }
        import.kill().await.unwrap();
        assert_nothing_blocked_is_served(target).await;
    }
    unreachable!("the attempts are endless")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_import_serves_nothing_blocked_and_is_completed_by_repeating_it() {
    let (old, new) = tokio::join!(one_node(), one_node());
    let source = Tenant::with_policy(&old, "shop").await;
    fill(&source).await;
    let reads = [
        "read --ref t7",
        "conversation show --ref t7",
        "consent list withdrawn",
        "hold list",
    ];
    let read_all = async |shop: &Tenant<'_>| {
        let mut all = Vec::<Vec<Value>>::new();
        for line in reads {
            all.push(shop.lines(line).await);
        }
        all
    };
    let before = read_all(&source).await;
    source
        .run("move export-rights -o rights.move --writers-stopped")
        .await;
    source.run("move export-content -o content.move").await;

    let target = Tenant::new(&new, "shop");
    let mut random = Random::new();
    let mut killed = 0;
    for file in ["rights.move", "content.move"] {
        fs::copy(old.dir().join(file), new.dir().join(file)).unwrap();
        killed += import_despite_kills(&target, file, &mut random).await;
        assert_nothing_blocked_is_served(&target).await;
    }
    assert!(killed >= 2, "{killed}");
    // A cluster that has never had the tenant keeps all ids.
    assert_eq!(read_all(&target).await, before);
    target.assert_refused("read --ref restricted", "RESTRICTED").await;
    target.assert_texts("--ref withdrawn", &["help", "-"]).await;
    target.run("subject lift restricted --informed").await;
    target.assert_texts("--ref restricted", &["help", "offer"]).await;

    let erased = target
        .run("subject erase v7 --urgent --wait destroyed --ticket v7.ticket")
        .await;
    let id = erased["request"].as_str().unwrap();
    target.run(&format!("erasure receipt {id} -o v7.receipt")).await;
    target.run("audit policy -o log.policy").await;
    target
        .run("verify receipt v7.receipt --min-strength test --ticket v7.ticket --policy log.policy")
        .await;
    new.kill(1).await;
    let (is_intact, report) = new.fsck(1).await;
    assert!(is_intact, "{report}");
}
