//! Builds the entry of one conversation in an inbox, if the filter and the policy let it appear.

use std::sync::Arc;

use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::cipher::decrypt::{MaybeErased, MessageView, ParticipantView};
use eunoe_chat::gate::permit::{Involvement, is_permitted};
use eunoe_chat::gate::permitted_read::PermittedRead;
use eunoe_chat::ledger::buffer::Visit;
use eunoe_chat::messaging::{ConversationView, page_size};
use eunoe_chat::storage::cache::CachedConversation;
use eunoe_chat::storage::content::PartContent;
use eunoe_chat::storage::naming::marker_name;
use eunoe_chat::wire::{bounded, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{ConversationState, OlderMessages, ParticipantKind, Viewer};
use eunoe_keyring::Tenant;
use eunoe_proto::chat::ConversationState as State;
use eunoe_proto::desk::InboxFilter;
use eunoe_proto::record::ReadMarker;
use eunoe_types::{ConversationId, Kid, Seq, TenantId, TimeMs, content_type, limits};

use super::DeskService;
use super::details::NAME_BYTES_MAX;
use crate::search_index::texts::texts;

/// Characters of a preview.
const PREVIEW_CHARS: usize = 200;
/// The batches of the newest messages in which the preview and unread messages are sought.
const BATCHES: [usize; 6] = [4, 16, 80, 300, 300, 300];
/// The number of messages other than annotations among which they are sought.
const SOUGHT_MAX: usize = 100;

/// A conversation with its latest activity.
pub struct InboxEntry {
    /// The conversation.
    pub conversation: ConversationView,
    /// The time of its last message, or of its creation.
    pub activity: TimeMs,
    /// Its last readable message.
    pub preview: Option<Preview>,
    /// The number of unread messages.
    pub unread: u32,
}

/// The start of a message.
pub struct Preview {
    /// Its first characters, or the name of its attachment.
    pub text: String,
    /// Its author.
    pub author: ParticipantView,
    /// Whether it is a private note.
    pub is_private: bool,
}

/// One caller's inbox.
pub(crate) struct Inbox {
    pub(crate) tenant_id: TenantId,
    pub(crate) caller: Caller,
    pub(crate) reader: Reader,
    pub(crate) filter: InboxFilter,
}

impl Inbox {
    pub(crate) fn new(tenant: &TenantId, caller: &Caller, filter: Option<InboxFilter>) -> ApiResult<Self> {
        let reader = caller.reader()?;
        let filter = filter.unwrap_or_default();
        bounded(
            "filter.purpose",
            &filter.purpose,
            usize::from(reader != Reader::Tenant),
            limits::PURPOSE_BYTES_MAX,
        )?;
        bounded(
            "filter.assignee",
            &filter.assignee,
            0,
            limits::REFERENCE_BYTES_MAX,
        )?;
        bounded("filter.label", &filter.label, 0, NAME_BYTES_MAX)?;
        if State::try_from(filter.state).is_err() {
            return Err(unknown_value("filter.state", State::as_str_name));
        }
        if filter.unassigned && !filter.assignee.is_empty() {
            return Err(ApiError::invalid(
                "filter.unassigned",
                "must not be set with an assignee",
            ));
        }
        Ok(Self {
            tenant_id: tenant.clone(),
            caller: caller.clone(),
            reader,
            filter,
        })
    }
}

/// Whether a message has readable content, and is neither a reaction nor an event.
fn is_substantial(message: &MessageView) -> bool {
    let mut readable = message
        .parts
        .iter()
        .filter(|part| part.content != MaybeErased::Erased)
        .peekable();
    readable.peek().is_some()
        && readable.all(|part| {
            !matches!(&part.content, MaybeErased::Ok(PartContent::Data { content_type: name, .. })
                if [content_type::REACTION, content_type::EVENT].contains(&name.as_str()))
        })
}

/// Whether all that can be read of a message is white space.
fn is_blank(message: &MessageView) -> bool {
    message.parts.iter().all(|part| match &part.content {
        MaybeErased::Ok(PartContent::Text(text)) => text.trim().is_empty(),
        MaybeErased::Ok(_) => false,
        MaybeErased::Erased => true,
    })
}

fn matches_state(wanted: State, state: ConversationState) -> bool {
    wanted == State::Unspecified || (wanted == State::Open) == (state == ConversationState::Open)
}

impl DeskService {
    /// Permits reading a conversation of a tenant for a purpose, or for any if that is empty. `None` if the reader
    /// may not read it, or it is erased.
    pub(crate) async fn admitted(
        &self,
        tenant: &Tenant,
        reader: &Reader,
        id: &ConversationId,
        purpose: &str,
    ) -> ApiResult<Option<PermittedRead>> {
        match self.in_use(tenant, id).await? {
            Some(cached) => self.gate.read_if_permitted(tenant, reader, cached, purpose).await,
            None => Ok(None),
        }
    }

    /// Returns a conversation of a tenant, unless it is erased.
    pub(crate) async fn in_use(
        &self,
        tenant: &Tenant,
        id: &ConversationId,
    ) -> ApiResult<Option<Arc<CachedConversation>>> {
        let cached = self
            .conversations
            .cached(id)
            .await?
            .filter(|cached| cached.tenant() == tenant.key().kid());
        let Some(cached) = cached else { return Ok(None) };
        for kid in cached.served().into_iter().chain([id.kid()]) {
            if self.context.keys.key(kid)?.is_none() {
                return Ok(None);
            }
        }
        Ok(Some(cached))
    }

    /// Returns a conversation's entry. Pass the barriers first.
    pub(crate) async fn inbox_entry(
        &self,
        inbox: &Inbox,
        id: &ConversationId,
    ) -> ApiResult<Option<InboxEntry>> {
        let filter = &inbox.filter;
        let rows = self.chat.rows(id).await?;
        let sight = self.chat.sight(id, Viewer::TENANT).await?;
        let tenant = self.context.known_tenant(&inbox.tenant_id).await?;
        let mut assignee = sight
            .desk
            .assignee
            .and_then(|number| Some((number, rows.participants.get(number as usize)?.kid)));
        assignee =
            assignee.filter(|(_, kid): &(u32, Kid)| self.context.groups.is_in_use(*kid).unwrap_or(true));
        let has_assignee = match filter.assignee.as_str() {
            "" => !filter.unassigned || assignee.is_none(),
            name => self
                .gate
                .participant(&tenant, name, id)
                .await?
                .is_some_and(|own| assignee == Some((own.number, own.row.kid))),
        };
        if !has_assignee
            || !matches_state(filter.state(), rows.head.state)
            || !(filter.label.is_empty() || sight.desk.has_records)
        {
            return Ok(None);
        }
        let Some(read) = self
            .admitted(&tenant, &inbox.reader, id, &filter.purpose)
            .await?
            .filter(|read| !read.viewer().is_visitor)
        else {
            return Ok(None);
        };
        if let Some((_, kid)) = assignee.filter(|_| !filter.assignee.is_empty())
            && !self.may_look_up(read.conversation().tenant(), kid, read.purpose())?
        {
            return Ok(None);
        }
        drop(tenant);
        let permitted = self.gate.permit_view(&read, rows)?;
        let conversation = self.chat.decrypt_view(&permitted, read.viewer()).await?;
        let is_assignee_concealed = assignee.is_some_and(|(number, _)| permitted.concealed.contains(&number));
        if (!filter.label.is_empty() && !conversation.desk.details.labels.contains(&filter.label))
            || (!filter.assignee.is_empty() && is_assignee_concealed)
        {
            return Ok(None);
        }
        let visit = self
            .ledger
            .visit_conversation(&inbox.tenant_id, &inbox.caller, &read)
            .await?;
        self.ledger.note_view(visit.as_ref(), &permitted);
        let mut entry = InboxEntry {
            conversation,
            activity: permitted.head.activity(),
            preview: None,
            unread: 0,
        };
        let viewer = read.viewer().member.or(assignee.map(|(number, _)| number));
        self.add_latest(&mut entry, &read, visit.as_ref(), viewer).await?;
        Ok(Some(entry))
    }

    /// Whether a query may name a person. Its result would reveal the conversations of one who is restricted.
    pub(crate) fn may_look_up(&self, tenant: Kid, person: Kid, purpose: &str) -> ApiResult<bool> {
        is_permitted(self.gate.permit(
            &*self.gate.rules(tenant)?,
            Some(person),
            purpose,
            Involvement::Mentioned,
        ))
    }

    /// Adds the preview, and the number of messages that a participant, or else any agent, has not read.
    pub(crate) async fn add_latest(
        &self,
        entry: &mut InboxEntry,
        read: &PermittedRead,
        visit: Option<&Arc<Visit>>,
        viewer: Option<u32>,
    ) -> ApiResult<()> {
        let id = &read.conversation().id;
        let sight = self.chat.sight(id, read.viewer()).await?;
        let marker = match viewer.filter(|_| sight.desk.has_records) {
            Some(number) => {
                self.context
                    .records()
                    .fetch::<ReadMarker>(&marker_name(id, number))
                    .await?
            }
            None => None,
        };
        let marker = sight.shown(Seq(marker.map_or(0, |it| it.value.seq)));
        let mut next = entry.conversation.head;
        let mut is_counting = true;
        let mut left = SOUGHT_MAX;
        for rows in BATCHES {
            let query = OlderMessages {
                id: *id,
                viewer: read.viewer(),
                newest: next,
                limit: page_size::limit(rows),
            };
            let (mut page, _) = self.context.groups.of(id).ask(query).await?;
            next = page.messages.last().map_or(Seq(0), |(seq, _)| Seq(seq.0 - 1));
            page.retain(left, |row| !row.is_annotation());
            left -= page.messages.len();
            let page = self.gate.permit_page(read, page)?;
            let authors: Vec<u32> = page.messages.iter().map(|(_, row)| row.participant).collect();
            for (message, author) in self.cipher.decrypt_page(id, &page)?.into_iter().zip(authors) {
                if !is_substantial(&message) {
                    continue;
                }
                let kind = message.author.kind;
                let is_answer = viewer.map_or(kind == ParticipantKind::Agent && !message.is_private, |own| {
                    own == author
                });
                is_counting &= !is_answer && message.seq > marker;
                entry.unread +=
                    u32::from(is_counting && (viewer.is_some() || kind == ParticipantKind::Visitor));
                if entry.preview.is_some() || is_blank(&message) {
                    continue;
                }
                self.ledger
                    .note_message(visit, read.conversation(), &page, message.seq)?;
                entry.preview = Some(Preview {
                    text: texts(&message)
                        .find(|text| !text.trim().is_empty())
                        .unwrap_or_default()
                        .chars()
                        .take(PREVIEW_CHARS)
                        .collect(),
                    author: message.author.clone(),
                    is_private: message.is_private,
                });
            }
            if next == Seq(0) || left == 0 || (!is_counting && entry.preview.is_some()) {
                break;
            }
        }
        Ok(())
    }
}
