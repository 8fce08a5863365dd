//! Finding a person, and describing what is stored about them.

use eunoe_client::accountability_types::{AccessKind, ListAccessesRequest};
use eunoe_client::types::DescribeSubjectRequest;
use serde_json::{Value, json};

use crate::cluster::{Cluster, run};
use crate::common::tenant::{POLICY, Tenant};

async fn tenant<'a>(cluster: &'a Cluster, name: &'static str) -> Tenant<'a> {
    let tenant = Tenant::new(cluster, name);
    let policy = POLICY.replace("recipients = [", "identifying = [\"email\"]\nrecipients = [");
    let file = tenant.write("policy.toml", &policy);
    tenant.run(&format!("policy apply {file}")).await;
    tenant
}

async fn find(tenant: &Tenant<'_>, query: &str, key: &str) -> Value {
    let mut lines = tenant.lines(&format!("subject find {query}")).await;
    lines.sort_by_key(|line| line["subject"].to_string());
    lines
        .iter()
        .map(|line| json!([line["subject"], line[key]]))
        .collect()
}

#[test]
fn an_attribute_finds_its_person_until_they_are_erased() {
    run(async |cluster| {
        let shop = tenant(cluster, "find-attribute").await;
        let other = tenant(cluster, "find-other").await;
        shop.chat("anna").await;
        shop.run("subject set guest email=Anna@Example.com ip=192.0.2.1")
            .await;
        shop.run("subject set hanna email=hanna@example.com").await;
        other.run("subject set olga email=anna@example.com").await;
        assert_eq!(
            find(&shop, "anna@example.com", "attributes").await,
            json!([["guest", ["email"]]])
        );
        assert_eq!(find(&shop, "192.0.2.0/24", "attributes").await, json!([]));
        shop.run("subject link guest anna").await;
        shop.run("subject restrict anna").await;
        assert_eq!(
            find(&shop, "anna@example.com", "attributes").await,
            json!([["anna", ["email"]]])
        );
        assert_eq!(
            find(&shop, "guest", "by_reference").await,
            json!([["anna", true]])
        );
        let dpo = shop.client_of("dpo", "officer").await;
        for (subject, expected) in [("anna", 3), ("hanna", 0), ("", 4)] {
            let request = ListAccessesRequest {
                subject: subject.into(),
                lookups: subject.is_empty(),
                ..Default::default()
            };
            let accesses = dpo.list_accesses(request).await.unwrap().accesses;
            let lookups = accesses
                .iter()
                .filter(|access| access.kind() == AccessKind::Lookup);
            assert_eq!(
                lookups.map(|access| access.reads).sum::<u64>(),
                expected,
                "{subject}"
            );
        }
        shop.assert_refused("subject find anna --role platform", "ROLE")
            .await;
        shop.run("subject erase anna").await;
        for node in cluster.nodes() {
            assert_eq!(
                find(&shop, &format!("anna@example.com --node {node}"), "attributes").await,
                json!([])
            );
        }
    });
}

#[test]
fn messages_give_counts_and_no_content() {
    run(async |cluster| {
        let shop = tenant(cluster, "find-messages").await;
        for subject in ["anna", "bert", "carl"] {
            shop.chat(subject).await;
        }
        shop.append("anna", "support", "secret:anna@example.com").await;
        shop.append("anna", "support", "ANNA@example.com.").await;
        shop.append("carl", "support", "joanna@example.com").await;
        shop.run("append --ref bert --from agent --author otto --text anna@example.com")
            .await;
        let query = "anna@example.com --in-messages";
        assert_eq!(
            find(&shop, query, "own_messages").await,
            json!([["anna", 2], ["bert", 0]])
        );
        assert_eq!(
            find(&shop, query, "staff_messages").await,
            json!([["anna", 0], ["bert", 1]])
        );
        assert_eq!(find(&shop, "anna@example.com", "attributes").await, json!([]));
        shop.assert_refused("subject find secret --in-messages", "INVALID_FIELD")
            .await;
        shop.run("subject erase anna").await;
        assert_eq!(find(&shop, query, "own_messages").await, json!([["bert", 0]]));
    });
}

#[test]
fn a_description_depends_on_the_role() {
    run(async |cluster| {
        let shop = tenant(cluster, "find-describe").await;
        shop.chat("anna").await;
        shop.run("subject set anna email=anna@example.com").await;
        let case = shop.run("case open anna --kind access").await["case"].clone();
        shop.run("hold place --subject anna --ground legal-claims --review 2099-01-31")
            .await;
        let shown = shop.run("subject show anna").await;
        assert_eq!(
            (&shown["held"], &shown["open_cases"]),
            (&json!(true), &json!([case]))
        );
        for (role, name, expected) in [
            ("dpo", "officer", (1, 1, true)),
            ("platform", "clerk", (1, 0, true)),
            ("subject", "anna", (0, 0, false)),
        ] {
            let request = DescribeSubjectRequest {
                subject: "anna".into(),
                ..Default::default()
            };
            let person = shop
                .client_of(role, name)
                .await
                .describe_subject(request)
                .await
                .unwrap();
            assert_eq!(
                (person.cases.len(), person.holds.len(), person.held),
                expected,
                "{role}"
            );
            let stored = person.stored.map(|it| (it.conversations, it.attributes));
            assert_eq!(stored, (role != "subject").then(|| (1, vec!["email".to_owned()])));
            assert!(person.has_data);
        }
    });
}
