//! `eunoe.desk.v1.DeskService`.

use std::sync::Arc;

use eunoe_chat::messaging::{Caller, Change, ChatService, ConversationName, Reader, Since};
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::env;
use eunoe_cluster::health::Faults;
use eunoe_desk::entry::InboxEntry;
use eunoe_desk::latest::InboxUpdate;
use eunoe_desk::report::InboxChanges;
use eunoe_desk::search::Hit;
use eunoe_desk::watch::InboxWatches;
use eunoe_desk::{DeskService, changes};
use eunoe_proto::desk as proto;
use eunoe_types::{Seq, TenantId};
use futures::StreamExt as _;

use super::service::{ResponseStream, service};
use super::status::to_status;
use super::{auth, convert, input};
use crate::tls::ClientIdentity;

/// The desk service of one node.
pub struct Desk {
    service: Arc<DeskService>,
    watches: Arc<InboxWatches>,
    chat: Arc<ChatService>,
    faults: Faults,
}

impl Desk {
    /// Serves `service` over gRPC.
    pub fn new(
        service: Arc<DeskService>,
        watches: Arc<InboxWatches>,
        chat: Arc<ChatService>,
        faults: Faults,
    ) -> Self {
        Self {
            service,
            watches,
            chat,
            faults,
        }
    }

    async fn search(
        &self,
        identity: ClientIdentity,
        mut body: proto::SearchMessagesRequest,
    ) -> ApiResult<proto::SearchMessagesResponse> {
        let caller = auth::viewing(&identity, &mut body.conversation)?;
        let tenant = auth::tenant(&identity, &body.tenant)?;
        if let (own @ Reader::Visitor(_), false) = (caller.reader()?, body.subject.is_empty()) {
            auth::only_self(&own, "subject", &body.subject)?;
        }
        // With `as_visitor` alone, it covers all of that visitor's conversations.
        let name = body
            .conversation
            .take()
            .filter(|it| it.name.is_some() || caller.as_visitor.is_none())
            .map(|name| input::conversation_name(Some(name)))
            .transpose()?;
        let page = self.service.search(&tenant, &caller, name, &body).await?;
        Ok(proto::SearchMessagesResponse {
            hits: page.hits.into_iter().map(hit).collect(),
            next_page_token: page.next_token,
            reached_time: page.reached.map(convert::timestamp),
        })
    }

    async fn list(
        &self,
        identity: ClientIdentity,
        request: proto::ListInboxRequest,
    ) -> ApiResult<proto::ListInboxResponse> {
        let (caller, tenant) = identify(&identity, &request.tenant)?;
        let page = self.service.list_inbox(&tenant, &caller, request).await?;
        Ok(proto::ListInboxResponse {
            entries: page.entries.into_iter().map(entry).collect(),
            next_page_token: page.next_token,
            position: page.position,
            omitted: page.omitted,
        })
    }

    async fn summaries(
        &self,
        identity: ClientIdentity,
        mut request: proto::ListSummariesRequest,
    ) -> ApiResult<proto::ListSummariesResponse> {
        let (caller, tenant) = identify(&identity, &request.tenant)?;
        request.subject = named_or_own(&caller, &request.subject)?;
        let (entries, next_page_token) = self.service.list_summaries(&tenant, &caller, &request).await?;
        Ok(proto::ListSummariesResponse {
            entries: entries.into_iter().map(entry).collect(),
            next_page_token,
        })
    }

    async fn watch(
        &self,
        identity: ClientIdentity,
        request: proto::WatchInboxRequest,
    ) -> ApiResult<ResponseStream<proto::WatchInboxResponse>> {
        let faults = self.faults.clone();
        let has_time = request.heads_only;
        let (caller, tenant) = identify(&identity, &request.tenant)?;
        let responses = self.watches.watch_inbox(&tenant, &caller, request).await?;
        let respond = move |item: ApiResult<InboxChanges>| {
            item.map(|it| changes(it, has_time))
                .map_err(|error| to_status(&error, &faults))
        };
        Ok(auth::until_expired(identity, responses).map(respond).boxed())
    }

    async fn watch_all(
        &self,
        identity: ClientIdentity,
        mut request: proto::WatchChangesRequest,
    ) -> ApiResult<ResponseStream<proto::WatchChangesResponse>> {
        let faults = self.faults.clone();
        let (caller, tenant) = identify(&identity, &request.tenant)?;
        if !request.purpose.is_empty() {
            request.purpose = input::purpose("purpose", request.purpose)?;
        }
        let responses = self.service.watch_changes(&tenant, &caller, request).await?;
        let respond = move |item: ApiResult<_>| item.map_err(|error| to_status(&error, &faults));
        Ok(auth::until_expired(identity, responses).map(respond).boxed())
    }

    async fn changes_of(
        &self,
        identity: ClientIdentity,
        request: proto::ListChangesRequest,
    ) -> ApiResult<proto::ListChangesResponse> {
        let (caller, tenant) = identify(&identity, &request.tenant)?;
        let id = input::conversation_id("conversation_id", &request.conversation_id)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let handled = input::optional_time("handled_time", request.handled_time)?;
        let since =
            input::optional_time("since_time", request.since_time)?.map(|wanted| Since { wanted, handled });
        let page = self
            .chat
            .changes(&tenant, &caller, id, &purpose, &request.position, since)
            .await?;
        Ok(proto::ListChangesResponse {
            changes: page.changes.into_iter().map(change).collect(),
            position: page.position.unwrap_or_default(),
            has_more: page.has_more,
        })
    }

    async fn reopen(
        &self,
        identity: ClientIdentity,
        body: proto::ReopenConversationRequest,
    ) -> ApiResult<proto::ReopenConversationResponse> {
        let target = Target::new(&identity, &body.tenant, body.conversation, body.purpose)?;
        let view = self.service.reopen(target.parts(), &target.caller).await?;
        let conversation = Some(convert::conversation(view));
        Ok(proto::ReopenConversationResponse { conversation })
    }

    async fn add(
        &self,
        identity: ClientIdentity,
        body: proto::AddParticipantRequest,
    ) -> ApiResult<proto::AddParticipantResponse> {
        let target = Target::new(&identity, &body.tenant, body.conversation, body.purpose)?;
        let view = self
            .service
            .add_participant(
                target.parts(),
                &target.caller,
                input::person("participant", body.participant)?,
            )
            .await?;
        let conversation = Some(convert::conversation(view));
        Ok(proto::AddParticipantResponse { conversation })
    }

    async fn remove(
        &self,
        identity: ClientIdentity,
        body: proto::RemoveParticipantRequest,
    ) -> ApiResult<proto::RemoveParticipantResponse> {
        let target = Target::new(&identity, &body.tenant, body.conversation, body.purpose)?;
        let view = self
            .service
            .remove_participant(
                target.parts(),
                &target.caller,
                &input::subject("subject", body.subject)?,
            )
            .await?;
        let conversation = Some(convert::conversation(view));
        Ok(proto::RemoveParticipantResponse { conversation })
    }

    async fn assign(
        &self,
        identity: ClientIdentity,
        body: proto::AssignConversationRequest,
    ) -> ApiResult<proto::AssignConversationResponse> {
        let writer = self
            .chat
            .own_writer(
                &auth::tenant(&identity, &body.tenant)?,
                &auth::accessor(&identity),
            )
            .await?;
        let mut target = Target::new(&identity, &body.tenant, body.conversation, body.purpose)?;
        if let Some(writer) = writer {
            target.name = self
                .chat
                .admit_assignment(&writer, &target.name, &target.purpose)
                .await?;
        }
        let view = self
            .service
            .assign(
                target.parts(),
                &target.caller,
                assignee(&body.assignee)?,
                body.remove_previous,
            )
            .await?;
        let conversation = Some(convert::conversation(view));
        Ok(proto::AssignConversationResponse { conversation })
    }

    async fn update(
        &self,
        identity: ClientIdentity,
        body: proto::UpdateConversationRequest,
    ) -> ApiResult<proto::UpdateConversationResponse> {
        let target = Target::new(
            &identity,
            &body.tenant,
            body.conversation.clone(),
            body.purpose.clone(),
        )?;
        let view = self
            .service
            .update_conversation(target.parts(), &target.caller, &body)
            .await?;
        let conversation = Some(convert::conversation(view));
        Ok(proto::UpdateConversationResponse { conversation })
    }

    async fn mark(
        &self,
        identity: ClientIdentity,
        mut body: proto::MarkReadRequest,
    ) -> ApiResult<proto::MarkReadResponse> {
        let caller = auth::viewing(&identity, &mut body.conversation)?;
        let target = Target {
            caller,
            ..Target::new(&identity, &body.tenant, body.conversation, body.purpose)?
        };
        let subject = named_or_own(&target.caller, &body.subject)?;
        self.chat.count_write(&target.tenant, &target.caller).await?;
        let view = self
            .service
            .mark_read(target.parts(), &target.caller, &subject, Seq(body.seq))
            .await?;
        let conversation = Some(convert::conversation(view));
        Ok(proto::MarkReadResponse { conversation })
    }
}

/// Returns the caller, which must be able to read conversations, and the tenant that it names.
fn identify(identity: &ClientIdentity, tenant: &str) -> ApiResult<(Caller, TenantId)> {
    Ok((auth::reading(identity)?, auth::tenant(identity, tenant)?))
}

/// The conversation that a call changes, its purpose and its caller.
struct Target {
    caller: Caller,
    tenant: TenantId,
    name: ConversationName,
    purpose: String,
}

impl Target {
    fn new(
        identity: &ClientIdentity,
        tenant: &str,
        conversation: Option<eunoe_proto::chat::ConversationName>,
        purpose: String,
    ) -> ApiResult<Self> {
        let (caller, tenant) = identify(identity, tenant)?;
        Ok(Self {
            caller,
            tenant,
            name: input::conversation_name(conversation)?,
            purpose: input::purpose("purpose", purpose)?,
        })
    }

    fn parts(&self) -> changes::Target<'_> {
        changes::Target {
            tenant: &self.tenant,
            name: &self.name,
            purpose: &self.purpose,
        }
    }
}

fn entry(entry: InboxEntry) -> proto::InboxEntry {
    let mut converted = proto::InboxEntry {
        conversation: Some(convert::conversation(entry.conversation)),
        activity_time: Some(convert::timestamp(entry.activity)),
        unread: entry.latest.unread.count(),
        ..Default::default()
    };
    if let Some(preview) = entry.latest.preview {
        converted.preview = preview.text;
        converted.preview_private = preview.is_private;
        converted.preview_author = Some(convert::participant(preview.author));
    }
    converted
}

fn inbox_update(update: InboxUpdate) -> proto::InboxUpdate {
    proto::InboxUpdate {
        conversation_id: update.id.to_string(),
        head_seq: update.head.0,
        activity_time: Some(convert::timestamp(update.activity)),
        preview: update.preview.text,
        preview_author: Some(convert::participant(update.preview.author)),
        preview_private: update.preview.is_private,
        unread: update.unread.count(),
    }
}

fn changes(changes: InboxChanges, has_time: bool) -> proto::WatchInboxResponse {
    proto::WatchInboxResponse {
        heads: changes.heads,
        time: has_time.then(|| convert::timestamp(env::now())),
        entries: changes.entries.into_iter().map(entry).collect(),
        updates: changes.updates.into_iter().map(inbox_update).collect(),
        removed_ids: changes.removed.iter().map(ToString::to_string).collect(),
        erased_ids: changes.erased.iter().map(ToString::to_string).collect(),
        reload: changes.reload,
        position: changes.position,
    }
}

fn change(change: Change) -> proto::Change {
    let (kind, seq, message) = match change {
        Change::Message(it) => (proto::ChangeKind::Message, it.seq.0, Some(it)),
        Change::Edited(it) => (proto::ChangeKind::Edited, it.seq.0, Some(it)),
        Change::Restored(it) => (proto::ChangeKind::Restored, it.seq.0, Some(it)),
        Change::Removed(seq) => (proto::ChangeKind::Removed, seq.0, None),
        Change::RemovedAll => (proto::ChangeKind::Removed, 0, None),
    };
    proto::Change {
        kind: kind.into(),
        seq,
        message: message.map(convert::message),
    }
}

fn hit(hit: Hit) -> proto::SearchHit {
    proto::SearchHit {
        conversation_id: hit.conversation.to_string(),
        external_ref: hit.external_ref,
        message: Some(convert::message(hit.message)),
    }
}

/// Returns the person for whom a caller acts: the named one, or the caller.
fn named_or_own(caller: &Caller, named: &str) -> ApiResult<String> {
    let reader = caller.reader()?;
    let own = match &reader {
        Reader::Participant(own) | Reader::Visitor(own) => named.is_empty().then(|| own.clone()),
        Reader::Tenant => None,
    };
    let subject = input::subject("subject", own.unwrap_or_else(|| named.to_owned()))?;
    auth::only_self(&reader, "subject", &subject).map(|()| subject)
}

fn assignee(named: &str) -> ApiResult<Option<String>> {
    (!named.is_empty())
        .then(|| input::subject("assignee", named.to_owned()))
        .transpose()
}

service! {
    DESK: desk_service_server for Desk {
        list_inbox(ListInboxRequest) -> ListInboxResponse = list(caller, body);
        list_summaries(ListSummariesRequest) -> ListSummariesResponse = summaries(caller, body);
        watch_inbox(WatchInboxRequest) -> [WatchInboxResponse] = watch(caller, body);
        watch_changes(WatchChangesRequest) -> [WatchChangesResponse] = watch_all(caller, body);
        list_changes(ListChangesRequest) -> ListChangesResponse = changes_of(caller, body);
        search_messages(SearchMessagesRequest) -> SearchMessagesResponse = search(caller, body);
        reopen_conversation(ReopenConversationRequest) -> ReopenConversationResponse = reopen(caller, body);
        add_participant(AddParticipantRequest) -> AddParticipantResponse = add(caller, body);
        remove_participant(RemoveParticipantRequest) -> RemoveParticipantResponse = remove(caller, body);
        assign_conversation(AssignConversationRequest) -> AssignConversationResponse = assign(caller, body);
        update_conversation(UpdateConversationRequest) -> UpdateConversationResponse = update(caller, body);
        mark_read(MarkReadRequest) -> MarkReadResponse = mark(caller, body);
    }
}
