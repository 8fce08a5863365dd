//! Writes with a person's own token, as described in docs/guide/browser.md.

use std::fs;

use bytes::Bytes;
use eunoe_tests::cluster::Cluster;
use futures::{StreamExt as _, stream};
use serde_json::{Value, json};

use crate::security::bad_calls::caller::{Caller, Http};
use crate::security::bad_calls::json;
use crate::security::revocation::listener;

const POLICY: &str = r#"
controller = {name = "Shop", contact = "privacy@shop.example"}
purpose = [
    {name = "support", description = "Answers", basis = "contract", categories = ["messages"]},
    {name = "fraud", description = "Checks", basis = "legitimate-interests", categories = ["messages"]},
]
"#;

struct Person {
    connection: Http,
    caller: Caller,
}

impl Person {
    async fn new(cluster: &Cluster, node: u64, options: &str) -> Self {
        let arguments = Vec::from_iter(
            ["token", "--tenant", "shop"]
                .into_iter()
                .chain(options.split(' ')),
        );
        let caller = Caller {
            authorization: Some(format!(
                "Bearer {}",
                cluster.dev(&arguments).await["token"].as_str().unwrap()
            )),
            ..Caller::default()
        };
        let connection = caller.connect(&listener(
            cluster,
            &cluster.context("platform", "shop", Some(node)).endpoints[0],
        ));
        Self { connection, caller }
    }

    /// Returns the response, or the status, the reason and the field of the error.
    async fn call(&self, method: &str, mut request: Value) -> Result<Value, String> {
        let service = if method.starts_with("Assign") {
            "desk.v1.DeskService"
        } else {
            "chat.v1.ChatService"
        };
        match request.get_mut("header") {
            Some(header) => header["tenant"] = json!("shop"),
            None => request["tenant"] = json!("shop"),
        }
        let head = self.caller.post(&format!("/eunoe.{service}/{method}"));
        let body = Bytes::from(request.to_string());
        let response = json::send(&self.connection, head, stream::iter([body])).await;
        let status = response.status().as_u16();
        response.into_body().next().await.unwrap().map_err(|error| {
            let [reason, field] =
                ["reason", "field"].map(|key| error[key].as_str().unwrap_or_default().to_owned());
            format!("{status} {reason} {field}").trim_end().to_owned()
        })
    }

    async fn create(&self, request_id: &str, more: Value) -> Result<Value, String> {
        let request = with(json!({"requestId": request_id, "purposes": ["support"]}), more);
        Ok(self.call("CreateConversation", request).await?["conversation"]["id"].take())
    }

    /// Returns the sequence number.
    async fn send(&self, id: &Value, more: Value) -> Result<Value, String> {
        let message = with(
            json!({"conversationId": id, "purpose": "support", "parts": [{"text": "Hi"}]}),
            more,
        );
        Ok(self.call("AppendMessage", json!({"message": message})).await?["ack"]["seq"].take())
    }
}

fn with(mut base: Value, more: Value) -> Value {
    base.as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    base
}

async fn apply(cluster: &Cluster, tokens: &str) {
    let file = cluster.dir().join("policy.toml");
    fs::write(&file, format!("{POLICY}{tokens}")).unwrap();
    cluster
        .cli(&["policy", "apply", file.to_str().unwrap(), "--tenant", "shop"])
        .await;
}

async fn assert_refusals(anna: &Person, id: &Value) {
    let tom = json!({"subject": "tom", "kind": "PARTICIPANT_KIND_AGENT"});
    let time = "2026-01-01T00:00:00Z";
    for (more, expected) in [
        (
            json!({"participants": [{}, tom]}),
            "403 SUBJECT participants[1].subject",
        ),
        (
            json!({"participants": [{"kind": "PARTICIPANT_KIND_AGENT"}]}),
            "403 NOT_WITH_TOKEN participants",
        ),
        (
            json!({"externalRef": "ticket-1"}),
            "403 NOT_WITH_TOKEN external_ref",
        ),
        (json!({"profile": "PROFILE_PEER"}), "403 NOT_WITH_TOKEN profile"),
        (
            json!({"retentionClass": "long"}),
            "403 NOT_WITH_TOKEN retention_class",
        ),
        (json!({"createTime": time}), "403 NOT_WITH_TOKEN create_time"),
        (json!({"purposes": ["support", "fraud"]}), "403 ROLE"),
    ] {
        assert_eq!(anna.create("refused", more).await.unwrap_err(), expected);
    }
    let event = json!({"data": {"contentType": "application/vnd.eunoe.event"}});
    for (more, expected) in [
        (json!({"author": tom}), "403 SUBJECT message.author.subject"),
        (
            json!({"author": {"kind": "PARTICIPANT_KIND_BOT"}}),
            "403 NOT_WITH_TOKEN message.author.kind",
        ),
        (json!({"time": time}), "403 NOT_WITH_TOKEN message.time"),
        (json!({"private": true}), "403 NOT_WITH_TOKEN message.private"),
        (
            json!({"parts": [{"text": "Hi", "about": ["bert"]}]}),
            "403 NOT_WITH_TOKEN message.parts.about",
        ),
        (
            json!({"parts": [event]}),
            "403 NOT_WITH_TOKEN message.parts.data.content_type",
        ),
    ] {
        assert_eq!(anna.send(id, more).await.unwrap_err(), expected);
    }
    let close = json!({"conversation": {"id": id}, "purpose": "support", "closeTime": time});
    assert_eq!(
        anna.call("CloseConversation", close).await.unwrap_err(),
        "403 NOT_WITH_TOKEN close_time"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_writes_only_as_its_own_person_and_within_its_limits() {
    let cluster = Cluster::start().await;
    cluster.until_newest_version(1).await;
    let anna = Person::new(&cluster, 1, "--role subject --subject anna --agent tom").await;
    let bert = Person::new(&cluster, 1, "--role subject --subject bert").await;
    let tom = Person::new(&cluster, 2, "--role agent --subject tom").await;
    let none = || json!({});
    apply(&cluster, "").await;
    assert_eq!(anna.create("chat", none()).await.unwrap_err(), "403 ROLE");
    let tokens = "[tokens]\npurposes = ['support']\nconversations_per_day = 1\nmegabytes_per_day = 1\n";
    apply(&cluster, tokens).await;
    let id = anna.create("chat", none()).await.unwrap();
    let other = bert.create("chat", none()).await.unwrap();
    assert_ne!(id, other);
    assert_eq!(anna.create("chat", none()).await.unwrap(), id);
    assert_eq!(
        anna.create("second", none()).await.unwrap_err(),
        "429 PERSON_QUOTA"
    );
    assert_refusals(&anna, &id).await;

    // Request ids do not meet, and no node's ack reveals a note.
    assert_eq!(
        tom.send(&id, json!({"requestId": "1", "private": true}))
            .await
            .unwrap(),
        "1"
    );
    for (node, seq) in [(1, "1"), (2, "2"), (3, "3")] {
        let anna = Person::new(&cluster, node, "--role subject --subject anna").await;
        for _attempt in 0..2 {
            assert_eq!(anna.send(&id, json!({"requestId": seq})).await.unwrap(), seq);
        }
        tom.send(&id, json!({"private": true})).await.unwrap();
    }
    let upload = json!({"header": {"conversationId": id, "purpose": "support", "size": 1_000_001}});
    assert_eq!(
        anna.call("PutAttachment", upload).await.unwrap_err(),
        "429 PERSON_QUOTA"
    );

    // A person who takes no part, or no longer, cannot write or close.
    let target = json!({"conversation": {"id": id}, "purpose": "support"});
    let hand_over = with(target.clone(), json!({"assignee": "sam", "removePrevious": true}));
    tom.call("AssignConversation", hand_over).await.unwrap();
    for outsider in [&bert, &tom] {
        assert_eq!(
            outsider.send(&id, none()).await.unwrap_err(),
            "404 NOT_FOUND message.conversation_id"
        );
        assert_eq!(
            outsider
                .call("CloseConversation", target.clone())
                .await
                .unwrap_err(),
            "404 NOT_FOUND conversation"
        );
    }

    apply(&cluster, &format!("{tokens}writes_per_minute = 5")).await;
    let flood = futures::future::join_all((0..50).map(|_| anna.send(&id, none()))).await;
    assert!(
        flood
            .iter()
            .any(|sent| sent.as_ref().is_err_and(|error| error == "429 PERSON_QUOTA"))
    );
    bert.send(&other, none()).await.unwrap();

    assert_notes_stay_hidden_under_a_restriction(&cluster, target).await;
}

/// A response without content does not count the notes either.
async fn assert_notes_stay_hidden_under_a_restriction(cluster: &Cluster, target: Value) {
    let anna = Person::new(cluster, 3, "--role subject --subject anna").await;
    let seen = anna.call("GetConversation", target.clone()).await.unwrap();
    cluster
        .cli(&[
            "subject", "restrict", "anna", "--tenant", "shop", "--ground", "accuracy",
        ])
        .await;
    let closed = anna.call("CloseConversation", target).await.unwrap();
    assert_eq!(closed["conversation"]["headSeq"], seen["conversation"]["headSeq"]);
    assert_eq!(closed["conversation"]["assignee"], Value::Null);
}
