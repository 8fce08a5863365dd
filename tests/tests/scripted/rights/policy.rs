//! A policy applies atomically and switches enforcement on.

use serde_json::json;

use crate::cluster::run;
use crate::common::tenant::{POLICY, Tenant};

#[test]
fn the_first_policy_refuses_undeclared_purposes() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "first-policy");
        tenant
            .run("conversation create --ref anna --visitor anna --purpose support --purpose sales")
            .await;
        tenant.append("anna", "sales", "price").await;
        tenant
            .assert_texts("--ref anna --purpose sales", &["price"])
            .await;
        let file = tenant.write("policy.toml", POLICY);
        tenant.run(&format!("policy apply {file}")).await;
        for line in [
            "read --ref anna --purpose sales",
            "append --ref anna --from visitor --text more --purpose sales",
            "conversation create --ref bert --visitor bert --purpose sales",
        ] {
            tenant.assert_refused_everywhere(line, "PURPOSE_UNDECLARED").await;
        }
        tenant.chat("carl").await;
        tenant.assert_texts("--ref carl", &["help"]).await;
    });
}

#[test]
fn a_stale_version_changes_nothing() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "stale-policy");
        let first = tenant.write("1.toml", POLICY);
        let second = tenant.write("2.toml", &POLICY.replace("Seasonal", "Weekly"));
        assert_eq!(
            tenant.run(&format!("policy apply {first}")).await["changed"],
            true
        );
        assert_eq!(
            tenant.run(&format!("policy apply {first}")).await["changed"],
            false
        );
        assert_eq!(
            tenant.run(&format!("policy apply {second} --after 1")).await["changed"],
            true
        );
        let before = tenant.run("policy show").await;
        assert!(before.to_string().contains("Weekly offers"), "{before}");
        tenant
            .assert_refused(&format!("policy apply {first} --after 1"), "OTHER_VERSION")
            .await;
        assert_eq!(tenant.run("policy show").await, before);
        assert_eq!(tenant.lines("policy history").await.len(), 2);
    });
}

#[test]
fn an_invalid_file_names_line_and_key_and_changes_nothing() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "invalid-policy").await;
        let before = tenant.run("policy show").await;
        for (valid, invalid, key) in [
            // The command line finds these.
            ("basis = \"consent\"", "basis = \"consnet\"", "purpose.basis"),
            ("marketing = true", "marketing = \"yes\"", "purpose.marketing"),
            // Only the server finds these.
            (
                "basis = \"consent\"",
                "basis = \"legitimate-interests\"",
                "purpose.basis",
            ),
            (
                "recipients = [\"workshop\"]",
                "recipients = [\"unknown\"]",
                "purpose.recipients",
            ),
        ] {
            let line = POLICY.lines().position(|line| line == valid).unwrap() + 1;
            let text = POLICY.replace(valid, invalid).replace("Hafenweg", "Deichweg");
            let file = tenant.write("invalid.toml", &text);
            let error = tenant.error(&format!("policy apply {file}")).await;
            assert_eq!(
                json!([error["code"], error["file"], error["line"], error["key"]]),
                json!(["INVALID_FILE", file, line, key]),
                "{error}"
            );
            assert_eq!(tenant.run("policy show").await, before, "{invalid}");
        }
    });
}

#[test]
fn a_rule_keeps_closed_conversations_forever_only_if_it_says_so() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "rules").await;
        for (arguments, closed_days) in [
            ("default --messages 30", Some(365)),
            ("long --messages 3650", Some(3_650)),
            ("default --messages 30 --closed 7", Some(7)),
            ("default --messages 20", Some(7)),
            ("default --messages 20 --closed never", None),
            ("default --messages 10", None),
        ] {
            let rule = tenant.run(&format!("retention put {arguments}")).await;
            assert_eq!(rule["closed_days"].as_u64(), closed_days, "{arguments}");
        }
    });
}

#[test]
fn the_tenants_without_a_policy_can_be_listed() {
    run(async |cluster| {
        let ruled = Tenant::with_policy(cluster, "ruled").await;
        Tenant::new(cluster, "unruled").chat("anna").await;
        let lacking = cluster
            .client(ruled.name)
            .await
            .policies()
            .tenants_without_policy()
            .await;
        assert_eq!(lacking.unwrap(), ["unruled"]);
    });
}

#[test]
fn a_notice_has_the_actual_countries_and_periods() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "notice").await;
        tenant.run("retention put default --messages 30").await;
        let notice = tenant.run("notice show chat").await;
        assert_eq!(notice["version"], 1);
        assert_eq!(notice["controller"]["name"], "Fahrrad Nord GmbH");
        assert_eq!(notice["retentions"][0]["message_days"], 30, "{notice}");
        let config = std::fs::read_to_string(cluster.config(1)).unwrap();
        let config: toml::Table = toml::from_str(&config).unwrap();
        let country = config["site"].as_str().unwrap()[..2].to_uppercase();
        assert!(
            notice["countries"].as_array().unwrap().contains(&json!(country)),
            "{notice}"
        );
    });
}

#[test]
fn applying_the_template_names_what_it_removes_and_its_placeholders() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "template").await;
        let template = shop.run("policy init").await["toml"].as_str().unwrap().to_owned();
        // A user may uncomment the optional examples too.
        let mut uncommented = template.clone();
        for key in ["address", "dpo", "authority"] {
            uncommented = uncommented.replace(&format!("# {key} = "), &format!("{key} = "));
        }
        let file = shop.write("new.toml", &uncommented);
        let output = shop.output(&format!("policy apply {file}")).await;
        let warnings = String::from_utf8(output.stderr).unwrap();
        assert!(
            warnings.contains("name, contact, address, dpo, authority"),
            "{warnings}"
        );
        let applied: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let removed = applied["removed"].as_array().unwrap().iter();
        assert_eq!(
            Vec::from_iter(removed.map(|it| it["key"].as_str().unwrap())),
            [
                "purpose.support.attributes.ip",
                "purpose.support.recipients.workshop",
                "purpose.marketing",
                "purpose.accounts",
                "purpose.tracking",
                "purpose.fraud",
                "purpose.claims",
                "notice.site",
                "recipient.workshop",
            ]
        );
        let findings = shop.output("doctor --gdpr").await;
        assert!(String::from_utf8_lossy(&findings.stdout).contains("name is a placeholder"));
    });
}
