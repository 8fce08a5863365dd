//! Appends that must be rejected.

use eunoe_client::input::{attachment, text};
use eunoe_client::types::{Annotation, MessageInput, Part, Participant, part};
use eunoe_proto::chat::{AppendMessageRequest, AppendMessagesRequest, Data, StreamAppendRequest};
use tonic::Code;

use super::TENANT;
use super::chat::NO_ID;
use super::table::{Row, Rows, rejection};
use super::world::{World, message, visitor};

pub(super) const APPEND: &str = "/eunoe.chat.v1.ChatService/AppendMessage";
pub(super) const APPEND_MANY: &str = "/eunoe.chat.v1.ChatService/AppendMessages";
pub(super) const STREAM: &str = "/eunoe.chat.v1.ChatService/StreamAppend";

fn append(message: MessageInput) -> AppendMessageRequest {
    AppendMessageRequest {
        as_visitor: false,
        tenant: TENANT.into(),
        message: Some(message),
    }
}

fn many(messages: Vec<MessageInput>) -> AppendMessagesRequest {
    AppendMessagesRequest {
        tenant: TENANT.into(),
        messages,
    }
}

fn about(people: &[&str]) -> Part {
    Part {
        about: people.iter().map(|person| (*person).into()).collect(),
        ..text("about a person")
    }
}

fn with(content: part::Content) -> Part {
    Part {
        content: Some(content),
        ..Part::default()
    }
}

/// Makes a message an annotation whose name and value have these sizes.
fn annotated(message: MessageInput, name: usize, value: usize) -> MessageInput {
    MessageInput {
        parts: Vec::new(),
        parent_message_id: NO_ID.into(),
        annotation: Some(Annotation {
            name: "x".repeat(name),
            value: "x".repeat(value),
            ..Annotation::default()
        }),
        ..message
    }
}

pub(super) fn malformed(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    let good = || message(&world.open, "anna", 99);
    let person = |subject: &str, kind| Participant {
        subject: subject.into(),
        kind,
        ..Participant::default()
    };
    let untyped = with(part::Content::Data(Data {
        content_type: String::new(),
        value: bytes::Bytes::from_static(b"x"),
    }));
    let quote = with(part::Content::QuotedMessageId("x".into()));
    #[rustfmt::skip]
    let calls = [
        ("no conversation", MessageInput { conversation_id: String::new(), ..good() }, "conversation_id"),
        ("a malformed id", MessageInput { conversation_id: "z".repeat(32), ..good() }, "conversation_id"),
        ("a request id of 129 bytes", MessageInput { request_id: "x".repeat(129), ..good() }, "request_id"),
        ("no part", MessageInput { parts: Vec::new(), ..good() }, "parts"),
        ("17 parts", MessageInput { parts: vec![text("x"); 17], ..good() }, "parts"),
        ("256 KiB and a byte", MessageInput { parts: vec![text("x".repeat(256 << 10)), text("x")], ..good() }, "parts"),
        ("a part without content", MessageInput { parts: vec![Part::default()], ..good() }, "parts[0]"),
        ("about 4 people", MessageInput { parts: vec![about(&["a", "b", "c", "d"])], ..good() }, "parts[0].about"),
        ("about an empty name", MessageInput { parts: vec![text("x"), about(&[""])], ..good() }, "parts[1].about[0]"),
        ("data without a content type", MessageInput { parts: vec![untyped], ..good() }, "parts[0].data.content_type"),
        ("a malformed quoted id", MessageInput { parts: vec![quote], ..good() }, "parts[0].quoted_message_id"),
        ("a malformed attachment id", MessageInput { parts: vec![attachment("x", "a", "a/b")], ..good() }, "parts[0].attachment.id"),
        ("an attachment without a name", MessageInput { parts: vec![attachment(NO_ID, "", "a/b")], ..good() }, "parts[0].attachment.name"),
        ("an attachment without a content type", MessageInput { parts: vec![attachment(NO_ID, "a", "")], ..good() }, "parts[0].attachment.content_type"),
        ("no author", MessageInput { author: None, ..good() }, "author"),
        ("an author without a kind", MessageInput { author: Some(person("visitor/anna", 0)), ..good() }, "author.kind"),
        ("an author of an unknown kind", MessageInput { author: Some(person("visitor/anna", 44)), ..good() }, "author.kind"),
        ("an author without a name", MessageInput { author: Some(person("", 1)), ..good() }, "author.subject"),
        ("an author of 129 bytes", MessageInput { author: Some(person(&"x".repeat(129), 1)), ..good() }, "author.subject"),
        ("no purpose", MessageInput { purpose: String::new(), ..good() }, "purpose"),
        ("a malformed parent", MessageInput { parent_message_id: "x".into(), ..good() }, "parent_message_id"),
        ("an annotation without a parent", MessageInput { parent_message_id: String::new(), ..annotated(good(), 1, 1) }, "parent_message_id"),
        ("an annotation with a part", MessageInput { parts: vec![text("x")], ..annotated(good(), 1, 1) }, "parts"),
        ("an annotation without a name", annotated(good(), 0, 1), "annotation.name"),
        ("a name of 65 bytes", annotated(good(), 65, 1), "annotation.name"),
        ("a value of 257 bytes", annotated(good(), 64, 257), "annotation.value"),
    ];
    for (name, call, field) in calls {
        let field = format!("message.{field}");
        rows.invalid(name, APPEND, &append(call.clone()), &field);
        rows.invalid(name, APPEND_MANY, &many(vec![call]), &field);
    }
    let nothing = AppendMessageRequest {
        as_visitor: false,
        tenant: TENANT.into(),
        message: None,
    };
    rows.invalid("no message", APPEND, &nothing, "message");
    rows.invalid("no message", APPEND_MANY, &many(Vec::new()), "messages");
    rows.invalid(
        "1,001 messages",
        APPEND_MANY,
        &many(vec![good(); 1_001]),
        "messages",
    );
    rows.finish()
}

pub(super) fn refused(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    let of = |conversation: &str| message(conversation, "anna", 98);
    let wrong_purpose = MessageInput {
        purpose: "marketing".into(),
        ..of(&world.open)
    };
    let reused = MessageInput {
        parts: vec![text("another text")],
        ..message(&world.open, "anna", 1)
    };
    let by_another = MessageInput {
        author: Some(visitor("bert")),
        ..message(&world.open, "anna", 2)
    };
    let unknown = MessageInput {
        parts: vec![attachment(NO_ID, "a", "a/b")],
        ..of(&world.open)
    };
    let to_erased = MessageInput {
        author: Some(visitor("bert")),
        ..of(&world.erased)
    };
    let id = "message.conversation_id";
    let reuse = rejection(Code::AlreadyExists, "REQUEST_ID_REUSED", "message.request_id");
    for (name, call, expected) in [
        (
            "an unknown conversation",
            of(NO_ID),
            rejection(Code::NotFound, "NOT_FOUND", id),
        ),
        (
            "another tenant's conversation",
            of(&world.foreign),
            rejection(Code::NotFound, "NOT_FOUND", id),
        ),
        (
            "another purpose",
            wrong_purpose,
            rejection(Code::InvalidArgument, "PURPOSE_NOT_ALLOWED", "message.purpose"),
        ),
        (
            "a closed conversation",
            message(&world.closed, "bert", 97),
            rejection(Code::FailedPrecondition, "CONVERSATION_CLOSED", ""),
        ),
        (
            "an erased principal",
            to_erased,
            rejection(Code::FailedPrecondition, "ERASED", ""),
        ),
        (
            "an unknown attachment",
            unknown,
            rejection(Code::NotFound, "NOT_FOUND", "message.parts"),
        ),
        ("a request id with another text", reused, reuse),
        ("a request id of another author", by_another, reuse),
    ] {
        rows.refused(name, APPEND, &append(call.clone()), expected);
        rows.refused(name, APPEND_MANY, &many(vec![call.clone()]), expected);
        let streamed = StreamAppendRequest {
            tenant: TENANT.into(),
            message: Some(call),
        };
        rows.refused(name, STREAM, &streamed, expected);
    }
    rows.finish()
}

pub(super) fn sequences(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    let good = || message(&world.open, "anna", 93);
    let wrong_purpose = MessageInput {
        purpose: "marketing".into(),
        ..good()
    };
    let predecessor_refused = rejection(Code::Aborted, "PREDECESSOR_REFUSED", "");
    rows.refused(
        "after a rejected message",
        APPEND_MANY,
        &many(vec![wrong_purpose, good()]),
        predecessor_refused,
    );
    let malformed = MessageInput {
        author: None,
        ..good()
    };
    let call = many(vec![malformed, good()]);
    rows.refused(
        "after a malformed message",
        APPEND_MANY,
        &call,
        predecessor_refused,
    );

    let stream = |tenant: &str| StreamAppendRequest {
        tenant: tenant.into(),
        message: None,
    };
    rows.invalid("no message", STREAM, &stream(TENANT), "message");
    rows.invalid("a tenant in capitals", STREAM, &stream("Demo"), "tenant");
    rows.absent("an unknown tenant", STREAM, &stream("unknown"), "tenant");
    let unreadable = rejection(Code::InvalidArgument, "REQUEST_MALFORMED", "");
    rows.bytes("undecodable bytes", STREAM, vec![0xff; 16], unreadable);
    let too_large = rejection(Code::ResourceExhausted, "REQUEST_TOO_LARGE", "");
    rows.bytes("6 MiB", STREAM, vec![0; 6 << 20], too_large);
    rows.bytes("6 MiB", APPEND_MANY, vec![0; 6 << 20], too_large);
    rows.caller.timeout = Some("1n");
    // The message is already stored, so nothing changes whether or not this call is executed.
    let again = append(message(&world.open, "anna", 1));
    rows.refused(
        "past the deadline",
        APPEND,
        &again,
        rejection(Code::DeadlineExceeded, "DEADLINE_EXCEEDED", ""),
    );
    rows.finish()
}
