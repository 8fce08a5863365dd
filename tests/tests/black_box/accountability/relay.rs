//! The relay posts notifications over TLS to a webhook that fails half of its calls.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use axum::serve::Listener;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_tests::wait::until_true;
use hmac::{Hmac, KeyInit as _, Mac as _};
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs::default_provider;
use serde_json::Value;
use sha2::Sha256;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::common::scenario::string;
use crate::common::shop::{POLICY, apply, erase, trust};
use crate::common::tenant::Tenant;
use crate::rights::start_cluster;

const SECRET: &str = "a secret of more than twenty-four bytes";
const PEOPLE: usize = 12;

#[derive(Default)]
struct Receiver {
    /// Whether it accepts any signature of a list, as the Standard Webhooks libraries do.
    reads_lists: bool,
    is_gone: bool,
    calls: usize,
    accepts_erasures: bool,
    refused_erasures: usize,
    accepted: Vec<Value>,
}

type Shared = Arc<Mutex<Receiver>>;

async fn receive(State(receiver): State<Shared>, headers: HeaderMap, body: String) -> StatusCode {
    let header = |name: &str| headers[name].to_str().unwrap();
    let mut mac = Hmac::<Sha256>::new_from_slice(SECRET.as_bytes()).unwrap();
    mac.update(format!("{}.{}.{body}", header("webhook-id"), header("webhook-timestamp")).as_bytes());
    let expected = format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()));
    let item = serde_json::from_str::<Value>(&body).unwrap();
    let mut receiver = receiver.lock().unwrap();
    if receiver.is_gone {
        receiver.calls += 1;
        return StatusCode::GONE;
    }
    let given = header("webhook-signature");
    if given != expected && !(receiver.reads_lists && given.split(' ').any(|each| each == expected)) {
        return StatusCode::UNAUTHORIZED;
    }
    if item["kind"] == "ERASURE" && !receiver.accepts_erasures {
        receiver.refused_erasures += 1;
        return StatusCode::SERVICE_UNAVAILABLE;
    }
    receiver.calls += 1;
    if receiver.calls % 2 == 1 {
        return StatusCode::INTERNAL_SERVER_ERROR;
    }
    receiver.accepted.push(item);
    StatusCode::NO_CONTENT
}

struct TlsListener(TcpListener, TlsAcceptor);

impl Listener for TlsListener {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            let (tcp, peer) = self.0.accept().await.unwrap();
            if let Ok(tls) = self.1.accept(tcp).await {
                return (tls, peer);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// Starts the webhook, and returns its URL and its certificate.
async fn serve() -> (Shared, String, String) {
    let certified = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    let key = certified.signing_key.serialize_der().try_into().unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(default_provider()));
    let config = config
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let config = config
        .with_single_cert(vec![certified.cert.der().clone()], key)
        .unwrap();
    let receiver = Shared::default();
    let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/hook", tcp.local_addr().unwrap());
    let routes = Router::new()
        .route("/hook", post(receive))
        .with_state(Arc::clone(&receiver));
    tokio::spawn(axum::serve(TlsListener(tcp, Arc::new(config).into()), routes).into_future());
    (receiver, url, certified.cert.pem())
}

/// The handles for which a notification of this kind was accepted.
fn delivered(receiver: &Shared, kind: &str) -> BTreeSet<String> {
    let accepted = &receiver.lock().unwrap().accepted;
    accepted
        .iter()
        .filter(|it| it["kind"] == kind)
        .map(|it| string(it, "handle"))
        .collect()
}

/// The kinds that were accepted for a handle, in order and without repetitions.
fn kinds(receiver: &Shared, handle: &str) -> Vec<String> {
    let accepted = &receiver.lock().unwrap().accepted;
    let own = accepted.iter().filter(|it| it["handle"] == handle);
    let mut kinds: Vec<String> = own.map(|it| string(it, "kind")).collect();
    kinds.dedup();
    kinds
}

#[tokio::test(flavor = "multi_thread")]
async fn every_notification_arrives_and_the_last_one_completes_the_annex() {
    let mut cluster = start_cluster().await;
    let (receiver, url, certificate) = serve().await;
    let tenant = Tenant::new(&cluster, "relay");
    apply(&tenant, POLICY).await;
    let mut handles = BTreeSet::new();
    for number in 0..PEOPLE {
        tenant
            .run(&format!("subject set p{number} email=p{number}@nord.example"))
            .await;
        tenant.run(&format!("subject restrict p{number}")).await;
        tenant.run(&format!("subject lift p{number} --informed")).await;
        handles.insert(string(
            &tenant.lines(&format!("recipient handles p{number}")).await[0],
            "handle",
        ));
    }
    tenant.chat("gone").await;
    let erasure = erase(&tenant, "gone").await;
    tenant.run("recipient pull --recipient mailer --ack").await;

    let line = format!(
        "recipient relay --tenant relay --recipient crm --drain --url {url} --secret-file {} --ca-file {}",
        tenant.write("secret", &format!("{SECRET}\r\n")),
        tenant.write("webhook.pem", &certificate)
    );
    let mut command = cluster.eunoe(&line.split(' ').collect::<Vec<_>>());
    let mut relay = command
        .current_dir(cluster.dir())
        .stdout(Stdio::inherit())
        .stderr(Stdio::inherit())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    until_true("the relay delivers", async || {
        receiver.lock().unwrap().accepted.len() >= 2
    })
    .await;
    let leader = cluster.status_of(1).await.groups[0].leader.unwrap();
    cluster.kill(leader).await;
    until_true("all but the erasure arrive", async || {
        ["UPDATE", "RESTRICTION", "RESTRICTION_LIFTED"]
            .iter()
            .all(|kind| delivered(&receiver, kind) == handles)
    })
    .await;
    cluster.restart(&[leader]).await;

    let tenant = Tenant::new(&cluster, "relay");
    let policy = trust(&tenant).await;
    let is_complete = async || {
        tenant.run(&format!("erasure receipt {erasure} -o receipt")).await;
        tenant
            .run(&format!(
                "verify receipt receipt --min-strength test --policy {policy}"
            ))
            .await["annex"]["complete"]
            .clone()
    };
    assert!(receiver.lock().unwrap().refused_erasures > 0);
    assert_eq!(is_complete().await, false);
    receiver.lock().unwrap().accepts_erasures = true;
    assert!(relay.wait().await.unwrap().success());
    assert_eq!(
        (delivered(&receiver, "ERASURE").len(), is_complete().await),
        (1, true.into())
    );

    for handle in &handles {
        assert_eq!(
            kinds(&receiver, handle),
            ["RESTRICTION", "RESTRICTION_LIFTED", "UPDATE"]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gone_webhook_stops_the_relay_and_a_rotated_secret_without_prefix_is_accepted() {
    let cluster = start_cluster().await;
    let (receiver, url, certificate) = serve().await;
    let tenant = Tenant::new(&cluster, "gone");
    apply(&tenant, POLICY).await;
    for person in ["anna", "ben"] {
        tenant
            .run(&format!("subject set {person} email={person}@nord.example"))
            .await;
    }
    let line = format!(
        "recipient relay --recipient crm --drain --url {url} --ca-file {} --secret-file {} --secret-file {}",
        tenant.write("webhook.pem", &certificate),
        tenant.write("old", &format!("whsec_{}", STANDARD.encode([7; 32]))),
        tenant.write("new", &STANDARD.encode(SECRET)),
    );

    receiver.lock().unwrap().is_gone = true;
    let stopped = tenant.output(&line).await;
    let messages = String::from_utf8_lossy(&stopped.stderr);
    assert!(!stopped.status.success());
    assert!(
        messages.contains("HTTP 410") && messages.contains("lacks the prefix whsec_"),
        "{messages}"
    );
    assert_eq!(receiver.lock().unwrap().calls, 1);

    *receiver.lock().unwrap() = Receiver {
        reads_lists: true,
        ..Receiver::default()
    };
    assert!(tenant.output(&line).await.status.success());
    assert_eq!(delivered(&receiver, "UPDATE").len(), 2);
}

/// Returns the accepted webhooks, each of which must have had a time.
fn bodies_without_time(receiver: &Mutex<Receiver>) -> Vec<Value> {
    let mut bodies = receiver.lock().unwrap().accepted.clone();
    for body in &mut bodies {
        assert!(
            body.as_object_mut()
                .unwrap()
                .remove("timestamp")
                .unwrap()
                .is_string()
        );
    }
    bodies
}

#[tokio::test(flavor = "multi_thread")]
async fn every_change_of_a_new_tenant_is_posted_under_a_new_id_and_names_only_the_conversation() {
    let cluster = start_cluster().await;
    let (receiver, url, certificate) = serve().await;
    receiver.lock().unwrap().reads_lists = true;
    let tenant = Tenant::new(&cluster, "copies");
    let line = format!(
        "relay --tenant copies --position-file position --url {url} \
         --secret-file {} --ca-file {}",
        tenant.write("secret", SECRET),
        tenant.write("webhook.pem", &certificate)
    );
    let log = cluster.dir().join("relay.log");
    let mut command = cluster.eunoe(&Vec::from_iter(line.split(' ')));
    command
        .current_dir(cluster.dir())
        .stderr(std::fs::File::create(&log).unwrap());
    let _relay = command.kill_on_drop(true).spawn().unwrap();
    until_true("the relay waits", async || {
        std::fs::read_to_string(&log)
            .unwrap()
            .contains("does not exist yet")
    })
    .await;

    let created = tenant
        .run("conversation create --ref anna --visitor anna --purpose support")
        .await;
    let ids = || {
        BTreeSet::from_iter(
            bodies_without_time(&receiver)
                .iter()
                .map(|it| it["id"].to_string()),
        )
    };
    until_true("the conversation is posted", async || !ids().is_empty()).await;
    for change in [
        "append --ref anna --from visitor --purpose support --text secret",
        "redact --ref anna --seq 1 --purpose support --reason sensitive",
        "subject erase anna --hold 600",
    ] {
        let before = ids();
        tenant.run(change).await;
        until_true(change, async || ids() != before).await;
    }
    for body in bodies_without_time(&receiver) {
        let expected = serde_json::json!({
            "id": body["id"],
            "kind": "MESSAGES", "type": "eunoe.messages", "tenant": "copies", "head_seq": body["head_seq"],
            "conversation": created["id"],
        });
        assert_eq!(body, expected);
    }
    let last = bodies_without_time(&receiver).pop().unwrap();
    assert_eq!(last["head_seq"], 0, "an erased conversation has nothing to read");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_messages_are_posted_without_content_across_restarts() {
    let cluster = start_cluster().await;
    let (receiver, url, certificate) = serve().await;
    receiver.lock().unwrap().reads_lists = true;
    let tenant = Tenant::new(&cluster, "changes");
    let anna = tenant.chat("anna").await.replace("--id ", "");
    let line = format!(
        "relay --tenant changes --position-file position --url {url} --secret-file {} --ca-file {}",
        tenant.write("secret", SECRET),
        tenant.write("webhook.pem", &certificate)
    );
    let start = || {
        let mut command = cluster.eunoe(&Vec::from_iter(line.split(' ')));
        command
            .current_dir(cluster.dir())
            .kill_on_drop(true)
            .spawn()
            .unwrap()
    };
    let mut relay = start();
    let position = cluster.dir().join("position");
    until_true("the relay has saved its start", async || position.exists()).await;
    for seq in 2..=4 {
        relay.kill().await.unwrap();
        tenant.append("anna", "support", "missed").await;
        relay = start();
        let expected = |id: &Value| {
            serde_json::json!({ "id": id,
                "kind": "MESSAGES",
                "type": "eunoe.messages",
                "tenant": "changes",
                "conversation": anna,
                "head_seq": seq,
            })
        };
        until_true("the head arrives", async || {
            bodies_without_time(&receiver)
                .iter()
                .any(|body| *body == expected(&body["id"]))
        })
        .await;
    }
    assert!(
        receiver
            .lock()
            .unwrap()
            .accepted
            .iter()
            .all(|it| it["head_seq"] != 1)
    );

    receiver.lock().unwrap().is_gone = true;
    tenant.append("anna", "support", "refused").await;
    assert!(!relay.wait().await.unwrap().success());
    receiver.lock().unwrap().is_gone = false;
    let _relay = start();
    let has_last = || {
        receiver
            .lock()
            .unwrap()
            .accepted
            .iter()
            .any(|it| it["head_seq"] == 5)
    };
    until_true("the refused head arrives", async || has_last()).await;
}
