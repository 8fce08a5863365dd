//! Attachment uploads: a header, then chunks. Each chunk is processed before the next is read.

use std::sync::Arc;
use std::time::Duration;

use eunoe_chat::messaging::ChatService;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::chat::{PutAttachmentRequest, PutAttachmentResponse, put_attachment_request};
use eunoe_types::{ErrorCode, Outcome, Retry, limits};
use tonic::Streaming;

use super::response::decode_error;
use super::{auth, input, own};
use crate::tls::ClientIdentity;

/// How long a caller may be idle. An upload holds a permit that other callers need.
const IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// Receives an upload until it completes or the caller's token expires.
pub(super) async fn upload(
    chat: &Arc<ChatService>,
    caller: ClientIdentity,
    requests: Streaming<PutAttachmentRequest>,
) -> ApiResult<PutAttachmentResponse> {
    tokio::select! {
        result = receive(chat, &caller, requests) => result,
        error = auth::expired(caller.clone()) => Err(error),
    }
}

async fn receive(
    chat: &Arc<ChatService>,
    caller: &ClientIdentity,
    mut requests: Streaming<PutAttachmentRequest>,
) -> ApiResult<PutAttachmentResponse> {
    use put_attachment_request::Content;
    let Some(Content::Header(mut header)) = next(&mut requests).await? else {
        return Err(ApiError::invalid("header", "must come first"));
    };
    let tenant = auth::tenant(caller, &header.tenant)?;
    // Every invalid field other than `chunk` is in the header.
    let of_header = |error: ApiError| {
        if error.field.as_deref() == Some("chunk") {
            return error;
        }
        error.within("header")
    };
    let writer = chat.own_writer(&tenant, &auth::accessor(caller)).await?;
    if writer.is_some() {
        own::author(caller, "header.author", header.author.get_or_insert_default())?;
    }
    let input = input::upload(header).map_err(of_header)?;
    let upload = match writer {
        Some(writer) => chat.upload_own(&writer, input).await,
        None => chat.upload(&tenant, input).await,
    };
    let mut upload = upload.map_err(of_header)?;
    while let Some(content) = next(&mut requests).await? {
        match content {
            Content::Header(_) => return Err(ApiError::invalid("header", "must come once")),
            Content::Chunk(chunk) if (1..=limits::CHUNK_BYTES_MAX).contains(&chunk.len()) => {
                upload.write(&chunk).await.map_err(of_header)?;
            }
            Content::Chunk(_) => {
                let rule = format!("must have 1 to {} bytes", limits::CHUNK_BYTES_MAX);
                return Err(ApiError::invalid("chunk", rule));
            }
        }
    }
    let id = upload.finish().await.map_err(of_header)?;
    Ok(PutAttachmentResponse {
        attachment_id: id.to_string(),
    })
}

/// Returns the next request's content, or `None` after the last. A broken connection is an error, not the end
/// of the upload.
async fn next(
    requests: &mut Streaming<PutAttachmentRequest>,
) -> ApiResult<Option<put_attachment_request::Content>> {
    let request = match tokio::time::timeout(IDLE_TIMEOUT, requests.message()).await {
        Ok(Ok(request)) => request,
        Ok(Err(status)) => return Err(decode_error(&status).unwrap_or_else(interrupted)),
        Err(_) => return Err(idle_timeout()),
    };
    let Some(request) = request else { return Ok(None) };
    let content = request.content;
    content
        .map(Some)
        .ok_or_else(|| ApiError::invalid("content", "must be a header or a chunk"))
}

fn interrupted() -> ApiError {
    ApiError::unknown("the upload was interrupted; retry with the same request id to resume it")
}

fn idle_timeout() -> ApiError {
    ApiError {
        retry: Retry::SameRequestId,
        outcome: Outcome::Unknown,
        ..ApiError::new(
            ErrorCode::DeadlineExceeded,
            "UPLOAD_SILENT",
            "no data arrived for a minute; retry with the same request id to resume the upload",
        )
    }
}
