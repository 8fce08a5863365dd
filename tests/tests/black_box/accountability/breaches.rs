//! A breach counts exactly the people whose data was read or changed in its scope, and keeps its deadline.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use eunoe_tests::exposition;
use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use crate::common::scenario::{in_seconds, string};
use crate::common::shop::{column, erase, shop};
use crate::common::tenant::Tenant;
use crate::erasure::visitor;
use crate::rights::start_cluster;

#[tokio::test(flavor = "multi_thread")]
async fn breaches_are_scoped_by_the_ledger() {
    let cluster = start_cluster().await;
    a_late_notification_needs_a_reason(&shop(&cluster, "late").await).await;
    a_token_that_read_three_of_ten_gives_three(&shop(&cluster, "token").await).await;
    a_reader_of_many_people_raises_an_alert(&shop(&cluster, "many").await).await;
    changes_count_for_the_credential_that_made_them(&shop(&cluster, "changed").await).await;
    a_breach_offers_its_revocation(&Tenant::new(&cluster, "changed")).await;
    cluster.terminate(3).await;
    a_node_that_does_not_confirm_its_reads_is_reported(&Tenant::new(&cluster, "changed")).await;
}

async fn gauge(tenant: &Tenant<'_>, name: &str) -> Option<f64> {
    let families = exposition::parse(&tenant.cluster.metrics(1).await).unwrap();
    Some(families.get(name)?.samples.first()?.value)
}

async fn create_chats(tenant: &Tenant<'_>, count: usize) {
    let client = tenant.cluster.client(tenant.name).await;
    let chats = (0..count).map(async |number| {
        let mut request = input::support(format!("t{number}"), visitor(&number.to_string()), "support");
        request
            .participants
            .push(input::participant(ParticipantKind::Agent, "ute"));
        let id = client.create_conversation(request).await.unwrap().conversation.id;
        let agent = input::participant(ParticipantKind::Agent, "ute");
        client
            .append(input::text_message(&id, agent, "support", "hello"))
            .await
            .unwrap();
    });
    futures::future::join_all(chats).await;
}

async fn report(tenant: &Tenant<'_>, scope: &str) -> Value {
    let id = string(&tenant.run(&format!("breach open {scope}")).await, "breach");
    tenant.run(&format!("breach report {id}")).await
}

async fn a_token_that_read_three_of_ten_gives_three(tenant: &Tenant<'_>) {
    create_chats(tenant, 10).await;
    let token = tenant.token("agent", "ute").await;
    tenant.run(&format!("read --ref t9 {token}")).await;
    tenant.run("read --ref t8").await;
    let since = in_seconds(0);
    for (chat, node) in [(0, 1), (1, 2), (2, 3), (2, 1)] {
        tenant
            .run(&format!("read --ref t{chat} {token} --node {node}"))
            .await;
    }
    let found = report(tenant, &format!("--reader ute --since {since}")).await;
    assert_eq!((&found["subjects"], &found["records"]), (&json!(3), &json!(3)));
    assert_eq!(found["data_categories"], json!(["contact details", "messages"]));
    assert!(string(&found, "authority_draft").contains("3 people and 3 records"));
    assert!(!found.to_string().contains("visitor/") && !found.to_string().contains("\"ute"));
    let people = tenant
        .lines(&format!("breach people {}", string(&found, "breach")))
        .await;
    let mut names = column(&people, "subject");
    names.sort_unstable();
    assert_eq!(names, ["visitor/0", "visitor/1", "visitor/2"]);

    tenant.run("subject set tracked email=t@nord.example").await;
    tenant.run("recipient pull --recipient crm").await;
    for (scope, subjects) in [
        ("--reader ute --since 2020-01-01".to_owned(), 4),
        (format!("--reader ute --since 2020-01-01 --until {since}"), 1),
        (
            format!("--reader ute --since 2020-01-01 --until {}", &in_seconds(0)[..10]),
            4,
        ),
        ("--credential platform --since 2020-01-01".to_owned(), 2),
        (format!("--recipient crm --since {}", in_seconds(60)), 1),
        ("--recipient mailer --since 2020-01-01".to_owned(), 0),
        ("--compromised-node 2 --since 2020-01-01".to_owned(), 12),
        ("--storage --since 2020-01-01".to_owned(), 0),
    ] {
        let found = report(tenant, &scope).await;
        assert_eq!(found["subjects"], subjects, "{scope}");
        if scope.starts_with("--recipient crm") {
            assert_eq!(
                tenant
                    .run(&format!("breach people {}", string(&found, "breach")))
                    .await["subject"],
                "tracked"
            );
        }
    }
    erase(tenant, "visitor/0").await;
    assert_eq!(
        tenant
            .run(&format!("breach report {}", string(&found, "breach")))
            .await["subjects"],
        2
    );
    for scope in ["--reader unknown", "--recipient unknown", "--compromised-node 9"] {
        tenant
            .assert_refused(&format!("breach open {scope} --since 2020-01-01"), "NOT_FOUND")
            .await;
    }
}

async fn changes_count_for_the_credential_that_made_them(tenant: &Tenant<'_>) {
    let people = [
        "anna", "ben", "carl", "dora", "emil", "finn", "gerd", "hans", "ida",
    ];
    for name in people {
        tenant.chat(name).await;
    }
    tenant.run("subject set ida email=ida@nord.example").await;
    let since = in_seconds(0);
    let token = tenant.token("platform", "eve").await;
    for line in [
        "subject rectify --ref anna --seq 1 --text forged",
        "subject rectify --ref anna --seq 1 --text again",
        "redact --ref ben --seq 1 --reason other",
        "conversation erase --ref carl",
        "conversation update --ref dora --label spam",
        "conversation close --ref dora",
        "subject set emil email=eve@nord.example",
        "subject restrict finn",
        "subject complete gerd --purpose support",
        "subject erase hans --request-id h",
        "subject erase hans --request-id h",
    ] {
        tenant.run(&format!("{line} {token}")).await;
    }
    tenant.run("edit --ref ida --seq 1 --text honest").await;

    let found = report(tenant, &format!("--reader eve --since {since}")).await;
    let expected = json!({
        "covers_period": true, "subjects": 7, "edited": 1, "redacted": 1, "conversation_erased": 1,
        "conversation_changed": 1, "attributes_changed": 1, "status_changed": 1, "purpose_ended": 1,
        "subject_erasures": 1, "tenant_erasures": 0,
    });
    assert_eq!((&found["changes"], &found["subjects"]), (&expected, &json!(7)));
    assert!(string(&found, "authority_draft").contains("messages redacted for 1 person"));
    let affected = tenant
        .lines(&format!("breach people {}", string(&found, "breach")))
        .await;
    assert_eq!(affected.len(), 7);
    assert!(affected.iter().all(|person| person["changed"] == true));
    let names = column(&affected, "subject");
    assert!(names.contains(&"anna") && !names.contains(&"hans") && !names.contains(&"ida"));

    let all = report(tenant, "--credential platform --since 2020-01-01").await;
    assert_eq!(all["changes"]["edited"], 2);
    assert_eq!(all["changes"]["covers_period"], false);
    // A change is not a read.
    let accesses = tenant.lines("subject accesses emil").await;
    assert!(
        column(&accesses, "kind")
            .iter()
            .all(|kind| *kind == "CONVERSATION")
    );
}

async fn a_breach_offers_its_revocation(tenant: &Tenant<'_>) {
    let command = async |scope: &str| {
        let opened = tenant
            .run(&format!("breach open {scope} --since 2020-01-01"))
            .await;
        string(&opened["revocation"], "command")
    };
    assert_eq!(
        command("--reader eve").await,
        "eunoe cluster revoke --token-subject eve"
    );
    assert_eq!(
        command("--credential dpo").await,
        "eunoe cluster revoke --certificate FILE"
    );
    let second = command("--compromised-node 2").await;
    let third = command("--compromised-node 3").await;
    let key = second.strip_prefix("eunoe cluster revoke --key-sha256 ");
    assert_eq!(key.map(str::len), Some(64));
    assert_ne!(second, third);
}

async fn a_node_that_does_not_confirm_its_reads_is_reported(tenant: &Tenant<'_>) {
    let opened = tenant.run("breach open --reader eve --since 2020-01-01").await;
    let listed = tenant
        .output(&format!("breach people {}", string(&opened, "breach")))
        .await;
    let warning = String::from_utf8_lossy(&listed.stderr);
    assert!(warning.contains("nodes 3 did not confirm"), "{warning}");
    let export = tenant.export("anna", "anna", "").await;
    let summary: Value = serde_json::from_str(export.lines().last().unwrap()).unwrap();
    assert_eq!(summary["accesses_unconfirmed"], true);
}

async fn a_late_notification_needs_a_reason(tenant: &Tenant<'_>) {
    let left = async || gauge(tenant, "eunoe_breach_deadline_left_seconds").await;
    assert_eq!(left().await, None);
    let open = async |options| {
        string(
            &tenant
                .run(&format!("breach open --storage --since 2020-01-01 {options}"))
                .await,
            "breach",
        )
    };
    let fresh = open("--request-id r").await;
    assert_eq!(open("--request-id r").await, fresh);
    let is_ahead = async || {
        left()
            .await
            .is_some_and(|left| (0.0..=72.0 * 3_600.0).contains(&left))
    };
    until_true("the deadline is ahead", is_ahead).await;
    let late = open("--aware 2020-01-02").await;
    until_true("the deadline has passed", async || {
        left().await.is_some_and(|left| left < 0.0)
    })
    .await;
    let notify = format!("breach update {late} --authority-notified");
    tenant.assert_refused(&notify, "DELAY_UNEXPLAINED").await;
    assert_eq!(tenant.lines("breach list").await[0]["overdue"], true);
    assert_eq!(
        tenant.run(&format!("{notify} --delay-reason holidays")).await["overdue"],
        false
    );
    tenant
        .assert_refused(&format!("breach update {fresh} --risk unlikely"), "INVALID_FIELD")
        .await;
    tenant
        .run(&format!(
            "breach update {fresh} --risk unlikely --assessment encrypted"
        ))
        .await;
    until_true("no deadline is left", async || left().await.is_none()).await;
}

async fn a_reader_of_many_people_raises_an_alert(tenant: &Tenant<'_>) {
    create_chats(tenant, 200).await;
    assert!(tenant.lines("breach readers").await.is_empty());
    assert_eq!(gauge(tenant, "eunoe_unusual_readers").await, Some(0.0));
    let token = tenant.token("agent", "ute").await;
    assert_eq!(
        tenant
            .lines(&format!("conversation list --subject ute {token} --node 1"))
            .await
            .len(),
        200
    );
    assert_eq!(tenant.run("breach readers").await["reader"]["reader"], "ute");
    assert!(gauge(tenant, "eunoe_unusual_readers").await >= Some(1.0));
}
