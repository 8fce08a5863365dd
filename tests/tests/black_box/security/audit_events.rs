//! Privileged calls and refusals leave events without anything that a caller wrote, and `eunoe verify` checks them.

use std::collections::BTreeSet;
use std::fs;
use std::process::Stdio;
use std::time::Duration;

use eunoe_tests::cluster::{Cluster, Setup, instrumented};
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use futures::{StreamExt as _, stream};
use prost::Message as _;
use prost_reflect::{
    DescriptorPool, DynamicMessage, Kind, MapKey, MessageDescriptor, MethodDescriptor, Value as Field,
};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::timeout;

use super::bad_calls::caller::{Address, Caller, Http, Identity};
use super::bad_calls::issuer::Issuer;
use crate::common::tenant::Tenant;
use crate::transparency::receipts::{offline, path};

/// It is also a valid name of a tenant.
const MARKER: &str = "xq7marker";
/// The privileged methods that are named like reads, or that neither a DPO nor an operator may call.
const ALSO_RECORDED: [&str; 9] = [
    "AnnounceExport",
    "DescribeSubject",
    "ExportSubject",
    "GetHandles",
    "GetSubject",
    "ListAccesses",
    "ListAffected",
    "ListAuditEvents",
    "ListConsents",
];

#[expect(clippy::wildcard_enum_match_arm, reason = "the other kinds have no text")]
fn marked(descriptor: &MessageDescriptor, depth: usize) -> DynamicMessage {
    let mut message = DynamicMessage::new(descriptor.clone());
    for field in descriptor.fields() {
        let value = match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let text = entry.map_entry_value_field().kind() == Kind::String;
                Field::Map(
                    text.then(|| (MapKey::String(MARKER.into()), Field::String(MARKER.into())))
                        .into_iter()
                        .collect(),
                )
            }
            Kind::Message(inner) if depth > 0 => Field::Message(marked(&inner, depth - 1)),
            Kind::String => Field::String(MARKER.into()),
            Kind::Bytes => Field::Bytes(MARKER.into()),
            _ => continue,
        };
        message.set_field(
            &field,
            if field.is_list() {
                Field::List(vec![value])
            } else {
                value
            },
        );
    }
    message
}

struct Node {
    cluster: Cluster,
    address: Address,
    connection: Http,
    issuer: Issuer,
    /// Has the issuer's keys and the failpoints.
    dir: tempfile::TempDir,
}

impl Node {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (issuer, table) = Issuer::publish(&dir.path().join("jwks.json"));
        let cluster = Cluster::start_with(Setup {
            nodes: 1,
            data_groups: Some(1),
            tables: format!("{table}country_claim = \"country\"\n[audit]\nevent_days = 2\n"),
            eunoed: instrumented::eunoed(),
            environment: vec![(instrumented::FAILPOINTS, dir.path().to_owned())],
            ..Setup::default()
        })
        .await;
        cluster.until_newest_version(1).await;
        let address = Address {
            endpoint: cluster.context("platform", "any", Some(1)).endpoints[0].clone(),
            ca: fs::read(cluster.dir().join("tls/ca.pem")).unwrap(),
        };
        let connection = Caller::default().connect(&address);
        Self {
            cluster,
            address,
            connection,
            issuer,
            dir,
        }
    }

    /// Calls a method with markers, and returns the message of its error.
    async fn call(&self, method: &MethodDescriptor, role: &str, country: &str) -> String {
        let token = self.issuer.token_in(MARKER, role, MARKER, country);
        let caller = Caller {
            authorization: Some(format!("Bearer {token}")),
            ..Caller::default()
        };
        let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        let request = stream::iter([marked(&method.input(), 3).encode_to_vec().into()]);
        match caller.open(self.connection.clone(), &path, request).await {
            Ok(mut responses) => drop(timeout(Duration::from_secs(1), responses.next()).await),
            Err(status) => return status.message().to_owned(),
        }
        String::new()
    }

    /// Waits until there is an event with the keys of each wanted one, and returns all events.
    async fn until_events(&self, wanted: &[Value]) -> Vec<Value> {
        let started = tokio::time::Instant::now();
        loop {
            let events = self.cluster.cli(&["audit", "events"]).await;
            let missing = Vec::from_iter(
                wanted
                    .iter()
                    .filter(|it| !events.iter().any(|event| has(event, it))),
            );
            if missing.is_empty() {
                return events;
            }
            assert!(
                started.elapsed() < WAIT_TIMEOUT,
                "{missing:?} are not among {events:?}"
            );
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    /// Fetches the log and then the events, and verifies them after a change.
    async fn verify(&self, change: impl Fn(&mut Vec<String>)) -> (Option<i32>, String) {
        let [log, policy, file] = ["log", "policy", "events"].map(|name| self.dir.path().join(name));
        self.cluster.cli(&["audit", "policy", "-o", path(&policy)]).await;
        self.cluster.cli(&["audit", "fetch", path(&log)]).await;
        let printed = self
            .cluster
            .eunoe(&["audit", "events"])
            .output()
            .await
            .unwrap()
            .stdout;
        let mut lines = Vec::from_iter(String::from_utf8(printed).unwrap().lines().map(str::to_owned));
        change(&mut lines);
        fs::write(&file, lines.join("\n")).unwrap();
        offline(
            &self.cluster,
            &[
                "verify",
                "events",
                path(&file),
                "--log",
                path(&log),
                "--policy",
                path(&policy),
            ],
        )
        .await
    }
}

fn has(event: &Value, wanted: &Value) -> bool {
    wanted
        .as_object()
        .unwrap()
        .iter()
        .all(|(key, value)| event[key] == *value)
}

fn assert_no_marker(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes).to_lowercase();
    assert!(
        !text.contains(MARKER) && !text.contains(&hex::encode(MARKER)),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn every_method_leaves_its_events_and_no_marker() {
    let node = Node::start().await;
    Tenant::with_policy(&node.cluster, MARKER).await;
    let pool = DescriptorPool::decode(eunoe_proto::DESCRIPTORS).unwrap();
    let services = pool.services().filter(|it| it.package_name() != "eunoe.peer.v1");
    let mut methods = Vec::from_iter(services.flat_map(|service| Vec::from_iter(service.methods())));
    methods.sort_by_key(|method| ["Seal", "Unseal"].iter().position(|name| *name == method.name()));
    let mut wanted = Vec::new();
    let mut routine = BTreeSet::new();
    node.call(&methods[0], "platform", "us").await;
    wanted.push(json!({"event.reason": "TRANSFER", "client.geo.country_iso_code": "US"}));
    for method in &methods {
        let name = method.name();
        let is_recipients = method.parent_service().name() == "RecipientService";
        let refused = if is_recipients { "agent" } else { "recipient" };
        let message = node.call(method, refused, "de").await;
        if name == "DescribeCaller" {
            assert_eq!(message, "", "every role may make this call");
            routine.insert(name);
            continue;
        }
        let roles = Vec::from_iter(
            message
                .strip_prefix("this call needs the role ")
                .expect(name)
                .split(" or "),
        );
        wanted.push(json!({"event.action": name, "user.roles": [refused], "event.reason": "ROLE", "event.type": ["denied"]}));
        let staff = ["dpo", "operator"].into_iter().find(|role| roles.contains(role));
        let role = staff.unwrap_or(roles[0]);
        node.call(method, role, "de").await;
        if name == "Unseal" {
            until_true("the node serves", async || node.cluster.readiness(1).await.0).await;
        }
        assert_no_marker(&fs::read(node.cluster.data_dir(1).join("audit-spool")).unwrap());
        if name == "ListAuditEvents" {
            // The marker is no cursor, and a read that fails has no event.
            node.cluster
                .cli(&["audit", "events", "--tenant", MARKER, "--role", role])
                .await;
        }
        let is_read = ["Get", "List", "Check", "Watch", "Describe"]
            .iter()
            .any(|it| name.starts_with(it));
        match (staff.is_some() && !is_read) || ALSO_RECORDED.contains(&name) {
            true => wanted.push(json!({"event.action": name, "user.roles": [role]})),
            false => drop(routine.insert(name)),
        }
    }
    node.cluster
        .cli(&["cluster", "revoke", "--token-subject", MARKER])
        .await;
    node.call(&methods[0], "platform", "de").await;
    wanted.push(json!({"event.reason": "TOKEN_REVOKED", "user.roles": ["platform"]}));
    let events = node.until_events(&wanted).await;
    assert_no_marker(json!(events).to_string().as_bytes());
    for event in events.iter().filter(|it| it["event.action"] != "Trust") {
        let is_refused_at_gate = event["event.type"] == json!(["denied"]);
        assert!(
            is_refused_at_gate || event["eunoe.object.type"].is_string(),
            "{event}"
        );
        assert!(
            event["ecs.version"].is_string() && event["event.kind"] == "event",
            "{event}"
        );
        let is_routine = routine.contains(event["event.action"].as_str().unwrap());
        assert!(!is_routine || event["event.type"] == json!(["denied"]), "{event}");
        let credentials = ["user.hash", "eunoe.key_sha256", "eunoe.token_sha256"];
        assert!(credentials.iter().any(|key| event[key].is_string()), "{event}");
    }
}

/// Makes a few calls, checks their events, and returns that of the release.
async fn release_a_hold(node: &Node) -> Value {
    let shop = Tenant::with_policy(&node.cluster, "shop").await;
    shop.chat("anna").await;
    let token = shop.write("token", &node.issuer.token_in("shop", "dpo", "dora", "de"));
    let hold = shop
        .run("hold place --subject anna --ground legal-claims --review 2099-01-01")
        .await["hold"]
        .clone();
    shop.run(&format!(
        "hold release {} --token-file {token}",
        hold.as_str().unwrap()
    ))
    .await;
    shop.run("export --out shop.jsonl").await;
    let foreign = rcgen::generate_simple_self_signed(Vec::new()).unwrap();
    let identity = Some(Identity {
        cert: foreign.cert.pem().into(),
        key: foreign.signing_key.serialize_pem().into(),
    });
    Caller {
        identity,
        ..Caller::default()
    }
    .handshake(&node.address)
    .await
    .unwrap_err();
    let released = json!({"event.action": "ReleaseHold", "event.outcome": "success", "eunoe.object.id": hold, "user.roles": ["dpo"]});
    let policy = json!({"event.action": "PutProcessingPolicy", "eunoe.object.type": "policy_version", "eunoe.object.id": "1"});
    let others = [
        json!({"event.action": "AnnounceExport"}),
        json!({"event.action": "Handshake", "event.reason": "untrusted"}),
    ];
    node.until_events(&[&[released.clone(), policy][..], &others].concat())
        .await;
    let of_dora = shop.lines("audit events --user dora").await;
    assert!(of_dora.len() == 1 && has(&of_dora[0], &released), "{of_dora:?}");
    shop.assert_refused("audit events --role operator", "ROLE").await;
    released
}

#[tokio::test(flavor = "multi_thread")]
async fn events_name_who_did_what_survive_a_crash_expire_and_are_verified() {
    let mut node = Node::start().await;
    let mut follower = node.cluster.eunoe(&["audit", "events", "--follow"]);
    let mut follower = follower
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let released = release_a_hold(&node).await;
    let shop = Tenant::new(&node.cluster, "shop");
    // Within ten seconds of the last batch, so that only the file has it.
    shop.run("retention put short --messages 30").await;
    node.cluster.kill(1).await;
    node.cluster.restart(&[1]).await;
    let events = node
        .until_events(&[
            json!({"event.action": "PutRetention"}),
            json!({"event.reason": "unclean_stop"}),
        ])
        .await;
    assert_eq!(events.iter().filter(|it| has(it, &released)).count(), 1);
    let mut followed = BufReader::new(follower.stdout.take().unwrap()).lines();
    for event in &events {
        let line = timeout(WAIT_TIMEOUT, followed.next_line())
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        assert_eq!(serde_json::from_str::<Value>(&line).unwrap(), *event);
    }
    // Each read of the events adds one.
    let (code, printed) = node.verify(|_| ()).await;
    let verified: Value = serde_json::from_str(&printed).unwrap();
    assert!(
        code == Some(0) && verified["events"].as_u64() >= Some(events.len() as u64),
        "{printed}"
    );
    let changes: [fn(&mut Vec<String>); 4] = [
        |lines| lines[0] = lines[0].replace("success", "failure"),
        |lines| drop(lines.remove(0)),
        |lines| lines.retain(|line| !line.contains("unclean_stop")),
        |lines| lines.rotate_left(1),
    ];
    for change in changes {
        let (code, printed) = node.verify(change).await;
        assert_eq!(code, Some(3), "{printed}");
    }

    instrumented::set_clocks_ahead(node.dir.path(), 4);
    until_true("the events expire", async || {
        let left = node.cluster.cli(&["audit", "events"]).await;
        // The node's trust is recorded again, so that it stays known.
        left.iter().any(|it| it["event.reason"] == "unchanged") && !left.iter().any(|it| events.contains(it))
    })
    .await;
    let (code, printed) = node.verify(|_| ()).await;
    assert!(
        code == Some(0) && !printed.contains("\"expired_batches\":0"),
        "{printed}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn without_its_spool_a_node_refuses_privileged_calls_but_erases() {
    let mut node = Node::start().await;
    Tenant::new(&node.cluster, "shop").chat("anna").await;
    node.cluster.terminate(1).await;
    let obstacle = node.cluster.data_dir(1).join("audit-spool.tmp");
    fs::create_dir(&obstacle).unwrap();
    node.cluster.restart(&[1]).await;
    let shop = Tenant::new(&node.cluster, "shop");
    shop.assert_refused("retention put short --messages 30", "AUDIT_UNAVAILABLE")
        .await;
    assert_eq!(
        shop.lines("retention list")
            .await
            .iter()
            .filter(|it| it["class"] == "short")
            .count(),
        0
    );
    shop.run("subject erase anna").await;
    fs::remove_dir(obstacle).unwrap();
    shop.run("retention put short --messages 30").await;
    let done = |action| json!({"event.action": action, "event.outcome": "success"});
    let events = node
        .until_events(&[
            done("RequestErasure"),
            done("PutRetention"),
            json!({"event.reason": "AUDIT_UNAVAILABLE"}),
        ])
        .await;
    assert!(events.iter().all(|it| it["event.action"] != "Gap"));
}
