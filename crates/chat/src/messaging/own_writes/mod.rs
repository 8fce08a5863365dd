//! Writes that a visitor or an agent makes with their own token (ADR 35). They are checked here, and then take
//! the platform's path.

pub(super) mod agent;
pub(crate) mod allowance;
mod changes;

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::DEFAULT_CLASS;
use eunoe_core::data::{
    self, ConversationState, DeskAction, NewParticipant, Operation, ParticipantKind, Profile, Reply, Viewer,
};
use eunoe_types::{ConversationId, ErrorCode, Outcome, Role, Seq, TenantId, TimeMs, content_type};

use super::conversations::reply_error;
use super::create::by_request_id;
use super::{Ack, ChatService, MessageInput, NewConversation, Upload, UploadInput};
use crate::call::caller::{Caller, Reader};
use crate::storage::cache::conversation_not_found;
use crate::storage::content::{PartContent, PartInput};
use crate::storage::naming::{ConversationName, Person};
use crate::storage::rejection::{no_such_parent, parent_is_note};
use allowance::{Allowance, Kind};

/// A person whose tenant lets them write, for one call.
pub struct OwnWriter {
    tenant: TenantId,
    reader: Reader,
    /// The spelling under which they are stored.
    subject: String,
    purposes: Vec<String>,
    /// Whether they may edit and redact their messages.
    may_change: bool,
    allowance: Allowance,
}

fn not_allowed() -> ApiError {
    let message =
        "this call needs the role platform, or a purpose that the tenant's policy lists in `[tokens]`";
    ApiError::new(ErrorCode::PermissionDenied, "ROLE", message)
}

/// Fails with the first of these fields that is set.
fn refuse_set(fields: &[(&str, bool)]) -> ApiResult<()> {
    let Some((field, _)) = fields.iter().find(|(_, is_set)| *is_set) else {
        return Ok(());
    };
    Err(ApiError {
        field: Some((*field).to_owned()),
        ..ApiError::new(
            ErrorCode::PermissionDenied,
            "NOT_WITH_TOKEN",
            "this person's token may not use this value",
        )
    })
}

/// Refuses the parts that only staff may write.
fn check_parts(viewer: Viewer, parts: &[PartInput]) -> ApiResult<()> {
    let is_about_others = |part: &PartInput| !part.about.is_empty();
    let is_event = |part: &PartInput| matches!(&part.content, PartContent::Data { content_type, .. } if content_type == content_type::EVENT);
    refuse_set(&[
        (
            "parts.about",
            viewer.is_visitor && parts.iter().any(is_about_others),
        ),
        (
            "parts.data.content_type",
            viewer.is_visitor && parts.iter().any(is_event),
        ),
    ])
}

/// Gives each person request ids of their own, so that none can probe or use up another's. Only keyed hashes of them
/// are stored.
fn scoped(subject: &str, request_id: &str) -> String {
    format!("\0{}\0{subject}{request_id}", subject.len())
}

impl OwnWriter {
    fn check_purpose(&self, purpose: &str) -> ApiResult<()> {
        self.purposes
            .iter()
            .any(|name| name == purpose)
            .then_some(())
            .ok_or_else(not_allowed)
    }

    fn scoped(&self, request_id: &str) -> String {
        scoped(&self.subject, request_id)
    }

    /// Runs a write that uses part of an allowance, unless it has no effect.
    async fn charged<T>(
        &self,
        kind: Kind,
        amount: u64,
        write: impl Future<Output = ApiResult<T>>,
    ) -> ApiResult<T> {
        self.allowance.take(kind, amount)?;
        write.await.inspect_err(|error| {
            if error.outcome == Outcome::NoEffect {
                self.allowance.give_back(kind, amount);
            }
        })
    }
}

impl ChatService {
    /// Counts a call against a person's rate, if their tenant lets tokens write. Returns `None` if it does not, and for
    /// the other roles.
    pub async fn count_write(&self, name: &TenantId, caller: &Caller) -> ApiResult<Option<OwnWriter>> {
        let (Role::Subject | Role::Agent, Some(mut subject)) = (caller.role, caller.name.clone()) else {
            return Ok(None);
        };
        let tenant = match self.context.known_tenant(name).await {
            Err(error) if error.code == ErrorCode::NotFound => return Ok(None),
            tenant => tenant?,
        };
        let rules = self.gate.rules(tenant.key().kid())?;
        let Some(limits) = rules
            .settings
            .policy
            .as_ref()
            .and_then(|policy| policy.tokens.as_ref())
        else {
            return Ok(None);
        };
        self.gate
            .respell(&tenant, &rules, "author.subject", &mut subject)?;
        let allowance = self
            .allowances
            .of(tenant.key().kid(), &subject, limits, caller.role == Role::Agent);
        allowance.take(Kind::Writes, 1)?;
        Ok(Some(OwnWriter {
            tenant: name.clone(),
            reader: caller.reader()?,
            subject,
            purposes: limits.purposes.clone(),
            may_change: limits.own_changes,
            allowance,
        }))
    }

    /// Returns a request id as it is stored if the reader has written with it. A platform's are stored as they are.
    pub(super) async fn own_request_id(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        request_id: &str,
    ) -> ApiResult<Option<String>> {
        let (Reader::Visitor(subject) | Reader::Participant(subject)) = reader else {
            return Ok(None);
        };
        let tenant = self.context.known_tenant(tenant).await?;
        let rules = self.gate.rules(tenant.key().kid())?;
        let mut subject = subject.clone();
        self.gate.respell(&tenant, &rules, "subject", &mut subject)?;
        Ok(Some(scoped(&subject, request_id)))
    }

    /// Admits a write. Returns `None` for a platform, which may write as anyone.
    pub async fn own_writer(&self, tenant: &TenantId, caller: &Caller) -> ApiResult<Option<OwnWriter>> {
        if caller.role == Role::Platform {
            return Ok(None);
        }
        let writer = Box::pin(self.count_write(tenant, caller)).await?;
        writer.map(Some).ok_or_else(not_allowed)
    }

    /// Returns a conversation in which the person takes part, and their place in it.
    async fn place_of(
        &self,
        writer: &OwnWriter,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<(ConversationId, Viewer)> {
        writer.check_purpose(purpose)?;
        self.place_of_reader(&writer.tenant, &writer.reader, name, purpose)
            .await
    }

    /// Like [`place_of`](Self::place_of), for content. The kind of its author decides who owns it.
    async fn place_of_author(
        &self,
        writer: &OwnWriter,
        id: ConversationId,
        purpose: &str,
        author: &Person,
    ) -> ApiResult<Viewer> {
        let place = self.place_of(writer, &ConversationName::Id(id), purpose).await;
        let (_, viewer) = place.map_err(|error| match error.code == ErrorCode::NotFound {
            true => conversation_not_found("conversation_id"),
            false => error,
        })?;
        let kind = if viewer.is_visitor {
            ParticipantKind::Visitor
        } else {
            ParticipantKind::Agent
        };
        refuse_set(&[("author.kind", author.kind != kind)])?;
        Ok(viewer)
    }

    /// Checks that a person may close a conversation, and returns its id.
    #[boxed]
    pub async fn admit_closing(
        &self,
        writer: &OwnWriter,
        name: &ConversationName,
        purpose: &str,
        time: Option<TimeMs>,
    ) -> ApiResult<ConversationName> {
        refuse_set(&[("close_time", time.is_some())])?;
        writer.check_purpose(purpose)?;
        self.closable_by(&writer.tenant, &writer.reader, name, purpose)
            .await
    }

    /// Checks that a person serves a conversation and so may assign it, and returns its id.
    #[boxed]
    pub async fn admit_assignment(
        &self,
        writer: &OwnWriter,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<ConversationName> {
        let (id, viewer) = self.place_of(writer, name, purpose).await?;
        refuse_set(&[("assignee", viewer.is_visitor)])?;
        Ok(ConversationName::Id(id))
    }

    /// Checks a visitor's new conversation, adds the agent that their token names, and passes it to `create`.
    pub async fn create_own<T, F: Future<Output = ApiResult<T>>>(
        &self,
        writer: &OwnWriter,
        mut new: NewConversation,
        agent: Option<String>,
        create: impl FnOnce(NewConversation) -> F,
    ) -> ApiResult<T> {
        new.purposes
            .iter()
            .try_for_each(|purpose| writer.check_purpose(purpose))?;
        refuse_set(&[
            // References belong to the tenant. A visitor could find out which exist, or take one.
            ("external_ref", !new.external_ref.is_empty()),
            ("profile", new.profile != Profile::Support),
            (
                "participants",
                new.participants
                    .iter()
                    .any(|person| person.kind != ParticipantKind::Visitor),
            ),
            ("retention_class", new.retention_class != DEFAULT_CLASS),
            ("origin", !new.origin.is_empty()),
            ("origin_file", new.origin_file.is_some()),
            ("create_time", new.time.is_some()),
        ])?;
        new.request_id = writer.scoped(&new.request_id);
        let kind = ParticipantKind::Agent;
        new.participants
            .extend(agent.map(|subject| Person { subject, kind }));
        let name = by_request_id(&new.request_id);
        let has_agent = new.participants.len() > 1;
        // A page repeats the call whenever it loads.
        let is_new = self.find_own(writer, &name).await?.is_none();
        let created = writer
            .charged(Kind::Conversations, is_new.into(), create(new))
            .await?;
        if has_agent {
            self.assign_first_agent(writer, &name)
                .await
                .map_err(ApiError::after_the_effect)?;
        }
        Ok(created)
    }

    async fn find_own(&self, writer: &OwnWriter, name: &[u8]) -> ApiResult<Option<ConversationId>> {
        let keys = &self.context.keys;
        let tenant = self.context.known_tenant(&writer.tenant).await?;
        Ok(keys
            .known_conversation(&tenant, name)?
            .filter(|id| !keys.is_fenced(&id.kid())))
    }

    /// Makes the agent who joined a conversation at its creation the assignee, so that a hand-over removes them.
    /// It does nothing once the conversation has changed.
    async fn assign_first_agent(&self, writer: &OwnWriter, name: &[u8]) -> ApiResult<()> {
        let Some(id) = self.find_own(writer, name).await? else {
            return Ok(());
        };
        self.context.barriers(&id).await?;
        let rows = self.rows(&id).await?;
        let desk = self.sight(&id, Viewer::TENANT).await?.desk;
        let is_unchanged = rows.head.last_seq == Seq(0)
            && rows.head.state == ConversationState::Open
            && desk.assignee.is_none()
            && desk.removed.is_empty();
        let ([_, row], true) = (&rows.participants[..], is_unchanged) else {
            return Ok(());
        };
        if row.kind != ParticipantKind::Agent || !self.context.groups.is_in_use(row.kid)? {
            return Ok(());
        }
        let agent = Some(NewParticipant {
            kid: row.kid,
            kind: row.kind,
            sealed: &row.sealed,
        });
        let action = DeskAction::Assign {
            agent,
            remove_previous: false,
        };
        let reply = self
            .execute(&id, data::encode_operation(&Operation::Desk(id, action)))
            .await?;
        (reply == Reply::Done)
            .then_some(())
            .ok_or_else(|| reply_error(&reply))
    }

    /// Appends a person's own message. A visitor's ack has the sequence number that they see.
    pub async fn append_own(&self, writer: &OwnWriter, mut message: MessageInput) -> ApiResult<Ack> {
        let id = message.conversation;
        let viewer = self
            .place_of_author(writer, id, &message.purpose, &message.author)
            .await?;
        refuse_set(&[
            ("time", message.time.is_some()),
            ("private", viewer.is_visitor && message.is_private),
        ])?;
        check_parts(viewer, &message.parts)?;
        message.request_id = message.request_id.map(|given| writer.scoped(&given));
        let bytes = message.parts.iter().map(|part| part.content.size() as u64).sum();
        let appended = writer.charged(Kind::Bytes, bytes, self.append(&writer.tenant, message));
        let ack = appended.await.map_err(|error| {
            match viewer.is_visitor && error.reason == parent_is_note().reason {
                true => no_such_parent(),
                false => error,
            }
        })?;
        match viewer.is_visitor {
            true => self
                .without_notes(ack, viewer)
                .await
                .map_err(ApiError::after_the_effect),
            false => Ok(ack),
        }
    }

    pub(super) async fn without_notes(&self, mut ack: Ack, viewer: Viewer) -> ApiResult<Ack> {
        let group = self.context.groups.of(&ack.conversation);
        let head = group.ask(data::HeadOf(ack.conversation)).await?;
        if head.is_none_or(|head| head.last_seq < ack.seq) {
            // This node may lack a note that precedes the message.
            self.context.barrier_of(group).await?;
        }
        ack.seq = self.sight(&ack.conversation, viewer).await?.shown(ack.seq);
        ack.position.seq = super::sight::position_seq(viewer, ack.seq);
        Ok(ack)
    }

    /// Starts a person's own upload.
    #[boxed]
    pub async fn upload_own(
        self: &Arc<Self>,
        writer: &OwnWriter,
        mut input: UploadInput,
    ) -> ApiResult<Upload> {
        let viewer = self
            .place_of_author(writer, input.conversation, &input.purpose, &input.author)
            .await?;
        refuse_set(&[
            ("time", input.time.is_some()),
            ("edited_message_id", input.edited.is_some()),
            ("about", viewer.is_visitor && !input.about.is_empty()),
        ])?;
        input.request_id = input.request_id.map(|given| writer.scoped(&given));
        let size = input.size;
        writer
            .charged(
                Kind::Bytes,
                size,
                self.upload_as(&writer.tenant, &writer.reader, input),
            )
            .await
    }
}
