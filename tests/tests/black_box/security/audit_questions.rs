//! Runs the commands of docs/audit/questions.md as they are written, apart from dates and ids, with an auditor's token.

use std::fs;

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::bad_calls::issuer::Issuer;
use crate::common::tenant::Tenant;

const PAGE: &str = include_str!("../../../../docs/audit/questions.md");
const PAGES_HOLD: &str = "5f0c2a7e9b1d4c3a8e6f0b2d4a6c8e01";
const STAFF: &str = "https://login.example.eu";
const PARTNER: &str = "https://partner.example";

struct World {
    cluster: Cluster,
    issuer: Issuer,
    dir: tempfile::TempDir,
}

impl World {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (issuer, tables) = Issuer::publish(&dir.path().join("jwks.json"));
        let cluster = Cluster::start_with(Setup {
            nodes: 2,
            data_groups: Some(1),
            tables,
            ..Setup::default()
        })
        .await;
        cluster.until_newest_version(1).await;
        Self { cluster, issuer, dir }
    }

    /// Returns the option with which the command line uses a new token.
    fn token(&self, issuer: &str, tenant: &str, role: &str, subject: &str) -> String {
        let claims = json!({"iss": issuer, "tenant": tenant});
        let name = hex::encode(Sha256::digest([issuer, tenant, role, subject].join(" ")));
        let file = self.dir.path().join(name);
        fs::write(&file, self.issuer.token_with(role, subject, &claims)).unwrap();
        format!("--token-file {}", file.display())
    }

    /// Restarts node 2 with a further issuer, which may issue the DPOs and platforms of `acme` and `beta`.
    async fn trust_partner(&mut self) {
        let keys = self.dir.path().join("jwks.json");
        let table = format!(
            "[[identity.issuers]]\nissuer = \"{PARTNER}\"\naudience = \"eunoe\"\njwks_file = \"{}\"\n\
             roles = [\"dpo\", \"platform\"]\ntenants = [\"acme\", \"beta\"]\n",
            keys.display()
        );
        self.cluster.terminate(2).await;
        self.cluster.set_tables_of(2, &table);
        self.cluster.restart(&[2]).await;
    }

    /// Acts in the tenant `acme`, and returns the id of the released hold.
    async fn act(&self) -> String {
        let acme = Tenant::with_policy(&self.cluster, "acme").await;
        let [dora, tom] = ["dora", "tom"].map(|name| self.token(STAFF, "acme", "dpo", name));
        let [at_desk, toms_desk] = ["dora", "tom"].map(|name| self.token(STAFF, "acme", "platform", name));
        let other_dora = self.token(PARTNER, "acme", "platform", "dora");
        let mut holds = Vec::new();
        for person in ["customer/1", "customer/2"] {
            acme.chat(person).await;
            let place = format!("hold place --subject {person} --ground legal-claims --review 2099-01-01");
            holds.push(acme.run(&place).await["hold"].as_str().unwrap().to_owned());
        }
        for line in [
            format!("subject export customer/1 -o one {at_desk}"),
            format!("subject export customer/2 -o two {toms_desk}"),
            format!("subject export customer/1 -o three --node 2 {other_dora}"),
            format!(
                "subject export customer/1 -o own {}",
                self.token(STAFF, "acme", "subject", "customer/1")
            ),
            format!("hold release {} {tom}", holds[0]),
            format!("hold release {} {dora}", holds[1]),
            "subject complete customer/2 --purpose support --role platform".to_owned(),
            format!("tenant quota 1GB {}", self.token(STAFF, "*", "operator", "olga")),
        ] {
            acme.run(&line).await;
        }
        holds.remove(0)
    }
}

/// Returns the page's commands for today, without `eunoe` and the tenant.
fn commands(hold: &str) -> Vec<String> {
    let today = Timestamp::now().to_zoned_datetime(TimeZone::UTC).date();
    let since = today.yesterday().unwrap().to_string();
    let until = today.tomorrow().unwrap().to_string();
    let adapt = |line: &str| {
        let adapted = line.replace(" --tenant acme", "").replace(PAGES_HOLD, hold);
        let words = adapted.split(' ').map(|word| match word {
            "2027-03-01" | "2027-03-02" => &since,
            "2027-03-03" | "2027-04-01" => &until,
            other => other,
        });
        Vec::from_iter(words).join(" ")
    };
    PAGE.lines()
        .filter_map(|line| line.strip_prefix("eunoe "))
        .map(adapt)
        .collect()
}

/// Returns the values of some keys in each line, sorted.
fn columns(lines: &[Value], keys: &[&str]) -> Value {
    let row = |line: &Value| Value::from_iter(keys.iter().map(|key| line[key].clone()));
    let mut rows = Vec::from_iter(lines.iter().map(row));
    rows.sort_by_key(Value::to_string);
    rows.into()
}

async fn assert_each_reader_gets_only_their_events(world: &World) {
    let acme = Tenant::new(&world.cluster, "acme");
    let other = Tenant::with_policy(&world.cluster, "other").await;
    let stranger = world.token(STAFF, "other", "dpo", "sam");
    acme.assert_refused(&format!("audit events {stranger}"), "TENANT")
        .await;
    assert!(
        other
            .lines(&format!("audit events --subject customer/1 {stranger}"))
            .await
            .is_empty()
    );
    let sources = json!(other.lines(&format!("audit trust {stranger}")).await).to_string();
    assert!(sources.contains(STAFF) && !sources.contains(PARTNER), "{sources}");
    acme.assert_refused("audit events --role platform", "ROLE").await;

    let of_all = world.token(STAFF, "*", "auditor", "alex");
    let reads = format!("audit events --action ListAuditEvents --user sam {of_all}");
    let reads = Vec::from_iter(reads.split(' '));
    until_true("each of the stranger's reads has an event", async || {
        columns(&world.cluster.cli(&reads).await, &["event.type"])
            == json!([[["allowed"]], [["allowed"]], [["denied"]]])
    })
    .await;
    // A tenant's auditor learns nothing of another tenant's credentials.
    let own = world.token(STAFF, "acme", "auditor", "alex");
    for (reader, attempts) in [(of_all, 1), (own, 0)] {
        let events = acme.lines(&format!("audit events --user sam {reader}")).await;
        assert_eq!(events.len(), attempts);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_auditors_guide_answers_its_five_questions() {
    let mut world = World::start().await;
    world.trust_partner().await;
    let hold = world.act().await;
    let acme = Tenant::new(&world.cluster, "acme");
    let auditor = world.token(STAFF, "acme", "auditor", "alex");
    let [exports, issuers, release, of_dora, quota] = &commands(&hold)[..] else {
        panic!("the page has five commands");
    };
    let completion = "audit events --subject customer/2 --action CompletePurpose".to_owned();
    let before_today = "audit events --until 2027-01-01".to_owned();
    let erased = "eunoe.values.result.cleanup.erased_conversations";
    for (command, keys, expected) in [
        (
            exports,
            &["user.name", "eunoe.issuer", "user.roles"][..],
            json!([
                ["dora", STAFF, ["platform"]],
                ["dora", PARTNER, ["platform"]],
                [null, null, ["subject"]]
            ]),
        ),
        (
            issuers,
            &["id", "nodes"],
            json!([[STAFF, [1, 2]], [PARTNER, [2]], ["tls.ca", [1, 2]]]),
        ),
        (release, &["user.name"], json!([["tom"]])),
        (
            of_dora,
            &["event.action"],
            json!([["ExportSubject"], ["ReleaseHold"]]),
        ),
        (
            quota,
            &["user.name", "eunoe.values.quota_bytes"],
            json!([["olga", "1000000000"]]),
        ),
        (&completion, &["user.roles", erased], json!([[["platform"], "1"]])),
        (&before_today, &[], json!([])),
    ] {
        until_true(&format!("`{command}` answers {expected}"), async || {
            let answer = columns(&acme.lines(&format!("{command} {auditor}")).await, keys);
            eprintln!("{answer}");
            answer == expected
        })
        .await;
    }
    let doctor = world.cluster.output(&["doctor", "--role", "operator"]).await;
    let printed = String::from_utf8(doctor.stdout).unwrap();
    assert!(
        printed.contains("differ between the nodes 1 and the nodes 2"),
        "{printed}"
    );
    assert_each_reader_gets_only_their_events(&world).await;
}
