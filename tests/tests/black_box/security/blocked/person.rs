//! A person with a canary in every kind of content.

use eunoe_proto::accountability::{GetHandlesResponse, ListAccessesResponse};
use prost::Message as _;
use prost_reflect::MethodDescriptor;

use super::calls::{Credential, Node, Response};
use super::requests::{Fill, Form, Overrides};
use super::states::State;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Canary {
    Name,
    Reference,
    Title,
    Text,
    Note,
    FileName,
    File,
    Label,
    Field,
    Attribute,
    Decision,
}

impl Canary {
    pub(super) const ALL: [Self; 11] = [
        Self::Name,
        Self::Reference,
        Self::Title,
        Self::Text,
        Self::Note,
        Self::FileName,
        Self::File,
        Self::Label,
        Self::Field,
        Self::Attribute,
        Self::Decision,
    ];
}

/// The methods whose request has the id of something else: its field, the method that returns one, and its field
/// there.
const PREREQUISITES: [(&[&str], &str, &str, &str); 8] = [
    (
        &[
            "CloseCase",
            "ConfirmIdentity",
            "ExtendCase",
            "GetCase",
            "RectifyAttribute",
            "SetFileNumber",
        ],
        "case_id",
        "OpenCase",
        "id",
    ),
    (&["ReleaseHold"], "hold_id", "PlaceHold", "id"),
    (&["RevokeDocument"], "document_id", "AddDocument", "id"),
    (
        &["GetBreachReport", "ListAffected", "UpdateBreach"],
        "breach_id",
        "OpenBreach",
        "id",
    ),
    (&["AckNotifications"], "ids", "PullNotifications", "id"),
    (&["WriteBack"], "handle", "GetHandles", "handles"),
    (
        &[
            "CancelErasure",
            "GetErasure",
            "GetReceipt",
            "WaiveNotification",
            "WatchErasure",
        ],
        "erasure_id",
        "RequestErasure",
        "id",
    ),
    (&["LinkSubject"], "visitor", "GetConversation", "subject"),
];

pub(super) struct Person<'a> {
    pub(super) node: &'a Node,
    pub(super) state: State,
    number: usize,
    /// The values of request fields that earlier responses provided.
    pub(super) ids: Vec<(&'static str, String)>,
}

impl<'a> Person<'a> {
    /// Whether a call needs more than the data that every person has.
    pub(super) fn needs_more(method: &MethodDescriptor) -> bool {
        PREREQUISITES
            .iter()
            .any(|(methods, ..)| methods.contains(&method.name()))
    }

    /// Stores a person's data and what a method needs besides, and blocks the data.
    pub(super) async fn create(
        node: &'a Node,
        state: State,
        number: usize,
        method: &MethodDescriptor,
    ) -> Self {
        let mut person = Self::with_data(node, state, 2 * number).await;
        for (_, field, producer, source) in PREREQUISITES.iter().filter(|it| it.0.contains(&method.name())) {
            let id = match *field {
                // These would change the person's own state, so they are another's.
                "erasure_id" | "hold_id" | "visitor" => Self::with_data(node, state, 2 * number + 1)
                    .await
                    .run(producer, &[])
                    .await
                    .text(source),
                "handle" => {
                    let response = person.run(producer, &[]).await;
                    GetHandlesResponse::decode(&response.frames[0][..])
                        .unwrap()
                        .handles["crm"]
                        .clone()
                }
                _ => person.run(producer, &[]).await.text(source),
            };
            person.ids.push((field, id));
        }
        if method.name() == "RectifyAttribute" {
            person.run("ConfirmIdentity", &[]).await;
        }
        state.enter(&person).await;
        person
    }

    pub(super) fn without_data(node: &'a Node, state: State, number: usize) -> Self {
        Self {
            node,
            state,
            number,
            ids: Vec::new(),
        }
    }

    pub(super) async fn with_data(node: &'a Node, state: State, number: usize) -> Self {
        let mut person = Self::without_data(node, state, number);
        person.run("PutProcessingPolicy", &[]).await;
        person.run("RecordNoticeShown", &[]).await;
        if state == State::Withdrawn {
            person
                .run("RecordConsent", &[("purpose", Fill::text("support"))])
                .await;
        }
        let position = person
            .run("ListInbox", &[("page_size", Fill::Number(1))])
            .await
            .text("position");
        let id = person
            .run("CreateConversation", &[("title", person.fill(Canary::Title))])
            .await
            .text("id");
        person
            .ids
            .extend([("position", position), ("conversation_id", id)]);
        let file = person.canary(Canary::File);
        let upload = [
            ("size", Fill::Number(file.len() as u64)),
            ("chunk", Fill::Text(file)),
        ];
        let id = person.run("PutAttachment", &upload).await.text("attachment_id");
        person.ids.push(("attachment_id", id));
        let text = |canary| ("text", Fill::Text(format!("hello {}", person.canary(canary))));
        let agent = [("subject", Fill::Text(person.agent())), ("kind", Fill::Number(2))];
        for (method, fields) in [
            ("AssignConversation", vec![]),
            ("AppendMessage", vec![text(Canary::Text)]),
            (
                "AppendMessage",
                vec![
                    ("text", Fill::Unset),
                    ("attachment", Fill::Nested),
                    ("name", person.fill(Canary::FileName)),
                ],
            ),
            (
                "AppendMessage",
                [&[text(Canary::Note), ("private", Fill::Yes)][..], &agent].concat(),
            ),
            (
                "UpdateConversation",
                vec![
                    ("add_labels", person.fill(Canary::Label)),
                    ("fields", person.fill(Canary::Field)),
                ],
            ),
            ("SetAttributes", vec![("value", person.fill(Canary::Attribute))]),
            ("RecordDecision", vec![("logic", person.fill(Canary::Decision))]),
        ] {
            person.run(method, &fields).await;
        }
        person
    }

    pub(super) fn canary(&self, canary: Canary) -> String {
        format!("canary-{canary:?}-{}-end", self.number).to_lowercase()
    }

    fn fill(&self, canary: Canary) -> Fill {
        Fill::Text(self.canary(canary))
    }

    pub(super) fn agent(&self) -> String {
        format!("agent-{}", self.number)
    }

    /// Calls a method as a platform, or as a DPO if it needs that role.
    pub(super) async fn attempt(&self, method: &str, fields: Overrides<'_>) -> Response {
        let method = self.node.method(method);
        let tenant = self.state.tenant();
        let call = async |role| {
            let credential = Credential::new(&tenant, role, "setup");
            self.node
                .call(self, method, &credential, Form::With(fields), false)
                .await
        };
        let response = call("platform").await;
        match response
            .error
            .as_ref()
            .is_some_and(|it| it.contains("needs the role"))
        {
            true => call("dpo").await,
            false => response,
        }
    }

    /// Like [`attempt`](Self::attempt), for a call that must succeed.
    pub(super) async fn run(&self, method: &str, fields: Overrides<'_>) -> Response {
        let response = Box::pin(self.attempt(method, fields)).await;
        assert_eq!(response.error, None, "{:?}: {method}", self.state);
        response
    }

    /// Returns the number of reads in the person's ledger, unless they are erased.
    pub(super) async fn reads(&self) -> Option<u64> {
        let response = self.attempt("ListAccesses", &[]).await;
        let pages = response
            .frames
            .iter()
            .map(|frame| ListAccessesResponse::decode(&frame[..]).unwrap());
        response.error.is_none().then(|| {
            pages
                .flat_map(|page| page.accesses)
                .map(|access| access.reads)
                .sum()
        })
    }
}
