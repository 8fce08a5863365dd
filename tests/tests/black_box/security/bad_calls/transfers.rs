//! Attachment calls with invalid headers, content that does not match its header, or nonexistent attachments.

use eunoe_client::input::by_id;
use eunoe_client::types::AttachmentHeader;
use eunoe_proto::chat::{GetAttachmentRequest, PutAttachmentRequest, put_attachment_request::Content};
use tonic::Code;

use super::table::{Row, Rows, rejection};
use super::world::{World, visitor};
use super::{PURPOSE, TENANT, chat};

pub(super) const PUT: &str = "/eunoe.chat.v1.ChatService/PutAttachment";
pub(super) const GET: &str = "/eunoe.chat.v1.ChatService/GetAttachment";

/// A valid header for an empty upload.
pub(super) fn header(conversation: &str, author: &str) -> AttachmentHeader {
    AttachmentHeader {
        tenant: TENANT.into(),
        conversation_id: conversation.into(),
        request_id: "upload-9".into(),
        author: Some(visitor(author)),
        about: Vec::new(),
        purpose: PURPOSE.into(),
        size: 0,
        edited_message_id: String::new(),
        time: None,
    }
}

pub(super) fn put(header: AttachmentHeader) -> PutAttachmentRequest {
    PutAttachmentRequest {
        content: Some(Content::Header(header)),
    }
}

pub(super) fn uploads(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    let good = || header(&world.open, "anna");
    #[rustfmt::skip]
    let calls = [
        ("a malformed id", AttachmentHeader { conversation_id: "1".into(), ..good() }, "conversation_id"),
        ("a request id of 129 bytes", AttachmentHeader { request_id: "x".repeat(129), ..good() }, "request_id"),
        ("no author", AttachmentHeader { author: None, ..good() }, "author"),
        ("about 4 people", AttachmentHeader { about: vec!["a".into(); 4], ..good() }, "about"),
        ("about an empty name", AttachmentHeader { about: vec![String::new()], ..good() }, "about[0]"),
        ("no purpose", AttachmentHeader { purpose: String::new(), ..good() }, "purpose"),
        ("64 MiB and a byte", AttachmentHeader { size: (64 << 20) + 1, ..good() }, "size"),
        ("a malformed message id", AttachmentHeader { edited_message_id: "1".into(), ..good() }, "edited_message_id"),
        ("fewer bytes than declared", AttachmentHeader { size: 1, ..good() }, "size"),
    ];
    for (name, call, field) in calls {
        rows.invalid(name, PUT, &put(call), &format!("header.{field}"));
    }
    let nothing = PutAttachmentRequest { content: None };
    rows.invalid("neither header nor chunk", PUT, &nothing, "content");
    let chunk = PutAttachmentRequest {
        content: Some(Content::Chunk(vec![1].into())),
    };
    rows.invalid("a chunk without a header", PUT, &chunk, "header");
    let tenant = AttachmentHeader {
        tenant: "Demo".into(),
        ..good()
    };
    rows.invalid("a tenant in capitals", PUT, &put(tenant), "tenant");
    let id = "header.conversation_id";
    let unknown = put(header(chat::NO_ID, "anna"));
    rows.absent("an unknown conversation", PUT, &unknown, id);
    rows.absent("another tenant's", PUT, &put(header(&world.foreign, "carl")), id);
    let unknown_message = AttachmentHeader {
        edited_message_id: chat::NO_ID.into(),
        ..good()
    };
    rows.absent(
        "for an unknown message",
        PUT,
        &put(unknown_message),
        "header.edited_message_id",
    );
    let closed = rejection(Code::FailedPrecondition, "CONVERSATION_CLOSED", "");
    rows.refused(
        "a closed conversation",
        PUT,
        &put(header(&world.closed, "bert")),
        closed,
    );
    let erased = rejection(Code::FailedPrecondition, "ERASED", "");
    rows.refused(
        "an erased principal",
        PUT,
        &put(header(&world.erased, "bert")),
        erased,
    );
    rows.finish()
}

pub(super) fn downloads(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    let get = |conversation: &str, id: &str| GetAttachmentRequest {
        tenant: TENANT.into(),
        conversation: Some(by_id(conversation)),
        attachment_id: id.into(),
        purpose: PURPOSE.into(),
        offset: 0,
        ..Default::default()
    };
    rows.invalid("a malformed id", GET, &get(&world.open, "x"), "attachment_id");
    rows.absent(
        "an unknown id",
        GET,
        &get(&world.open, chat::NO_ID),
        "attachment_id",
    );
    rows.absent(
        "another tenant's",
        GET,
        &get(&world.foreign, chat::NO_ID),
        "conversation",
    );
    let unnamed = GetAttachmentRequest {
        conversation: None,
        ..get(&world.open, chat::NO_ID)
    };
    rows.invalid("no conversation", GET, &unnamed, "conversation");
    rows.finish()
}
