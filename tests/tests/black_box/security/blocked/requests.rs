//! Fills any request about a person by the names of its fields.

use std::time::{Duration, SystemTime};

use prost_reflect::{
    DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, MethodDescriptor, Value,
};

use super::person::{Canary, Person};

const DAY: Duration = Duration::from_hours(24);

/// The value of a field, whatever its type.
#[derive(Clone)]
pub(super) enum Fill {
    Unset,
    /// A string, bytes, or the value of a map's only entry.
    Text(String),
    Texts(&'static [&'static str]),
    /// A number, or the variant of an enum.
    Number(u64),
    Yes,
    /// The first variant of an enum, or a string without meaning.
    Any,
    /// A message that is filled by the same rules.
    Nested,
    Encoded(Vec<u8>),
}

impl Fill {
    pub(super) fn text(text: &str) -> Self {
        Self::Text(text.to_owned())
    }

    pub(super) fn message(message: &impl prost::Message) -> Self {
        Self::Encoded(message.encode_to_vec())
    }

    fn time(time: SystemTime) -> Self {
        Self::message(&prost_types::Timestamp::from(time))
    }
}

/// Values by field name, which take precedence over the rules.
pub(super) type Overrides<'a> = &'a [(&'a str, Fill)];

#[derive(Clone, Copy)]
pub(super) enum Form<'a> {
    /// Names the purpose and the conversation wherever a request can.
    Full,
    /// Leaves out the filters the assignee and the author, so that the node chooses. A new conversation has
    /// a request id instead of a reference, as one from a person's token must.
    Sparse,
    /// The sparse form of a watch that gets no content.
    HeadsOnly,
    With(Overrides<'a>),
}

impl Form<'_> {
    fn sets(self, flag: &str) -> bool {
        matches!(
            (self, flag),
            (Self::Sparse, "by_activity") | (Self::HeadsOnly, "heads_only")
        )
    }
}

/// Returns the messages of a call.
pub(super) fn build(person: &Person<'_>, method: &MethodDescriptor, form: Form<'_>) -> Vec<DynamicMessage> {
    let request = Request {
        person,
        method: method.name(),
        form,
    };
    let mut messages = vec![request.message(&method.input(), "")];
    if let Some(chunk) = method.input().get_field_by_name("chunk") {
        let mut second = DynamicMessage::new(method.input());
        second.set_field(&chunk, request.value(&chunk, request.fill("", "chunk")).unwrap());
        messages.push(second);
    }
    messages
}

struct Request<'a> {
    person: &'a Person<'a>,
    method: &'a str,
    form: Form<'a>,
}

impl Request<'_> {
    fn now(&self) -> SystemTime {
        SystemTime::now() + self.person.node.days_ahead * DAY
    }

    /// Returns the id that an earlier call about the person gave for a field.
    fn known(&self, name: &str) -> Fill {
        let found = self.person.ids.iter().find(|(field, _)| *field == name);
        found.map_or(Fill::Unset, |(_, id)| Fill::text(id))
    }

    /// Returns the value of a field. `parent` is the name of the field that contains it.
    fn fill(&self, parent: &str, field: &str) -> Fill {
        if let Form::With(overrides) = self.form
            && let Some((_, fill)) = overrides.iter().find(|(name, _)| *name == field)
        {
            return fill.clone();
        }
        let person = self.person;
        let now = self.now();
        match (self.method, parent, field) {
            ("CreateConversation" | "StartConversation", _, "request_id") => {
                Fill::Text(person.canary(Canary::Reference))
            }
            (_, _, "filter" | "assignee" | "author")
            | ("SearchMessages", _, "conversation")
            | ("CreateConversation" | "StartConversation", _, "external_ref")
                if matches!(self.form, Form::Sparse | Form::HeadsOnly) =>
            {
                Fill::Unset
            }
            _ if self.form.sets(field) => Fill::Yes,
            ("SearchMessages", _, "subject")
            | (_, "filter", "assignee")
            | ("MarkRead", _, "seq")
            | ("RequestErasure", _, "case_id")
            | (_, _, "edited_message_id") => Fill::Unset,
            ("RemoveParticipant" | "AddParticipant", _, "subject") | (_, _, "assignee") => {
                Fill::Text(person.agent())
            }
            ("SendDraft", _, "subject" | "request_id") => Fill::text("bot"),
            ("SendDraft", _, "kind" | "number") => Fill::Number(3),
            ("DecideBrakedErasures", _, "decision") => Fill::Any,
            ("AddParticipant", _, "kind") | (_, _, "scope") => Fill::Number(2),
            ("RecordConsent" | "WithdrawConsent" | "ImportConsents", _, "purpose") => Fill::text("offers"),
            ("ImportConsents", _, "decisions") => Fill::Nested,
            ("ImportConsents", _, "state") => Fill::Any,
            ("ImportConsents", _, "time") => Fill::time(now - DAY),
            ("PutRetention", _, "retention_class") | (_, "document", "title" | "party") => Fill::Any,
            ("OpenBreach", _, "since_time") | (_, _, "issue_time") => Fill::time(now - DAY),
            ("WriteBack", _, "attributes") | (_, _, "chunk") => Fill::text("x"),
            ("FindSubjects", _, "query") => Fill::Text(person.canary(Canary::Attribute)),
            ("WatchInbox", _, "position") => self.known("position"),
            (_, "conversation", "id") => self.known("conversation_id"),
            (_, "attachment", "id") => self.known("attachment_id"),
            (_, "attributes", "name") | ("RectifyAttribute", _, "name") => Fill::text("email"),
            (_, _, "position") | (_, "attachment", "size") => Fill::Unset,
            (_, _, "tenant") => Fill::Text(person.state.tenant()),
            (_, _, "subject" | "person") => Fill::Text(person.canary(Canary::Name)),
            (_, _, "external_ref") => Fill::Text(person.canary(Canary::Reference)),
            (_, _, "purpose") => Fill::text("support"),
            (_, _, "purposes") => Fill::Texts(person.state.purposes()),
            (_, _, "policy") => Fill::message(&person.state.policy()),
            (_, _, "notice") => Fill::text("chat"),
            (_, _, "recipient") => Fill::text("crm"),
            (_, _, "target") => Fill::text("platform"),
            (_, _, "query") => Fill::text("hello"),
            (_, _, "content_type") => Fill::text("text/plain"),
            (_, _, "sha256" | "file_id") => Fill::Text("x".repeat(32)),
            (_, _, "review_time") => Fill::time(now + 30 * DAY),
            (_, _, "after_seq") => Fill::Number(0),
            (_, _, "seq" | "size" | "version" | "notice_version") | (_, "subscribe", "id") => Fill::Number(1),
            (_, _, "message_days" | "page_size") => Fill::Number(200),
            (_, _, "hold_seconds") => Fill::Number(3_600),
            (_, _, "informed") => Fill::Yes,
            (_, _, "rule") => Fill::Number(eunoe_proto::policy::ReferenceRule::Canonical as u64),
            (
                _,
                _,
                "add_labels" | "description" | "ground" | "kind" | "logic" | "method" | "outcome" | "profile"
                | "reason" | "text" | "value",
            ) => Fill::Any,
            (
                _,
                _,
                "attributes" | "author" | "conversation" | "conversations" | "decision" | "document"
                | "filter" | "header" | "message" | "messages" | "participant" | "participants" | "parts"
                | "subscribe" | "tail",
            ) => Fill::Nested,
            _ => self.known(field),
        }
    }

    fn message(&self, descriptor: &MessageDescriptor, parent: &str) -> DynamicMessage {
        let mut message = DynamicMessage::new(descriptor.clone());
        for field in descriptor.fields() {
            let is_taken = field
                .containing_oneof()
                .is_some_and(|it| it.fields().any(|other| message.has_field(&other)));
            if let Some(value) = self
                .value(&field, self.fill(parent, field.name()))
                .filter(|_| !is_taken)
            {
                message.set_field(&field, value);
            }
        }
        message
    }

    fn value(&self, field: &FieldDescriptor, fill: Fill) -> Option<Value> {
        let value = match (fill, field.kind()) {
            (Fill::Unset, _) => return None,
            (Fill::Text(text), _) if field.is_map() => {
                Value::Map([(MapKey::String("email".into()), Value::String(text))].into())
            }
            (Fill::Texts(texts), _) => {
                return Some(Value::List(
                    texts.iter().map(|it| Value::String((*it).into())).collect(),
                ));
            }
            (Fill::Text(text), Kind::Bytes) => Value::Bytes(text.into()),
            (Fill::Text(text), _) => Value::String(text),
            (Fill::Number(number), Kind::Enum(_)) => Value::EnumNumber(number.try_into().unwrap()),
            (Fill::Number(number), Kind::Int32) => Value::I32(number.try_into().unwrap()),
            (Fill::Number(number), Kind::Uint32) => Value::U32(number.try_into().unwrap()),
            (Fill::Number(number), _) => Value::U64(number),
            (Fill::Yes, _) => Value::Bool(true),
            (Fill::Any, Kind::Enum(_)) => Value::EnumNumber(1),
            (Fill::Any, _) => Value::String("plain".into()),
            (Fill::Nested, kind) => Value::Message(self.message(kind.as_message()?, field.name())),
            (Fill::Encoded(bytes), kind) => {
                Value::Message(DynamicMessage::decode(kind.as_message()?.clone(), &bytes[..]).unwrap())
            }
        };
        Some(if field.is_list() {
            Value::List(vec![value])
        } else {
            value
        })
    }
}
