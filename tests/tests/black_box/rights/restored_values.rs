//! The inventory's column for a restore.

use eunoe_chat::inventory::{Duty, Restore, Value};
use eunoe_tests::wait::until_true;

use crate::common::markers::{Dump, PERSON, all, marker, plant, rename};
use crate::common::tenant::Tenant;
use crate::restore::world::{HandOverProcess, NewNode};
use crate::rights::restore::{back_up, restore, start};

/// Also releases the hold among the markers.
async fn add_values_that_stay(shop: &Tenant<'_>) {
    let hold = shop.run("hold list").await;
    shop.run(&format!("hold release {}", hold["hold"].as_str().unwrap()))
        .await;
    shop.run("conversation create --ref other --visitor bert --title first --purpose support")
        .await;
    for text in ["wife", "typo"] {
        shop.append("other", "support", text).await;
    }
    shop.run("conversation update --ref other --label kept --label again --field kept=1")
        .await;
    for line in ["--unlabel again", "--label again --field kept=2"] {
        shop.run(&format!("conversation update --ref other {line}")).await;
    }
    shop.run(&format!("subject set {PERSON} --purpose marketing interest=tea"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn restoring_older_data_brings_back_no_value_that_was_removed_or_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), &["--epoch-period", "5", "--lease", "5"]).await;
    let mut shops = Vec::new();
    for name in ["removed", "overwritten"] {
        let shop = plant(&cluster, name).await;
        add_values_that_stay(&shop).await;
        shops.push(shop);
    }
    let data = back_up(&cluster).await;

    let reference = marker(Value::ExternalRef);
    let label = marker(Value::Label);
    let chat = format!("--ref {reference} --purpose marketing");
    for (shop, new) in shops.iter().zip(["", "new"]) {
        for seq in 1..=7 {
            // The fourth is the annotation, which is not edited.
            shop.run(&match new.is_empty() || seq == 4 {
                true => format!("redact {chat} --seq {seq} --reason other"),
                false => format!("subject rectify {chat} --seq {seq} --text {new}"),
            })
            .await;
        }
        rename(shop, &reference, "marketing", new).await.unwrap();
        rename(shop, "other", "support", new).await.unwrap();
        for line in [
            format!("conversation update {chat} --unlabel {label} --field lead={new}"),
            format!("subject set {PERSON} --purpose marketing email={new}"),
            format!("subject set {PERSON} --purpose marketing interest=tea"),
            "edit --ref other --seq 1 --text wife --about wife".to_owned(),
            "edit --ref other --seq 2 --text type".to_owned(),
            // A later hold does not keep what was gone.
            format!("hold place --subject {PERSON} --ground legal-claims --review 2099-01-31"),
            // The last binding write shows when all of them are backed up.
            "subject complete bert --purpose marketing".to_owned(),
        ] {
            shop.run(&line).await;
        }
    }
    until_true("the journal is backed up", async || {
        shops[1].run("subject show bert").await["backed_up"] == true
    })
    .await;
    cluster.stop().await;

    let node = restore(&cluster, &data).await;
    for mut shop in shops {
        shop.endpoint = Some(node.endpoint());
        assert_eq!(shop.run("policy confirm-restore").await["removed_values"], 5);
        let dump = Dump::of_person(&shop, "").await;
        let is_lost = |it: Value| it.duties().restore == Duty::By(Restore::Journal) || it == Value::Hold;
        let is_never_exported = |it: Value| matches!(it.duties().export, Duty::No(_));
        assert_eq!(
            all(|it| !dump.has(it)),
            all(|it| is_lost(it) || is_never_exported(it))
        );
        assert!(
            dump.contains("tea")
                && shop
                    .lines("recipient pull --recipient crm")
                    .await
                    .iter()
                    .all(|it| it["kind"] != "UPDATE")
        );
        shop.assert_texts("--ref other", &["REDACTED", "REDACTED"]).await;
        let other = shop.run("conversation show --ref other").await;
        assert_eq!(other["title"].as_str().unwrap_or_default(), "");
        assert_eq!(
            (&other["labels"], &other["fields"]["kept"]),
            (&serde_json::json!(["again", "kept"]), &"2".into())
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn no_waiting_erasure_hold_or_removal_keeps_a_stale_value() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), &["--epoch-period", "5", "--lease", "5"]).await;
    let mut shop = plant(&cluster, "stale").await;
    let names = ["person", "chat", "held", "removed", "removed-again"];
    for name in names {
        for line in [
            format!("conversation create --ref {name} --visitor {name} --purpose support"),
            format!("append --ref {name} --from agent --author agent/1 --text hello"),
            format!("conversation update --ref {name} --label old --label kept"),
        ] {
            shop.run(&line).await;
        }
    }
    shop.consent("person").await;
    let set = "subject set person --purpose marketing email";
    shop.run(&format!("{set}=old@example.com")).await;
    let data = back_up(&cluster).await;

    for name in names {
        shop.run(&format!("conversation update --ref {name} --unlabel old"))
            .await;
    }
    shop.run(&format!("{set}=new@example.com")).await;
    for name in ["removed", "chat"] {
        shop.run(&format!("conversation remove --ref {name} agent/1"))
            .await;
    }
    let mut waiting = Vec::new();
    for target in [
        "subject erase person",
        "conversation erase --ref chat --reason purpose-ended",
    ] {
        let erasure = shop.run(&format!("{target} --hold 6000")).await;
        waiting.push(erasure["request"].as_str().unwrap().to_owned());
    }
    shop.run("subject complete held --purpose marketing").await;
    until_true("the journal is backed up", async || {
        shop.run("subject show held").await["backed_up"] == true
    })
    .await;
    cluster.stop().await;

    let node = restore(&cluster, &data).await;
    shop.endpoint = Some(node.endpoint());
    for line in [
        "hold place --subject held --ground legal-claims --review 2099-01-31",
        "conversation remove --ref removed-again agent/1",
        "policy confirm-restore",
    ] {
        shop.run(line).await;
    }
    for id in waiting {
        shop.run(&format!("erasure cancel {id}")).await;
    }
    for name in names {
        let shown = shop.run(&format!("conversation show --ref {name}")).await;
        assert_eq!(shown["labels"], serde_json::json!(["kept"]), "{name}");
    }
    let attributes = shop.lines("subject get person --purpose marketing").await;
    assert!(!format!("{attributes:?}").contains("old@"), "{attributes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_restore_to_later_data_repeats_the_deletions_made_after_the_first() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), &["--epoch-period", "5", "--lease", "5"]).await;
    let mut shop = Tenant::with_policy(&cluster, "twice").await;
    shop.chat("anna").await;
    shop.run("conversation update --ref anna --label old --label kept")
        .await;
    let earlier = back_up(&cluster).await;
    // This raises the conversation's version.
    shop.run("conversation add --ref anna --agent agent/1").await;
    let later = back_up(&cluster).await;
    cluster.stop().await;

    let mut first = restore(&cluster, &earlier).await;
    shop.endpoint = Some(first.endpoint());
    shop.run("policy confirm-restore").await;
    shop.run("conversation update --ref anna --unlabel old").await;
    shop.run("policy await-backup").await;
    first.stop().await;

    let mut second = NewNode::configure(&cluster, 6, &[]);
    let holder = HandOverProcess::of(&cluster, &first, &second).await;
    second.restore(&["--data", &later]).await.unwrap();
    holder.done().await;
    second.start();
    second.client(&cluster, "operator", "").await;
    shop.endpoint = Some(second.endpoint());
    shop.run("policy confirm-restore").await;
    let shown = shop.run("conversation show --ref anna").await;
    assert_eq!(shown["labels"], serde_json::json!(["kept"]));
}
