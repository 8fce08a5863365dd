//! Plants a marker in every kind of value, and checks each cell of the inventory.

mod moving;
mod required_policy;

use eunoe_chat::inventory::{Duty, End, Export, Lookup, Value};
use eunoe_tests::wait::until_true;

use crate::cluster::{Setup, run_with};
use crate::common::markers::{Dump, PERSON, address, all, marker, plant, rename, upload};
use crate::common::tenant::Tenant;

#[test]
fn every_kind_of_value_keeps_every_duty() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = plant(cluster, "values").await;

        let by_staff = Dump::of_person(&shop, "").await;
        let is_exported = |value: Value| !matches!(value.duties().export, Duty::No(_));
        assert_eq!(all(|it| by_staff.has(it)), all(is_exported));
        let is_masked = |value: Value| matches!(value.duties().mask, Duty::By(_));
        assert_eq!(all(|it| by_staff.has_masked(it)), all(is_masked));

        let own = Dump::of_person(&shop, &shop.token("subject", PERSON).await).await;
        let is_in_own = |value: Value| value.duties().export == Duty::By(Export::Every);
        assert_eq!(all(|it| own.has(it)), all(is_in_own));
        let left_out = serde_json::json!(Vec::from_iter(
            all(|it| !is_in_own(it)).into_iter().map(Value::name)
        ));
        assert!(own.contains(&format!("\"left_out\":{left_out}")) && own.contains("Internal notes"));
        assert!(!own.contains("no data of this kind") && !by_staff.contains("Internal notes"));

        for value in all(|it| marker(it).contains('@')) {
            let mut found = Vec::new();
            for option in ["", "--in-messages"] {
                let people = shop
                    .lines(&format!("subject find {} {option} --role dpo", address(value)))
                    .await;
                found.push(people.iter().any(|it| it["subject"] == PERSON));
            }
            let expected = [Lookup::Equals, Lookup::Contains].map(|it| value.duties().lookup == Duty::By(it));
            assert_eq!(found, expected, "{value:?}");
        }

        let hold = shop.run("hold list").await;
        shop.run(&format!("hold release {}", hold["hold"].as_str().unwrap()))
            .await;
        let id = shop
            .run("conversation list --subject link.4111111111111111@mail.example --purpose support")
            .await;
        for (end, line) in [
            (
                End::Purpose,
                format!("consent withdraw {PERSON} --purpose marketing"),
            ),
            (
                End::Conversation,
                format!("conversation erase --id {}", id["id"].as_str().unwrap()),
            ),
        ] {
            shop.run(&line).await;
            let expected = all(|it| is_exported(it) && it.duties().end > end);
            until_true(&format!("only {expected:?} remain"), async || {
                let dump = Dump::of_person(&shop, "").await;
                // The export names a linked visitor only in their conversations, but still counts them.
                all(|it| dump.has(it) || (it == Value::Link && dump.contains("\"linked_visitors\":1")))
                    == expected
            })
            .await;
        }
        let events = format!("audit events --subject {PERSON}");
        until_true("an event is about the person", async || {
            !shop.lines(&events).await.is_empty()
        })
        .await;
        shop.run(&format!("subject erase {PERSON}")).await;
        assert!(shop.lines(&events).await.is_empty());
        shop.assert_refused(&format!("subject export {PERSON} -o gone"), "NOT_FOUND")
            .await;
    });
}

#[test]
fn a_changed_title_belongs_to_its_purpose_and_a_hold_keeps_it() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "titles").await;
        shop.consent("anna").await;
        shop.run(
            "conversation create --ref t --visitor anna --title first --purpose support --purpose marketing",
        )
        .await;
        let show = format!(
            "conversation show --ref t {}",
            shop.token("subject", "anna").await
        );
        for (purpose, title) in [("support", "second"), ("marketing", "third")] {
            rename(&shop, "t", purpose, title).await.unwrap();
            assert_eq!(shop.run(&show).await["title"], title);
        }
        // A title is no label or field, so an import still sets those.
        let file = shop.write(
            "t.jsonl",
            r#"{"id":"t","visitor":"anna","labels":["vip"],"turns":[]}"#,
        );
        shop.run(&format!("import {file}")).await;
        assert_eq!(shop.run("conversation show --ref t").await["labels"][0], "vip");

        shop.run("hold place --ref t --ground legal-claims --review 2099-01-31")
            .await;
        assert_eq!(rename(&shop, "t", "support", "").await, Err("LEGAL_HOLD".into()));
        shop.run("consent withdraw anna --purpose marketing").await;
        assert_eq!(shop.run(&show).await["title"].as_str().unwrap_or_default(), "");
    });
}

#[test]
fn a_withdrawn_upload_is_not_counted_as_another_persons() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "uploads").await;
        let id = shop.marketing_chat("anna").await;
        upload(
            &cluster.client(shop.name).await,
            id.trim_start_matches("--id "),
            "anna",
            "tea",
        )
        .await;
        shop.run("consent withdraw anna --purpose marketing --urgent --wait destroyed")
            .await;
        assert_eq!(shop.run("subject export anna -o copy").await["omitted_parts"], 0);
    });
}

#[test]
fn the_end_of_a_purpose_removes_a_message_that_is_only_about_its_person() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "mentions").await;
        shop.chat("anna").await;
        shop.append("anna", "support", "wife").await;
        shop.run("edit --ref anna --seq 2 --text wife --about bert").await;
        assert_eq!(
            shop.run("subject complete bert --purpose support").await["redacted_messages"],
            1
        );
        shop.assert_texts("--ref anna", &["help", "REDACTED"]).await;
    });
}
