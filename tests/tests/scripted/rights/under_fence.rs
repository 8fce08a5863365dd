//! No decision and no legal hold is refused because an erasure is waiting, and a cancellation keeps their order.

use serde_json::{Value, json};

use crate::cluster::run;
use crate::common::scenario::string;
use crate::common::tenant::Tenant;

const HOLD: &str = "hold place --ground legal-claims --review 2099-01-31";

/// Returns the id of the tenant's erasure, which waits for a day.
async fn erase_tenant(shop: &Tenant<'_>) -> String {
    let mut erasure = Value::Null;
    for officer in ["eva", "max"] {
        let token = shop.token("dpo", officer).await;
        erasure = shop
            .run(&format!("tenant erase --request-id all --hold 86400 {token}"))
            .await;
    }
    string(&erasure, "request")
}

async fn erase(shop: &Tenant<'_>, subject: &str) -> String {
    string(
        &shop.run(&format!("subject erase {subject} --hold 86400")).await,
        "request",
    )
}

async fn state(shop: &Tenant<'_>, subject: &str) -> Value {
    shop.run(&format!("consent list {subject}")).await["decisions"][0]["state"].take()
}

#[test]
fn decisions_under_a_tenants_fence_bind_after_its_cancellation() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-decide").await;
        let anna = shop.marketing_chat("anna").await;
        let cleo = shop.chat("cleo").await;
        shop.chat("bert").await;
        shop.chat("dana").await;
        let erasure = erase_tenant(&shop).await;
        let own = shop.token("subject", "anna").await;
        for line in [
            &format!("consent withdraw anna --purpose marketing {own}"),
            "subject object bert --purpose support",
            "subject object bert --purpose support",
            "subject restrict dana",
        ] {
            shop.run(line).await;
        }
        shop.assert_refused("subject restrict nobody", "NOT_FOUND").await;
        shop.assert_refused("consent withdraw anna --purpose other", "PURPOSE_UNDECLARED")
            .await;
        shop.run(&format!("erasure cancel {erasure} --role dpo")).await;

        assert_eq!(state(&shop, "anna").await, "WITHDRAWN");
        shop.assert_texts(&anna, &["help", "-"]).await;
        shop.assert_refused_everywhere("read --ref bert --purpose support", "PURPOSE_ENDED")
            .await;
        shop.assert_refused_everywhere("read --ref dana --purpose support", "RESTRICTED")
            .await;
        shop.assert_texts(&cleo, &["help"]).await;
        let cases = shop.lines("case list").await;
        let cases = Vec::from_iter(cases.iter().map(|it| json!([it["kind"], it["subject"]])));
        assert_eq!(cases, [json!(["OBJECTION", "bert"])]);
    });
}

#[test]
fn a_hold_cancels_the_waiting_erasure_of_its_tenant() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-hold").await;
        let anna = shop.chat("anna").await;
        shop.chat("bert").await;
        shop.run("subject erase bert").await;
        let other = Tenant::with_policy(cluster, "fence-other").await;
        let foreign = other.chat("anna").await.replace("--id", "--conversation");
        let erasure = erase_tenant(&shop).await;
        for unknown in ["--subject nobody", "--ref nobody", &foreign] {
            shop.assert_refused(&format!("{HOLD} {unknown}"), "NOT_FOUND")
                .await;
        }
        shop.assert_refused(&format!("{HOLD} --subject bert"), "ERASED")
            .await;
        shop.assert_refused("subject lift anna --informed", "ERASED")
            .await;
        assert_eq!(
            shop.run(&format!("{HOLD} --ref anna")).await["erasure_cancelled"],
            erasure
        );
        shop.assert_texts(&anna, &["help"]).await;
        shop.assert_refused("subject erase anna --role platform", "LEGAL_HOLD")
            .await;
    });
}

#[test]
fn a_tenants_cancellation_starts_and_ends_the_restrictions_of_deferred_erasures() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-deferred").await;
        shop.chat("anna").await;
        let bert = shop.chat("bert").await;
        // Bert's erasure needs a decision, because he has returned.
        erase(&shop, "bert").await;
        shop.run("notice shown bert --notice chat").await;
        let hold = string(&shop.run(&format!("{HOLD} --subject bert")).await, "hold");
        shop.run(&format!("hold release {hold}")).await;
        let berts = string(&shop.run("hold deferred").await, "request");
        erase_tenant(&shop).await;
        shop.run("subject erase anna").await;
        shop.run(&format!("erasure cancel {berts} --role dpo")).await;

        shop.run(&format!("{HOLD} --subject anna")).await;
        shop.assert_refused_everywhere("read --ref anna --purpose support", "RESTRICTED")
            .await;
        shop.assert_texts(&bert, &["help"]).await;
    });
}

#[test]
fn a_returned_visitor_is_restricted_whole_and_has_each_decision_once() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-return").await;
        shop.chat("anna").await;
        shop.chat("phone").await;
        shop.run("subject link phone anna").await;
        erase(&shop, "phone").await;
        shop.run("conversation create --ref newer --visitor phone --purpose support")
            .await;
        shop.run("consent withdraw phone --purpose marketing").await;
        shop.run(&format!("{HOLD} --subject anna")).await;
        shop.assert_refused("read --ref newer --purpose support", "RESTRICTED")
            .await;
        assert_eq!(shop.run("hold deferred").await["needs_decision"], true);
        let history = shop.run("consent list phone").await["history"].take();
        assert_eq!(history.as_array().unwrap().len(), 1);
        let export = shop.export("anna", "once", "").await;
        assert_eq!(export.matches(r#""type":"decision""#).count(), 1, "{export}");
    });
}

#[test]
fn a_hold_defers_the_waiting_erasures_of_its_target() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-defer").await;
        for name in ["anna", "phone", "bert"] {
            shop.chat(name).await;
        }
        shop.run("subject link phone anna").await;
        for name in ["phone", "anna", "bert"] {
            erase(&shop, name).await;
        }
        shop.run("subject erase bert --hold 86400 --role dpo").await;
        for (target, erasures) in [("--subject phone", 2), ("--ref bert", 1)] {
            let placed = shop.run(&format!("{HOLD} {target}")).await;
            assert_eq!(placed["erasures_deferred"].as_array().unwrap().len(), erasures);
            assert_eq!(placed["erasures_in_progress"], json!([]));
        }
        assert_eq!(shop.lines("hold deferred").await.len(), 3);
        for name in ["phone", "bert"] {
            shop.assert_refused(&format!("read --ref {name} --purpose support"), "RESTRICTED")
                .await;
        }
    });
}

#[test]
fn a_reused_reference_gets_no_link_that_a_cancellation_could_not_join() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-link").await;
        for name in ["anna", "bert", "phone"] {
            shop.chat(name).await;
        }
        shop.run("subject link phone anna").await;
        shop.run("subject restrict anna").await;
        let erasure = erase(&shop, "phone").await;
        shop.run("notice shown phone --notice chat").await;
        for pair in ["phone bert", "bert phone"] {
            shop.assert_refused(&format!("subject link {pair}"), "ALREADY_LINKED")
                .await;
        }
        // This is for whoever has the browser now.
        shop.run("subject lift phone --informed").await;
        shop.run(&format!("erasure cancel {erasure}")).await;
        shop.assert_refused("read --ref anna --purpose support", "RESTRICTED")
            .await;
    });
}

#[test]
fn closing_an_objection_frees_the_person_whose_visitor_had_its_reference() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-case").await;
        let anna = shop.chat("anna").await;
        shop.chat("phone").await;
        shop.run("subject link phone anna").await;
        erase(&shop, "phone").await;
        shop.run("notice shown phone --notice chat").await;
        let erasure = erase(&shop, "anna").await;
        shop.run("subject object phone --purpose support").await;
        shop.run(&format!("erasure cancel {erasure}")).await;
        shop.assert_refused("read --ref anna --purpose support", "PURPOSE_ENDED")
            .await;
        let case = string(&shop.run("case list").await, "case");
        shop.run(&format!("case close {case} --outcome withdrawn")).await;
        shop.assert_texts(&anna, &["help"]).await;
    });
}

#[test]
fn a_repeated_consent_replaces_a_withdrawal_from_before_it() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-again").await;
        shop.consent("phone").await;
        shop.marketing_chat("anna").await;
        shop.run("consent withdraw anna --purpose marketing").await;
        let erasure = erase(&shop, "anna").await;
        shop.run("subject link phone anna").await;
        shop.consent("anna").await;
        shop.run(&format!("erasure cancel {erasure}")).await;
        assert_eq!(state(&shop, "anna").await, "CONSENTED");
    });
}

#[test]
fn a_visitors_later_consent_does_not_replace_their_persons_withdrawal() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "fence-repeat").await;
        shop.marketing_chat("anna").await;
        let erasure = erase(&shop, "anna").await;
        shop.run("consent withdraw anna --purpose marketing").await;
        shop.consent("phone").await;
        shop.run("subject link phone anna").await;
        shop.run(&format!("erasure cancel {erasure}")).await;
        assert_eq!(state(&shop, "anna").await, "WITHDRAWN");
    });
}
