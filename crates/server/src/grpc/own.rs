//! The requests of people who write with their own token: what they may leave out, and whom they may name.

use eunoe_chat::messaging::{ChatService, NewConversation};
use eunoe_cluster::api_error::ApiResult;
use eunoe_proto::chat::{CreateConversationRequest, Participant, ParticipantKind, Profile};
use eunoe_types::{Role, TenantId, TimeMs};

use super::{auth, input};
use crate::tls::ClientIdentity;

/// Makes a caller with the role subject the person, unless the request names one.
pub(super) fn subject(caller: &ClientIdentity, subject: &mut String) {
    if caller.role == Role::Subject && subject.is_empty() {
        *subject = caller.subject.clone().unwrap_or_default();
    }
}

/// Makes the caller the author unless the request names one, and refuses any other person.
pub(super) fn author(caller: &ClientIdentity, field: &str, author: &mut Participant) -> ApiResult<()> {
    if author.subject.is_empty() {
        author.subject = caller.subject.clone().unwrap_or_default();
    }
    if author.kind == 0 {
        author.set_kind(if caller.role == Role::Agent {
            ParticipantKind::Agent
        } else {
            ParticipantKind::Visitor
        });
    }
    auth::only_self(
        &auth::reader(caller)?,
        &format!("{field}.subject"),
        &author.subject,
    )
}

/// Validates a new conversation of any caller, and passes it to `create`. The fields of its errors are within
/// `parent`, if there is one.
pub(super) async fn create<T, F: Future<Output = ApiResult<T>>>(
    chat: &ChatService,
    caller: &ClientIdentity,
    tenant: &TenantId,
    mut request: CreateConversationRequest,
    parent: Option<&str>,
    create: impl FnOnce(NewConversation) -> F,
) -> ApiResult<T> {
    let writer = chat.own_writer(tenant, &auth::accessor(caller)).await?;
    let validate = || {
        auth::same_tenant(tenant, &request.tenant)?;
        if writer.is_some() {
            complete(caller, &mut request)?;
        }
        input::new_conversation(request)
    };
    let new = validate().map_err(|error| {
        parent
            .into_iter()
            .fold(error, |error, parent| error.within(parent))
    })?;
    match writer {
        Some(writer) => {
            let earliest = caller
                .issued
                .map(|it| TimeMs(it.0.saturating_sub(caller.leeway_ms)));
            let agent = chat
                .agent_of_token(&writer, caller.agent.as_deref(), earliest)
                .await?;
            Box::pin(chat.create_own(&writer, new, agent, create)).await
        }
        None => create(new).await,
    }
}

fn complete(caller: &ClientIdentity, request: &mut CreateConversationRequest) -> ApiResult<()> {
    if request.profile == 0 {
        request.set_profile(Profile::Support);
    }
    if request.participants.is_empty() {
        request.participants.push(Participant::default());
    }
    let mut people = request.participants.iter_mut().enumerate();
    people.try_for_each(|(at, person)| author(caller, &format!("participants[{at}]"), person))
}
