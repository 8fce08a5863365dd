//! The relay delivers every notification to a webhook that fails half of its calls, while the leader is killed.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_tests::wait::until_true;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::Value;
use sha2::Sha256;
use tokio::net::TcpListener;

use super::shop::{POLICY, apply, erase, trust};
use crate::rights::scenario::{start_cluster, string};
use crate::rights::tenant::Tenant;

const SECRET: &str = "a secret of more than twenty-four bytes";
const PEOPLE: usize = 12;

#[derive(Default)]
struct Receiver {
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
    if header("webhook-signature") != format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes())) {
        return StatusCode::UNAUTHORIZED;
    }
    let (item, mut receiver) = (
        serde_json::from_str::<Value>(&body).unwrap(),
        receiver.lock().unwrap(),
    );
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

/// Starts the webhook, and returns its URL.
async fn serve() -> (Shared, String) {
    let (receiver, listener) = (Shared::default(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let url = format!("http://{}/hook", listener.local_addr().unwrap());
    let routes = Router::new()
        .route("/hook", post(receive))
        .with_state(Arc::clone(&receiver));
    tokio::spawn(axum::serve(listener, routes).into_future());
    (receiver, url)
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

#[tokio::test(flavor = "multi_thread")]
async fn every_notification_arrives_and_the_last_one_completes_the_annex() {
    let mut cluster = start_cluster().await;
    let (receiver, url) = serve().await;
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

    let secret = cluster
        .dir()
        .join(tenant.write("secret", &format!("{SECRET}\r\n")));
    let line = format!(
        "recipient relay --tenant relay --recipient crm --drain --url {url} --secret-file {}",
        secret.display()
    );
    let mut command = cluster.eunoe(&line.split(' ').collect::<Vec<_>>());
    let mut relay = command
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
            .run(&format!("verify receipt receipt --policy {policy}"))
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

    let accepted = receiver.lock().unwrap().accepted.clone();
    for handle in &handles {
        let own = accepted.iter().filter(|it| it["handle"] == **handle);
        let mut kinds: Vec<String> = own.map(|it| string(it, "kind")).collect();
        kinds.dedup();
        assert_eq!(kinds, ["RESTRICTION", "RESTRICTION_LIFTED", "UPDATE"]);
    }
}
