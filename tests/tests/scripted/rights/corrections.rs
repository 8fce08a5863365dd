//! A person gets and corrects their own data, also where another person or a quota is involved.

use std::time::Duration;

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;

use crate::cluster::{Setup, run_with};
use crate::common::scenario::string;
use crate::common::tenant::Tenant;
use crate::common::threads::write;

#[test]
fn an_export_has_the_persons_own_words_about_another() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "own-words").await;
        shop.run("conversation create --ref t --visitor anna").await;
        write(shop, "append --from visitor --text rude").await;
        write(shop, "edit --seq 1 --text rude --about courier-7").await;
        for (directory, options) in [("full", ""), ("portable", "--portable")] {
            let export = shop.export("anna", directory, options).await;
            assert!(
                export.contains(r#""rude""#) && !export.contains("courier-7"),
                "{export}"
            );
        }
        shop.run("subject restrict courier-7").await;
        assert!(!shop.export("anna", "restricted", "").await.contains(r#""rude""#));
    });
}

#[test]
fn the_remaining_parts_of_a_message_can_be_rectified() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "remaining").await;
        let created = shop.run("conversation create --ref t --visitor anna").await;
        let anna = input::participant(ParticipantKind::Visitor, "anna");
        let mut message = input::text_message(string(&created, "id"), anna, "support", "wrong");
        let mut second = message.parts[0].clone();
        second.about = vec!["wife".into()];
        message.parts.push(second);
        cluster
            .client_of(1, shop.name)
            .await
            .append(message)
            .await
            .unwrap();
        shop.run("subject erase wife").await;
        shop.assert_refused("edit --ref t --seq 1 --text edited", "ERASED")
            .await;
        shop.run("subject rectify --ref t --seq 1 --text right").await;
        shop.assert_texts("--ref t", &["right"]).await;
    });
}

#[test]
fn an_attribute_can_be_corrected_at_the_quota() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "full").await;
        shop.chat("anna").await;
        shop.append("anna", "support", &"x".repeat(3_000)).await;
        shop.run("subject set anna email=wrong@nord.example").await;
        shop.run("tenant usage --role operator").await;
        shop.run("tenant quota 1KB --role operator").await;
        cluster.world.advance(Duration::from_secs(3)).await;
        for line in [
            "subject set anna ip=192.0.2.7",
            "subject set bert email=bert@nord.example",
        ] {
            shop.assert_refused(line, "STORAGE_QUOTA").await;
        }
        shop.run("subject set anna email=anna@nord.example").await;
        assert!(
            shop.run("subject get anna")
                .await
                .to_string()
                .contains("anna@nord.example")
        );
    });
}
