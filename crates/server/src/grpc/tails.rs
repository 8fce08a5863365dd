//! The requests and events of tails, and the stream that carries many of them.

use std::sync::Arc;

use eunoe_chat::messaging::{
    Caller, ChatService, FeedEvent, FeedHandle, Position, TailEvent, TailRequest, TailStart, WantedNotices,
};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::Faults;
use eunoe_proto::chat::{self as proto, subscription_event::Outcome, tail_conversation_request::Start};
use eunoe_types::limits::FEED_CHANGES_MAX;
use eunoe_types::{Seq, TenantId};
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use tokio_util::task::AbortOnDropHandle;
use tonic::{Status, Streaming};

use super::append::next;
use super::status::{to_rpc_status, to_status};
use super::{auth, convert, input};
use crate::tls::ClientIdentity;

type Requests = Streaming<proto::TailConversationsRequest>;
type Batches = BoxStream<'static, ApiResult<Vec<FeedEvent>>>;

pub(super) fn request(request: proto::TailConversationRequest) -> ApiResult<TailRequest> {
    Ok(TailRequest {
        name: input::conversation(request.conversation, &request.conversation_id)?,
        purpose: input::purpose("purpose", request.purpose)?,
        start: match request.start {
            None => TailStart::Now,
            Some(Start::AfterSeq(seq)) => TailStart::After(Seq(seq)),
            Some(Start::Position(token)) => TailStart::Position(token),
        },
        wanted: WantedNotices {
            drafts: request.drafts,
            read_markers: request.read_markers,
        },
    })
}

pub(super) fn event(event: TailEvent, position: Position) -> proto::TailConversationResponse {
    use proto::tail_conversation_response::Event;
    let event = match event {
        TailEvent::Message(message) => Event::Message(convert::message(*message)),
        TailEvent::Edited(message) => Event::Edited(convert::message(*message)),
        TailEvent::Redacted(message) => Event::Redacted(convert::message(*message)),
        TailEvent::Closed(time) => Event::Closed(proto::ConversationClosed {
            time: Some(convert::timestamp(time)),
        }),
        TailEvent::Typing(participant, active) => Event::Typing(proto::TypingNotice {
            participant: Some(convert::participant(participant)),
            active,
        }),
        TailEvent::Draft(message, number) => Event::Draft(convert::draft(*message, number)),
        TailEvent::ReadMarker(participant, seq) => Event::ReadMarker(proto::ReadMarker {
            participant: Some(convert::participant(participant)),
            seq: seq.0,
        }),
        TailEvent::Erased => Event::Erased(proto::ContentErased {}),
        TailEvent::Withheld => Event::Withheld(proto::ContentWithheld { reinstated: false }),
        // Released clients ignore an unknown event, but read again after this one.
        TailEvent::Reinstated => Event::Withheld(proto::ContentWithheld { reinstated: true }),
        TailEvent::Heartbeat => Event::Heartbeat(proto::Heartbeat {}),
    };
    proto::TailConversationResponse {
        as_visitor: Some(position.is_of_visitor()),
        event: Some(event),
        position: position.encode(),
    }
}

/// Serves `TailConversations`. The response starts immediately, so a caller may wait for it before it sends.
pub(super) fn serve(
    chat: &Arc<ChatService>,
    faults: &Faults,
    identity: ClientIdentity,
    requests: Requests,
) -> ApiResult<BoxStream<'static, Result<proto::TailConversationsResponse, Status>>> {
    let caller = auth::reading(&identity)?;
    let started = start(chat.clone(), identity.clone(), caller, requests);
    let batches = stream::once(started).try_flatten().boxed();
    let faults = faults.clone();
    let respond = move |batch: ApiResult<Vec<FeedEvent>>| match batch {
        Ok(events) => Ok(proto::TailConversationsResponse {
            events: events.into_iter().map(|it| feed_event(it, &faults)).collect(),
        }),
        Err(error) => Err(to_status(&error, &faults)),
    };
    Ok(auth::until_expired(identity, batches).map(respond).boxed())
}

async fn start(
    chat: Arc<ChatService>,
    identity: ClientIdentity,
    caller: Caller,
    mut requests: Requests,
) -> ApiResult<Batches> {
    let Some(first) = next(&chat, &mut requests).await? else {
        return Ok(stream::empty().boxed());
    };
    let tenant = auth::tenant(&identity, &first.tenant)?;
    let (feed, batches) = chat.feed(&tenant, &caller)?;
    // In its own task, because a subscription holds keys while it starts, even if the caller stops reading.
    let changing = AbortOnDropHandle::new(tokio::spawn(change(chat, feed, tenant, first, requests)));
    let failure = stream::once(changing).filter_map(async |ended| Some(Err(ended.ok()?.err()?)));
    Ok(stream::select(batches, failure).boxed())
}

/// Applies the requests in order, until they or the feed end.
async fn change(
    chat: Arc<ChatService>,
    feed: FeedHandle,
    tenant: TenantId,
    first: proto::TailConversationsRequest,
    mut requests: Requests,
) -> ApiResult<()> {
    let mut pending = Some(first);
    while let Some(changes) = pending {
        auth::same_tenant(&tenant, &changes.tenant)?;
        for (field, entries) in [
            ("subscribe", changes.subscribe.len()),
            ("unsubscribe", changes.unsubscribe.len()),
        ] {
            if entries > FEED_CHANGES_MAX {
                return Err(ApiError::invalid(
                    field,
                    format!("must be at most {FEED_CHANGES_MAX}"),
                ));
            }
        }
        let parse = |proto::Subscription { id, tail }| {
            let tail = tail.ok_or_else(|| ApiError::invalid("tail", "must be set"));
            (
                id,
                tail.and_then(|tail| auth::same_tenant(&tenant, &tail.tenant).and_then(|()| request(tail))),
            )
        };
        let subscribe = changes.subscribe.into_iter().map(parse).collect();
        if !feed.change(changes.unsubscribe, subscribe).await {
            break;
        }
        pending = next(&chat, &mut requests).await?;
    }
    Ok(())
}

fn feed_event(FeedEvent { id, item, leader }: FeedEvent, faults: &Faults) -> proto::SubscriptionEvent {
    let outcome = match item {
        Ok((next, position)) => Outcome::Tail(event(next, position)),
        Err(error) => Outcome::Error(to_rpc_status(&error, faults)),
    };
    proto::SubscriptionEvent {
        id,
        outcome: Some(outcome),
        leader: leader.unwrap_or_default(),
    }
}
