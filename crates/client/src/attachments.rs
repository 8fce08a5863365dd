//! Attachment transfers. Uploads are retried under the same request id, and downloads resume from the last
//! offset.

use std::io::SeekFrom;

use eunoe_proto::chat::{
    AttachmentHeader, ConversationName, GetAttachmentRequest, GetAttachmentResponse, PutAttachmentRequest,
    put_attachment_request::Content,
};
use eunoe_types::Outcome;
use eunoe_types::limits;
use futures::stream::{self, Stream};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncSeek, AsyncSeekExt as _};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::client::chat;
use crate::resumable_stream::ResumableStream;
use crate::retry::{Attempts, Repeat, ensure_request_id};
use crate::{Client, ClientError};

/// Number of chunks queued for the connection. One chunk is read while another is in flight.
const QUEUED_CHUNKS: usize = 1;

/// An attachment download. See [`Client::get_attachment`].
pub struct Download {
    stream: ResumableStream<GetAttachmentResponse>,
    request: GetAttachmentRequest,
    size: Option<u64>,
}

impl Client {
    /// Uploads all of `content` (at most 64 MiB) and returns the id by which a message part references it.
    ///
    /// Sets the header's tenant and size, and generates a random request id if it is empty. `progress`
    /// receives the number of bytes written to the connection. That number decreases when the upload is
    /// retried on another node.
    ///
    /// If the content changes during the upload, the upload is rejected, so two versions are never mixed.
    pub async fn put_attachment(
        &self,
        mut header: AttachmentHeader,
        content: &mut (impl AsyncRead + AsyncSeek + Unpin + Send),
        mut progress: impl FnMut(u64) + Send,
    ) -> Result<String, ClientError> {
        header.tenant = self.tenant().to_owned();
        ensure_request_id(&mut header.request_id);
        header.size = content.seek(SeekFrom::End(0)).await.map_err(unreadable)?;
        let mut attempts = Attempts::within(self.timeouts().call);
        let mut avoid = None;
        let mut furthest = 0;
        let mut earlier = Outcome::NoEffect;
        loop {
            content.rewind().await.map_err(unreadable)?;
            let mut sent = 0;
            let on_progress = |bytes| {
                sent = bytes;
                progress(bytes);
            };
            let failure = match self.upload(&attempts, avoid, &header, content, on_progress).await {
                Ok(id) => return Ok(id),
                Err((node, error)) => {
                    avoid = node;
                    error
                }
            };
            if sent > furthest {
                // The upload made progress, so reset the retry budget.
                furthest = sent;
                attempts = Attempts::within(self.timeouts().call);
            }
            let Some(backoff) = attempts.backoff_after(&failure, Repeat::Safe) else {
                return Err(attempts.final_error(failure).after(earlier));
            };
            earlier = failure.after(earlier).outcome;
            tokio::time::sleep(backoff).await;
        }
    }

    /// Makes one upload attempt. An error includes the node to avoid on the next attempt.
    async fn upload(
        &self,
        attempts: &Attempts,
        avoid: Option<usize>,
        header: &AttachmentHeader,
        content: &mut (impl AsyncRead + Unpin + Send),
        progress: impl FnMut(u64) + Send,
    ) -> Result<String, (Option<usize>, ClientError)> {
        let pooled = self
            .checkout(attempts, avoid)
            .await
            .map_err(|error| (None, error))?;
        let (out, chunks) = mpsc::channel(QUEUED_CHUNKS);
        let mut client = chat(pooled.channel.clone());
        let call = client.put_attachment(self.request(ReceiverStream::new(chunks)));
        let mut call = std::pin::pin!(call);
        let limit = self.timeouts().attempt;
        let sending = async {
            let sent = send(header, content, out, progress, limit).await;
            match sent {
                // The response arrives once the last chunk is durable.
                Ok(()) => tokio::time::sleep(limit).await,
                Err(error) => return error,
            }
            ClientError::attempt_timed_out()
        };
        let error = tokio::select! {
            biased;
            answer = &mut call => match answer {
                Ok(answer) => return Ok(answer.into_inner().attachment_id),
                Err(status) => self.handle_status(&pooled, status).await,
            },
            error = sending => error,
        };
        Err((Some(pooled.node), error))
    }

    /// Downloads a message's attachment, starting at `offset`.
    pub fn get_attachment(
        &self,
        conversation: ConversationName,
        attachment_id: &str,
        purpose: &str,
        offset: u64,
    ) -> Download {
        let request = GetAttachmentRequest {
            tenant: self.tenant().to_owned(),
            conversation: Some(conversation),
            attachment_id: attachment_id.to_owned(),
            purpose: purpose.to_owned(),
            offset,
            ..Default::default()
        };
        Download {
            stream: ResumableStream::new(self.clone()),
            request,
            size: None,
        }
    }
}

impl Download {
    /// Returns the size of the whole attachment in bytes, once the first chunk has arrived.
    pub fn size(&self) -> Option<u64> {
        self.size
    }

    /// Returns the next chunk, or `None` after the last one.
    pub async fn next(&mut self) -> Result<Option<bytes::Bytes>, ClientError> {
        while self.size.is_none_or(|size| self.request.offset < size) {
            let rpc = |connection, request| async move { chat(connection).get_attachment(request).await };
            let error = match self.stream.receive(&self.request, rpc).await {
                Ok(piece) if piece.offset == self.request.offset => {
                    self.stream.mark_progress();
                    self.request.offset += piece.chunk.len() as u64;
                    self.size = Some(piece.size);
                    if piece.chunk.is_empty() {
                        return Ok(None);
                    }
                    return Ok(Some(piece.chunk));
                }
                Ok(_) => ClientError::interrupted("the node skipped a chunk"),
                Err(error) => error,
            };
            self.stream.recover(error).await?;
        }
        Ok(None)
    }

    /// Converts the download into a stream of chunks, which ends after the first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<bytes::Bytes, ClientError>> + Send {
        stream::try_unfold(self, |mut download| async move {
            Ok(download.next().await?.map(|piece| (piece, download)))
        })
    }
}

/// Writes the header and then the content to the connection, chunk by chunk.
async fn send(
    header: &AttachmentHeader,
    content: &mut (impl AsyncRead + Unpin + Send),
    out: mpsc::Sender<PutAttachmentRequest>,
    mut progress: impl FnMut(u64) + Send,
    limit: std::time::Duration,
) -> Result<(), ClientError> {
    let mut next = Content::Header(header.clone());
    let mut sent = 0;
    loop {
        let request = PutAttachmentRequest { content: Some(next) };
        match tokio::time::timeout(limit, out.send(request)).await {
            Ok(Ok(())) => {}
            // The call has ended, and its response carries the reason.
            Ok(Err(_)) => return std::future::pending().await,
            Err(_) => return Err(ClientError::attempt_timed_out()),
        }
        progress(sent);
        let mut chunk = Vec::with_capacity(limits::CHUNK_BYTES_MAX);
        let max_len = (header.size - sent).min(limits::CHUNK_BYTES_MAX as u64);
        (&mut *content)
            .take(max_len)
            .read_to_end(&mut chunk)
            .await
            .map_err(unreadable)?;
        if chunk.is_empty() {
            return Ok(());
        }
        sent += chunk.len() as u64;
        next = Content::Chunk(chunk.into());
    }
}

/// Names only the kind of the error, because the message of the caller's reader could quote the content.
fn unreadable(error: std::io::Error) -> ClientError {
    ClientError::unreadable(format!("the content to upload cannot be read: {}", error.kind()))
}
