//! Maps a data group's rejections to API errors.

use eunoe_cluster::api_error::ApiError;
use eunoe_cluster::groups::SubmitError;
use eunoe_core::data;
use eunoe_types::{ErrorCode, Outcome, Retry};

/// Converts a rejection into an API error.
pub(crate) fn rejection_error(rejection: &data::Rejection) -> ApiError {
    match rejection {
        data::Rejection::NoSuchConversation => ApiError::not_found("conversation_id", "no such conversation"),
        data::Rejection::ConversationDiffers => conversation_differs(),
        data::Rejection::ConversationClosed => ApiError::precondition(
            "CONVERSATION_CLOSED",
            "the conversation is closed and accepts no more messages",
        ),
        data::Rejection::NoSuchMessage => no_such_message(),
        data::Rejection::MessageRedacted => ApiError {
            field: Some("message".into()),
            ..ApiError::precondition(
                "MESSAGE_REDACTED",
                "the message was redacted and cannot be given new content",
            )
        },
        data::Rejection::EditConflict => ApiError {
            retry: Retry::SameRequestId,
            ..ApiError::new(
                ErrorCode::Aborted,
                "EDIT_OVERTAKEN",
                "the message was edited concurrently; try again",
            )
        },
        data::Rejection::NoSuchAttachment => ApiError::not_found(
            "parts",
            "a part refers to an attachment that is incomplete or not in this conversation",
        ),
        data::Rejection::AttachmentInUse => ApiError {
            field: Some("parts".into()),
            ..ApiError::precondition(
                "ATTACHMENT_TAKEN",
                "an attachment already belongs to another message",
            )
        },
        data::Rejection::RequestIdReused => ApiError {
            field: Some("request_id".into()),
            ..ApiError::new(
                ErrorCode::AlreadyExists,
                "REQUEST_ID_REUSED",
                "this request id was used for another message",
            )
        },
        data::Rejection::NoSuchParent => no_such_parent(),
        data::Rejection::ParentIsNote => parent_is_note(),
        data::Rejection::ParentHasParent => parent_nested(),
        data::Rejection::ParentPurposeDiffers => ApiError::invalid("purpose", "must be that of the parent"),
        data::Rejection::HeadDiffers => head_differs(),
        data::Rejection::OutOfOrder => predecessor_refused(),
        data::Rejection::UnknownNumber => ApiError {
            retry: Retry::SameRequestId,
            ..ApiError::new(
                ErrorCode::Aborted,
                "STALE_NUMBERS",
                "the conversation changed; try again",
            )
        },
        data::Rejection::RecordConflict => crate::records::conflict(),
        data::Rejection::TooManyNotes => too_many_notes(),
        data::Rejection::OtherGroup | data::Rejection::Splitting => SubmitError::Unknown.into(),
        data::Rejection::KeyErased => ApiError::erased(),
        data::Rejection::TooManyParticipants => ApiError::new(
            ErrorCode::ResourceExhausted,
            "TOO_MANY_PARTICIPANTS",
            "the conversation has the maximum number of participants",
        ),
    }
}

/// The error for a message id or sequence number that is not in the conversation.
pub(crate) fn no_such_message() -> ApiError {
    ApiError::not_found("message", "no such message in this conversation")
}

/// The error for a parent that is not in the conversation.
pub(crate) fn no_such_parent() -> ApiError {
    ApiError::not_found("parent_message_id", "no such message in this conversation")
}

/// The error for a public message that quotes a private note.
pub(crate) fn quote_of_note() -> ApiError {
    ApiError {
        field: Some("parts".into()),
        ..ApiError::precondition(
            "PARENT_IS_PRIVATE",
            "the quoted message is a private note, so this must be private too",
        )
    }
}

/// The error for a public child of a private note.
pub(crate) fn parent_is_note() -> ApiError {
    ApiError {
        field: Some("parent_message_id".into()),
        ..ApiError::precondition(
            "PARENT_IS_PRIVATE",
            "the parent is a private note, so this must be private too",
        )
    }
}

fn parent_nested() -> ApiError {
    ApiError {
        field: Some("parent_message_id".into()),
        ..ApiError::precondition(
            "PARENT_NESTED",
            "a reply needs a message without a parent, and an annotation cannot be a parent",
        )
    }
}

/// The error for a message that is rejected because an earlier one was not stored.
pub(crate) fn predecessor_refused() -> ApiError {
    ApiError {
        retry: Retry::SameRequestId,
        outcome: Outcome::NoEffect,
        ..ApiError::new(
            ErrorCode::Aborted,
            "PREDECESSOR_REFUSED",
            "an earlier message of this conversation was not stored",
        )
    }
}

fn conversation_differs() -> ApiError {
    ApiError {
        field: Some("external_ref".into()),
        ..ApiError::new(
            ErrorCode::AlreadyExists,
            "CONVERSATION_DIFFERS",
            "the conversation exists with another principal or profile",
        )
    }
}

fn head_differs() -> ApiError {
    ApiError {
        field: Some("expected_head_seq".into()),
        ..ApiError::new(
            ErrorCode::Aborted,
            "HEAD_DIFFERS",
            "the conversation's last message is another one; read it again",
        )
    }
}

fn too_many_notes() -> ApiError {
    ApiError::new(
        ErrorCode::ResourceExhausted,
        "TOO_MANY_NOTES",
        "a conversation may have at most 1,000 private notes",
    )
}
