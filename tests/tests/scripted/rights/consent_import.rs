//! Consents from another system keep their times, and undo no later decision and no erasure.

use serde_json::{Value, json};

use crate::cluster::{Setup, run_with};
use crate::common::tenant::{POLICY, Tenant};

const HEADER: &str = "subject,purpose,state,time,notice,method,evidence\n";
const YEAR_2020_MS: u64 = 1_577_836_800_000;

fn consent(subject: &str, year: u32) -> String {
    format!("{subject},marketing,consented,{year}-01-01T00:00:00Z,chat,form,form 7\n")
}

fn withdrawal(subject: &str, year: u32) -> String {
    format!("{subject},marketing,withdrawn,{year}-01-01T00:00:00Z,,,\n")
}

fn import(shop: &Tenant<'_>, lines: &[String]) -> String {
    format!(
        "consent import {}",
        shop.write("consents.csv", &(HEADER.to_owned() + &lines.concat()))
    )
}

/// Returns a person's current state, and the length of their history.
async fn state(shop: &Tenant<'_>, subject: &str) -> Value {
    let listed = shop.run(&format!("consent list {subject}")).await;
    json!([
        listed["decisions"][0]["state"],
        listed["history"].as_array().unwrap().len()
    ])
}

fn counts(result: &Value) -> Value {
    json!(
        [
            "in_force",
            "superseded",
            "already_stored",
            "erased",
            "being_erased"
        ]
        .map(|key| &result[key])
    )
}

#[test]
fn the_newest_decision_counts_wherever_it_was_made() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::new(cluster, "moved");
        let policy = POLICY.replace(
            "marketing = true",
            "marketing = true\nrecipients = [\"workshop\"]",
        );
        shop.run(&format!("policy apply {}", shop.write("policy.toml", &policy)))
            .await;
        shop.consent("dirk").await;
        let command = import(
            &shop,
            &[
                consent("anna", 2020),
                consent("bert", 2020),
                withdrawal("bert", 2021),
                withdrawal("dirk", 2021),
            ],
        );
        assert_eq!(counts(&shop.run(&command).await), json!([2, 2, 0, 0, 0]));
        assert_eq!(counts(&shop.run(&command).await), json!([0, 0, 4, 0, 0]));
        assert_eq!(state(&shop, "bert").await, json!(["WITHDRAWN", 2]));
        assert_eq!(state(&shop, "dirk").await, json!(["CONSENTED", 2]));
        assert!(shop.lines("recipient pull --recipient workshop").await.is_empty());
        let anna = &shop.run("consent list anna").await["history"][0];
        assert_eq!(
            json!([
                anna["time_ms"],
                anna["evidence"],
                anna["notice_version"],
                anna["imported"]
            ]),
            json!([YEAR_2020_MS, "form 7", 1, true])
        );

        let create = |name| format!("conversation create --ref {name} --visitor {name} --purpose marketing");
        shop.assert_refused(&create("bert"), "PURPOSE_ENDED").await;
        shop.run(&create("anna")).await;
        shop.append("anna", "marketing", "offer").await;
        let command = import(&shop, &[withdrawal("erik", 2022), withdrawal("anna", 2022)]);
        let removals = json!([{"line": 3, "conversations": 1, "records": 0}]);
        assert_eq!(
            shop.run(&format!("{command} --dry-run")).await["removals"],
            removals
        );
        shop.run("read --ref anna --purpose marketing").await;
        let result = shop.run(&command).await;
        assert_eq!(
            (counts(&result), &result["removals"]),
            (json!([2, 0, 0, 0, 0]), &removals)
        );
        shop.assert_refused("read --ref anna --purpose marketing", "PURPOSE_ENDED")
            .await;
        assert!(!shop.lines("erasure list").await.is_empty());
        assert!(!shop.lines("recipient pull --recipient workshop").await.is_empty());

        // Bert has repeated his withdrawal here, so a consent from between the two is not his last word.
        shop.run("consent withdraw bert --purpose marketing").await;
        assert_eq!(
            counts(&shop.run(&import(&shop, &[consent("bert", 2023)])).await),
            json!([0, 1, 0, 0, 0])
        );
    });
}

#[test]
fn a_repeated_import_brings_no_erased_person_back() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "again").await;
        shop.chat("cleo").await;
        let waiting = shop.run("subject erase cleo --hold 3600").await["request"].clone();
        let command = import(
            &shop,
            &[
                consent("anna", 2020),
                consent("bert", 2020),
                withdrawal("cleo", 2020),
            ],
        );
        let erased = shop.write("erased.txt", "bert");
        assert_eq!(
            counts(&shop.run(&format!("{command} --erased {erased}")).await),
            json!([1, 0, 0, 1, 1])
        );
        shop.assert_refused("subject show bert", "NOT_FOUND").await;

        shop.run("subject erase anna --urgent --wait destroyed").await;
        shop.run(&format!("erasure cancel {}", waiting.as_str().unwrap()))
            .await;
        assert_eq!(
            counts(&shop.run(&format!("{command} --erased {erased}")).await),
            json!([0, 0, 1, 2, 0])
        );
        shop.assert_refused("subject show anna", "NOT_FOUND").await;
        assert_eq!(state(&shop, "cleo").await, json!(["WITHDRAWN", 1]));
    });
}

#[test]
fn a_line_that_the_policy_refuses_stores_nothing() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "refusing").await;
        let good = Vec::from_iter((0..300).map(|number| consent(&format!("person-{number}"), 2021)));
        for (bad, field) in [
            (consent("zoe", 2020).replace("marketing", "support"), "purpose"),
            (consent("zoe", 2020).replace("marketing", "unknown"), "purpose"),
            (consent("zoe", 2020).replace("chat", "site"), "notice"),
        ] {
            let error = shop.error(&import(&shop, &[&good[..], &[bad]].concat())).await;
            assert_eq!(
                json!([error["line"], error["field"]]),
                json!([302, field]),
                "{error}"
            );
        }
        let command = import(&shop, &good);
        assert_eq!(shop.run(&format!("{command} --dry-run")).await["lines"], 300);
        shop.assert_refused("subject show person-0", "NOT_FOUND").await;
        shop.assert_refused(&format!("{command} --role platform"), "ROLE")
            .await;
        assert_eq!(shop.run(&command).await["in_force"], 300);
    });
}

#[test]
fn a_consent_does_not_outlive_the_withdrawal_under_another_spelling() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "spelt").await;
        let error = shop
            .error(&import(&shop, &[consent("anna", 2020), withdrawal("Anna", 2021)]))
            .await;
        assert_eq!(json!([error["line"], error["field"]]), json!([2, "subject"]));
        shop.assert_refused("subject show anna", "NOT_FOUND").await;
        shop.run(&import(
            &shop,
            &[consent("ren\u{e9}", 2020), withdrawal("rene\u{301}", 2021)],
        ))
        .await;
        assert_eq!(state(&shop, "ren\u{e9}").await, json!(["WITHDRAWN", 2]));
    });
}

#[test]
fn a_withdrawal_reaches_its_address_in_any_letter_case() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "cased").await;
        let stored = [
            consent("Anna@x.eu", 2020),
            consent("bert@x.eu", 2020),
            consent("cleo@x.eu", 2022),
            withdrawal("Dana@x.eu", 2021),
            consent("aB", 2020),
        ];
        shop.run(&import(&shop, &stored)).await;
        let later = [
            withdrawal("anna@x.eu", 2021),
            withdrawal("BERT@x.eu", 2021),
            withdrawal("Cleo@x.eu", 2021),
            consent("dana@x.eu", 2020),
            withdrawal("Ab", 2021),
        ];
        let result = shop.run(&import(&shop, &later)).await;
        let counted = ["in_force", "superseded", "other_spellings"].map(|key| &result[key]);
        assert_eq!(counted, [4, 1, 4]);
        for subject in ["Anna@x.eu", "bert@x.eu", "dana@x.eu"] {
            assert_eq!(state(&shop, subject).await, json!(["WITHDRAWN", 2]), "{subject}");
        }
        assert_eq!(state(&shop, "cleo@x.eu").await, json!(["CONSENTED", 2]));
        // Other ids that differ in case are two people.
        assert_eq!(state(&shop, "aB").await, json!(["CONSENTED", 1]));
    });
}

#[test]
fn a_cancelled_erasure_brings_back_no_consent_that_was_withdrawn_in_a_file() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancelled-import").await;
        let names = ["anna", "bert", "cleo"];
        shop.run(&import(&shop, &names.map(|name| consent(name, 2020))))
            .await;
        let mut erasures = Vec::new();
        for name in names {
            erasures.push(shop.run(&format!("subject erase {name} --hold 86400")).await);
        }
        let file = [
            withdrawal("anna", 2021),
            withdrawal("bert", 2019),
            withdrawal("cleo", 2019),
        ];
        assert_eq!(shop.run(&import(&shop, &file)).await["being_erased"], 3);
        shop.run("consent withdraw cleo --purpose marketing").await;
        for erasure in erasures {
            shop.run(&format!(
                "erasure cancel {}",
                erasure["request"].as_str().unwrap()
            ))
            .await;
        }
        assert_eq!(state(&shop, "anna").await, json!(["WITHDRAWN", 2]));
        assert_eq!(state(&shop, "bert").await, json!(["CONSENTED", 1]));
        assert_eq!(state(&shop, "cleo").await, json!(["WITHDRAWN", 2]));
    });
}

#[test]
fn an_imported_objection_keeps_its_time_and_opens_one_case() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "objecting").await;
        shop.chat("anna").await;
        let objection = |purpose: &str, year| format!("anna,{purpose},objected,{year}-01-01T00:00:00Z,,,\n");
        let command = import(&shop, &[objection("support", 2020), objection("marketing", 2020)]);
        assert_eq!(counts(&shop.run(&command).await), json!([2, 0, 0, 0, 0]));
        assert_eq!(counts(&shop.run(&command).await), json!([0, 0, 2, 0, 0]));
        let listed = shop.run("consent list anna").await;
        let decisions = listed["decisions"].as_array().unwrap().iter();
        let found = Vec::from_iter(decisions.map(|it| json!([it["purpose"], it["state"], it["time_ms"]])));
        assert!(
            found.contains(&json!(["support", "OBJECTED", YEAR_2020_MS])),
            "{found:?}"
        );
        assert!(
            found.contains(&json!(["marketing", "WITHDRAWN", YEAR_2020_MS])),
            "{found:?}"
        );
        shop.assert_refused("read --ref anna", "PURPOSE_ENDED").await;
        shop.run(&import(&shop, &[objection("support", 2021)])).await;
        assert_eq!(shop.lines("case list").await.len(), 1);
    });
}

#[test]
fn no_chat_is_lost_to_a_period_that_nobody_chose() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "unruled").await;
        let new = json!({"id": "new", "turns": [{"from": "visitor", "text": "Hi"}]});
        let old = json!({"id": "old", "turns": [{"from": "visitor", "text": "Hi", "time": "2001-01-01T00:00:00Z"}]});
        let command = format!(
            "import {} --skip-bad",
            shop.write("chats.jsonl", &format!("{new}\n{old}"))
        );
        let error = shop.error(&command).await;
        assert_eq!(json!([error["line"], error["field"]]), json!([2, "time"]));
        shop.assert_refused("read --ref new", "NOT_FOUND").await;
        shop.run("retention put default --messages 365").await;
        let result = shop.run(&command).await;
        assert_eq!([&result["conversations"], &result["expired"]], [1, 1]);
    });
}
