//! The parts of a message as a move carries them.

use bytes::Bytes;
use eunoe_cluster::api_error::ApiResult;
use eunoe_proto::rights::MovedPart;
use eunoe_proto::rights::moved_part::Content;
use eunoe_types::{AttachmentId, MessageId, limits};

use super::arrival::{bad_item, byte, fixed, require};
use crate::storage::content::{PartContent, PartInput};

pub(super) fn to_moved(index: u8, PartInput { content, about }: PartInput) -> MovedPart {
    let mut part = MovedPart {
        index: index.into(),
        about,
        ..MovedPart::default()
    };
    part.content = Some(match content {
        PartContent::Text(text) => Content::Text(text),
        PartContent::Data { content_type, value } => {
            part.media_type = content_type;
            Content::Data(value)
        }
        PartContent::Quote(id) => Content::Quote(Bytes::copy_from_slice(&id.0)),
        PartContent::Attachment {
            id,
            name,
            content_type,
            size,
        } => {
            part.media_type = content_type;
            part.name = name;
            part.size = size;
            Content::Attachment(Bytes::copy_from_slice(&id.0))
        }
    });
    part
}

pub(super) fn from_moved(part: MovedPart) -> ApiResult<(u8, PartInput)> {
    let index = byte(part.index)?;
    let is_within_limits = usize::from(index) < limits::PARTS_MAX
        && part.about.len() <= limits::ABOUT_MAX
        && part
            .about
            .iter()
            .all(|it| it.len() <= limits::REFERENCE_BYTES_MAX)
        && part.media_type.len() <= limits::MEDIA_TYPE_BYTES_MAX
        && part.size <= limits::ATTACHMENT_BYTES_MAX as u64;
    require(is_within_limits, "a part exceeds a limit")?;
    let content = match part.content.ok_or_else(|| bad_item("a part has no content"))? {
        Content::Text(text) => PartContent::Text(text),
        Content::Data(value) => PartContent::Data {
            content_type: part.media_type,
            value,
        },
        Content::Quote(id) => PartContent::Quote(MessageId(fixed(&id)?)),
        Content::Attachment(id) => PartContent::Attachment {
            id: AttachmentId(fixed(&id)?),
            name: part.name,
            content_type: part.media_type,
            size: part.size,
        },
    };
    let about = part.about;
    Ok((index, PartInput { content, about }))
}
