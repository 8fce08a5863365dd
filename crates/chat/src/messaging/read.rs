//! Linearizable message reads. Content is decrypted after the control barrier.

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{MessageAt, MessageRef, MessagesFrom, Page, PageAndHead, Start};
use eunoe_keyring::Tenant;
use eunoe_types::{ConversationId, Seq, TenantId, TimeMs};

use super::tokens::MessagesPage;
use super::{ChatService, PageView, Position, page_size};
use crate::call::caller::{Caller, Reader};
use crate::cipher::decrypt::MessageView;
use crate::gate::permitted_read::PermittedRead;
use crate::ledger::buffer::Visit;
use crate::storage::cache::{CachedConversation, conversation_not_found};
use crate::storage::naming::ConversationName;
use crate::storage::rejection::no_such_message;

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
    /// If not empty, the only messages to read, in ascending order. The request is then forward, and has no time.
    pub only: Vec<Seq>,
    /// `None` for all messages. `only` is empty with a view.
    pub view: Option<PageView>,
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
    #[boxed]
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
        let viewer = read.viewer();
        let message = *message;
        let page = self
            .context
            .groups
            .of(&id)
            .ask(MessageAt { id, viewer, message })
            .await?;
        if page.messages.is_empty() {
            return Err(no_such_message());
        }
        let message = self.serve_page(&read, visit.as_ref(), page)?.pop();
        message.ok_or_else(no_such_message)
    }

    /// Returns a page of messages.
    #[boxed]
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
            self.context
                .check_incarnation(token.incarnation, read.conversation().recovery)?;
        }
        if token.is_some_and(|token| (token.conversation, token.backward) != (id, request.backward)) {
            return Err(ApiError::invalid(
                "page_token",
                "must be used with the same fields as the request that returned it",
            ));
        }
        let control_index = token.map_or_else(|| self.context.control_index(), |token| token.control_index);
        let query = MessagesFrom {
            id,
            viewer: read.viewer(),
            start: match (&request.start, token) {
                (_, Some(token)) => Start::Seq(token.from),
                (PageStart::Seq(seq), None) => Start::Seq(*seq),
                (PageStart::Time(time), None) => Start::Time(*time),
                (PageStart::End | PageStart::Token(_), None) => Start::End,
            },
            backward: request.backward,
            limit: page_size::limit(request.size),
        };

        let listed = match request.view {
            Some(view) => Box::pin(self.list_view(&read, visit.as_ref(), query, view)).await?,
            None => {
                let found = match request.only.is_empty() {
                    true => self.context.groups.of(&id).ask(query).await?,
                    false => Box::pin(self.selected(query, &request.only)).await?,
                };
                self.list_all(&read, visit.as_ref(), found, &request)?
            }
        };
        let revision = token.map_or(listed.revisions, |token| token.revision);
        let mut page = self.page(&id, listed, revision, control_index, request.backward)?;
        page.position.seq = super::sight::position_seq(read.viewer(), page.position.seq);
        Ok(page)
    }

    /// Serves a page without a view.
    fn list_all(
        &self,
        read: &PermittedRead,
        visit: Option<&Arc<Visit>>,
        PageAndHead {
            page,
            head,
            revisions,
        }: PageAndHead,
        &PageRequest {
            backward, ref only, ..
        }: &PageRequest,
    ) -> ApiResult<Listed> {
        let end = only.iter().rfind(|seq| **seq <= head).copied().unwrap_or(head);
        let mut messages = self.serve_page(read, visit, page)?;
        page_size::truncate(&mut messages);
        let seqs = || messages.iter().map(|message| message.seq);
        Ok(Listed {
            // An empty forward page means that the caller has read everything up to the head.
            newest: seqs().max().unwrap_or(if backward { Seq(0) } else { head }),
            next: match seqs().next_back() {
                Some(last) if backward && last > Seq(1) => Some(Seq(last.0 - 1)),
                Some(last) if !backward && last < end => Some(Seq(last.0 + 1)),
                Some(_) | None => None,
            },
            messages,
            head,
            revisions,
        })
    }

    /// Answers a forward query with only the listed messages.
    async fn selected(&self, query: MessagesFrom, only: &[Seq]) -> ApiResult<PageAndHead> {
        let group = self.context.groups.of(&query.id);
        let id = query.id;
        let viewer = query.viewer;
        let limit = query.limit;
        let from = match query.start {
            Start::Seq(seq) => seq,
            Start::End | Start::Time(_) => Seq(1),
        };
        let start = Start::Seq(Seq(u64::MAX));
        let mut found = group.ask(MessagesFrom { start, ..query }).await?;
        let wanted = only.iter().filter(|seq| (from..=found.head).contains(seq));
        let queries = Vec::from_iter(wanted.take(limit.rows).map(|seq| MessageAt {
            id,
            viewer,
            message: MessageRef::Seq(*seq),
        }));
        if queries.is_empty() {
            return Ok(found);
        }
        let size = |page: &Page| page.messages.iter().map(|(_, row)| row.envelope_bytes()).sum();
        for page in group.ask_some(&queries, limit.bytes, size).await? {
            found.page.messages.extend(page.messages);
            found.page.participants.extend(page.participants);
            found.page.key_sets.extend(page.key_sets);
            found.page.notes.extend(page.notes);
        }
        Ok(found)
    }

    /// Decrypts what the policy permits of a page, and notes the read in the ledger.
    pub fn serve_page(
        &self,
        read: &PermittedRead,
        visit: Option<&Arc<Visit>>,
        page: Page,
    ) -> ApiResult<Vec<MessageView>> {
        let page = self.gate.permit_page(read, page)?;
        self.ledger.note_page(visit, read.conversation(), &page)?;
        self.cipher.decrypt_page(&read.conversation().id, &page)
    }

    /// Adds the tokens. The revision and the control index are those from before the first of several pages.
    fn page(
        &self,
        id: &ConversationId,
        Listed {
            messages,
            next,
            newest,
            head,
            ..
        }: Listed,
        revision: u64,
        control_index: u64,
        backward: bool,
    ) -> ApiResult<MessagePage> {
        let incarnation = self.context.incarnation(self.context.groups.recovery_of(id))?;
        let next = next.map(|from| MessagesPage {
            incarnation,
            conversation: *id,
            backward,
            from,
            revision,
            control_index,
        });
        let position = Position {
            incarnation,
            cluster: self.context.cluster_tag()?,
            control_index,
            seq: newest,
            revision,
            has_placeholders: messages.iter().any(MessageView::has_placeholder),
        };
        Ok(MessagePage {
            messages,
            next: next.map(MessagesPage::encode),
            head,
            position,
        })
    }

    /// Returns a conversation that may be read for `purpose`, after passing both barriers. The read then sees
    /// every write acknowledged and every rule in effect before the call.
    pub async fn readable(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<PermittedRead> {
        let (tenant, cached) = self.locate(tenant, reader, name).await?;
        self.gate.permit_read(&tenant, reader, cached, purpose).await
    }

    /// Like [`readable`](Self::readable) without the policy check, for calls that neither serve nor add
    /// content.
    pub async fn accessible(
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
        tenant_id: &TenantId,
        reader: &Reader,
        name: &ConversationName,
    ) -> ApiResult<(Arc<Tenant>, Arc<CachedConversation>)> {
        let (mut tenant, mut id) = self.resolve(tenant_id, reader, name).await?;
        self.context.barriers(&id).await?;
        if matches!(name, ConversationName::ExternalRef(_)) && self.context.keys.is_fenced(&id.kid()) {
            // The barrier may have brought both the erasure and the reference's next conversation.
            let erased = id;
            (tenant, id) = self.resolve(tenant_id, reader, name).await?;
            if id != erased {
                self.context.barriers(&id).await?;
            }
        }
        let cached = self
            .conversations
            .conversation(&tenant, &id, "conversation")
            .await?;
        Ok((tenant, cached))
    }

    async fn resolve(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
    ) -> ApiResult<(Arc<Tenant>, ConversationId)> {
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
        Ok((tenant, id))
    }
}

/// A page without its tokens.
pub(super) struct Listed {
    pub(super) messages: Vec<MessageView>,
    /// Where the next page starts.
    pub(super) next: Option<Seq>,
    /// The message after which a tail continues.
    pub(super) newest: Seq,
    /// The conversation's last message.
    pub(super) head: Seq,
    /// The conversation's last message revision.
    pub(super) revisions: u64,
}
