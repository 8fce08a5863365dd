//! Edits and redactions of messages that do not exist, are not the caller's, or cannot be changed.

use eunoe_client::input::{by_id, text};
use eunoe_client::types::{EditMessageRequest, Part, RedactMessageRequest, RedactionReason};
use eunoe_proto::chat::{edit_message_request, redact_message_request};
use tonic::Code;

use super::table::{Row, Rows, rejection};
use super::world::{World, visitor};
use super::{PURPOSE, TENANT, chat};

pub(super) const EDIT: &str = "/eunoe.chat.v1.ChatService/EditMessage";
pub(super) const REDACT: &str = "/eunoe.chat.v1.ChatService/RedactMessage";

/// An edit of a message that `author` wrote.
pub(super) fn edit(conversation: &str, author: &str, seq: u64) -> EditMessageRequest {
    EditMessageRequest {
        drop_about: false,
        tenant: TENANT.into(),
        conversation: Some(by_id(conversation)),
        message: Some(edit_message_request::Message::Seq(seq)),
        request_id: "edit-9".into(),
        author: Some(visitor(author)),
        parts: vec![text("another text")],
        purpose: PURPOSE.into(),
        ..Default::default()
    }
}

pub(super) fn redact(conversation: &str, seq: u64) -> RedactMessageRequest {
    RedactMessageRequest {
        tenant: TENANT.into(),
        conversation: Some(by_id(conversation)),
        message: Some(redact_message_request::Message::Seq(seq)),
        request_id: String::new(),
        reason: RedactionReason::Other.into(),
        purpose: PURPOSE.into(),
        ..Default::default()
    }
}

pub(super) fn edits(world: &World) -> Vec<Row> {
    use edit_message_request::Message as Named;
    let mut rows = Rows::of(world.certified("platform"));
    let good = || edit(&world.open, "anna", 2);
    #[rustfmt::skip]
    let calls = [
        ("no conversation", EditMessageRequest { conversation: None, ..good() }, "conversation"),
        ("no message", EditMessageRequest { message: None, ..good() }, "message"),
        ("seq 0", EditMessageRequest { message: Some(Named::Seq(0)), ..good() }, "seq"),
        ("a malformed id", EditMessageRequest { message: Some(Named::MessageId("x".into())), ..good() }, "message_id"),
        ("a request id of 129 bytes", EditMessageRequest { request_id: "x".repeat(129), ..good() }, "request_id"),
        ("no author", EditMessageRequest { author: None, ..good() }, "author"),
        ("no part", EditMessageRequest { parts: Vec::new(), ..good() }, "parts"),
        ("a part without content", EditMessageRequest { parts: vec![Part::default()], ..good() }, "parts[0]"),
        ("256 KiB and a byte", EditMessageRequest { parts: vec![text("x".repeat((256 << 10) + 1))], ..good() }, "parts"),
        ("no purpose", EditMessageRequest { purpose: String::new(), ..good() }, "purpose"),
    ];
    for (name, call, field) in calls {
        rows.invalid(name, EDIT, &call, field);
    }
    let unknown = EditMessageRequest {
        message: Some(Named::MessageId(chat::NO_ID.into())),
        ..good()
    };
    rows.absent("an unknown id", EDIT, &unknown, "message");
    rows.absent(
        "a seq without a message",
        EDIT,
        &edit(&world.open, "anna", 99),
        "message",
    );
    let foreign = edit(&world.foreign, "carl", 1);
    rows.absent("another tenant's", EDIT, &foreign, "conversation");
    let not_the_author = rejection(Code::PermissionDenied, "NOT_THE_AUTHOR", "author.subject");
    for name in ["bert", "unknown"] {
        rows.refused(
            "not the author",
            EDIT,
            &edit(&world.open, name, 2),
            not_the_author,
        );
    }
    let redacted = rejection(Code::FailedPrecondition, "MESSAGE_REDACTED", "message");
    rows.refused("a redacted one", EDIT, &edit(&world.closed, "bert", 1), redacted);
    let closed = rejection(Code::FailedPrecondition, "CONVERSATION_CLOSED", "");
    rows.refused(
        "a closed conversation",
        EDIT,
        &edit(&world.closed, "bert", 2),
        closed,
    );
    let erased = rejection(Code::FailedPrecondition, "ERASED", "");
    rows.refused("an erased one", EDIT, &edit(&world.erased, "gone", 1), erased);
    rows.finish()
}

pub(super) fn redactions(world: &World) -> Vec<Row> {
    use redact_message_request::Message as Named;
    let mut rows = Rows::of(world.certified("platform"));
    let good = || redact(&world.open, 2);
    #[rustfmt::skip]
    let calls = [
        ("no conversation", RedactMessageRequest { conversation: None, ..good() }, "conversation"),
        ("no message", RedactMessageRequest { message: None, ..good() }, "message"),
        ("seq 0", RedactMessageRequest { message: Some(Named::Seq(0)), ..good() }, "seq"),
        ("a malformed id", RedactMessageRequest { message: Some(Named::MessageId("x".into())), ..good() }, "message_id"),
        ("a request id of 129 bytes", RedactMessageRequest { request_id: "x".repeat(129), ..good() }, "request_id"),
        ("no reason", RedactMessageRequest { reason: 0, ..good() }, "reason"),
        ("an unknown reason", RedactMessageRequest { reason: 99, ..good() }, "reason"),
        ("no purpose", RedactMessageRequest { purpose: String::new(), ..good() }, "purpose"),
    ];
    for (name, call, field) in calls {
        rows.invalid(name, REDACT, &call, field);
    }
    rows.absent(
        "a seq without a message",
        REDACT,
        &redact(&world.open, 99),
        "message",
    );
    rows.absent(
        "another tenant's",
        REDACT,
        &redact(&world.foreign, 1),
        "conversation",
    );
    let wrong_purpose = RedactMessageRequest {
        purpose: "marketing".into(),
        ..good()
    };
    let not_allowed = rejection(Code::InvalidArgument, "PURPOSE_NOT_ALLOWED", "purpose");
    rows.refused("another purpose", REDACT, &wrong_purpose, not_allowed);
    rows.finish()
}
