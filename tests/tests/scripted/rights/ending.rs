//! What is stored for a purpose ends with it.

use serde_json::json;

use crate::cluster::run;
use crate::common::rights::hold;
use crate::common::scenario::string;
use crate::common::tenant::{POLICY, Tenant};

#[test]
fn automated_decisions_end_with_their_purpose_unless_held() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "decided").await;
        for name in ["anna", "bert"] {
            tenant.chat(name).await;
            tenant
                .run(&format!(
                    "subject decision {name} --purpose fraud --outcome declined --logic score"
                ))
                .await;
        }
        tenant.run("subject complete anna --purpose support").await;
        assert!(tenant.export("anna", "before", "").await.contains("declined"));
        tenant.run("subject complete anna --purpose fraud").await;
        assert!(!tenant.export("anna", "after", "").await.contains("declined"));

        tenant.run(&hold("bert")).await;
        assert_eq!(
            tenant.run("subject complete bert --purpose fraud").await["pending"],
            true
        );
        assert!(tenant.export("bert", "held", "").await.contains("declined"));
    });
}

#[test]
fn a_linked_person_keeps_the_evidence_of_a_visitors_consent() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "evidence").await;
        let give = "--purpose marketing --notice chat --method checkbox --evidence form-7";
        // The consent comes before the link, after it, and from the person after the visitor saw the notice.
        for (name, early, late) in [
            ("anna", Some("anon"), None),
            ("bert", None, Some("anon")),
            ("cleo", None, Some("own")),
        ] {
            tenant.chat(&format!("own-{name}")).await;
            tenant
                .run(&format!("notice shown anon-{name} --notice chat"))
                .await;
            let link = Some(format!("subject link anon-{name} own-{name}"));
            let consent = |who: Option<&str>| who.map(|who| format!("consent give {who}-{name} {give}"));
            for line in [consent(early), link, consent(late)].into_iter().flatten() {
                tenant.run(&line).await;
            }
            for state in ["linked", "erased"] {
                let export = tenant
                    .export(&format!("own-{name}"), &format!("{name}-{state}"), "")
                    .await;
                for once in ["form-7", r#""type":"notice_shown""#] {
                    assert_eq!(export.matches(once).count(), 1, "{name}, {state}: {once}");
                }
                if state == "linked" {
                    tenant.run(&format!("subject erase anon-{name}")).await;
                }
            }
        }
    });
}

#[test]
fn a_consent_that_was_never_given_keeps_no_conversation() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "never-given").await;
        let plain = tenant.chat("anna").await;
        let held = tenant.chat("bert").await;
        let consented = tenant.marketing_chat("cleo").await;
        tenant.run(&hold("bert")).await;
        for (name, erased) in [("anna", 1), ("bert", 0), ("cleo", 0)] {
            let done = tenant
                .run(&format!("subject complete {name} --purpose support"))
                .await;
            assert_eq!(done["erased_conversations"], erased, "{name}");
            tenant.consent(name).await;
        }
        tenant
            .assert_texts(&format!("{plain} --purpose marketing"), &["ERASED"])
            .await;
        tenant
            .assert_texts(
                &format!("{consented} --purpose marketing"),
                &["REDACTED", "offer"],
            )
            .await;

        // Neither a later consent nor a new start revives what a hold keeps.
        tenant
            .run("subject complete bert --purpose support --resume")
            .await;
        for purpose in ["marketing", "support"] {
            for call in ["conversation show", "append --from visitor --text late"] {
                tenant
                    .assert_refused_everywhere(&format!("{call} {held} --purpose {purpose}"), "PURPOSE_ENDED")
                    .await;
            }
        }
        tenant
            .run(&format!("conversation show {held} --purpose claims"))
            .await;
        tenant
            .run("conversation create --ref new --visitor bert --purpose support --purpose marketing")
            .await;
        tenant.append("new", "support", "again").await;
        tenant.assert_texts("--ref new", &["again"]).await;
    });
}

#[test]
fn labels_and_fields_end_with_their_purpose() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "labelled").await;
        let details = async |name: &str| {
            let shown = tenant.run(&format!("conversation show --ref {name}")).await;
            (shown["labels"].clone(), shown["fields"].clone())
        };
        for name in ["anna", "bert"] {
            tenant.marketing_chat(name).await;
            let update = format!("conversation update --ref {name}");
            tenant
                .run(&format!(
                    "{update} --label bike --label new --field order=7 --field size=M"
                ))
                .await;
            tenant
                .run(&format!(
                    "{update} --purpose marketing --label lead --label bike --unlabel new --field size=L"
                ))
                .await;
            assert_eq!(
                details(name).await,
                (json!(["bike", "lead"]), json!({"order": "7", "size": "L"}))
            );
        }
        tenant.run(&hold("bert")).await;
        for name in ["anna", "bert"] {
            tenant
                .run(&format!("consent withdraw {name} --purpose marketing"))
                .await;
            assert_eq!(
                details(name).await,
                (json!(["bike"]), json!({"order": "7"})),
                "{name}"
            );
            tenant.consent(name).await;
            tenant
                .run(&format!(
                    "conversation update --ref {name} --purpose marketing --label back"
                ))
                .await;
            assert_eq!(
                details(name).await,
                (json!(["back", "bike"]), json!({"order": "7"})),
                "{name}"
            );
        }

        // A purpose without a purpose key.
        tenant
            .run("conversation create --ref cleo --visitor cleo --purpose support --purpose fraud")
            .await;
        tenant.run("conversation update --ref cleo --label bike").await;
        tenant
            .run("conversation update --ref cleo --purpose fraud --label suspect --field risk=high")
            .await;
        tenant.run("subject object cleo --purpose fraud").await;
        assert_eq!(details("cleo").await.0, json!(["bike"]));
        assert!(tenant.export("cleo", "objected", "").await.contains("suspect"));
        tenant
            .run("conversation update --ref cleo --field risk=low")
            .await;
        assert!(
            tenant
                .export("cleo", "overwritten", "")
                .await
                .contains(r#""risk":"low""#)
        );
        tenant.run("subject complete cleo --purpose fraud").await;
        assert!(!tenant.export("cleo", "completed", "").await.contains("suspect"));
    });
}

#[test]
fn a_reviewers_name_ends_with_their_erasure() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "reviewer").await;
        for (name, reviewer) in [("anna", "dora"), ("bert", "emil")] {
            tenant.chat(name).await;
            let case = string(&tenant.run(&format!("subject review {name}")).await, "case");
            let token = tenant.token("dpo", reviewer).await;
            assert_eq!(
                tenant
                    .run(&format!("case close {case} --outcome fulfilled {token}"))
                    .await["reviewer"],
                reviewer
            );
        }
        tenant.run("subject erase dora").await;
        let closed = json!(tenant.lines("case list --closed").await).to_string();
        assert!(
            closed.contains("anna") && !closed.contains("dora") && closed.contains("emil"),
            "{closed}"
        );
        assert!(!tenant.export("bert", "reviewed", "").await.contains("emil"));
        tenant.run("subject erase bert").await;
        assert!(
            !json!(tenant.lines("case list --closed").await)
                .to_string()
                .contains("emil")
        );
    });
}

#[test]
fn a_wider_purpose_pauses_its_consents() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "paused");
        let apply = async |offers: &str, options: &str| {
            let file = tenant.write("policy.toml", &POLICY.replace("\"Seasonal offers\"", offers));
            tenant.run(&format!("policy apply {file} {options}")).await["paused_consents"].clone()
        };
        let read = |name: &str| format!("--ref {name} --purpose marketing");
        assert_eq!(apply("\"Ofers\"", "").await, 0);
        for name in ["anna", "bert", "anon"] {
            tenant.marketing_chat(name).await;
        }
        tenant.run("subject link anon anna").await;
        assert_eq!(apply("\"Offers\"", "--keep-consents spelling").await, 0);
        assert_eq!(
            tenant.run("policy show").await["keep_consents_reason"],
            "spelling"
        );
        assert_eq!(apply("\"Our offers\"", "").await, 2);
        tenant
            .assert_refused(&format!("read {}", read("anna")), "CONSENT_REQUIRED")
            .await;
        assert_eq!(apply("\"Our offers\"", "--keep-consents wording").await, 0);
        tenant.assert_texts(&read("anna"), &["help", "offer"]).await;

        assert_eq!(apply("\"Our offers\"\nrecipients = [\"workshop\"]", "").await, 2);
        for name in ["anna", "bert", "anon"] {
            tenant
                .assert_refused_everywhere(&format!("read {}", read(name)), "CONSENT_REQUIRED")
                .await;
        }
        tenant.assert_texts("--ref anna", &["help", "WITHHELD"]).await;
        assert_eq!(
            tenant.run("consent list anna").await["decisions"][0]["paused"],
            true
        );
        tenant
            .assert_refused(
                "consent give anna --purpose marketing --notice chat --method checkbox",
                "NOTICE_NOT_SHOWN",
            )
            .await;
        tenant.consent("anna").await;
        tenant.consent("guest").await;
        tenant.run("subject link guest bert").await;
        // Dropping a recipient narrows the purpose.
        assert_eq!(apply("\"Our offers\"", "").await, 0);
        for name in ["anna", "bert", "anon"] {
            tenant.assert_texts(&read(name), &["help", "offer"]).await;
        }
    });
}
