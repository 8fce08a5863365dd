//! Recipients are notified of every change that concerns their purposes, and of nothing that they may not have.

use std::fs;

use eunoe_client::accountability_types::PullNotificationsRequest;
use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use crate::cluster::run;
use crate::common::scenario::{in_seconds, string};
use crate::common::shop::{POLICY, apply, column, document, erase, shop, trust};
use crate::common::tenant::Tenant;

#[test]
fn recipients_get_what_they_are_owed() {
    run(async |cluster| {
        tokio::join!(
            async { each_change_reaches_its_recipients(&shop(cluster, "changes").await).await },
            async { an_acknowledgement_keeps_a_later_update(&shop(cluster, "updates").await).await },
            async { a_third_country_needs_an_instrument(&shop(cluster, "abroad").await).await },
            async { a_recipient_acts_only_for_itself(&shop(cluster, "roles").await).await },
            async { an_erasure_has_an_annex(&shop(cluster, "annex").await).await },
            async {
                a_former_recipient_is_notified_about_earlier_people(&shop(cluster, "former").await).await
            },
            async { a_cancelled_erasure_is_never_sent(&shop(cluster, "cancelled").await).await },
        );
    });
}

async fn pull(tenant: &Tenant<'_>, options: &str) -> Vec<Value> {
    tenant
        .lines(&format!("recipient pull --recipient {options}"))
        .await
}

async fn each_change_reaches_its_recipients(tenant: &Tenant<'_>) {
    let id = tenant.marketing_chat("anna").await;
    tenant.chat("browser").await;
    for line in [
        "subject rectify --ref anna --seq 1 --text corrected",
        "subject link browser anna",
        "consent withdraw anna --purpose marketing",
        "subject restrict anna",
        "subject restrict anna",
        "subject lift anna --informed",
        "subject set anna email=anna@nord.example",
    ] {
        tenant.run(line).await;
    }
    let crm = pull(tenant, "crm").await;
    assert_eq!(
        column(&crm, "kind"),
        [
            "RECTIFICATION",
            "LINK",
            "RESTRICTION",
            "RESTRICTION_LIFTED",
            "UPDATE"
        ]
    );
    assert_eq!(
        (
            format!("--id {}", string(&crm[0], "conversation")),
            &crm[0]["seq"]
        ),
        (id, &json!(1))
    );
    assert_eq!(crm[4]["attributes"], json!({"email": "anna@nord.example"}));
    let handles = tenant.lines("recipient handles anna").await;
    assert_eq!(column(&crm, "handle"), [column(&handles, "handle")[0]; 5]);
    let browser = tenant.lines("recipient handles browser").await;
    assert_eq!(crm[1]["linked_handles"], json!([browser[0]["handle"]]));

    let mailer = pull(tenant, "mailer --ack").await;
    assert_eq!(
        column(&mailer, "kind"),
        ["RECTIFICATION", "WITHDRAWAL", "RESTRICTION", "RESTRICTION_LIFTED"]
    );
    assert_eq!(
        (&mailer[1]["purposes"], &mailer[1]["handle"]),
        (&json!(["marketing"]), &handles[1]["handle"])
    );
    assert_ne!(handles[0]["handle"], handles[1]["handle"]);
    assert!(pull(tenant, "mailer").await.is_empty());

    let client = tenant.cluster.client(tenant.name).await;
    let mut paged = Vec::new();
    let mut page_token = String::new();
    while paged.is_empty() || !page_token.is_empty() {
        let request = PullNotificationsRequest {
            recipient: "crm".into(),
            page_size: 1,
            page_token,
            ..Default::default()
        };
        let page = client.pull_notifications(request).await.unwrap();
        paged.extend(page.notifications.into_iter().map(|it| it.id));
        page_token = page.next_page_token;
    }
    assert_eq!(paged, column(&crm, "id"));
}

async fn an_acknowledgement_keeps_a_later_update(tenant: &Tenant<'_>) {
    tenant.run("subject set anna email=old@nord.example").await;
    let first = string(&pull(tenant, "crm").await[0], "id");
    tenant.run("subject set anna email=new@nord.example").await;
    assert_eq!(
        tenant
            .run(&format!("recipient ack --recipient crm {first}"))
            .await["acknowledged"],
        0
    );
    tenant.run("subject restrict anna").await;
    let restricted = pull(tenant, "crm --ack").await;
    assert_eq!(
        (column(&restricted, "kind"), &restricted[0]["restricted"]),
        (vec!["RESTRICTION"], &json!(true))
    );
    tenant.run("subject lift anna --informed").await;
    let update = pull(tenant, "crm --ack").await.pop().unwrap();
    assert_eq!(update["attributes"], json!({"email": "new@nord.example"}));

    let handle = string(&update, "handle");
    tenant
        .run(&format!(
            "recipient set --recipient crm --handle {handle} email=crm@nord.example"
        ))
        .await;
    assert_eq!(
        tenant.run("subject get anna").await["attributes"],
        json!({"email": "crm@nord.example"})
    );
    assert!(pull(tenant, "crm").await.is_empty(), "a write-back has no echo");
    let foreign = string(&tenant.run("recipient handles anna").await, "handle");
    tenant
        .assert_refused(
            &format!("recipient set --recipient crm --handle {foreign} email=x"),
            "NOT_FOUND",
        )
        .await;
}

async fn a_third_country_needs_an_instrument(tenant: &Tenant<'_>) {
    tenant.consent("anna").await;
    tenant
        .run("subject set anna email=anna@nord.example --purpose marketing")
        .await;
    assert!(pull(tenant, "mailer").await.is_empty());
    document(
        tenant,
        "--kind scc --party mailer --issued 2020-01-01 --expires 2021-01-01",
    )
    .await;
    assert!(pull(tenant, "mailer").await.is_empty());
    let valid = document(tenant, "--kind scc --party mailer --expires 2099-01-01").await;
    assert_eq!(column(&pull(tenant, "mailer").await, "kind"), ["UPDATE"]);
    apply(tenant, &POLICY.replace("\"US\"", "\"IN\"")).await;
    assert!(
        pull(tenant, "mailer").await.is_empty(),
        "the instrument is for another country"
    );
    apply(tenant, POLICY).await;
    tenant.run(&format!("document revoke {valid}")).await;
    assert!(pull(tenant, "mailer").await.is_empty());
    document(
        tenant,
        &format!("--kind bcr --party mailer --expires {}", in_seconds(2)),
    )
    .await;
    until_true("the instrument expires", async || {
        pull(tenant, "mailer").await.is_empty()
    })
    .await;
    erase(tenant, "anna").await;
    assert_eq!(column(&pull(tenant, "mailer").await, "kind"), ["ERASURE"]);
}

async fn a_recipient_acts_only_for_itself(tenant: &Tenant<'_>) {
    let which = tenant.chat("anna").await;
    tenant.run("subject set anna email=anna@nord.example").await;
    let token = tenant.token("recipient", "crm").await;
    assert_eq!(
        column(&pull(tenant, &format!("crm {token}")).await, "kind"),
        ["UPDATE"]
    );
    for (line, reason) in [
        (format!("recipient pull --recipient mailer {token}"), "RECIPIENT"),
        (
            "recipient pull --recipient crm --role recipient".to_owned(),
            "RECIPIENT",
        ),
        ("recipient pull --recipient unknown".to_owned(), "NOT_FOUND"),
        (format!("read {which} {token}"), "ROLE"),
    ] {
        tenant.assert_refused(&line, reason).await;
    }
    let access = tenant
        .lines("subject accesses anna")
        .await
        .into_iter()
        .find(|it| it["kind"] == "DISCLOSURE")
        .unwrap();
    assert_eq!(
        [&access["role"], &access["recipient"], &access["country"]],
        ["recipient", "crm", "IE"]
    );
}

async fn an_erasure_has_an_annex(tenant: &Tenant<'_>) {
    tenant.chat("browser").await;
    tenant.run("subject set anna email=anna@nord.example").await;
    tenant.run("subject link browser anna").await;
    let handle = async |name| tenant.lines(&format!("recipient handles {name}")).await[0]["handle"].clone();
    let anna = handle("anna").await;
    let browser = handle("browser").await;
    let id = erase(tenant, "anna").await;
    let policy = trust(tenant).await;
    let verify = format!("verify receipt annex.receipt --min-strength test --policy {policy}");
    let annex = async || {
        tenant
            .run(&format!("erasure receipt {id} -o annex.receipt"))
            .await;
        tenant.run(&verify).await["annex"].clone()
    };
    assert_eq!(
        column(annex().await["recipients"].as_array().unwrap(), "state"),
        ["PENDING", "PENDING"]
    );

    let [item] = &pull(tenant, "crm --ack").await[..] else {
        panic!("the erasure replaces the update and the link");
    };
    assert_eq!((&item["kind"], &item["erasure"]), (&json!("ERASURE"), &json!(id)));
    assert_eq!(
        (&item["handle"], &item["linked_handles"]),
        (&anna, &json!([browser]))
    );
    assert_eq!(annex().await["complete"], false);
    assert_eq!(
        tenant
            .output(&format!("{verify} --require-complete"))
            .await
            .status
            .code(),
        Some(3)
    );

    let file = tenant.cluster.dir().join("annex.receipt.annex");
    let pending = r#",{"name":"mailer","state":"PENDING"}"#;
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.contains(pending));
    fs::write(&file, text.replace(pending, "")).unwrap();
    assert_eq!(
        tenant.output(&verify).await.status.code(),
        Some(3),
        "a recipient was left out"
    );

    tenant
        .run(&format!(
            "recipient waive --recipient mailer --erasure {id} --ground not-disclosed"
        ))
        .await;
    let complete = annex().await;
    assert_eq!(
        column(complete["recipients"].as_array().unwrap(), "state"),
        ["ACKNOWLEDGED", "WAIVED"]
    );
    assert_eq!(complete["complete"], true);
    assert!(pull(tenant, "mailer").await.is_empty());
}

async fn a_cancelled_erasure_is_never_sent(tenant: &Tenant<'_>) {
    tenant.run("subject set anna email=anna@nord.example").await;
    let chat = tenant.chat("bert").await;
    let held = string(&tenant.run("subject erase anna --hold 3600").await, "request");
    assert!(pull(tenant, "crm").await.is_empty());
    tenant.run(&format!("erasure cancel {held}")).await;
    tenant
        .run(&format!("conversation erase {chat} --urgent --wait destroyed"))
        .await;
    let items = pull(tenant, "crm").await;
    assert_eq!(column(&items, "kind"), ["ERASURE", "UPDATE"]);
    assert_eq!(format!("--id {}", string(&items[0], "conversation")), chat);
    assert_eq!(tenant.lines("recipient list").await[1]["pending"], 1);
}

async fn a_former_recipient_is_notified_about_earlier_people(tenant: &Tenant<'_>) {
    tenant.consent("anna").await;
    let (kept, _) = POLICY.rsplit_once("[[recipient]]").unwrap();
    apply(tenant, &kept.replace(r#"recipients = ["mailer"]"#, "")).await;
    assert!(pull(tenant, "mailer").await.is_empty());
    tenant.consent("bert").await;
    for person in ["anna", "bert"] {
        tenant
            .run(&format!("consent withdraw {person} --purpose marketing"))
            .await;
    }
    assert_eq!(
        column(&pull(tenant, "mailer --ack").await, "kind"),
        ["WITHDRAWAL"]
    );
    let anna = erase(tenant, "anna").await;
    erase(tenant, "bert").await;
    assert_eq!(column(&pull(tenant, "mailer").await, "erasure"), [anna]);
}
