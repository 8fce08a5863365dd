//! Request validation. Every API limit is checked here, and every error names the field.

use eunoe_chat::messaging::{
    Annotation, ConversationName, EditInput, MessageInput, MessageName, MessageRef, NewConversation,
    PageRequest, PageStart, PageView, PartContent, PartInput, Person, UploadInput,
};
pub(super) use eunoe_chat::wire::optional_time;
use eunoe_chat::wire::unknown_value;
pub(super) use eunoe_chat::wire::{bounded, id16, page_size, time};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::data::{ChildKind, Parent, ParticipantKind, Profile, RedactionReason};
use eunoe_proto::chat as proto;
use eunoe_proto::chat::{
    conversation_name, edit_message_request, get_message_request, list_messages_request, part,
    redact_message_request,
};
use eunoe_types::{AttachmentId, ConversationId, MessageId, Seq, limits};

/// A reference to a person.
pub(super) fn subject(field: &str, value: String) -> ApiResult<String> {
    bounded(field, &value, 1, limits::REFERENCE_BYTES_MAX)?;
    Ok(value)
}

/// The purpose of a read or an append.
pub(super) fn purpose(field: &str, value: String) -> ApiResult<String> {
    bounded(field, &value, 1, limits::PURPOSE_BYTES_MAX)?;
    Ok(value)
}

/// A conversation's id.
pub(super) fn conversation_id(field: &str, value: &str) -> ApiResult<ConversationId> {
    Ok(ConversationId(id16(field, value)?))
}

/// A message's id.
pub(super) fn message_id(field: &str, value: &str) -> ApiResult<MessageId> {
    Ok(MessageId(id16(field, value)?))
}

/// An attachment's id.
pub(super) fn attachment_id(field: &str, value: &str) -> ApiResult<AttachmentId> {
    Ok(AttachmentId(id16(field, value)?))
}

/// A message reference: by id, or else by sequence number.
pub(super) fn message_name(id: Option<&str>, seq: Option<u64>) -> ApiResult<MessageRef> {
    match (id, seq) {
        (Some(id), _) => Ok(MessageRef::Id(message_id("message_id", id)?)),
        (None, Some(0)) => Err(ApiError::invalid("seq", "starts at 1")),
        (None, Some(seq)) => Ok(MessageRef::Seq(Seq(seq))),
        (None, None) => Err(ApiError::invalid("message", "must be named by message_id or seq")),
    }
}

/// The caller's own reference for a message.
pub(super) fn own_message_name(reference: String) -> ApiResult<MessageName> {
    bounded("message_ref", &reference, 1, limits::REFERENCE_BYTES_MAX)?;
    Ok(MessageName::Own(reference))
}

/// The conversation of a request that has both the fields `conversation` and `conversation_id`.
pub(super) fn conversation(name: Option<proto::ConversationName>, id: &str) -> ApiResult<ConversationName> {
    if id.is_empty() {
        return conversation_name(name);
    }
    refuse_visitor(name.as_ref())?;
    let same = conversation_name::Name::Id(id.to_owned());
    if name.and_then(|it| it.name).is_some_and(|other| other != same) {
        return Err(ApiError::invalid(
            "conversation_id",
            "must not differ from `conversation`",
        ));
    }
    Ok(ConversationName::Id(conversation_id("conversation_id", id)?))
}

fn refuse_visitor(name: Option<&proto::ConversationName>) -> ApiResult<()> {
    match name.is_none_or(|name| name.as_visitor.is_empty()) {
        true => Ok(()),
        false => Err(ApiError::invalid(
            "conversation.as_visitor",
            "must not be set in this call",
        )),
    }
}

/// A conversation reference.
pub(super) fn conversation_name(name: Option<proto::ConversationName>) -> ApiResult<ConversationName> {
    refuse_visitor(name.as_ref())?;
    match name.and_then(|name| name.name) {
        Some(conversation_name::Name::Id(id)) => {
            Ok(ConversationName::Id(conversation_id("conversation.id", &id)?))
        }
        Some(conversation_name::Name::ExternalRef(reference)) => {
            bounded(
                "conversation.external_ref",
                &reference,
                1,
                limits::REFERENCE_BYTES_MAX,
            )?;
            Ok(ConversationName::ExternalRef(reference))
        }
        None => Err(ApiError::invalid(
            "conversation",
            "must name a conversation by id or external_ref",
        )),
    }
}

/// A participant.
pub(super) fn person(field: &str, participant: Option<proto::Participant>) -> ApiResult<Person> {
    let participant = participant.ok_or_else(|| ApiError::invalid(field, "must be set"))?;
    let kind = match participant.kind() {
        proto::ParticipantKind::Visitor => ParticipantKind::Visitor,
        proto::ParticipantKind::Agent => ParticipantKind::Agent,
        proto::ParticipantKind::Bot => ParticipantKind::Bot,
        proto::ParticipantKind::Unspecified => {
            return Err(unknown_value(
                &format!("{field}.kind"),
                proto::ParticipantKind::as_str_name,
            ));
        }
    };
    Ok(Person {
        subject: subject(&format!("{field}.subject"), participant.subject)?,
        kind,
    })
}

/// A page token; `None` for the first page.
pub(super) fn page_token(token: &str) -> Option<&str> {
    Some(token).filter(|token| !token.is_empty())
}

/// A message to append.
pub(super) fn message(input: proto::MessageInput) -> ApiResult<MessageInput> {
    let conversation = conversation_id("conversation_id", &input.conversation_id)?;
    bounded("request_id", &input.request_id, 0, limits::REFERENCE_BYTES_MAX)?;
    let parent = parent(&input)?;
    let is_private = input.private || input.annotation.as_ref().is_some_and(|it| it.private);
    Ok(MessageInput {
        conversation,
        parent,
        request_id: Some(input.request_id).filter(|id| !id.is_empty()),
        author: person("author", input.author)?,
        parts: match input.annotation {
            Some(given) => vec![annotation(given)?.to_part()],
            None => parts(input.parts)?,
        },
        purpose: purpose("purpose", input.purpose)?,
        time: optional_time("time", input.time)?,
        is_private,
        masked: 0,
    })
}

fn parent(input: &proto::MessageInput) -> ApiResult<Option<Parent>> {
    let kind = match &input.annotation {
        None if input.parent_message_id.is_empty() => return Ok(None),
        None => ChildKind::Reply,
        Some(_) if !input.parts.is_empty() => {
            return Err(ApiError::invalid("parts", "must be empty with an annotation"));
        }
        Some(_) => ChildKind::Annotation,
    };
    let id = message_id("parent_message_id", &input.parent_message_id)?;
    Ok(Some(Parent { id, kind }))
}

fn annotation(proto::Annotation { name, value, .. }: proto::Annotation) -> ApiResult<Annotation> {
    bounded("annotation.name", &name, 1, limits::ANNOTATION_NAME_BYTES_MAX)?;
    bounded("annotation.value", &value, 0, limits::ANNOTATION_VALUE_BYTES_MAX)?;
    Ok(Annotation { name, value })
}

/// The new content of a message.
pub(super) fn edit(
    request_id: String,
    author: Option<proto::Participant>,
    given: Vec<proto::Part>,
    drops_about: bool,
    expected_edits: Option<u32>,
) -> ApiResult<EditInput> {
    bounded("request_id", &request_id, 0, limits::REFERENCE_BYTES_MAX)?;
    Ok(EditInput {
        request_id: Some(request_id).filter(|id| !id.is_empty()),
        author: person("author", author)?,
        parts: parts(given)?,
        drops_about,
        expected_edits,
    })
}

/// The header of an upload.
pub(super) fn upload(header: proto::AttachmentHeader) -> ApiResult<UploadInput> {
    let conversation = conversation_id("conversation_id", &header.conversation_id)?;
    bounded("request_id", &header.request_id, 0, limits::REFERENCE_BYTES_MAX)?;
    if header.size > limits::ATTACHMENT_BYTES_MAX as u64 {
        let rule = format!("must not exceed {} bytes", limits::ATTACHMENT_BYTES_MAX);
        return Err(ApiError::invalid("size", rule));
    }
    Ok(UploadInput {
        conversation,
        request_id: Some(header.request_id).filter(|id| !id.is_empty()),
        author: person("author", header.author)?,
        about: about("about", header.about)?,
        purpose: purpose("purpose", header.purpose)?,
        size: header.size,
        time: optional_time("time", header.time)?,
        edited: match header.edited_message_id.as_str() {
            "" => None,
            id => Some(message_id("edited_message_id", id)?),
        },
    })
}

/// Additional subjects that the content is about.
fn about(field: &str, given: Vec<String>) -> ApiResult<Vec<String>> {
    if given.len() > limits::ABOUT_MAX {
        let rule = format!("must name at most {} subjects", limits::ABOUT_MAX);
        return Err(ApiError::invalid(field, rule));
    }
    let about = given.into_iter().enumerate();
    about
        .map(|(at, about)| subject(&format!("{field}[{at}]"), about))
        .collect()
}

/// The reason for a redaction. The request id is only for the caller's records.
pub(super) fn redaction(request_id: &str, reason: i32) -> ApiResult<RedactionReason> {
    bounded("request_id", request_id, 0, limits::REFERENCE_BYTES_MAX)?;
    match proto::RedactionReason::try_from(reason) {
        Ok(proto::RedactionReason::Withdrawn) => Ok(RedactionReason::Withdrawn),
        Ok(proto::RedactionReason::Sensitive) => Ok(RedactionReason::Sensitive),
        Ok(proto::RedactionReason::Abuse) => Ok(RedactionReason::Abuse),
        Ok(proto::RedactionReason::Other) => Ok(RedactionReason::Other),
        Ok(proto::RedactionReason::Unspecified) | Err(_) => {
            Err(unknown_value("reason", proto::RedactionReason::as_str_name))
        }
    }
}

/// All parts of a message.
pub(super) fn parts(given: Vec<proto::Part>) -> ApiResult<Vec<PartInput>> {
    if !(1..=limits::PARTS_MAX).contains(&given.len()) {
        return Err(ApiError::invalid(
            "parts",
            format!("must be 1 to {}", limits::PARTS_MAX),
        ));
    }
    let parts = given
        .into_iter()
        .enumerate()
        .map(|(at, part)| part_input(&format!("parts[{at}]"), part))
        .collect::<ApiResult<Vec<_>>>()?;
    if parts.iter().map(|part| part.content.size()).sum::<usize>() > limits::MESSAGE_BYTES_MAX {
        return Err(ApiError::invalid(
            "parts",
            format!("must not exceed {} bytes in total", limits::MESSAGE_BYTES_MAX),
        ));
    }
    Ok(parts)
}

fn part_input(field: &str, part: proto::Part) -> ApiResult<PartInput> {
    let about = about(&format!("{field}.about"), part.about)?;
    let content = match part.content {
        Some(part::Content::Text(text)) => PartContent::Text(text),
        Some(part::Content::Data(data)) => {
            media_type(&format!("{field}.data.content_type"), &data.content_type)?;
            PartContent::Data {
                content_type: data.content_type,
                value: data.value,
            }
        }
        Some(part::Content::QuotedMessageId(id)) => {
            PartContent::Quote(message_id(&format!("{field}.quoted_message_id"), &id)?)
        }
        Some(part::Content::Attachment(attachment)) => {
            let id = format!("{field}.attachment.id");
            let name = format!("{field}.attachment.name");
            bounded(&name, &attachment.name, 1, limits::ATTACHMENT_NAME_BYTES_MAX)?;
            media_type(
                &format!("{field}.attachment.content_type"),
                &attachment.content_type,
            )?;
            PartContent::Attachment {
                id: attachment_id(&id, &attachment.id)?,
                name: attachment.name,
                content_type: attachment.content_type,
                size: 0,
            }
        }
        None => return Err(ApiError::invalid(field, "must have content")),
    };
    Ok(PartInput { content, about })
}

fn media_type(field: &str, value: &str) -> ApiResult<()> {
    bounded(field, value, 1, limits::MEDIA_TYPE_BYTES_MAX)
}

/// A conversation to create.
pub(super) fn new_conversation(request: proto::CreateConversationRequest) -> ApiResult<NewConversation> {
    let profile = match request.profile() {
        proto::Profile::Support => Profile::Support,
        proto::Profile::Peer => Profile::Peer,
        proto::Profile::Unspecified => {
            return Err(unknown_value("profile", proto::Profile::as_str_name));
        }
    };
    bounded(
        "external_ref",
        &request.external_ref,
        0,
        limits::REFERENCE_BYTES_MAX,
    )?;
    bounded("request_id", &request.request_id, 0, limits::REFERENCE_BYTES_MAX)?;
    if request.external_ref.is_empty() && request.request_id.is_empty() {
        return Err(ApiError::invalid(
            "request_id",
            "must be set if there is no external_ref",
        ));
    }
    bounded("title", &request.title, 0, limits::TITLE_BYTES_MAX)?;
    let participants = participants(request.participants)?;
    let is_about_first = profile == Profile::Support
        && participants
            .first()
            .is_some_and(|it| it.kind == ParticipantKind::Visitor);
    let visitor_generation = match request.visitor_generation[..].try_into() {
        _ if request.visitor_generation.is_empty() => None,
        Ok(generation) if is_about_first => Some(generation),
        Ok(_) | Err(_) => {
            let rule =
                "must have 16 bytes, and needs a SUPPORT conversation whose first participant is a visitor";
            return Err(ApiError::invalid("visitor_generation", rule));
        }
    };
    Ok(NewConversation {
        visitor_generation,
        profile,
        external_ref: request.external_ref,
        request_id: request.request_id,
        title: request.title,
        time: optional_time("create_time", request.create_time)?,
        participants,
        purposes: purposes(request.purposes)?,
        retention_class: retention_class(request.retention_class)?,
        origin_file: origin_file(&request.origin_file, request.omits_erased)?,
        origin: match request.origin.len() {
            0 | 16..=64 => request.origin.to_vec(),
            _ => {
                return Err(ApiError::invalid(
                    "origin",
                    "must have 16 to 64 bytes, or be empty",
                ));
            }
        },
    })
}

/// The name of a retention class. Empty means the default class.
pub(super) fn retention_class(name: String) -> ApiResult<String> {
    bounded("retention_class", &name, 0, limits::RETENTION_CLASS_BYTES_MAX)?;
    Ok(match name.is_empty() {
        true => control::DEFAULT_CLASS.to_owned(),
        false => name,
    })
}

fn participants(given: Vec<proto::Participant>) -> ApiResult<Vec<Person>> {
    if !(1..=limits::PARTICIPANTS_MAX).contains(&given.len()) {
        return Err(ApiError::invalid(
            "participants",
            format!("must be 1 to {}", limits::PARTICIPANTS_MAX),
        ));
    }
    let mut people: Vec<Person> = Vec::with_capacity(given.len());
    for (at, participant) in given.into_iter().enumerate() {
        let person = person(&format!("participants[{at}]"), Some(participant))?;
        if people.iter().any(|other| other.subject == person.subject) {
            return Err(ApiError::invalid(
                format!("participants[{at}].subject"),
                "must not be named twice",
            ));
        }
        people.push(person);
    }
    Ok(people)
}

fn purposes(given: Vec<String>) -> ApiResult<Vec<String>> {
    if !(1..=limits::PURPOSES_MAX).contains(&given.len()) {
        return Err(ApiError::invalid(
            "purposes",
            format!("must be 1 to {}", limits::PURPOSES_MAX),
        ));
    }
    for (at, name) in given.iter().enumerate() {
        bounded(&format!("purposes[{at}]"), name, 1, limits::PURPOSE_BYTES_MAX)?;
        if given[..at].contains(name) {
            return Err(ApiError::invalid(
                format!("purposes[{at}]"),
                "must not be named twice",
            ));
        }
    }
    Ok(given)
}

fn origin_file(id: &[u8], omits_erased: bool) -> ApiResult<Option<eunoe_chat::messaging::OriginFile>> {
    match id.len() {
        0 => Ok(None),
        16..=64 => Ok(Some(eunoe_chat::messaging::OriginFile {
            id: id.to_vec(),
            omits_erased,
        })),
        _ => Err(ApiError::invalid(
            "origin_file",
            "must be empty or 16 to 64 bytes",
        )),
    }
}

pub(super) fn message_ref(name: Option<get_message_request::Message>) -> ApiResult<MessageName> {
    let assigned = match name {
        Some(get_message_request::Message::MessageRef(own)) => return own_message_name(own),
        Some(get_message_request::Message::MessageId(id)) => message_name(Some(&id), None),
        Some(get_message_request::Message::Seq(seq)) => message_name(None, Some(seq)),
        None => message_name(None, None),
    };
    assigned.map(MessageName::Assigned)
}

pub(super) fn edited_message(name: Option<edit_message_request::Message>) -> ApiResult<MessageName> {
    let assigned = match name {
        Some(edit_message_request::Message::MessageRef(own)) => return own_message_name(own),
        Some(edit_message_request::Message::MessageId(id)) => message_name(Some(&id), None),
        Some(edit_message_request::Message::Seq(seq)) => message_name(None, Some(seq)),
        None => message_name(None, None),
    };
    assigned.map(MessageName::Assigned)
}

pub(super) fn redacted_message(name: Option<redact_message_request::Message>) -> ApiResult<MessageName> {
    let assigned = match name {
        Some(redact_message_request::Message::MessageRef(own)) => return own_message_name(own),
        Some(redact_message_request::Message::MessageId(id)) => message_name(Some(&id), None),
        Some(redact_message_request::Message::Seq(seq)) => message_name(None, Some(seq)),
        None => message_name(None, None),
    };
    assigned.map(MessageName::Assigned)
}

pub(super) fn page_request(request: &proto::ListMessagesRequest) -> ApiResult<PageRequest> {
    let backward = match proto::Order::try_from(request.order) {
        Ok(proto::Order::Unspecified | proto::Order::Forward) => false,
        Ok(proto::Order::Backward) => true,
        Err(_) => return Err(unknown_value("order", proto::Order::as_str_name)),
    };
    let start = match (request.page_token.as_str(), request.start) {
        ("", None) => PageStart::End,
        ("", Some(list_messages_request::Start::FromSeq(0))) => {
            return Err(ApiError::invalid("from_seq", "starts at 1"));
        }
        ("", Some(list_messages_request::Start::FromSeq(seq))) => PageStart::Seq(Seq(seq)),
        ("", Some(list_messages_request::Start::FromTime(at))) => PageStart::Time(time("from_time", at)?),
        (token, _) => PageStart::Token(token.to_owned()),
    };
    let is_list = request.seqs.len() <= limits::PAGE_MAX
        && request.seqs.is_sorted_by(|one, next| one < next)
        && request.seqs.first() != Some(&0);
    if !is_list || (!request.seqs.is_empty() && (backward || matches!(start, PageStart::Time(_)))) {
        let rule =
            "must be at most 1,000 ascending numbers from 1 on, in the forward order and without from_time";
        return Err(ApiError::invalid("seqs", rule));
    }
    let view = match &request.view {
        None | Some(list_messages_request::View::RootsOnly(false)) => None,
        Some(_) if !request.seqs.is_empty() => {
            return Err(ApiError::invalid("seqs", "must be empty with a view"));
        }
        Some(list_messages_request::View::RootsOnly(true)) => Some(PageView::Roots),
        Some(list_messages_request::View::RepliesTo(id)) => {
            Some(PageView::RepliesTo(message_id("replies_to", id)?))
        }
    };
    Ok(PageRequest {
        view,
        only: request.seqs.iter().copied().map(Seq).collect(),
        backward,
        start,
        size: page_size(request.page_size)?,
    })
}
