//! `eunoe.desk.v1.DeskService`.

use std::sync::Arc;

use eunoe_node::api_error::ApiResult;
use eunoe_node::chat::{Caller, Reader};
use eunoe_node::desk::DeskService;
use eunoe_node::desk::entry::InboxEntry;
use eunoe_node::desk::search::Hit;
use eunoe_node::desk::watch::InboxChanges;
use eunoe_node::health::Faults;
use eunoe_proto::desk as proto;
use eunoe_proto::desk::desk_service_server;
use eunoe_types::{Seq, TenantId};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use tonic::{Request, Response, Status};

use super::status::{Respond as _, to_status};
use super::{auth, convert, input};

/// The desk service of one node.
pub struct Desk {
    service: Arc<DeskService>,
    faults: Faults,
}

type WatchStream = BoxStream<'static, Result<proto::WatchInboxResponse, Status>>;
type Answer<T> = Result<Response<T>, Status>;

impl Desk {
    /// Serves `service` over gRPC.
    pub fn new(service: Arc<DeskService>, faults: Faults) -> Self {
        Self { service, faults }
    }

    async fn search(
        &self,
        request: Request<proto::SearchMessagesRequest>,
    ) -> ApiResult<proto::SearchMessagesResponse> {
        let (caller, tenant) = identify(&request, &request.get_ref().tenant)?;
        let mut body = request.into_inner();
        if let (own @ Reader::Visitor(_), false) = (caller.reader()?, body.subject.is_empty()) {
            auth::only_self(&own, "subject", &body.subject)?;
        }
        let name = body
            .conversation
            .take()
            .map(|name| input::conversation_name(Some(name)))
            .transpose()?;
        let (hits, next_page_token) = self.service.search(&tenant, &caller, name, &body).await?;
        Ok(proto::SearchMessagesResponse {
            hits: hits.into_iter().map(hit).collect(),
            next_page_token,
        })
    }

    async fn list(&self, request: Request<proto::ListInboxRequest>) -> ApiResult<proto::ListInboxResponse> {
        let (caller, tenant) = identify(&request, &request.get_ref().tenant)?;
        let page = self
            .service
            .list_inbox(&tenant, &caller, request.into_inner())
            .await?;
        Ok(proto::ListInboxResponse {
            entries: page.entries.into_iter().map(entry).collect(),
            next_page_token: page.next_token,
            position: page.position,
        })
    }

    async fn watch(&self, request: Request<proto::WatchInboxRequest>) -> ApiResult<WatchStream> {
        let (identity, faults) = (auth::caller(&request)?, self.faults.clone());
        let (caller, tenant) = identify(&request, &request.get_ref().tenant)?;
        let responses = self
            .service
            .watch_inbox(&tenant, &caller, request.into_inner())
            .await?;
        let respond = move |item: ApiResult<InboxChanges>| {
            item.map(changes).map_err(|error| to_status(&error, &faults))
        };
        Ok(auth::until_expired(identity, responses).map(respond).boxed())
    }
}

/// Returns the caller, which must be able to read conversations, and the tenant that it names.
fn identify<T>(request: &Request<T>, tenant: &str) -> ApiResult<(Caller, TenantId)> {
    let identity = auth::caller(request)?;
    Ok((auth::reading(&identity)?, auth::tenant(&identity, tenant)?))
}

fn entry(entry: InboxEntry) -> proto::InboxEntry {
    let mut converted = proto::InboxEntry {
        conversation: Some(convert::conversation(entry.conversation)),
        activity_time: Some(convert::timestamp(entry.activity)),
        unread: entry.unread,
        ..Default::default()
    };
    if let Some(preview) = entry.preview {
        (converted.preview, converted.preview_private) = (preview.text, preview.is_private);
        converted.preview_author = Some(convert::participant(preview.author));
    }
    converted
}

fn changes(changes: InboxChanges) -> proto::WatchInboxResponse {
    proto::WatchInboxResponse {
        entries: changes.entries.into_iter().map(entry).collect(),
        removed_ids: changes.removed.iter().map(ToString::to_string).collect(),
        erased_ids: changes.erased.iter().map(ToString::to_string).collect(),
        reload: changes.reload,
        position: changes.position,
    }
}

fn hit(hit: Hit) -> proto::SearchHit {
    proto::SearchHit {
        conversation_id: hit.conversation.to_string(),
        external_ref: hit.external_ref,
        message: Some(convert::message(hit.message)),
    }
}

/// Implements the service. Each listed method changes a conversation with the expression after it, in which
/// the four names stand for the service, the request's body, the conversation and the caller.
macro_rules! desk_service {
    ($($method:ident($request:ident) -> $response:ident = |$service:ident, $body:ident, $target:ident, $caller:pat_param| $run:expr;)*) => {
        #[tonic::async_trait]
        impl desk_service_server::DeskService for Desk {
            $(
                async fn $method(&self, request: Request<proto::$request>) -> Answer<proto::$response> {
                    let ($service, $body) = (&self.service, request.get_ref());
                    let changed = async {
                        let ($caller, tenant) = identify(&request, &$body.tenant)?;
                        let name = input::conversation_name($body.conversation.clone())?;
                        let purpose = input::purpose("purpose", $body.purpose.clone())?;
                        let $target = (&tenant, &name, purpose.as_str());
                        let conversation = Some(convert::conversation($run.await?));
                        Ok(proto::$response { conversation })
                    };
                    self.faults.respond(changed.await)
                }
            )*

            type WatchInboxStream = WatchStream;

            async fn watch_inbox(&self, request: Request<proto::WatchInboxRequest>) -> Answer<WatchStream> {
                self.faults.respond(self.watch(request).await)
            }

            async fn list_inbox(&self, request: Request<proto::ListInboxRequest>) -> Answer<proto::ListInboxResponse> {
                self.faults.respond(self.list(request).await)
            }

            async fn search_messages(
                &self,
                request: Request<proto::SearchMessagesRequest>,
            ) -> Answer<proto::SearchMessagesResponse> {
                self.faults.respond(self.search(request).await)
            }
        }
    };
}

/// Returns the person whose marker a caller moves: the named one, or the caller.
fn marker_of(caller: &Caller, named: &str) -> ApiResult<String> {
    let reader = caller.reader()?;
    let own = caller
        .name
        .clone()
        .filter(|_| named.is_empty() && reader != Reader::Tenant);
    let subject = input::subject("subject", own.unwrap_or_else(|| named.to_owned()))?;
    auth::only_self(&reader, "subject", &subject).map(|()| subject)
}

fn assignee(named: &str) -> ApiResult<Option<String>> {
    (!named.is_empty())
        .then(|| input::subject("assignee", named.to_owned()))
        .transpose()
}

desk_service! {
    reopen_conversation(ReopenConversationRequest) -> ReopenConversationResponse =
        |service, body, target, _| service.reopen(target);
    add_participant(AddParticipantRequest) -> AddParticipantResponse =
        |service, body, target, _| service.add_participant(target, input::person("participant", body.participant.clone())?);
    remove_participant(RemoveParticipantRequest) -> RemoveParticipantResponse =
        |service, body, target, _| service.remove_participant(target, &input::subject("subject", body.subject.clone())?);
    assign_conversation(AssignConversationRequest) -> AssignConversationResponse =
        |service, body, target, _| service.assign(target, assignee(&body.assignee)?, body.remove_previous);
    update_conversation(UpdateConversationRequest) -> UpdateConversationResponse =
        |service, body, target, _| service.update_conversation(target, body);
    mark_read(MarkReadRequest) -> MarkReadResponse =
        |service, body, target, caller| service.mark_read(target, &caller, &marker_of(&caller, &body.subject)?, Seq(body.seq));
}
