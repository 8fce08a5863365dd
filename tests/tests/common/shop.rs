//! A tenant whose policy has recipients in and outside the EU.

use serde_json::Value;

use super::scenario::string;
use super::tenant::Tenant;
use crate::Cluster;

pub(crate) const POLICY: &str = r#"[controller]
name = "Fahrrad Nord GmbH"
address = "Hafenweg 3, 20457 Hamburg"
contact = "privacy@nord.example"
dpo = "dpo@nord.example"

[[purpose]]
name = "support"
description = "Help with repairs"
basis = "contract"
linking = true
subject_categories = ["customers"]
categories = ["messages", "contact details"]
attributes = ["email"]
recipients = ["crm"]

[[purpose]]
name = "marketing"
description = "Seasonal offers"
basis = "consent"
marketing = true
subject_categories = ["subscribers"]
categories = ["interests"]
attributes = ["email"]
recipients = ["mailer"]

[[notice]]
name = "chat"
purposes = ["support", "marketing"]
text = "We store this chat to help you, and send offers if you agree."

[[recipient]]
name = "crm"
description = "Customer records"
country = "IE"
processor = true

[[recipient]]
name = "mailer"
description = "Newsletters"
country = "US"
"#;

pub(crate) async fn shop<'a>(cluster: &'a Cluster, name: &'static str) -> Tenant<'a> {
    let tenant = Tenant::new(cluster, name);
    apply(&tenant, POLICY).await;
    tenant
}

pub(crate) async fn apply(tenant: &Tenant<'_>, policy: &str) {
    let file = tenant.write("policy.toml", policy);
    tenant.run(&format!("policy apply {file}")).await;
}

/// Records a document with these options, and returns its id.
pub(crate) async fn document(tenant: &Tenant<'_>, options: &str) -> String {
    let file = tenant.write("document.pdf", options);
    string(
        &tenant.run(&format!("document add {file} {options}")).await,
        "document",
    )
}

/// Erases a person, waits for the destruction, and returns the erasure's id.
pub(crate) async fn erase(tenant: &Tenant<'_>, subject: &str) -> String {
    let erased = tenant
        .run(&format!("subject erase {subject} --urgent --wait destroyed"))
        .await;
    string(&erased, "request")
}

/// Saves the verification policy, and returns the file's name.
pub(crate) async fn trust(tenant: &Tenant<'_>) -> String {
    let client = eunoe_tests::cluster::connect(tenant.cluster.context("auditor", tenant.name, None)).await;
    tenant.write("trust", &client.audit().policy().await.unwrap())
}

/// The values of one key in each line.
pub(crate) fn column<'a>(lines: &'a [Value], key: &str) -> Vec<&'a str> {
    lines
        .iter()
        .map(|line| line[key].as_str().unwrap_or_default())
        .collect()
}
