//! What a hold or a restriction keeps from a removal, and that nothing else outlives its period.

use std::time::Duration;

use eunoe_tests::wait::until_true;
use serde_json::json;

use crate::cluster::{Setup, run_with};
use crate::common::rights::hold;
use crate::common::scenario::string;
use crate::common::tenant::Tenant;
use crate::common::threads::{shown, write};

/// Longer than a round of expiry, and than one of the days that are kept.
const ROUNDS: Duration = Duration::from_secs(25);

async fn let_five_days_pass(shop: &Tenant<'_>) {
    let world = &shop.cluster.world;
    world.jump_clocks(Duration::from_hours(5 * 24)).await;
    let now_s = eunoe_cluster::env::now().0 / 1_000;
    shop.run(&format!("cluster clock confirm --now {now_s}")).await;
    world.advance(ROUNDS).await;
}

/// Whether a person's export has a text. It includes what is withheld because of that person.
async fn is_exported(shop: &Tenant<'_>, subject: &str, directory: &str, text: &str) -> bool {
    shop.export(subject, directory, "").await.contains(text)
}

async fn until_shown(shop: &Tenant<'_>, options: &str, expected: &[&str]) {
    until_true("the messages are removed", async || {
        shown(shop, options).await == expected
    })
    .await;
}

#[test]
fn a_completion_waits_until_the_restriction_is_lifted() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "completed").await;
        shop.chat("anna").await;
        shop.run("subject set anna email=anna@nord.example").await;
        shop.run("subject restrict anna --ground legal-claims").await;
        let completed = shop.run("subject complete anna --purpose support").await;
        assert_eq!(completed["pending"], true, "{completed}");
        let export = shop.export("anna", "kept", "").await;
        assert!(export.contains(r#""help""#) && export.contains("anna@nord.example"));

        shop.run("subject lift anna --informed").await;
        cluster.world.advance(Duration::from_secs(3)).await;
        let export = shop.export("anna", "gone", "").await;
        assert!(!export.contains(r#""help""#) && !export.contains("anna@nord.example"));
    });
}

#[test]
fn a_restriction_keeps_nothing_from_the_persons_own_withdrawal() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "withdrawn").await;
        shop.marketing_chat("anna").await;
        shop.run("subject restrict anna").await;
        shop.run("subject complete anna --purpose marketing").await;
        assert!(is_exported(shop, "anna", "kept", r#""offer""#).await);
        let withdrawn = shop.run("consent withdraw anna --purpose marketing").await;
        assert_eq!(withdrawn["pending"], false, "{withdrawn}");
        assert!(!is_exported(shop, "anna", "gone", r#""offer""#).await);
    });
}

#[test]
fn a_withdrawal_takes_all_but_what_another_persons_restriction_keeps() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "shared").await;
        shop.consent("anna").await;
        shop.run("conversation create --ref t --visitor anna --purpose support --purpose marketing")
            .await;
        write(shop, "append --from visitor --purpose marketing --text own").await;
        write(shop, "append --from visitor --purpose marketing --text shared").await;
        write(
            shop,
            "edit --seq 2 --purpose marketing --text shared --about bert",
        )
        .await;
        shop.run("subject restrict bert").await;
        let withdrawn = shop
            .run("consent withdraw anna --purpose marketing --urgent")
            .await;
        assert_eq!(withdrawn["pending"], true, "{withdrawn}");
        cluster.world.advance(ROUNDS).await;
        assert_eq!(shown(shop, "").await, ["REDACTED", "WITHHELD"]);
        shop.run("subject lift bert --informed").await;
        until_shown(shop, "", &["REDACTED", "ERASED"]).await;
    });
}

#[test]
fn no_call_removes_a_value_of_which_any_owner_is_restricted() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "redacted").await;
        shop.run("conversation create --ref t --visitor anna").await;
        write(shop, "append --from visitor --text own").await;
        write(shop, "append --from visitor --text shared").await;
        write(shop, "edit --seq 2 --text shared --about bert").await;
        shop.run("subject restrict bert").await;
        for line in [
            "redact --ref t --seq 2 --reason other",
            "edit --ref t --seq 2 --text other --drop-about",
        ] {
            shop.assert_refused(line, "RESTRICTED").await;
        }
        shop.run("redact --ref t --seq 1 --reason other").await;

        shop.run("subject lift bert --informed").await;
        shop.run("subject restrict anna").await;
        shop.assert_refused("redact --ref t --seq 2 --reason other", "RESTRICTED")
            .await;
        assert_eq!(
            shop.run("redact --ref t --seq 1 --reason other").await["replayed"],
            true
        );
        shop.run("subject lift anna --informed").await;
        assert_eq!(shown(shop, "").await, ["REDACTED", "shared"]);
    });
}

#[test]
fn an_expired_conversation_has_only_what_a_restriction_keeps() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "closed").await;
        shop.run("retention put default --messages 365 --closed 1").await;
        let created = shop
            .run("conversation create --ref t --visitor anna --agent ida --title Secret")
            .await;
        write(shop, "append --from visitor --text secret").await;
        write(shop, "annotate --seq 1 --from agent --name like --value up").await;
        shop.run("conversation update --ref t --label urgent").await;
        shop.run("conversation close --ref t").await;
        shop.run("subject restrict ida").await;
        let_five_days_pass(shop).await;
        assert_eq!(shown(shop, "").await, ["REDACTED", "WITHHELD"]);
        let left = shop.run("conversation show --ref t").await.to_string();
        assert!(!left.contains("Secret") && !left.contains("urgent"), "{left}");
        assert!(is_exported(shop, "ida", "kept", r#""value":"up""#).await);

        shop.run("subject lift ida --informed").await;
        cluster.world.advance(ROUNDS).await;
        shop.assert_texts(
            &format!("--id {}", string(&created, "id")),
            &["REDACTED", "ERASED"],
        )
        .await;
    });
}

#[test]
fn a_deferred_erasure_keeps_nothing_from_expiring() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "deferred").await;
        shop.run("retention put default --messages 1").await;
        shop.chat("anna").await;
        shop.run("conversation create --ref t --profile peer --visitor anna --visitor bert")
            .await;
        write(shop, "append --from visitor --author anna --text unheld").await;
        shop.run("hold place --ref anna --ground legal-claims --review 2099-01-31")
            .await;
        shop.assert_refused("subject erase anna", "LEGAL_HOLD").await;
        let_five_days_pass(shop).await;
        assert_eq!(shown(shop, "").await, ["REDACTED"]);
        assert!(is_exported(shop, "anna", "held", r#""help""#).await);
    });
}

#[test]
fn a_hold_keeps_the_record_of_who_read_the_held_data() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "readers").await;
        shop.run("retention put access-ledger --messages 1").await;
        let accesses = async |subject: &str| shop.lines(&format!("subject accesses {subject}")).await;
        let reads = async |subject: &str| {
            let entries = accesses(subject).await;
            Vec::from_iter(
                entries
                    .iter()
                    .filter_map(|it| Some(it["conversation"].as_str()?.to_owned())),
            )
        };
        let held = shop.chat("anna").await.replace("--id ", "");
        shop.chat("bert").await;
        shop.chat("cleo").await;
        shop.run("conversation create --ref other --visitor anna").await;
        shop.run("conversation show --ref other").await;
        assert!(reads("anna").await.iter().any(|id| *id != held));
        let placed = shop
            .run("hold place --ref anna --ground legal-claims --review 2099-01-31")
            .await;
        shop.run(&hold("bert")).await;

        let_five_days_pass(shop).await;
        let of_anna = reads("anna").await;
        assert!(
            !of_anna.is_empty() && of_anna.iter().all(|id| *id == held),
            "{of_anna:?}"
        );
        assert!(!reads("bert").await.is_empty());
        assert!(reads("cleo").await.is_empty());
        shop.run(&format!("hold release {}", string(&placed, "hold")))
            .await;
        cluster.world.advance(ROUNDS).await;
        assert!(reads("anna").await.is_empty());
    });
}

#[test]
fn a_recipient_hears_of_an_expired_attribute() {
    for (is_day_kept, is_waiting) in [(false, false), (true, false), (false, true), (true, true)] {
        run_with(Setup::one_node(), async |cluster| {
            let shop = &Tenant::with_policy(cluster, "expired").await;
            shop.run("retention put default --messages 1").await;
            shop.run("subject set anna email=anna@nord.example").await;
            if is_day_kept {
                shop.chat("bert").await;
                shop.run(&hold("bert")).await;
            }
            let first = shop.run("recipient pull --recipient workshop").await;
            shop.run(&format!(
                "recipient ack --recipient workshop {}",
                string(&first, "id")
            ))
            .await;
            let erasure = match is_waiting {
                true => Some(shop.run("subject erase anna --hold 2000000").await),
                false => None,
            };
            let_five_days_pass(shop).await;
            if let Some(erasure) = erasure {
                shop.run(&format!("erasure cancel {}", string(&erasure, "request")))
                    .await;
            }
            let update = shop.run("recipient pull --recipient workshop").await;
            assert_eq!(update["kind"], "UPDATE", "{update}");
            assert_eq!(update["handle"], first["handle"]);
            assert_eq!(update["attributes"], json!(null));
        });
    }
}

#[test]
fn a_hold_keeps_a_label_whose_purpose_key_no_message_has() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "labelled").await;
        shop.consent("anna").await;
        shop.chat("anna").await;
        shop.run(&hold("anna")).await;
        shop.run("conversation update --ref anna --purpose marketing --label evidence")
            .await;
        let withdrawn = shop.run("consent withdraw anna --purpose marketing").await;
        assert_eq!(
            (&withdrawn["erasures"], &withdrawn["pending"]),
            (&json!([]), &json!(true))
        );
    });
}
