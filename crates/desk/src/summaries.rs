//! Lists a person's conversations as they see them, each with its preview and its unread messages.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::ledger::capture::Reading;
use eunoe_chat::messaging::activity;
use eunoe_chat::messaging::page_size::RESPONSE_BYTES_MAX;
use eunoe_chat::storage::encrypted::EncryptedView;
use eunoe_chat::wire::{bounded, page_size};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ParticipantKind, Profile, Viewer};
use eunoe_keyring::Tenant;
use eunoe_proto::desk::ListSummariesRequest;
use eunoe_types::{ConversationId, TenantId, TimeMs, limits};

use super::DeskService;
use super::entry::InboxEntry;
use super::inbox::PAGE_MAX;
use super::latest::Access;

/// Whether a conversation is about its reader.
fn is_own(view: &EncryptedView, reader: Viewer) -> bool {
    let first = (0..)
        .zip(&view.participants)
        .find(|(_, it)| it.kind == ParticipantKind::Visitor);
    view.row.profile == Profile::Support && first.is_some_and(|(number, _)| reader.member == Some(number))
}

impl DeskService {
    /// Returns a page and the token of the next. The caller must be permitted to name the person.
    #[boxed]
    pub async fn list_summaries(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        request: &ListSummariesRequest,
    ) -> ApiResult<(Vec<InboxEntry>, String)> {
        bounded("subject", &request.subject, 1, limits::REFERENCE_BYTES_MAX)?;
        bounded("purpose", &request.purpose, 1, limits::PURPOSE_BYTES_MAX)?;
        let size = page_size(request.page_size)?.min(PAGE_MAX);
        let person = match caller.reader()? {
            Reader::Tenant => Reader::Participant(request.subject.clone()),
            own @ (Reader::Participant(_) | Reader::Visitor(_)) => own,
        };
        self.context.quota.take(tenant_id, 1)?;
        let tenant = self.context.known_tenant(tenant_id).await?;
        let token = Some(request.page_token.as_str()).filter(|token| !token.is_empty());
        let mut activities = self
            .chat
            .activities(&tenant, &request.subject, &request.purpose, true, token)
            .await?;
        let mut entries = Vec::new();
        let mut bytes = 0;
        while let Some(activity) = activities.pop() {
            let (time, id) = activity;
            if let Some(entry) = self.summary(&tenant, &person, caller, time, id, request).await? {
                bytes += entry.conversation.response_bytes();
                entries.push(entry);
            }
            if !activities.is_empty() && (entries.len() == size || bytes > RESPONSE_BYTES_MAX / 2) {
                return Ok((entries, activity::encode(activity)));
            }
        }
        Ok((entries, String::new()))
    }

    /// Reads with the person's sight. The ledger names the caller.
    async fn summary(
        &self,
        tenant: &Tenant,
        person: &Reader,
        caller: &Caller,
        activity: TimeMs,
        id: ConversationId,
        request: &ListSummariesRequest,
    ) -> ApiResult<Option<InboxEntry>> {
        let Some(read) = self.admitted(tenant, person, &id, &request.purpose).await? else {
            return Ok(None);
        };
        let permitted = self.gate.permit_view(&read, self.chat.rows(&id).await?)?;
        if request.own_only && !is_own(&permitted, read.viewer()) {
            return Ok(None);
        }
        let visit = self.ledger.visit_conversation(tenant.id(), caller, &read).await?;
        self.ledger.note_view(visit.as_ref(), &permitted);
        let conversation = self.chat.decrypt_view(&permitted, read.viewer()).await?;
        let viewer = read.viewer().member;
        let reading = Reading::Once;
        let latest = self
            .latest(&Access { read, visit, reading }, conversation.head, viewer)
            .await?;
        Ok(Some(InboxEntry {
            conversation,
            activity,
            latest,
        }))
    }
}
