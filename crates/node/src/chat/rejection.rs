//! What rejections of a data group mean to a caller.

use eunoe_core::data;
use eunoe_types::{ErrorCode, Outcome, Retry};

use crate::api_error::ApiError;

/// What a rejection means to a caller.
pub(super) fn refused(rejection: &data::Rejection) -> ApiError {
    match rejection {
        data::Rejection::NoSuchConversation => ApiError::not_found("conversation_id", "no such conversation"),
        data::Rejection::ConversationDiffers => ApiError {
            field: Some("external_ref".into()),
            ..ApiError::new(
                ErrorCode::AlreadyExists,
                "CONVERSATION_DIFFERS",
                "the conversation exists with another principal or profile",
            )
        },
        data::Rejection::ConversationClosed => {
            ApiError::precondition("CONVERSATION_CLOSED", "the conversation takes no more messages")
        }
        data::Rejection::NoSuchMessage => no_such_message(),
        data::Rejection::MessageRedacted => ApiError {
            field: Some("message".into()),
            ..ApiError::precondition(
                "MESSAGE_REDACTED",
                "the message was redacted and takes no content",
            )
        },
        data::Rejection::EditOvertaken => ApiError {
            retry: Retry::SameRequestId,
            ..ApiError::new(
                ErrorCode::Aborted,
                "EDIT_OVERTAKEN",
                "the message was edited at the same time; try again",
            )
        },
        data::Rejection::NoSuchAttachment => ApiError::not_found(
            "parts",
            "a part names no attachment of this conversation that is whole",
        ),
        data::Rejection::AttachmentTaken => ApiError {
            field: Some("parts".into()),
            ..ApiError::precondition(
                "ATTACHMENT_TAKEN",
                "an attachment belongs to another message already",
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
        data::Rejection::OutOfOrder => predecessor_refused(),
        data::Rejection::UnknownNumber => ApiError {
            retry: Retry::SameRequestId,
            ..ApiError::new(
                ErrorCode::Aborted,
                "STALE_NUMBERS",
                "the conversation changed; try again",
            )
        },
        data::Rejection::KeyErased => ApiError::erased(),
        data::Rejection::TooManyParticipants => ApiError::new(
            ErrorCode::ResourceExhausted,
            "TOO_MANY_PARTICIPANTS",
            "the conversation takes no more participants",
        ),
    }
}

/// There is none of this id or place in the conversation.
pub(super) fn no_such_message() -> ApiError {
    ApiError::not_found("message", "no such message in this conversation")
}

/// A message in front of this one is not in its place, so neither is this one.
pub(super) fn predecessor_refused() -> ApiError {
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
