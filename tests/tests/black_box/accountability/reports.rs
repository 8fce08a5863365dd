//! Reports follow the running cluster, name no person, and show hostile names as text.

use std::fs;

use serde_json::Value;

use crate::common::scenario::string;
use crate::common::shop::{POLICY, apply, document, shop, trust};
use crate::common::tenant::Tenant;
use crate::rights::start_cluster;

#[tokio::test(flavor = "multi_thread")]
async fn reports_follow_the_cluster() {
    let cluster = start_cluster().await;
    tokio::join!(
        async { the_doctor_finds_missing_and_outdated_documents(&shop(&cluster, "doctor").await).await },
        async { reports_name_no_person_and_keep_text_as_text(&shop(&cluster, "hostile").await).await },
    );
    let tenant = Tenant::new(&cluster, "doctor");
    assert_eq!(failures(&tenant, "").await, [""; 0]);
    cluster.kill(3).await;
    assert!(failures(&tenant, "--node 1").await.contains(&"nodes".to_owned()));
}

/// Runs the doctor, checks that each problem has a fix, and returns the checks that fail.
async fn failures(tenant: &Tenant<'_>, options: &str) -> Vec<String> {
    let output = tenant.output(&format!("doctor {options}")).await;
    let text = String::from_utf8(output.stdout).unwrap();
    let mut findings: Vec<Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert!(findings.len() >= 8, "{text}");
    findings.retain(|finding| finding["severity"] != "OK");
    assert!(
        findings.iter().all(|finding| string(finding, "fix").len() > 10),
        "{text}"
    );
    findings.retain(|finding| finding["severity"] == "FAILURE");
    assert_eq!(output.status.success(), findings.is_empty());
    findings.iter().map(|finding| string(finding, "check")).collect()
}

async fn the_doctor_finds_missing_and_outdated_documents(tenant: &Tenant<'_>) {
    assert_eq!(failures(tenant, "--gdpr").await, ["agreements", "transfers"]);
    document(tenant, "--kind scc --party mailer --expires 2099-01-01").await;
    document(
        tenant,
        "--kind agreement --party crm --issued 2020-01-01 --expires 2021-01-01",
    )
    .await;
    assert_eq!(failures(tenant, "--gdpr").await, ["agreements"]);
    document(tenant, "--kind agreement --party crm").await;
    document(tenant, "--kind dpia").await;
    assert_eq!(failures(tenant, "--gdpr").await, [""; 0]);

    let extended = format!(
        "{POLICY}[[recipient]]\nname = 'courier'\ndescription = 'Parcels'\ncountry = 'NL'\n\
         [[purpose]]\nname = 'delivery'\ndescription = 'Shipping'\nbasis = 'contract'\n\
         categories = ['addresses']\nrecipients = ['courier']\n"
    );
    let mentions = async |line| tenant.run(line).await.to_string().contains("courier");
    assert!(!mentions("ropa").await && !mentions("ropa --map").await);
    apply(tenant, &extended).await;
    assert!(mentions("ropa").await && mentions("ropa --map").await);
    assert_eq!(failures(tenant, "--gdpr --role auditor").await, ["dpia"]);
}

async fn reports_name_no_person_and_keep_text_as_text(tenant: &Tenant<'_>) {
    let hostile = POLICY
        .replace("Fahrrad Nord GmbH", "<script>alert(1)</script>")
        .replace("\"mailer\"", "\"=cmd|'/c'!A1<img>\"")
        .replace("Seasonal offers", "\\u001b[2J</text><script>");
    apply(tenant, &hostile).await;
    tenant
        .run("conversation create --ref CANARY-ref --visitor CANARY-visitor --agent CANARY-agent")
        .await;
    tenant.append("CANARY-ref", "support", "CANARY-text").await;
    tenant
        .run("subject set CANARY-visitor email=CANARY@nord.example")
        .await;
    tenant.run("case open CANARY-visitor --kind access").await;
    let token = tenant.token("agent", "CANARY-agent").await;
    tenant.run(&format!("read --ref CANARY-ref {token}")).await;
    tenant.run("recipient pull --recipient crm").await;
    let breach = string(
        &tenant
            .run("breach open --reader CANARY-agent --since 2020-01-01 --description <script>")
            .await,
        "breach",
    );
    document(tenant, "--kind training --title <script>Übung\"</script>").await;
    let revoked = document(tenant, "--kind agreement --party hoster").await;
    tenant.run(&format!("document revoke {revoked}")).await;

    let report = format!("breach report {breach}");
    for (command, files) in [
        ("ropa --role auditor", &["ropa.html", "ropa.json"][..]),
        ("ropa --map --role auditor", &["map.svg", "map.html", "map.json"]),
        ("evidence --role auditor", &["pack.html", "pack.json"]),
        (&report, &["breach.html", "breach.json"]),
    ] {
        for file in files {
            tenant.run(&format!("{command} -o {file}")).await;
            let text = fs::read_to_string(tenant.cluster.dir().join(file)).unwrap();
            assert!(!text.contains("CANARY") && !text.contains('\u{1b}'), "{file}");
            let is_markup = text.starts_with('<');
            assert!(
                !is_markup || (!text.contains("<script") && !text.contains("<img") && text.contains("&lt;")),
                "{file}"
            );
        }
    }
    let verify = format!("verify evidence pack.json --policy {}", trust(tenant).await);
    assert!(tenant.run(&verify).await.to_string().contains("Übung"));
    let file = tenant.cluster.dir().join("pack.json");
    let pack = fs::read_to_string(&file).unwrap();
    fs::write(&file, pack.replace("hoster", "vendor")).unwrap();
    assert_eq!(tenant.output(&verify).await.status.code(), Some(3));
}
