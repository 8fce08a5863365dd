//! Builds the entry of one conversation in an inbox, if the filter and the policy let it appear.

use std::sync::Arc;

use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::gate::permit::{Involvement, is_permitted};
use eunoe_chat::gate::permitted_read::PermittedRead;
use eunoe_chat::ledger::capture::Reading;
use eunoe_chat::messaging::ConversationView;
use eunoe_chat::storage::cache::CachedConversation;
use eunoe_chat::wire::{bounded, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{ConversationState, Viewer};
use eunoe_keyring::Tenant;
use eunoe_proto::chat::ConversationState as State;
use eunoe_proto::desk::InboxFilter;
use eunoe_types::{ConversationId, Kid, TenantId, TimeMs, limits};

use super::DeskService;
use super::details::NAME_BYTES_MAX;
use super::latest::{Access, Latest};

/// A conversation with its latest activity.
pub struct InboxEntry {
    /// The conversation.
    pub conversation: ConversationView,
    /// The time of its last message, or of its creation.
    pub activity: TimeMs,
    /// Its preview and unread messages.
    pub latest: Latest,
}

/// A conversation that an inbox shows, before its messages are read.
pub(crate) struct Shown {
    pub(crate) conversation: ConversationView,
    pub(crate) activity: TimeMs,
    pub(crate) access: Access,
    /// The participant whose unread messages count.
    pub(crate) viewer: Option<u32>,
    /// The assignee's key, if the filter names them.
    pub(crate) named: Option<Kid>,
}

impl Shown {
    pub(crate) fn with(self, latest: Latest) -> InboxEntry {
        InboxEntry {
            conversation: self.conversation,
            activity: self.activity,
            latest,
        }
    }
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
        let Some(shown) = self.shown(inbox, id, Reading::Once).await? else {
            return Ok(None);
        };
        let latest = self
            .latest(&shown.access, shown.conversation.head, shown.viewer)
            .await?;
        Ok(Some(shown.with(latest)))
    }

    /// Returns a conversation if an inbox shows it. Pass the barriers first.
    pub(crate) async fn shown(
        &self,
        inbox: &Inbox,
        id: &ConversationId,
        reading: Reading,
    ) -> ApiResult<Option<Shown>> {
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
        let named = assignee
            .filter(|_| !filter.assignee.is_empty())
            .map(|(_, kid)| kid);
        if let Some(kid) = named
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
        Ok(Some(Shown {
            conversation,
            activity: permitted.head.activity(),
            viewer: read.viewer().member.or(assignee.map(|(number, _)| number)),
            named,
            access: Access { read, visit, reading },
        }))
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
}
