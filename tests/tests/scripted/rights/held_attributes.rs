//! A legal hold on a person keeps the old values of their attributes, and refuses no change.

use eunoe_tests::wait::until_true;
use serde_json::json;

use crate::cluster::run;
use crate::common::scenario::string;
use crate::common::tenant::{POLICY, Tenant};

const HOLD: &str = "hold place --subject anna --ground legal-claims --review 2099-01-31";

/// Waits until new exports have no such text.
async fn until_gone(shop: &Tenant<'_>, text: &str) {
    let mut exports = 0..;
    until_true("the release has deleted the value", async || {
        let directory = format!("after-{}", exports.next().unwrap());
        !shop.export("anna", &directory, "").await.contains(text)
    })
    .await;
}

#[test]
fn a_replaced_value_is_only_exported_and_ends_with_the_hold() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "held-values").await;
        shop.chat("anna").await;
        shop.run("subject set anna email=unheld@x.eu").await;
        shop.run("subject set anna email=first@x.eu ip=203.0.113.7").await;
        let hold = string(&shop.run(HOLD).await, "hold");
        shop.run("subject set anna email=second@x.eu ip=").await;
        shop.run("subject set anna email=third@x.eu").await;
        let current = json!({"email": "third@x.eu"});
        assert_eq!(shop.run("subject get anna").await["attributes"], current);
        let export = shop.export("anna", "held", "").await;
        let values = ["unheld@", "first@", "second@", "third@", "203.0.113.0"];
        assert_eq!(values.map(|it| export.matches(it).count()), [0, 1, 1, 1, 1]);
        assert_eq!(export.matches(r#""replaced":true"#).count(), 3);
        let portable = shop.export("anna", "portable", "--portable").await;
        assert_eq!(values.map(|it| portable.matches(it).count()), [0, 0, 0, 1, 0]);

        shop.run(&format!("hold release {hold}")).await;
        until_gone(&shop, "first@").await;
        let export = shop.export("anna", "released", "").await;
        assert_eq!(values.map(|it| export.matches(it).count()), [0, 0, 0, 1, 0]);
    });
}

#[test]
fn a_withdrawal_leaves_a_held_attribute_until_the_release() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "held-consent");
        let policy = POLICY.replace("marketing = true", "marketing = true\nattributes = [\"taste\"]");
        shop.run(&format!("policy apply {}", shop.write("policy.toml", &policy)))
            .await;
        shop.consent("anna").await;
        shop.run("subject set anna --purpose marketing taste=gravel")
            .await;
        let hold = string(&shop.run(HOLD).await, "hold");
        shop.run("consent withdraw anna --purpose marketing").await;
        shop.assert_refused("subject get anna --purpose marketing", "PURPOSE_ENDED")
            .await;
        assert!(shop.export("anna", "held", "").await.contains("gravel"));
        shop.run(&format!("hold release {hold}")).await;
        until_gone(&shop, "gravel").await;
    });
}
