//! Runs the command line for one tenant of a shared cluster.

use std::fs;
use std::process::Output;

use eunoe_client::types::{ConsentMethod, RecordConsentRequest, RecordNoticeShownRequest};
use eunoe_client::{Client, Tail, TailEvent, TailStart, Token, input};
use eunoe_tests::cluster::connect;
use eunoe_tests::wait::WAIT_TIMEOUT;
use serde_json::Value;
use tokio::sync::Mutex;

use crate::Cluster;

/// A policy with a contract, a consent for marketing, and a purpose that allows linking.
pub(crate) const POLICY: &str = r#"[controller]
name = "Fahrrad Nord GmbH"
address = "Hafenweg 3, 20457 Hamburg"
contact = "privacy@nord.example"
dpo = "dpo@nord.example"

[[purpose]]
name = "support"
description = "Help with repairs"
basis = "contract"
categories = ["messages", "contact details"]
attributes = ["email", "ip"]
recipients = ["workshop"]

[[purpose]]
name = "marketing"
description = "Seasonal offers"
basis = "consent"
marketing = true
categories = ["messages"]

[[purpose]]
name = "accounts"
description = "Recognising a customer after login"
basis = "contract"
linking = true
categories = ["contact details"]

[[notice]]
name = "chat"
language = "en"
purposes = ["support", "marketing", "accounts"]
text = "We store this chat to help you, and send offers if you agree."

[[recipient]]
name = "workshop"
description = "Repair bookings"
country = "DK"
"#;

/// Purposes that can be appended to [`POLICY`].
const MORE_PURPOSES: &str = r#"
[[purpose]]
name = "tracking"
description = "Pages visited before a chat"
basis = "consent"
tracking = true
categories = ["usage"]
attributes = ["url", "location", "device", "ip"]

[[purpose]]
name = "fraud"
description = "Detecting fraud"
basis = "legitimate-interests"
automated_decisions = true
categories = ["messages"]

[[purpose]]
name = "claims"
description = "Defending legal claims"
basis = "legitimate-interests"
restriction_exception = true
categories = ["messages"]

[[notice]]
name = "site"
purposes = ["tracking"]
text = "We record the pages that you visit if you agree."
"#;

/// Keeps concurrent scenarios from running `eunoe dev` in one directory at the same time.
static DEV: Mutex<()> = Mutex::const_new(());

pub(crate) async fn until_upgraded(cluster: &Cluster) {
    for node in cluster.nodes() {
        cluster.until_newest_version(node).await;
    }
}

/// Shows the first version of a notice to a person, and records their consent to one of its purposes.
pub(crate) async fn record_consent(
    client: &Client,
    subject: &str,
    notice: &str,
    purpose: &str,
    evidence: String,
) {
    let shown = RecordNoticeShownRequest {
        subject: subject.into(),
        notice: notice.into(),
        version: 1,
        ..Default::default()
    };
    client.record_notice_shown(shown).await.unwrap();
    let consent = RecordConsentRequest {
        subject: subject.into(),
        purpose: purpose.into(),
        notice: notice.into(),
        notice_version: 1,
        method: ConsentMethod::Checkbox.into(),
        evidence,
        ..Default::default()
    };
    client.record_consent(consent).await.unwrap();
}

/// A tenant. Command lines are split at spaces, and run in the cluster's directory.
pub(crate) struct Tenant<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) name: &'static str,
    /// The only node to call, after a restore.
    pub(crate) endpoint: Option<String>,
}

impl<'a> Tenant<'a> {
    pub(crate) fn new(cluster: &'a Cluster, name: &'static str) -> Self {
        Self {
            cluster,
            name,
            endpoint: None,
        }
    }

    /// A tenant with [`POLICY`] and [`MORE_PURPOSES`].
    pub(crate) async fn with_policy(cluster: &'a Cluster, name: &'static str) -> Self {
        let tenant = Self::new(cluster, name);
        let file = tenant.write("policy.toml", &format!("{POLICY}{MORE_PURPOSES}"));
        tenant.run(&format!("policy apply {file}")).await;
        tenant
    }

    /// Writes a file of this tenant and returns its name.
    pub(crate) fn write(&self, name: &str, content: &str) -> String {
        let name = format!("{}-{name}", self.name);
        fs::write(self.cluster.dir().join(&name), content).unwrap();
        name
    }

    pub(crate) async fn output(&self, line: &str) -> Output {
        let mut arguments = vec!["--tenant", self.name];
        if let Some(endpoint) = &self.endpoint {
            arguments.extend(["--endpoint", endpoint.as_str()]);
        }
        let words: Vec<&str> = line.split_whitespace().chain(arguments).collect();
        self.cluster.output(&words).await
    }

    /// Runs a command that must succeed, and returns its JSON lines.
    pub(crate) async fn lines(&self, line: &str) -> Vec<Value> {
        let output = self.output(line).await;
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{}: {line}: {errors}", self.name);
        let text = String::from_utf8(output.stdout).unwrap();
        text.lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    /// Runs a command that must succeed, and returns its last JSON line.
    pub(crate) async fn run(&self, line: &str) -> Value {
        self.lines(line).await.pop().unwrap_or_default()
    }

    /// Runs a command that must fail, and returns its error.
    pub(crate) async fn error(&self, line: &str) -> Value {
        let output = self.output(line).await;
        assert!(!output.status.success(), "{}: {line} did not fail", self.name);
        let errors = String::from_utf8(output.stderr).unwrap();
        let last: Value = serde_json::from_str(errors.lines().last().unwrap()).unwrap();
        last["error"].clone()
    }

    pub(crate) async fn assert_refused(&self, line: &str, reason: &str) {
        let error = self.error(line).await;
        assert_eq!(error["reason"], reason, "{}: {line}: {error}", self.name);
    }

    /// The option that selects each node.
    fn nodes(&self) -> Vec<String> {
        if self.endpoint.is_some() {
            return vec![String::new()];
        }
        self.cluster
            .nodes()
            .iter()
            .map(|node| format!("--node {node}"))
            .collect()
    }

    pub(crate) async fn assert_refused_everywhere(&self, line: &str, reason: &str) {
        for node in self.nodes() {
            self.assert_refused(&format!("{line} {node}"), reason).await;
        }
    }

    /// Asserts on every node the text of each message, or its state if it has none. `-` stands for a message
    /// of an ended purpose, which is withheld until a re-key and erased afterwards.
    pub(crate) async fn assert_texts(&self, which: &str, expected: &[&str]) {
        for node in self.nodes() {
            let messages = self.lines(&format!("read {which} {node}")).await;
            let mut texts = Vec::new();
            for (at, message) in messages.iter().enumerate() {
                let text = message.get("text").unwrap_or(&message["state"]).as_str().unwrap();
                let has_ended = expected.get(at) == Some(&"-") && ["WITHHELD", "ERASED"].contains(&text);
                texts.push(if has_ended { "-" } else { text });
            }
            assert_eq!(texts, expected, "{}: {which} {node}", self.name);
        }
    }

    pub(crate) async fn consent(&self, subject: &str) -> Value {
        self.run(&format!("notice shown {subject} --notice chat")).await;
        self.run(&format!(
            "consent give {subject} --purpose marketing --notice chat --method checkbox"
        ))
        .await
    }

    /// Appends a visitor's message to the conversation with this reference.
    pub(crate) async fn append(&self, reference: &str, purpose: &str, text: &str) {
        self.run(&format!(
            "append --ref {reference} --from visitor --purpose {purpose} --text {text}"
        ))
        .await;
    }

    /// Creates a conversation named after its visitor, with the message "help". Returns the option that
    /// selects it by id.
    pub(crate) async fn chat(&self, subject: &str) -> String {
        self.run(&format!(
            "conversation create --ref {subject} --visitor {subject} --purpose support --purpose marketing"
        ))
        .await;
        self.append(subject, "support", "help").await;
        let shown = self.run(&format!("conversation show --ref {subject}")).await;
        format!("--id {}", shown["id"].as_str().unwrap())
    }

    /// Like [`Self::chat`], with a consent and the marketing message "offer".
    pub(crate) async fn marketing_chat(&self, subject: &str) -> String {
        self.consent(subject).await;
        let which = self.chat(subject).await;
        self.append(subject, "marketing", "offer").await;
        which
    }

    /// Returns the option that authenticates as a person.
    pub(crate) async fn token(&self, role: &str, subject: &str) -> String {
        let _turn = DEV.lock().await;
        let arguments = [
            "token",
            "--tenant",
            self.name,
            "--role",
            role,
            "--subject",
            subject,
        ];
        let printed = self.cluster.dev(&arguments).await;
        let file = self.write(&format!("{subject}.token"), printed["token"].as_str().unwrap());
        format!("--token-file {file}")
    }

    /// Returns a client that authenticates as a person.
    pub(crate) async fn client_of(&self, role: &str, subject: &str) -> Client {
        self.client_on(role, subject, None).await
    }

    /// Like [`Self::client_of`], for one node or all.
    pub(crate) async fn client_on(&self, role: &str, subject: &str, node: Option<u64>) -> Client {
        let option = self.token(role, subject).await;
        let file = self
            .cluster
            .dir()
            .join(option.trim_start_matches("--token-file "));
        let mut context = self.cluster.context("platform", self.name, node);
        context.certificate = None;
        context.token = Some(Token::Path(file));
        connect(context).await
    }

    /// Exports a person's data and returns its JSON Lines.
    pub(crate) async fn export(&self, subject: &str, directory: &str, options: &str) -> String {
        let directory = format!("{}-{directory}", self.name);
        self.run(&format!("subject export {subject} -o {directory} {options}"))
            .await;
        fs::read_to_string(self.cluster.dir().join(directory).join("data.jsonl")).unwrap()
    }
}

/// Opens a tail and receives the conversation's `messages` messages, so that the stream is established.
pub(crate) async fn caught_up(client: &Client, reference: &str, purpose: &str, messages: u64) -> Tail {
    let tail = client.tail(input::by_ref(reference), purpose, TailStart::AfterSeq(0));
    let mut tail = Box::pin(tail).await.unwrap();
    for seq in 1..=messages {
        let event = next_event(&mut tail).await;
        assert!(matches!(event, Ok(TailEvent::Message(message)) if message.seq == seq));
    }
    tail
}

/// The next event of a tail, or the reason for which it fails.
pub(crate) async fn next_event(tail: &mut Tail) -> Result<TailEvent, String> {
    let next = tokio::time::timeout(WAIT_TIMEOUT, Box::pin(tail.next())).await;
    let next = next.expect("the tail responds").expect("the tail is open");
    next.map_err(|error| error.reason.into_owned())
}

/// Asserts that a tail ends for this reason without delivering more content.
pub(crate) async fn assert_ends(tail: &mut Tail, reason: &str) {
    loop {
        match next_event(tail).await {
            Ok(event) => assert!(matches!(event, TailEvent::Withheld | TailEvent::Erased)),
            Err(actual) => return assert_eq!(actual, reason),
        }
    }
}
