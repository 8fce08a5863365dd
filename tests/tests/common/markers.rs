//! The marker of each kind of value, and where it is stored.

use std::fs;
use std::io::Cursor;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_chat::inventory::{Duty, Lookup, Value};
use eunoe_client::desk_types::UpdateConversationRequest;
use eunoe_client::types::{AttachmentHeader, Data, Part, ParticipantKind, part};
use eunoe_client::{Client, input};

use super::tenant::Tenant;
use crate::Cluster;

const CARD: &str = "4111111111111111";
/// The marker of a reference.
pub(crate) const PERSON: &str = "reference.4111111111111111@mail.example";
pub(crate) const POLICY: &str = r#"
controller = {name = "Shop", contact = "privacy@shop.example"}
notice = [{name = "chat", purposes = ["support", "marketing"], text = "We help you, and send offers."}]
recipient = [{name = "crm", description = "Customers", country = "NL"}]
[[purpose]]
name = "support"
description = "Answers"
basis = "contract"
categories = ["messages"]
linking = true
[[purpose]]
name = "marketing"
description = "Offers"
basis = "consent"
categories = ["messages"]
masking = true
automated_decisions = true
attributes = ["email", "interest"]
identifying = ["email"]
recipients = ["crm"]
"#;

/// The address by which a DPO searches for a value.
pub(crate) fn address(value: Value) -> String {
    match value.duties().lookup {
        Duty::By(Lookup::Equals) => format!("{}.{CARD}@mail.example", value.name()),
        Duty::By(Lookup::Contains) | Duty::No(_) => format!("{}.only@mail.example", value.name()),
    }
}

/// An address and a card number. For a kind without free text, it is what an export has instead.
pub(crate) fn marker(value: Value) -> String {
    let without_text = [
        (Value::ReadMarker, "\"read_markers\":[{"),
        (Value::Notice, "\"type\":\"notice_shown\""),
        (Value::Restriction, "\"type\":\"restriction\""),
        (Value::Access, "\"type\":\"access\""),
        (Value::AuditEvent, "\"event.action\""),
    ];
    match without_text.into_iter().find(|(it, _)| *it == value) {
        Some((_, marker)) => marker.to_owned(),
        None if address(value).contains(CARD) => address(value),
        None => format!("{},{CARD}", address(value)),
    }
}

pub(crate) async fn rename(
    shop: &Tenant<'_>,
    reference: &str,
    purpose: &str,
    title: &str,
) -> Result<(), String> {
    let request = UpdateConversationRequest {
        conversation: Some(input::by_ref(reference)),
        purpose: purpose.into(),
        title: Some(title.into()),
        ..Default::default()
    };
    let renamed = shop
        .cluster
        .client(shop.name)
        .await
        .update_conversation(request)
        .await;
    renamed.map(drop).map_err(|error| error.reason.into_owned())
}

pub(crate) async fn upload(client: &Client, conversation: &str, visitor: &str, content: &str) -> String {
    let header = AttachmentHeader {
        conversation_id: conversation.into(),
        author: Some(input::participant(ParticipantKind::Visitor, visitor)),
        purpose: "marketing".into(),
        ..Default::default()
    };
    let mut content = Cursor::new(content.as_bytes().to_vec());
    client.put_attachment(header, &mut content, |_| {}).await.unwrap()
}

fn data(content_type: &str, text: &str) -> Part {
    Part {
        content: Some(part::Content::Data(Data {
            content_type: content_type.into(),
            value: format!("\"{text}\"").into(),
        })),
        ..Part::default()
    }
}

/// Stores every marker, for the purpose `marketing` where it has one. The conversation is that of a linked visitor.
pub(crate) async fn plant<'a>(cluster: &'a Cluster, name: &'static str) -> Tenant<'a> {
    let shop = Tenant::new(cluster, name);
    let visitor = marker(Value::Link);
    let evidence = marker(Value::Decision);
    let chat = format!("--ref {} --purpose marketing", marker(Value::ExternalRef));
    for line in [
        format!("policy apply {}", shop.write("policy.toml", POLICY)),
        format!("conversation create {chat} --purpose support --visitor {visitor} --agent ida"),
        format!("subject link {visitor} {PERSON}"),
        format!("notice shown {PERSON} --notice chat"),
        format!(
            "consent give {PERSON} --purpose marketing --notice chat --method form --evidence {evidence}"
        ),
    ] {
        shop.run(&line).await;
    }
    plant_values(&shop, &cluster.client(name).await, &chat).await;
    shop
}

async fn plant_values(shop: &Tenant<'_>, client: &Client, chat: &str) {
    let visitor = marker(Value::Link);
    let purpose = "--purpose marketing";
    let shown = shop.run(&format!("conversation show {chat}")).await;
    let id = shown["id"].as_str().unwrap();
    let file = async |name: &str, content: &str| {
        input::attachment(upload(client, id, &visitor, content).await, name, "text/plain")
    };
    let append = async |part: Part| {
        let author = input::participant(ParticipantKind::Visitor, &visitor);
        let mut message = input::text_message(id, author, "marketing", "");
        message.parts = vec![part];
        client.append(message).await.unwrap();
        Vec::new()
    };
    for value in Value::ALL {
        let text = marker(*value);
        let lines = match value {
            Value::Text => append(input::text(text)).await,
            Value::Note => vec![format!("append {chat} --private --text {text}")],
            Value::AgentItem => append(data("application/vnd.eunoe.item+json", &text)).await,
            Value::Annotation => vec![format!(
                "annotate {chat} --seq 1 --from visitor --name vote --value {text}"
            )],
            Value::Data => append(data("application/json", &text)).await,
            Value::AttachmentName => append(file(&text, "x").await).await,
            Value::Attachment => append(file("x", &text).await).await,
            Value::Title => rename(shop, &marker(Value::ExternalRef), "marketing", &text)
                .await
                .map(|()| Vec::new())
                .unwrap(),
            Value::Label => vec![format!("conversation update {chat} --label {text}")],
            Value::Field => vec![format!("conversation update {chat} --field lead={text}")],
            Value::ReadMarker => vec![format!("conversation mark-read {chat} {visitor}")],
            Value::Attribute => vec![format!("subject set {PERSON} {purpose} email={text}")],
            Value::AutomatedDecision => vec![format!(
                "subject decision {PERSON} {purpose} --logic x --outcome {text}"
            )],
            Value::Restriction => vec![
                format!("subject restrict {PERSON}"),
                format!("subject lift {PERSON} --informed"),
            ],
            Value::Case => vec![format!("case open {PERSON} --kind access --note {text}")],
            Value::Hold => {
                vec![format!(
                    "hold place --subject {PERSON} --ground legal-claims --review 2099-01-31 --note {text}"
                )]
            }
            Value::Access => vec![format!("read {chat}")],
            // The others need these, so they are already stored.
            Value::ExternalRef
            | Value::Reference
            | Value::Link
            | Value::Notice
            | Value::Decision
            | Value::AuditEvent => Vec::new(),
        };
        for line in lines {
            shop.run(&line).await;
        }
    }
}

/// The content of all files of an export.
pub(crate) struct Dump(String);

impl Dump {
    pub(crate) fn read(path: &Path) -> Self {
        let Ok(entries) = fs::read_dir(path) else {
            return Self(fs::read_to_string(path).unwrap());
        };
        Self(
            entries
                .map(|entry| Self::read(&entry.unwrap().path()).0)
                .collect(),
        )
    }

    pub(crate) async fn of_person(shop: &Tenant<'_>, options: &str) -> Self {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let directory = format!("copy-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        shop.run(&format!("subject export {PERSON} -o {directory} {options}"))
            .await;
        Self::read(&shop.cluster.dir().join(directory))
    }

    pub(crate) fn contains(&self, text: &str) -> bool {
        self.0.contains(text) || self.0.contains(&STANDARD.encode(format!("\"{text}\"")))
    }

    pub(crate) fn has_masked(&self, value: Value) -> bool {
        marker(value).contains(CARD) && self.contains(&marker(value).replace(CARD, "************1111"))
    }

    pub(crate) fn has(&self, value: Value) -> bool {
        self.contains(&marker(value)) || self.has_masked(value)
    }
}

/// Returns the kinds for which something holds.
pub(crate) fn all(holds: impl Fn(Value) -> bool) -> Vec<Value> {
    Value::ALL.iter().copied().filter(|it| holds(*it)).collect()
}
