//! Clients that attach files to messages and download them again. A file's content is derived from its
//! message's text.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use eunoe_chat::call::caller;
use eunoe_chat::messaging::{ConversationName, UploadInput};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_node::services::Services;
use eunoe_raft::TransportError;
use eunoe_types::{AttachmentId, TenantId};
use futures::stream::{self, BoxStream, StreamExt as _};
use rand::RngExt as _;

use super::clients::{ATTEMPTS_MAX, Workload};
use super::ledger::{File, KnownChat};
use super::names;
use super::request::{Caller, TIMEOUT, error_outcome};
use crate::history::{Append, Content, Node, Operation, Outcome, Refusal, Reply, Row, Text};
use crate::world::calls::{boxed, ready, upload};
use crate::world::coverage::Event;
use crate::world::net::Process;

/// Number of bytes that a client sends at a time.
const PIECE_BYTES: usize = 64 << 10;
/// The text reported for a file with a wrong byte. No client ever writes it.
const CORRUPT: Text = Text(u32::MAX);

/// Receives a file on the node that was called.
async fn serve_upload(
    services: Services,
    tenant: TenantId,
    input: UploadInput,
    mut pieces: BoxStream<'static, Bytes>,
) -> ApiResult<AttachmentId> {
    let mut upload = services.chat.upload(&tenant, input).await?;
    while let Some(piece) = pieces.next().await {
        upload.write(&piece).await?;
    }
    upload.finish().await
}

/// The bytes read from a file, and the error that stopped the read, if any.
type Download = (Vec<u8>, Option<ApiError>);

async fn serve_download(
    services: Services,
    tenant: TenantId,
    name: ConversationName,
    id: AttachmentId,
) -> ApiResult<Download> {
    let mut pieces = services
        .chat
        .download(&tenant, &caller::Caller::PLATFORM, &name, id, names::PURPOSE, 0)
        .await?;
    let mut read = Vec::new();
    while let Some(piece) = pieces.next().await {
        match piece {
            Ok(piece) => read.extend_from_slice(&piece.bytes),
            Err(error) => return Ok((read, Some(error))),
        }
    }
    Ok((read, None))
}

impl Caller {
    /// Uploads the file for a future message, and returns its id once the upload is complete.
    async fn upload(&self, node: Node, chat: &KnownChat, append: &Append) -> Result<AttachmentId, Outcome> {
        let call = self
            .ledger
            .start(self.client, node, Operation::Upload(append.chat));
        let content = Bytes::from(names::file(append.text));
        let input = UploadInput {
            time: None,
            conversation: chat.id,
            request_id: Some(names::request(append.request)),
            author: names::person(append.author),
            about: append
                .about
                .iter()
                .map(|person| names::reference(*person))
                .collect(),
            purpose: names::PURPOSE.into(),
            size: content.len() as u64,
            edited: None,
        };
        let offsets = (0..content.len()).step_by(PIECE_BYTES);
        let pieces: Vec<Bytes> = offsets
            .map(|from| content.slice(from..content.len().min(from + PIECE_BYTES)))
            .collect();
        let tenant = names::tenant(chat.create.tenant);
        let serve = move |process: &Process, pieces: BoxStream<'static, Bytes>| match process.services() {
            Some(services) => boxed(async move { Some(serve_upload(services, tenant, input, pieces).await) }),
            None => ready(None),
        };
        let sent = upload(&self.net, Self::route(node), stream::iter(pieces).boxed(), serve);
        let response = tokio::time::timeout(TIMEOUT, sent).await;
        let response = response.unwrap_or(Err(TransportError::Timeout));
        let (outcome, result) = match &response {
            Ok(Some(Ok(id))) => (Outcome::Ok(Reply::Uploaded), Ok(*id)),
            other => {
                let outcome = self.outcome(other);
                (outcome.clone(), Err(outcome))
            }
        };
        self.ledger.end(call, outcome);
        result
    }

    /// Downloads a file.
    pub(crate) async fn download(&self, node: Node, file: &File) -> Outcome {
        let create = &file.chat.create;
        let operation = Operation::Download(create.chat, file.row.seq);
        let call = self.ledger.start(self.client, node, operation);
        let tenant = names::tenant(create.tenant);
        let name = ConversationName::Id(file.chat.id);
        let id = file.id;
        let response = self
            .call_services(node, move |services| {
                boxed(serve_download(services, tenant, name, id))
            })
            .await;
        let outcome = match &response {
            Ok(Some(Ok((read, Some(error))))) if read.is_empty() => error_outcome(error),
            Ok(Some(Ok((read, error)))) => {
                self.net.count(Event::FileRead);
                Outcome::Ok(Reply::Downloaded(observed_row(file, read, error.is_none())))
            }
            other => self.outcome(other),
        };
        if matches!(outcome, Outcome::Refused(Refusal::Erased | Refusal::NotFound)) {
            self.net.count(Event::FileGone);
        }
        self.ledger.end(call, outcome.clone());
        outcome
    }
}

/// The message whose file these bytes are, or are a prefix of.
fn observed_row(file: &File, read: &[u8], is_complete: bool) -> Row {
    let Some(text) = file.row.content.text() else {
        return file.row;
    };
    let content = names::file(text);
    let matches_content = content.starts_with(read) && (!is_complete || read.len() == content.len());
    Row {
        content: Content::Text(if matches_content { text } else { CORRUPT }),
        ..file.row
    }
}

impl Workload {
    /// Uploads and downloads files until it is stopped.
    pub(crate) async fn attach(mut self) {
        while !self.stop.load(Ordering::Relaxed) {
            self.sleep(300..1_500).await;
            let files = self.caller.ledger.state().files.clone();
            if files.is_empty() || self.random.random_range(0..3) == 0 {
                self.send_file().await;
            } else {
                let file = &files[self.random.random_range(0..files.len())];
                let node = self.node();
                let _recorded = self.caller.download(node, file).await;
            }
        }
    }

    /// Uploads a file and appends a message with it, retrying each step while its outcome is unknown.
    async fn send_file(&mut self) {
        let Some(chat) = self.chat() else { return };
        let (request, text) = self.caller.ledger.state().new_request();
        let append = Append {
            chat: chat.create.chat,
            author: self.person(),
            about: Vec::new(),
            request,
            text,
        };
        let mut file = None;
        for _ in 0..ATTEMPTS_MAX {
            let node = self.node();
            let result = match file {
                None => match self.caller.upload(node, &chat, &append).await {
                    Ok(id) => {
                        file = Some(id);
                        continue;
                    }
                    Err(outcome) => outcome,
                },
                Some(_) => self.caller.append(node, &chat, append.clone(), file).await,
            };
            match (result, file) {
                (Outcome::Ok(Reply::Appended(ack)), Some(id)) => {
                    self.caller.net.count(Event::Attached);
                    let row = Row {
                        seq: ack.seq,
                        time: ack.time,
                        author: None,
                        content: Content::Text(text),
                    };
                    self.caller.ledger.state().files.push(File { chat, id, row });
                    return;
                }
                (Outcome::Unknown | Outcome::Refused(Refusal::Unavailable), _) => {}
                (Outcome::Pending | Outcome::Ok(_) | Outcome::Refused(_), _) => return,
            }
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            self.sleep(50..400).await;
        }
    }
}
