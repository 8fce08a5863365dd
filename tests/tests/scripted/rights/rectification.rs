//! A DPO corrects an attribute for a case.

use eunoe_client::types::RectifyAttributeRequest;
use serde_json::json;

use super::answering::{open, steps};
use crate::cluster::{Setup, run_with};
use crate::common::tenant::Tenant;

/// Returns the purposes that had the attribute, or the reason of the refusal.
async fn rectify(shop: &Tenant<'_>, case: &str, name: &str, value: &str) -> Result<Vec<String>, String> {
    let request = RectifyAttributeRequest {
        subject: "anna".into(),
        case_id: case.into(),
        name: name.into(),
        value: value.into(),
        ..Default::default()
    };
    let rectified = shop
        .client_of("dpo", "officer")
        .await
        .rectify_attribute(request)
        .await;
    rectified
        .map(|it| it.purposes)
        .map_err(|error| error.reason.into_owned())
}

async fn confirmed_case(shop: &Tenant<'_>, subject: &str) -> String {
    let case = open(shop, subject).await;
    shop.run(&format!("case confirm {case} --method reply --role dpo"))
        .await;
    case
}

/// Stores Anna's network address for a contract and for a consent.
async fn store_address(shop: &Tenant<'_>) {
    shop.run("subject set anna ip=192.0.2.7 --purpose support").await;
    shop.run("notice shown anna --notice site").await;
    shop.run("consent give anna --purpose tracking --notice site --method checkbox")
        .await;
    shop.run("subject set anna ip=192.0.2.7 --purpose tracking").await;
}

#[test]
fn a_value_is_replaced_for_every_purpose_and_visitor_also_under_restriction() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "rectified").await;
        store_address(shop).await;
        shop.run("subject set guest email=wrong@nord.example --purpose support")
            .await;
        shop.run("subject link guest anna").await;
        let case = &confirmed_case(shop, "anna").await;
        shop.run("subject restrict anna").await;
        let purposes = rectify(shop, case, "ip", "198.51.100.7").await;
        assert_eq!(purposes.unwrap(), ["support", "tracking"]);
        let purposes = rectify(shop, case, "email", "anna@nord.example").await;
        assert_eq!(purposes.unwrap(), ["support"]);
        shop.assert_refused("subject get anna --purpose support", "RESTRICTED")
            .await;
        let export = shop.export("anna", "corrected", "").await;
        assert_eq!(export.matches(r#""198.51.100.0"#).count(), 2, "{export}");
        assert!(export.contains("anna@nord.example"), "{export}");
        assert!(
            !export.contains("192.0.2.") && !export.contains("wrong@"),
            "{export}"
        );
        rectify(shop, case, "email", "").await.unwrap();
        assert!(
            !shop
                .export("anna", "deleted", "")
                .await
                .contains("anna@nord.example")
        );
        assert_eq!(steps(shop, case, "actor").await[2], json!("officer"));
        assert_eq!(steps(shop, case, "kind").await[2], json!("RECTIFIED"));
    });
}

#[test]
fn a_rectification_brings_back_nothing_and_needs_the_persons_confirmed_case() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "unrectified").await;
        store_address(shop).await;
        shop.chat("bert").await;
        for (case, reason) in [
            (String::new(), "INVALID_FIELD"),
            (open(shop, "anna").await, "IDENTITY_UNCONFIRMED"),
            (confirmed_case(shop, "bert").await, "NOT_FOUND"),
        ] {
            assert_eq!(
                rectify(shop, &case, "ip", "198.51.100.7").await.unwrap_err(),
                reason
            );
        }
        let case = &confirmed_case(shop, "anna").await;
        let added = rectify(shop, case, "email", "anna@nord.example").await;
        assert_eq!(added.unwrap_err(), "NOT_FOUND");
        assert_eq!(
            steps(shop, case, "kind").await,
            json!(["OPENED", "IDENTITY_CONFIRMED"])
        );

        shop.run("consent withdraw anna --purpose tracking").await;
        shop.run("consent give anna --purpose tracking --notice site --method checkbox")
            .await;
        assert_eq!(
            rectify(shop, case, "ip", "198.51.100.7").await.unwrap(),
            ["support"]
        );
        let tracked = shop.run("subject get anna --purpose tracking").await.to_string();
        assert!(!tracked.contains("198.51.100."), "{tracked}");
    });
}
