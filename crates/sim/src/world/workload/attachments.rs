//! Clients that attach files to messages and download them again. A file's content is derived from its
//! message's text.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use eunoe_node::api_error::{ApiError, ApiResult};
use eunoe_node::chat::{ConversationName, Edge, Reader, UploadInput};
use eunoe_raft::TransportError;
use eunoe_types::{AttachmentId, TenantId};
use futures::stream::{self, BoxStream, StreamExt as _};
use rand::RngExt as _;

use super::clients::{ATTEMPTS_MAX, Habit};
use super::ledger::{File, Known};
use super::names;
use super::request::{Asker, TIMEOUT, failed};
use crate::history::{Append, Node, Operation, Outcome, Refusal, Reply, Row, Shown, Text};
use crate::world::calls::{boxed, ready, upload};
use crate::world::coverage::Event;
use crate::world::net::Process;

/// Number of bytes that a client sends at a time.
const PIECE_BYTES: usize = 64 << 10;
/// The text reported for a file with a wrong byte. No client ever writes it.
const NOBODYS: Text = Text(u32::MAX);

/// Receives a file on the node that was called.
async fn take(
    edge: Edge,
    tenant: TenantId,
    input: UploadInput,
    mut pieces: BoxStream<'static, Bytes>,
) -> ApiResult<AttachmentId> {
    let mut upload = edge.upload(&tenant, input).await?;
    while let Some(piece) = pieces.next().await {
        upload.write(&piece).await?;
    }
    upload.finish().await
}

/// The bytes read from a file, and the error that stopped the read, if any.
type Read = (Vec<u8>, Option<ApiError>);

async fn give(edge: Edge, tenant: TenantId, name: ConversationName, id: AttachmentId) -> ApiResult<Read> {
    let mut pieces = edge
        .download(&tenant, &Reader::Tenant, &name, id, names::PURPOSE, 0)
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

impl Asker {
    /// Uploads the file for a future message, and returns its id once the upload is complete.
    async fn upload(&self, node: Node, chat: &Known, append: &Append) -> Result<AttachmentId, Outcome> {
        let call = self
            .ledger
            .begin(self.client, node, Operation::Upload(append.chat));
        let content = Bytes::from(names::file(append.text));
        let input = UploadInput {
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
        let begins = (0..content.len()).step_by(PIECE_BYTES);
        let pieces: Vec<Bytes> = begins
            .map(|from| content.slice(from..content.len().min(from + PIECE_BYTES)))
            .collect();
        let tenant = names::tenant(chat.create.tenant);
        let serve = move |process: &Process, pieces: BoxStream<'static, Bytes>| match process.edge() {
            Some(edge) => boxed(async move { Some(take(edge, tenant, input, pieces).await) }),
            None => ready(None),
        };
        let sent = upload(&self.net, Self::way(node), stream::iter(pieces).boxed(), serve);
        let answer = tokio::time::timeout(TIMEOUT, sent).await;
        let answer = answer.unwrap_or(Err(TransportError::Timeout));
        let (outcome, told) = match &answer {
            Ok(Some(Ok(id))) => (Outcome::Ok(Reply::Uploaded), Ok(*id)),
            other => {
                let outcome = self.outcome(other);
                (outcome.clone(), Err(outcome))
            }
        };
        self.ledger.end(call, outcome);
        told
    }

    /// Downloads a file.
    pub(crate) async fn download(&self, node: Node, file: &File) -> Outcome {
        let create = &file.chat.create;
        let operation = Operation::Download(create.chat, file.row.seq);
        let call = self.ledger.begin(self.client, node, operation);
        let (tenant, name, id) = (
            names::tenant(create.tenant),
            ConversationName::Id(file.chat.id),
            file.id,
        );
        let answer = self
            .ask(node, move |edge| boxed(give(edge, tenant, name, id)))
            .await;
        let outcome = match &answer {
            Ok(Some(Ok((read, Some(error))))) if read.is_empty() => failed(error),
            Ok(Some(Ok((read, error)))) => {
                self.net.count(Event::FileRead);
                Outcome::Ok(Reply::Downloaded(seen(file, read, error.is_none())))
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
fn seen(file: &File, read: &[u8], is_whole: bool) -> Row {
    let Some(text) = file.row.shown.text() else {
        return file.row;
    };
    let content = names::file(text);
    let is_right = content.starts_with(read) && (!is_whole || read.len() == content.len());
    Row {
        shown: Shown::Text(if is_right { text } else { NOBODYS }),
        ..file.row
    }
}

impl Habit {
    /// Uploads and downloads files until it is stopped.
    pub(crate) async fn attach(mut self) {
        while !self.stop.load(Ordering::Relaxed) {
            self.pause(300..1_500).await;
            let files = self.asker.ledger.book().files.clone();
            if files.is_empty() || self.random.random_range(0..3) == 0 {
                self.send_file().await;
            } else {
                let file = &files[self.random.random_range(0..files.len())];
                let node = self.node();
                let _told = self.asker.download(node, file).await;
            }
        }
    }

    /// Uploads a file and appends a message with it, retrying each step while its outcome is unknown.
    async fn send_file(&mut self) {
        let Some(chat) = self.chat() else { return };
        let (request, text) = self.asker.ledger.book().new_request();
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
            let told = match file {
                None => match self.asker.upload(node, &chat, &append).await {
                    Ok(id) => {
                        file = Some(id);
                        continue;
                    }
                    Err(outcome) => outcome,
                },
                Some(_) => self.asker.append(node, &chat, append.clone(), file).await,
            };
            match (told, file) {
                (Outcome::Ok(Reply::Appended(ack)), Some(id)) => {
                    self.asker.net.count(Event::Attached);
                    let row = Row {
                        seq: ack.seq,
                        time: ack.time,
                        author: None,
                        shown: Shown::Text(text),
                    };
                    self.asker.ledger.book().files.push(File { chat, id, row });
                    return;
                }
                (Outcome::Unknown | Outcome::Refused(Refusal::Unavailable), _) => {}
                (Outcome::Pending | Outcome::Ok(_) | Outcome::Refused(_), _) => return,
            }
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            self.pause(50..400).await;
        }
    }
}
