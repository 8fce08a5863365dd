//! JSON over HTTP/1.1 and HTTP/2, as described in docs/guide/http.md.

use std::fs;

use bytes::Bytes;
use eunoe_tests::cluster::{Cluster, Setup};
use futures::{StreamExt as _, stream};
use serde_json::{Value, json};
use tonic::codegen::http::Response;
use tonic::codegen::http::request::Builder;

use crate::erasure::{PURPOSE, TENANT};
use crate::security::bad_calls::caller::{Address, Caller, Http};
use crate::security::bad_calls::json::{self, Messages};

const CHAT: &str = "/eunoe.chat.v1.ChatService";

struct Api {
    connection: Http,
    caller: Caller,
}

impl Api {
    fn head(&self, method: &str) -> Builder {
        self.caller.post(&format!("{CHAT}/{method}"))
    }

    async fn send(&self, head: Builder, body: String) -> Response<Messages> {
        json::send(&self.connection, head, stream::iter([Bytes::from(body)])).await
    }

    async fn call(&self, method: &str, request: &Value) -> Messages {
        let response = self.send(self.head(method), request.to_string()).await;
        assert_eq!(response.headers()["cache-control"], "no-store");
        response.into_body()
    }

    async fn ok(&self, method: &str, request: &Value) -> Value {
        self.call(method, request).await.next().await.unwrap().unwrap()
    }

    /// The status and the reason of a refusal.
    async fn refusal(&self, head: Builder, body: &str) -> String {
        let response = self.send(head, body.to_owned()).await;
        let status = response.status().as_u16();
        let error = response.into_body().next().await.unwrap().unwrap_err();
        format!("{status} {}", error["reason"].as_str().unwrap())
    }
}

async fn bearer(cluster: &Cluster, role: &str) -> Caller {
    let printed = cluster.dev(&["token", "--tenant", TENANT, "--role", role]).await;
    Caller {
        authorization: Some(format!("Bearer {}", printed["token"].as_str().unwrap())),
        ..Caller::default()
    }
}

async fn chat(api: &Api, name: &str) {
    let anna = json!({"kind": "PARTICIPANT_KIND_VISITOR", "subject": "visitor/anna"});
    let new = json!({"tenant": TENANT, "externalRef": name, "profile": "PROFILE_SUPPORT", "participants": [anna], "purposes": [PURPOSE]});
    let id = api.ok("CreateConversation", &new).await["conversation"]["id"].take();
    let message = |number: u32, text: &str| json!({"requestId": format!("{name}-{number}"), "conversationId": id, "author": anna, "purpose": PURPOSE, "parts": [{"text": text}]});
    let read = json!({"tenant": TENANT, "conversation": {"id": id}, "purpose": PURPOSE, "afterSeq": 0});
    let mut tail = api.call("TailConversation", &read).await;
    let text = "Grüße\n\ndata: \"😀\"";
    let appended = api
        .ok(
            "AppendMessage",
            &json!({"tenant": TENANT, "message": message(1, text)}),
        )
        .await;
    assert_eq!(appended["ack"]["seq"], "1");
    let delivered = loop {
        let event = tail.next().await.unwrap().unwrap().to_string();
        if event.contains("parts") {
            break event;
        }
    };
    assert!(delivered.contains(&json!(text).to_string()), "{delivered}");

    // The status of one message in a batch has its details in JSON too.
    let batch = json!({"tenant": TENANT, "messages": [message(2, "two"), {"conversationId": id}]});
    let results = api.ok("AppendMessages", &batch).await.to_string();
    assert!(
        results.contains(r#""seq":"2""#) && results.contains(r#""reason":"#),
        "{results}"
    );

    let timed = api.head("TailConversation").header("connect-timeout-ms", "300");
    let events: Vec<_> = api
        .send(timed, read.to_string())
        .await
        .into_body()
        .collect()
        .await;
    assert_eq!(
        events.last().unwrap().as_ref().unwrap_err()["reason"],
        "DEADLINE_EXCEEDED"
    );
}

async fn refusals(api: &Api, dpo: &Caller) {
    let get = || api.head("GetConversation");
    let unknown = json!({"tenant": TENANT, "conversation": {"externalRef": "none"}, "purpose": PURPOSE});
    let text_of = |bytes: usize| json!({"tenant": "a".repeat(bytes)}).to_string();
    let mut form = get();
    form.headers_mut()
        .unwrap()
        .insert("content-type", "text/plain".parse().unwrap());
    let anonymous = |path: &str| Caller::default().post(&format!("{CHAT}/{path}"));
    for (head, body, expected) in [
        (get(), unknown.to_string(), "404 NOT_FOUND"),
        (api.head("TailConversation"), unknown.to_string(), "404 NOT_FOUND"),
        (
            api.caller.post("/eunoe.rights.v1.SubjectService/ExportSubject"),
            json!({"tenant": TENANT}).to_string(),
            "400 INVALID_FIELD",
        ),
        (
            dpo.post("/eunoe.accountability.v1.BreachService/GetBreachReport"),
            json!({"tenant": TENANT}).to_string(),
            "400 INVALID_FIELD",
        ),
        (get(), json!({"tenant": "other"}).to_string(), "403 TENANT"),
        (
            get(),
            json!({"tennant": TENANT}).to_string(),
            "400 REQUEST_MALFORMED",
        ),
        (
            api.head("PutAttachment"),
            "{\"a\": 1}".to_owned(),
            "400 REQUEST_MALFORMED",
        ),
        (get(), text_of(6 << 20), "413 REQUEST_TOO_LARGE"),
        (get(), text_of(9 << 20), "413 REQUEST_TOO_LARGE"),
        (get().method("PUT"), String::new(), "405 METHOD_NOT_ALLOWED"),
        (form, unknown.to_string(), "415 UNSUPPORTED_MEDIA_TYPE"),
        (api.head("Nothing"), String::new(), "404 NO_SUCH_METHOD"),
        (
            api.caller.post("/eunoe.peer.v1.PeerService/RaftAppend"),
            String::new(),
            "404 NO_SUCH_METHOD",
        ),
        (
            dpo.post(&format!("{CHAT}/GetConversation")),
            "{".to_owned(),
            "403 ROLE",
        ),
        (anonymous("GetConversation"), "{".to_owned(), "401 NO_IDENTITY"),
        (anonymous("Nothing"), String::new(), "401 NO_IDENTITY"),
    ] {
        assert_eq!(api.refusal(head, &body).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn both_versions_of_http_take_json_behind_the_gate() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        ..Setup::default()
    })
    .await;
    let node = Address {
        endpoint: cluster.context("platform", TENANT, Some(1)).endpoints[0].clone(),
        ca: fs::read(cluster.dir().join("tls/ca.pem")).unwrap(),
    };
    let platform = bearer(&cluster, "platform").await;
    let dpo = bearer(&cluster, "dpo").await;
    for (name, connection) in [
        ("one", platform.connect_http1(&node)),
        ("two", platform.connect(&node)),
    ] {
        let caller = platform.clone();
        let api = Api { connection, caller };
        chat(&api, name).await;
        refusals(&api, &dpo).await;
    }
}
