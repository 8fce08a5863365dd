//! Constructors for the most common request messages.

use eunoe_proto::chat::{
    Annotation, Attachment, ConversationName, CreateConversationRequest, Data, MessageInput, Part,
    Participant, ParticipantKind, Profile, conversation_name, part,
};
use eunoe_types::content_type;

/// Creates a participant from a role and a subject reference.
pub fn participant(kind: ParticipantKind, subject: impl Into<String>) -> Participant {
    Participant {
        subject: subject.into(),
        kind: kind.into(),
        ..Default::default()
    }
}

/// Creates a text part.
pub fn text(text: impl Into<String>) -> Part {
    Part {
        content: Some(part::Content::Text(text.into())),
        ..Default::default()
    }
}

/// Creates an attachment part from the id that the upload returned.
pub fn attachment(id: impl Into<String>, name: impl Into<String>, content_type: impl Into<String>) -> Part {
    Part {
        content: Some(part::Content::Attachment(Attachment {
            id: id.into(),
            name: name.into(),
            content_type: content_type.into(),
            size: 0,
        })),
        ..Default::default()
    }
}

/// Creates a part that quotes a message of the same conversation.
pub fn quote(message_id: impl Into<String>) -> Part {
    Part {
        content: Some(part::Content::QuotedMessageId(message_id.into())),
        ..Default::default()
    }
}

fn data(media_type: &str, value: String) -> Part {
    Part {
        content: Some(part::Content::Data(Data {
            content_type: media_type.to_owned(),
            value: value.into(),
        })),
        ..Default::default()
    }
}

/// Creates a message with one text part and no request id.
pub fn text_message(
    conversation_id: impl Into<String>,
    author: Participant,
    purpose: impl Into<String>,
    content: impl Into<String>,
) -> MessageInput {
    message(
        conversation_id.into(),
        author,
        purpose.into(),
        vec![text(content)],
    )
}

/// Creates a message that quotes another and answers it with text.
pub fn reply(
    conversation_id: impl Into<String>,
    author: Participant,
    purpose: impl Into<String>,
    quoted_message_id: impl Into<String>,
    content: impl Into<String>,
) -> MessageInput {
    let parts = vec![quote(quoted_message_id), text(content)];
    message(conversation_id.into(), author, purpose.into(), parts)
}

/// Creates an annotation of a message, such as a reaction or a rating. An empty value takes it back.
pub fn annotation(
    conversation_id: impl Into<String>,
    author: Participant,
    purpose: impl Into<String>,
    message_id: impl Into<String>,
    (name, value): (impl Into<String>, impl Into<String>),
) -> MessageInput {
    MessageInput {
        parent_message_id: message_id.into(),
        annotation: Some(Annotation {
            name: name.into(),
            value: value.into(),
            ..Default::default()
        }),
        ..message(conversation_id.into(), author, purpose.into(), Vec::new())
    }
}

/// Creates a reaction that is a message of its own, and that only a redaction takes back. Prefer an [`annotation`].
pub fn reaction(
    conversation_id: impl Into<String>,
    author: Participant,
    purpose: impl Into<String>,
    quoted_message_id: impl Into<String>,
    emoji: impl Into<String>,
) -> MessageInput {
    let parts = vec![
        quote(quoted_message_id),
        data(content_type::REACTION, emoji.into()),
    ];
    message(conversation_id.into(), author, purpose.into(), parts)
}

/// Creates a system event, such as a hand-over.
pub fn event(
    conversation_id: impl Into<String>,
    author: Participant,
    purpose: impl Into<String>,
    kind: impl Into<String>,
    description: Option<String>,
) -> MessageInput {
    let mut parts = vec![data(content_type::EVENT, kind.into())];
    parts.extend(description.map(text));
    message(conversation_id.into(), author, purpose.into(), parts)
}

fn message(conversation_id: String, author: Participant, purpose: String, parts: Vec<Part>) -> MessageInput {
    MessageInput {
        conversation_id,
        author: Some(author),
        parts,
        purpose,
        ..Default::default()
    }
}

/// Creates a request for a SUPPORT conversation whose only participant is the principal.
pub fn support(
    external_ref: impl Into<String>,
    principal: Participant,
    purpose: impl Into<String>,
) -> CreateConversationRequest {
    CreateConversationRequest {
        profile: Profile::Support.into(),
        external_ref: external_ref.into(),
        participants: vec![principal],
        purposes: vec![purpose.into()],
        ..Default::default()
    }
}

/// Identifies a conversation by its server-assigned id.
pub fn by_id(id: impl Into<String>) -> ConversationName {
    ConversationName {
        as_visitor: String::new(),
        name: Some(conversation_name::Name::Id(id.into())),
    }
}

/// Identifies a conversation by the tenant's own reference.
pub fn by_ref(external_ref: impl Into<String>) -> ConversationName {
    ConversationName {
        as_visitor: String::new(),
        name: Some(conversation_name::Name::ExternalRef(external_ref.into())),
    }
}
