//! Tails stream the messages after a position, exactly once and in order, from this node's applied state. A
//! tail that ends can be resumed from its last position on any node.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::data::{self, ConversationState, MessageRow, RevisionState};
use eunoe_types::{ConversationId, Fault, Seq, TenantId, TimeMs};
use futures::stream::{BoxStream, StreamExt as _};
use tokio::sync::broadcast;

use super::guard::ErasureGuard;
use super::hub::Listener;
use super::outbox::{Outbox, ReceiverClosed, outbox};
use crate::api_error::{ApiError, ApiResult};
use crate::chat::decrypt::{EncryptedPage, ParticipantView};
use crate::chat::permits::CallPermit;
use crate::chat::read::ReadLimit;
use crate::chat::sight::Sight;
use crate::chat::{Caller, ConversationName, Edge, MessageView, Position, Reader, TypingNotice};

/// Limits of a batch that is read and decrypted together. A tail blocked on its caller holds the rest of the
/// batch in memory.
const BATCH: ReadLimit = ReadLimit {
    rows: 128,
    bytes: 128 * 1024,
};
/// In-memory overhead of a message in bytes, in addition to its content.
const FRAME_BYTES: usize = 256;
/// Idle time after which a heartbeat is sent.
const HEARTBEAT: Duration = Duration::from_secs(10);

/// Where a tail starts.
pub enum TailStart {
    /// After the current last message.
    Now,
    /// After this message.
    After(Seq),
    /// After this position.
    Position(String),
}

/// An event that a tail sends.
pub enum TailEvent {
    /// The next message.
    Message(Box<MessageView>),
    /// A message that was already sent, or that precedes the tail's start, was edited. Carries the new
    /// content.
    Edited(Box<MessageView>),
    /// Such a message was redacted.
    Redacted(Box<MessageView>),
    /// The conversation is closed, so no more messages follow.
    Closed(TimeMs),
    /// Part of the conversation was erased after the tail's start position.
    Erased,
    /// Part of the conversation was withheld after the tail's start position.
    Withheld,
    /// A participant is typing or has stopped.
    Typing(ParticipantView, bool),
    /// Nothing has happened yet, or for a while.
    Heartbeat,
}

/// An event and the position after it.
pub(super) type TailItem = ApiResult<(TailEvent, Position)>;

struct Tail {
    edge: Edge,
    id: ConversationId,
    tenant: TenantId,
    caller: Caller,
    reader: Reader,
    /// The reader's participant number, unless it may read the whole tenant.
    member: Option<u32>,
    listener: Listener,
    /// The last message that was sent, as the reader numbers it.
    last: Seq,
    /// The last message revision that was sent or skipped. A revision is skipped if its message is sent
    /// later, in its state at that time.
    revision: u64,
    /// Whether something was erased between the start position and the creation of the tail.
    missed_erasure: bool,
    /// Whether something was withheld in that time.
    missed_withholding: bool,
    guard: ErasureGuard,
    out: Arc<Outbox<TailItem>>,
    /// Also held by the stream, whose buffered events may outlive the tail.
    _permit: Arc<CallPermit>,
}

/// Changed messages with their revision numbers, and the last revision that was scanned.
#[derive(Default)]
struct RevisionBatch {
    page: EncryptedPage,
    revisions: Vec<u64>,
    last: Option<u64>,
}

/// The tail ended without an error: the caller disconnected, or no more events follow.
struct Ended;

impl Edge {
    /// Follows a conversation.
    pub async fn tail(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        purpose: &str,
        start: TailStart,
    ) -> ApiResult<BoxStream<'static, TailItem>> {
        let reader = &caller.reader()?;
        let permit = Arc::new(self.inner.tails.acquire(tenant, reader)?);
        let cached = self.readable(tenant, reader, name, purpose).await?;
        let id = cached.id;
        let listener = self.inner.hub.listen(id);
        let member = self.streaming_member(tenant, reader, &id).await?;
        let read =
            |view: &dyn StateView| Ok::<_, Fault>((data::head(view, &id)?, Sight::read(view, &id, reader)?));
        let (head, sight) = self.inner.groups.of(&id).with_view(read)??;
        let revisions = head.as_ref().map_or(0, |head| head.revisions);
        let head = sight.shown(head.map_or(Seq(0), |head| head.last_seq));
        let mut position = None;
        let last = match start {
            TailStart::Now => head,
            TailStart::After(seq) if seq > head => {
                return Err(ApiError::invalid(
                    "after_seq",
                    "must not be beyond the last message",
                ));
            }
            TailStart::After(seq) => seq,
            TailStart::Position(token) => {
                let resumed = self.resume(&token, &sight, head, revisions)?;
                position = Some(resumed);
                resumed.seq
            }
        };
        let (out, events) = outbox();
        let guard = ErasureGuard::new(self.clone(), cached, purpose)?;
        let (missed_erasure, missed_withholding) = match position {
            Some(at) => (
                guard.erased_after(at.control_index)?,
                guard.withheld_after(at.control_index)?,
            ),
            None => (false, false),
        };
        let tail = Tail {
            edge: self.clone(),
            id,
            tenant: tenant.clone(),
            caller: caller.clone(),
            reader: reader.clone(),
            member,
            listener,
            last,
            revision: position.map_or(revisions, |at| at.revision),
            missed_erasure,
            missed_withholding,
            guard: guard.clone(),
            out: Arc::new(out),
            _permit: Arc::clone(&permit),
        };
        tokio::spawn(tail.run());
        let held = events.map(move |event| {
            let _until_the_stream_ends = &permit;
            event
        });
        Ok(guard.guard_stream(held))
    }

    fn resume(&self, token: &str, sight: &Sight, head: Seq, revisions: u64) -> ApiResult<Position> {
        let mut position = Position::decode(token, "position")?;
        position.seq = sight.resumed(position.seq);
        self.check_incarnation(position.incarnation)?;
        if position.seq > head || position.revision > revisions {
            return Err(ApiError::invalid("position", "must belong to this conversation"));
        }
        Ok(position)
    }
}

impl Tail {
    async fn run(mut self) {
        let stopping = self.edge.inner.stopping.clone();
        let out = Arc::clone(&self.out);
        let ended = tokio::select! {
            biased;
            ended = self.follow() => ended,
            () = stopping.cancelled() => Err(ApiError::stopping()),
        };
        if let Err(error) = ended {
            // If the caller has disconnected, the error is not needed.
            let _gone = out.send(Err(error), 0).await;
        }
    }

    async fn follow(&mut self) -> ApiResult<()> {
        // Send immediately, so that a caller that loses the connection has a position to resume from.
        let first = match self.missed_erasure {
            true => TailEvent::Erased,
            false => TailEvent::Heartbeat,
        };
        if let Some(Ended) = self.send(first).await? {
            return Ok(());
        }
        if self.missed_withholding
            && let Some(Ended) = self.send(TailEvent::Withheld).await?
        {
            return Ok(());
        }
        loop {
            self.listener.changed.mark_unchanged();
            if let Some(Ended) = self.send_new().await? {
                return Ok(());
            }
            if let Some(Ended) = self.wait().await? {
                return Ok(());
            }
        }
    }

    /// Sends one page of edits and redactions of earlier messages.
    async fn send_revised(&mut self) -> ApiResult<Option<Ended>> {
        let (id, after, last_sent) = (self.id, self.revision, self.last);
        let group = self.edge.inner.groups.of(&id);
        let (revised, sight) = group.with_view(|view| {
            let sight = Sight::read(view, &id, &self.reader)?;
            Ok::<_, Fault>((revised(view, (&id, &sight), after, last_sent)?, sight))
        })??;
        sight.admit(self.member)?;
        let last = revised
            .last
            .ok_or_else(|| Fault::broken("a message revision is missing from the index"))?;
        if !revised.revisions.is_empty() {
            // Pass the barrier before decrypting, so that all current fences apply.
            self.edge.inner.keys.barrier().await?;
        }
        let sizes: Vec<usize> = revised.page.messages.iter().map(|(_, row)| size(row)).collect();
        let decrypted = self
            .guard
            .decrypt(revised.page, &self.tenant, &self.caller)
            .await?
            .into_iter();
        for ((message, revision), bytes) in decrypted.zip(revised.revisions).zip(sizes) {
            self.revision = revision;
            let event = match message.revision_state {
                RevisionState::Redacted { .. } => TailEvent::Redacted(Box::new(message)),
                RevisionState::Original | RevisionState::Edited { .. } => {
                    TailEvent::Edited(Box::new(message))
                }
            };
            if let Some(ended) = self.send_sized(event, bytes).await? {
                return Ok(Some(ended));
            }
        }
        self.revision = last;
        Ok(None)
    }

    /// Sends everything available, page by page, starting with revisions of earlier messages.
    async fn send_new(&mut self) -> ApiResult<Option<Ended>> {
        loop {
            let (id, from, revision) = (self.id, Seq(self.last.0 + 1), self.revision);
            let new_messages = self.edge.inner.groups.of(&id).with_view(|view| {
                let Some(head) = data::head(view, &id)? else {
                    return Ok::<_, Fault>(Some((EncryptedPage::default(), None, Ok(()))));
                };
                // Revisions are sent before new messages and before the close event.
                if head.revisions > revision {
                    return Ok(None);
                }
                let sight = Sight::read(view, &id, &self.reader)?;
                let page = sight.page(view, &id, (from, sight.shown(head.last_seq)), false, BATCH)?;
                Ok(Some((page, closed_since(head.state), sight.admit(self.member))))
            })??;
            let Some((page, closed, admitted)) = new_messages else {
                match self.send_revised().await? {
                    Some(ended) => return Ok(Some(ended)),
                    None => continue,
                }
            };
            admitted?;
            if page.messages.is_empty() {
                return match closed {
                    Some(time) => {
                        self.send(TailEvent::Closed(time)).await?;
                        Ok(Some(Ended))
                    }
                    None => Ok(None),
                };
            }
            // Pass the barrier before decrypting, so that all current fences apply.
            self.edge.inner.keys.barrier().await?;
            let sizes: Vec<usize> = page.messages.iter().map(|(_, row)| size(row)).collect();
            let messages = self.guard.decrypt(page, &self.tenant, &self.caller).await?;
            for (message, bytes) in messages.into_iter().zip(sizes) {
                self.last = message.seq;
                let event = TailEvent::Message(Box::new(message));
                if let Some(ended) = self.send_sized(event, bytes).await? {
                    return Ok(Some(ended));
                }
            }
        }
    }

    async fn wait(&mut self) -> ApiResult<Option<Ended>> {
        loop {
            let event = tokio::select! {
                biased;
                reset = self.guard.reset() => return Err(reset),
                changed = self.listener.changed.changed() => return Ok(changed.err().map(|_| Ended)),
                () = self.out.closed() => return Ok(Some(Ended)),
                typing = self.listener.typing.recv() => match typing {
                    Ok(notice) => self.typing(notice).await?,
                    Err(broadcast::error::RecvError::Lagged(_)) => None,
                    Err(broadcast::error::RecvError::Closed) => return Ok(Some(Ended)),
                },
                () = tokio::time::sleep(HEARTBEAT) => Some(TailEvent::Heartbeat),
            };
            if let Some(event) = event
                && let Some(ended) = self.send(event).await?
            {
                return Ok(Some(ended));
            }
        }
    }

    async fn typing(&self, notice: TypingNotice) -> ApiResult<Option<TailEvent>> {
        let group = self.edge.inner.groups.of(&self.id);
        let row = group.with_view(|view| data::participant(view, &self.id, notice.participant))??;
        // This node does not know the participant yet. Drop the notice: delivery is best effort.
        let Some(row) = row else { return Ok(None) };
        self.edge.inner.keys.barrier().await?;
        if self.guard.conceals(row.kid)? {
            return Ok(None);
        }
        Ok(Some(TailEvent::Typing(
            self.edge.decrypt_participant(&self.id, &row)?,
            notice.active,
        )))
    }

    async fn send(&self, event: TailEvent) -> ApiResult<Option<Ended>> {
        self.send_sized(event, 0).await
    }

    async fn send_sized(&self, event: TailEvent, bytes: usize) -> ApiResult<Option<Ended>> {
        let position = self
            .edge
            .position(self.edge.position_seq(&self.reader, self.last)?, self.revision)?;
        let sent = self.out.send(Ok((event, position)), bytes).await;
        Ok(sent.err().map(|ReceiverClosed| Ended))
    }
}

/// Reads one batch of messages up to `last_sent` whose last revision is after `after`.
fn revised(
    view: &dyn StateView,
    (id, sight): (&ConversationId, &Sight),
    after: u64,
    last_sent: Seq,
) -> Result<RevisionBatch, Fault> {
    let (mut revised, mut messages, mut bytes) = (RevisionBatch::default(), Vec::new(), 0);
    for (revision, seq) in data::revised(view, id, after, BATCH.rows)? {
        if bytes > BATCH.bytes {
            break;
        }
        revised.last = Some(revision);
        if sight.hides(seq) || sight.shown(seq) > last_sent {
            continue;
        }
        let row = data::message(view, id, seq)?;
        let row = row.ok_or_else(|| Fault::broken("a changed message is missing"))?;
        bytes += size(&row);
        revised.revisions.push(revision);
        messages.push((seq, row));
    }
    revised.page = sight.page_of(view, id, messages)?;
    Ok(revised)
}

/// Returns an upper bound on a decrypted message's size in bytes. Plaintext is never longer than its
/// envelopes.
fn size(row: &MessageRow) -> usize {
    let sections = row.sections.iter().map(|section| section.envelope.len());
    FRAME_BYTES + sections.sum::<usize>()
}

fn closed_since(state: ConversationState) -> Option<TimeMs> {
    match state {
        ConversationState::Open => None,
        ConversationState::Closed(time) => Some(time),
    }
}
