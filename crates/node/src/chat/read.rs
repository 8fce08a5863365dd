//! Linearizable message reads. Content is decrypted after the control barrier.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use eunoe_core::data::{self, MessageRow};
use eunoe_core::{StateView, VERSION_6, control};
use eunoe_custody::Tenant;
use eunoe_types::{ConversationId, Fault, MessageId, Seq, TenantId, TimeMs};

use super::cache::{CachedConversation, conversation_not_found};
use super::decrypt::EncryptedPage;
use super::rejection::no_such_message;
use super::sight::Sight;
use super::tokens::MessagesPage;
use super::{Caller, ChatService, ConversationName, MessageView, Position, Reader, page_size};
use crate::accountability::ledger::buffer::Visit;
use crate::api_error::{ApiError, ApiResult};
use crate::gate::permitted_read::PermittedRead;

/// How a caller identifies a message.
pub enum MessageRef {
    /// By its id.
    Id(MessageId),
    /// By its sequence number.
    Seq(Seq),
}

/// Where the first page starts.
pub enum PageStart {
    /// At the first message, or at the last when reading backward.
    End,
    /// At this message.
    Seq(Seq),
    /// At the first message at or after this time, or at the last one at or before it when reading backward.
    Time(TimeMs),
    /// At the token returned with the previous page.
    Token(String),
}

/// A request for a page of messages.
pub struct PageRequest {
    /// Newest first.
    pub backward: bool,
    /// Where the page starts.
    pub start: PageStart,
    /// Maximum number of messages.
    pub size: usize,
}

/// A page of messages.
pub struct MessagePage {
    /// In the requested order.
    pub messages: Vec<MessageView>,
    /// Token of the next page; `None` on the last page.
    pub next: Option<String>,
    /// Sequence number of the conversation's last message.
    pub head: Seq,
    /// Resume point for a tail after the newest message of this page.
    pub position: Position,
}

impl ChatService {
    /// Returns one message.
    pub async fn message(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        message: &MessageRef,
        purpose: &str,
    ) -> ApiResult<MessageView> {
        let reader = &caller.reader()?;
        let read = self.readable(tenant, reader, name, purpose).await?;
        let visit = self.ledger.visit_conversation(tenant, caller, &read).await?;
        let id = read.conversation().id;
        let page = self.context.groups.of(&id).with_view(|view| {
            let sight = Sight::read(view, &id, read.viewer())?;
            let seq = match message {
                MessageRef::Seq(seq) => Some(sight.stored(*seq)),
                MessageRef::Id(message) => data::message_seq(view, &id, message)?,
            };
            let row = seq.map_or(Ok(None), |seq| data::message(view, &id, seq))?;
            sight.page_of(view, &id, Vec::from_iter(seq.zip(row)))
        })??;
        if page.messages.is_empty() {
            return Err(no_such_message());
        }
        let message = self.serve_page(&read, visit.as_ref(), page)?.pop();
        message.ok_or_else(no_such_message)
    }

    /// Returns a page of messages.
    pub async fn messages(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        purpose: &str,
        request: PageRequest,
    ) -> ApiResult<MessagePage> {
        let reader = &caller.reader()?;
        let token = match &request.start {
            PageStart::Token(token) => Some(MessagesPage::decode(token)?),
            PageStart::End | PageStart::Seq(_) | PageStart::Time(_) => None,
        };
        let read = self.readable(tenant, reader, name, purpose).await?;
        let visit = self.ledger.visit_conversation(tenant, caller, &read).await?;
        let id = read.conversation().id;
        if let Some(token) = token {
            self.context.check_incarnation(token.incarnation)?;
        }
        if token.is_some_and(|token| (token.conversation, token.backward) != (id, request.backward)) {
            return Err(ApiError::invalid(
                "page_token",
                "must be used with the same fields as the request that returned it",
            ));
        }
        let control_index = token.and_then(|token| token.control_index);
        let control_index = control_index.unwrap_or_else(|| self.context.control_index());
        let (end, encrypted) = self.context.groups.of(&id).with_view(|view| {
            let head = data::head(view, &id)?;
            let revisions = head.as_ref().map_or(0, |head| head.revisions);
            let (sight, last) = (
                Sight::read(view, &id, read.viewer())?,
                head.map_or(Seq(0), |head| head.last_seq),
            );
            let head = sight.shown(last);
            let start = match (&request.start, token) {
                (_, Some(token)) => token.from,
                (PageStart::Seq(seq), None) => *seq,
                (PageStart::Time(time), None) => {
                    start_at(view, (&id, &sight), *time, last, request.backward)?
                }
                (PageStart::End | PageStart::Token(_), None) if request.backward => head,
                (PageStart::End | PageStart::Token(_), None) => Seq(1),
            };
            let range = if request.backward {
                (Seq(1), start.min(head))
            } else {
                (start.max(Seq(1)), head)
            };
            let page = sight.page(view, &id, range, request.backward, ReadLimit::page(request.size))?;
            let end = End {
                head,
                revision: token.map_or(revisions, |token| token.revision),
                control_index,
            };
            Ok::<_, Fault>((end, page))
        })??;
        let messages = self.serve_page(&read, visit.as_ref(), encrypted)?;
        let mut page = self.page(&id, end, messages, request.backward)?;
        page.position.seq = self.position_seq(read.viewer(), page.position.seq)?;
        Ok(page)
    }

    /// Decrypts what the policy permits of a page, and notes the read in the ledger.
    pub(crate) fn serve_page(
        &self,
        read: &PermittedRead,
        visit: Option<&Arc<Visit>>,
        page: EncryptedPage,
    ) -> ApiResult<Vec<MessageView>> {
        let page = self.gate.permit_page(read, page)?;
        self.ledger.note_page(visit, read.conversation(), &page)?;
        self.cipher.decrypt_page(&read.conversation().id, &page)
    }

    fn page(
        &self,
        id: &ConversationId,
        end: End,
        mut messages: Vec<MessageView>,
        backward: bool,
    ) -> ApiResult<MessagePage> {
        let End {
            head,
            revision,
            control_index,
        } = end;
        page_size::truncate(&mut messages);
        let seqs = || messages.iter().map(|message| message.seq);
        // An empty forward page means that the caller has read everything up to the head.
        let newest = seqs().max().unwrap_or(if backward { Seq(0) } else { head });
        let next = match seqs().next_back() {
            Some(last) if backward && last > Seq(1) => Some(Seq(last.0 - 1)),
            Some(last) if !backward && last < head => Some(Seq(last.0 + 1)),
            Some(_) | None => None,
        };
        let incarnation = self.context.incarnation()?;
        let next = match next {
            Some(from) => Some(MessagesPage {
                incarnation,
                conversation: *id,
                backward,
                from,
                revision,
                control_index: self.tokens_have_control_index()?.then_some(control_index),
            }),
            None => None,
        };
        let position = Position {
            incarnation,
            control_index,
            seq: newest,
            revision,
        };
        Ok(MessagePage {
            messages,
            next: next.map(MessagesPage::encode),
            head,
            position,
        })
    }

    /// Returns whether page tokens may include the control index. The cluster version only increases, so a
    /// true result is cached.
    fn tokens_have_control_index(&self) -> ApiResult<bool> {
        let cached = &self.tokens_have_control_index;
        if !cached.load(Ordering::Relaxed) {
            let version = self
                .context
                .groups
                .control()
                .with_view(control::cluster_version)??;
            cached.store(version >= Some(VERSION_6), Ordering::Relaxed);
        }
        Ok(cached.load(Ordering::Relaxed))
    }

    /// Returns a conversation that may be read for `purpose`, after passing both barriers. The read then sees
    /// every write acknowledged and every rule in effect before the call.
    pub(crate) async fn readable(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<PermittedRead> {
        let (tenant, cached) = self.locate(tenant, reader, name).await?;
        self.gate.permit_read((&tenant, reader), cached, purpose).await
    }

    /// Like [`readable`](Self::readable) without the policy check, for calls that neither serve nor add
    /// content.
    pub(crate) async fn accessible(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<Arc<CachedConversation>> {
        let (tenant, cached) = self.locate(tenant, reader, name).await?;
        if self.gate.viewer(&tenant, reader, &cached.id).await?.is_none() {
            return Err(conversation_not_found("conversation"));
        }
        cached.purpose(purpose)?;
        Ok(cached)
    }

    /// Finds a tenant's conversation, and passes both barriers.
    async fn locate(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
    ) -> ApiResult<(Arc<Tenant>, Arc<CachedConversation>)> {
        let tenant = self.context.known_tenant(tenant).await?;
        let id = self
            .conversations
            .resolve(&tenant, name)
            .await
            .map_err(|error| match reader {
                Reader::Tenant => error,
                // The error's field must not distinguish an unused reference from one that this person may not
                // read.
                Reader::Participant(_) | Reader::Visitor(_) => ApiError {
                    field: error.field.as_ref().map(|_| "conversation".into()),
                    ..error
                },
            })?;
        self.context.barriers(&id).await?;
        let cached = self
            .conversations
            .conversation(&tenant, &id, "conversation")
            .await?;
        Ok((tenant, cached))
    }
}

/// The state of a conversation when a page, or the first of several pages, was read.
struct End {
    /// The last message.
    head: Seq,
    /// The last message revision.
    revision: u64,
    /// The control group's applied index.
    control_index: u64,
}

/// Returns the reader's number of the message at which a page starts. `last` is the last stored one.
fn start_at(
    view: &dyn StateView,
    (id, sight): (&ConversationId, &Sight),
    time: TimeMs,
    last: Seq,
    backward: bool,
) -> Result<Seq, Fault> {
    // The last message at or before a time immediately precedes the first one after it.
    let time = TimeMs(time.0.saturating_add(backward.into()));
    let before = sight.shown(Seq(data::seq_at_time(view, id, time, last)?.0 - 1));
    Ok(Seq(before.0 + u64::from(!backward)))
}

/// Limits of one read. At least one message is read, whatever its size.
#[derive(Clone, Copy)]
pub(crate) struct ReadLimit {
    /// Maximum number of messages.
    pub(crate) rows: usize,
    /// Maximum total size of their rows in bytes.
    pub(crate) bytes: usize,
}

impl ReadLimit {
    pub(crate) fn page(rows: usize) -> Self {
        Self {
            rows,
            bytes: page_size::RESPONSE_BYTES_MAX,
        }
    }
}

/// Builds a page from messages and the rows that they refer to.
pub(super) fn page_of(
    view: &dyn StateView,
    id: &ConversationId,
    messages: Vec<(Seq, MessageRow)>,
) -> Result<EncryptedPage, Fault> {
    let mut page = EncryptedPage {
        messages,
        ..EncryptedPage::default()
    };
    let authors: BTreeSet<u32> = page.messages.iter().map(|(_, row)| row.participant).collect();
    for number in authors {
        if let Some(row) = data::participant(view, id, number)? {
            page.participants.insert(number, row);
        }
    }
    let sections = page.messages.iter().flat_map(|(_, row)| &row.sections);
    let sets: BTreeSet<u32> = sections.map(|section| section.key_set).collect();
    for number in sets {
        if let Some(row) = data::key_set(view, id, number)? {
            page.key_sets.insert(number, row);
        }
    }
    Ok(page)
}
