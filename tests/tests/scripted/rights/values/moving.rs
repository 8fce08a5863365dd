//! The inventory's column for a tenant's export.

use std::fs;

use eunoe_chat::inventory::{Duty, Value};

use crate::cluster::{Setup, run_with};
use crate::common::markers::{Dump, PERSON, POLICY, all, marker, plant};
use crate::common::tenant::Tenant;

#[test]
fn a_tenants_export_carries_or_counts_every_kind_of_value() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = plant(cluster, "source").await;
        for line in [
            "conversation create --ref restricted --visitor bert",
            "conversation create --ref erased --visitor carl",
            "subject restrict bert",
            "subject erase carl",
            "notice shown dora --notice chat",
            "subject link dora emil",
        ] {
            shop.run(line).await;
        }
        // This stores the ledger's entries.
        shop.run(&format!("subject accesses {PERSON}")).await;
        fs::create_dir(cluster.dir().join("out")).unwrap();
        let result = shop.run("export -o out/all.jsonl").await;
        let dump = Dump::read(&cluster.dir().join("out"));
        let left_out = &result["left_out"];
        let moves = |value: Value| matches!(value.duties().transfer, Duty::By(_));
        assert_eq!(all(|it| dump.has(it)), all(moves));
        let is_counted = |it: Value| left_out["values"][it.name()].as_u64() > Some(0);
        // Audit events are the cluster's records and not the tenant's, so the export has no count of them.
        let stays = |it: Value| (!moves(it) && it != Value::AuditEvent) || it == Value::Link;
        assert_eq!(all(is_counted), all(stays));
        let counts = [
            &result["links"],
            &left_out["values"]["link"],
            &left_out["conversations"],
        ];
        assert_eq!(counts, [1, 1, 1]);

        let target = Tenant::new(cluster, "target");
        target
            .run(&format!("policy apply {}", target.write("policy.toml", POLICY)))
            .await;
        let erased = target.write("erased.txt", PERSON);
        assert_eq!(
            target
                .run(&format!("import out/all.jsonl --erased {erased}"))
                .await["erased"],
            1
        );
        target.consent(&marker(Value::Link)).await;
        let chat = format!("--ref {}", marker(Value::ExternalRef));
        let unlabel = format!("conversation update {chat} --unlabel {}", marker(Value::Label));
        target.run("import out/all.jsonl").await;
        let moved = Dump::of_person(&target, "").await;
        assert_eq!(all(|it| moves(it) && moved.has(it)), all(moves));
        target.run(&format!("{unlabel} --purpose marketing")).await;
        target.run("import out/all.jsonl").await;
        assert!(!Dump::of_person(&target, "").await.has(Value::Label));

        let purposes = [Value::Title, Value::Field];
        target
            .run(&format!("consent withdraw {PERSON} --purpose marketing"))
            .await;
        target.consent(PERSON).await;
        target.run("import out/all.jsonl").await;
        let shown = target.run(&format!("conversation show {chat}")).await.to_string();
        assert!(
            purposes.iter().all(|it| !shown.contains(&super::address(*it))),
            "{shown}"
        );
        target.run(&format!("subject erase {PERSON}")).await;
        target
            .assert_refused(&format!("subject show {}", marker(Value::Link)), "NOT_FOUND")
            .await;
    });
}

#[test]
fn an_import_warns_of_links_and_details_that_the_target_does_not_permit() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::new(cluster, "refusing");
        let policy = shop.write("policy.toml", &POLICY.replace("linking = true", ""));
        shop.run(&format!("policy apply {policy}")).await;
        let line = serde_json::json!({
            "id": "t", "visitor": "anna", "purposes": ["support", "marketing"], "labels": ["vip", "lead"], "turns": [],
            "detail_purposes": [{"purpose": "marketing", "labels": ["lead"]}],
            "links": [{"visitor": "anna", "person": "customer"}],
        });
        let result = shop
            .run(&format!("import {}", shop.write("t.jsonl", &line.to_string())))
            .await;
        let fields = Vec::from_iter(
            result["warnings"]
                .as_array()
                .unwrap()
                .iter()
                .map(|it| &it["field"]),
        );
        assert_eq!(fields, ["detail_purposes", "links"]);
        assert_eq!(
            shop.run("conversation show --ref t").await["labels"],
            serde_json::json!(["vip"])
        );

        // The person may have been erased since, and the visitor was not theirs then.
        shop.run(&format!("policy apply {}", shop.write("policy.toml", POLICY)))
            .await;
        let warnings = &shop.run("import refusing-t.jsonl").await["warnings"];
        assert!(warnings.to_string().contains("unknown person"), "{warnings}");
        shop.assert_refused("subject show customer", "NOT_FOUND").await;

        let earlier = serde_json::json!({"id": "u", "visitor": "anna", "turns": []});
        let file = shop.write("u.jsonl", &format!("{earlier}\n{line}"));
        let erased = shop.write("erased.txt", "customer");
        assert_eq!(
            shop.run(&format!("import {file} --erased {erased}")).await["erased"],
            2
        );

        shop.consent("anna").await;
        let twins = "--purpose marketing --field 4111111111111111=one --field 4000000000061111=two";
        shop.assert_refused(&format!("conversation update --ref t {twins}"), "INVALID_FIELD")
            .await;
    });
}
