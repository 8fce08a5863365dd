//! Reopens a conversation, and changes its participants and assignee.

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::gate::permit::Involvement;
use eunoe_chat::messaging::ConversationView;
use eunoe_chat::messaging::conversations::reply_error;
use eunoe_chat::messaging::dating::already_expired;
use eunoe_chat::records::{is_conflict, retry_conflicts};
use eunoe_chat::storage::cache::CachedConversation;
use eunoe_chat::storage::naming::{ConversationName, Person};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::data::{
    self, ConversationState, DeskAction, NewParticipant, Operation, ParticipantKind, Reply,
};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_proto::record::{ChangeKind, Unused};
use eunoe_types::{ConversationId, Kid, TenantId, TimeMs, limits};

use super::DeskService;
use crate::stale_details;

/// How long before its expiry a conversation can no longer be reopened, so that the two never race.
const REOPEN_MARGIN_MS: u64 = 60_000;

/// A tenant's conversation, and the purpose for which it is changed.
#[derive(Clone, Copy)]
pub struct Target<'a> {
    /// The tenant.
    pub tenant: &'a TenantId,
    /// The conversation.
    pub name: &'a ConversationName,
    /// The purpose of the call.
    pub purpose: &'a str,
}

/// Converts the reply to an action.
pub(crate) fn done(reply: &Reply) -> ApiResult<()> {
    (*reply == Reply::Done)
        .then_some(())
        .ok_or_else(|| reply_error(reply))
}

impl DeskService {
    /// Starts a change of a conversation that is not erased, and whose purpose is permitted unless the change
    /// only limits access.
    pub(crate) async fn changeable(
        &self,
        Target {
            tenant,
            name,
            purpose,
        }: Target<'_>,
        reader: &Reader,
        only_limits: bool,
    ) -> ApiResult<Arc<CachedConversation>> {
        self.context.quota.take(tenant, 1)?;
        let cached = self.chat.accessible(tenant, reader, name, purpose).await?;
        self.cipher.newest(cached.id.kid())?;
        if !only_limits {
            self.gate.check_purpose(&cached, purpose)?;
        }
        Ok(cached)
    }

    pub(crate) async fn apply_action(&self, id: &ConversationId, action: DeskAction<'_>) -> ApiResult<()> {
        let reply = self
            .chat
            .execute(id, data::encode_operation(&Operation::Desk(*id, action)))
            .await?;
        done(&reply)
    }

    async fn changed(
        &self,
        Target { tenant, purpose, .. }: Target<'_>,
        caller: &Caller,
        cached: &Arc<CachedConversation>,
        action: DeskAction<'_>,
    ) -> ApiResult<ConversationView> {
        self.ledger
            .note_conversation_change(tenant, caller, ChangeKind::Conversation, cached)
            .await?;
        let id = &cached.id;
        let attempt = || async {
            let group = self.context.groups.of(id);
            if self.gate.awaits_confirmation(cached.tenant())? {
                Box::pin(stale_details::remove(&self.chat, self.chat.journal(cached), None)).await?;
            }
            let version = group.ask(data::DeskOf(*id)).await?.version;
            let applied = self
                .apply_action(id, DeskAction::AtVersion(version, Box::new(action.clone())))
                .await;
            // The call has passed a barrier, so only a retry needs another.
            if applied.as_ref().is_err_and(is_conflict) {
                self.context.barrier_of(group).await?;
            }
            applied
        };
        retry_conflicts(attempt).await?;
        let joined = match &action {
            DeskAction::Add(person) => Some(person.kid),
            DeskAction::Assign { agent, .. } => agent.as_ref().map(|agent| agent.kid),
            DeskAction::Remove(_)
            | DeskAction::Reopen(_)
            | DeskAction::Write(_)
            | DeskAction::Rename(_)
            | DeskAction::AtVersion(..) => None,
        };
        Box::pin(self.chat.journal_removals(cached, joined))
            .await
            .map_err(ApiError::after_the_effect)?;
        self.chat.changed_view(tenant, caller, cached, purpose).await
    }

    /// Makes a closed conversation accept messages again.
    #[boxed]
    pub async fn reopen(&self, target: Target<'_>, caller: &Caller) -> ApiResult<ConversationView> {
        retry_conflicts(|| self.try_reopen(target, caller)).await
    }

    async fn try_reopen(&self, target: Target<'_>, caller: &Caller) -> ApiResult<ConversationView> {
        let cached = self.changeable(target, &Reader::Tenant, false).await?;
        let ConversationState::Closed(closed) = self.chat.rows(&cached.id).await?.head.state else {
            let view = self
                .chat
                .permitted_view(target.tenant, caller, &cached, target.purpose);
            return view.await.map_err(ApiError::unknown_if_transient);
        };
        let now = self.context.groups.clock().date()?;
        let control = self.context.groups.control();
        // A shorter rule may take effect within the margin.
        let soon = TimeMs(now.0 + REOPEN_MARGIN_MS);
        let periods = control
            .with_view(|view| control::retention_periods(view, &cached.tenant(), cached.retention, soon))??;
        if periods.end_of_closed(closed).is_some_and(|end| end <= soon) {
            return Err(already_expired(
                "the conversation's retention period after closing has ended",
            ));
        }
        if self.gate.rules(cached.tenant())?.settings.policy.is_some() {
            // Its idle period starts again.
            let records = self.context.records();
            let name = RecordName::new(Collection::Unused, cached.id.kid(), []);
            let mark = Unused {
                since_ms: now.0,
                activity: 0,
            };
            records
                .write_data(vec![records.put(
                    name,
                    &[cached.tenant()],
                    Expected::Any,
                    &mark,
                )?])
                .await?;
        }
        self.changed(target, caller, &cached, DeskAction::Reopen(closed))
            .await
    }

    /// Adds a participant, or restores one who was removed.
    #[boxed]
    pub async fn add_participant(
        &self,
        target: Target<'_>,
        caller: &Caller,
        person: Person,
    ) -> ApiResult<ConversationView> {
        let cached = self.changeable(target, &Reader::Tenant, false).await?;
        let kind = person.kind;
        let (kid, sealed) = self.joiner(target, &cached, "participant", person).await?;
        self.changed(
            target,
            caller,
            &cached,
            DeskAction::Add(NewParticipant {
                kid,
                kind,
                sealed: &sealed,
            }),
        )
        .await
    }

    /// Replaces a conversation's assignee, or with `None` ends the assignment.
    #[boxed]
    pub async fn assign(
        &self,
        target: Target<'_>,
        caller: &Caller,
        agent: Option<String>,
        remove_previous: bool,
    ) -> ApiResult<ConversationView> {
        let cached = self.changeable(target, &Reader::Tenant, agent.is_none()).await?;
        let kind = ParticipantKind::Agent;
        let joiner = match agent {
            Some(subject) => Some(
                self.joiner(target, &cached, "assignee", Person { subject, kind })
                    .await?,
            ),
            None => None,
        };
        let agent = joiner.as_ref().map(|(kid, sealed)| NewParticipant {
            kid: *kid,
            kind,
            sealed,
        });
        self.changed(
            target,
            caller,
            &cached,
            DeskAction::Assign {
                agent,
                remove_previous,
            },
        )
        .await
    }

    /// Returns the key and encrypted reference of a person who joins. No key is created if they are refused.
    async fn joiner(
        &self,
        Target { tenant, purpose, .. }: Target<'_>,
        cached: &CachedConversation,
        field: &str,
        mut person: Person,
    ) -> ApiResult<(Kid, Vec<u8>)> {
        let tenant = self.context.known_tenant(tenant).await?;
        let rules = self.gate.rules(cached.tenant())?;
        self.gate.respell(&tenant, &rules, field, &mut person.subject)?;
        let member = self
            .gate
            .participant(&tenant, &person.subject, &cached.id)
            .await?;
        let known = member
            .map(|it| it.row.kid)
            .or(self.gate.current_key(&tenant, &person.subject)?);
        let participants = self.chat.rows(&cached.id).await?.participants;
        match participants.iter().find(|row| Some(row.kid) == known) {
            Some(row) if row.kind != person.kind => {
                return Err(ApiError::invalid(
                    field,
                    "must not take part in the conversation in another role",
                ));
            }
            None if participants.len() >= limits::PARTICIPANTS_MAX => {
                return Err(reply_error(&Reply::Rejected(
                    data::Rejection::TooManyParticipants,
                )));
            }
            None => self
                .gate
                .admit(cached.tenant(), Growth::Anywhere(person.subject.len()))?,
            Some(_) => {}
        }
        if person.kind == ParticipantKind::Visitor {
            self.gate.permit(&rules, known, purpose, Involvement::Owner)?;
        }
        let kid = match known {
            Some(kid) => kid,
            None => self.gate.current_or_new_key(&tenant, &person.subject).await?,
        };
        Ok((
            kid,
            self.cipher.encrypt_participant(
                &tenant,
                &cached.id,
                self.cipher.newest(cached.id.kid())?,
                kid,
                &person,
            )?,
        ))
    }

    /// Ends a participant's access.
    #[boxed]
    pub async fn remove_participant(
        &self,
        target: Target<'_>,
        caller: &Caller,
        subject: &str,
    ) -> ApiResult<ConversationView> {
        let cached = self.changeable(target, &Reader::Tenant, true).await?;
        let (_, kid) = self.participant_named(target.tenant, &cached.id, subject).await?;
        let is_visitor = self
            .chat
            .rows(&cached.id)
            .await?
            .participants
            .iter()
            .any(|row| row.kid == kid && row.kind == ParticipantKind::Visitor);
        if is_visitor && cached.served() == Some(kid) {
            return Err(ApiError::invalid(
                "subject",
                "must not be the person whom the conversation is about",
            ));
        }
        self.changed(target, caller, &cached, DeskAction::Remove(kid))
            .await
    }

    /// Returns the number and key of a current or former participant.
    pub(crate) async fn participant_named(
        &self,
        tenant: &TenantId,
        id: &ConversationId,
        subject: &str,
    ) -> ApiResult<(u32, Kid)> {
        let tenant = self.context.known_tenant(tenant).await?;
        let found = self.gate.participant(&tenant, subject, id).await?;
        found
            .map(|it| (it.number, it.row.kid))
            .ok_or_else(|| ApiError::not_found("subject", "no such participant"))
    }
}
