//! Constructors for the most common request messages.

use eunoe_proto::chat::{
    Attachment, ConversationName, CreateConversationRequest, MessageInput, Part, Participant,
    ParticipantKind, Profile, conversation_name, part,
};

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

/// Creates a message with one text part and no request id.
pub fn text_message(
    conversation_id: impl Into<String>,
    author: Participant,
    purpose: impl Into<String>,
    content: impl Into<String>,
) -> MessageInput {
    MessageInput {
        conversation_id: conversation_id.into(),
        request_id: String::new(),
        author: Some(author),
        parts: vec![text(content)],
        purpose: purpose.into(),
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
        name: Some(conversation_name::Name::Id(id.into())),
    }
}

/// Identifies a conversation by the tenant's own reference.
pub fn by_ref(external_ref: impl Into<String>) -> ConversationName {
    ConversationName {
        name: Some(conversation_name::Name::ExternalRef(external_ref.into())),
    }
}
