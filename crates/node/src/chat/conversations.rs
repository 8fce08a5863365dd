//! Conversations: read, listed by participant, and closed.

use eunoe_core::control;
use eunoe_core::data::{
    self, ConversationRow, ConversationState, HeadRow, Operation, ParticipantRow, Profile, Reply,
};
use eunoe_proto::record::{ChangeKind, Details};
use eunoe_types::{ConversationId, Fault, Kid, Seq, TenantId, TimeMs};

use super::content::{Naming, ROW_CONVERSATION};
use super::rejection::rejection_error;
use super::scan::served_person;
use super::tokens::{decode_conversation, encode_conversation};
use super::{Caller, ChatService, ConversationName, MaybeErased, ParticipantView, Reader, page_size};
use crate::accountability::ledger::buffer::Object;
use crate::api_error::{ApiError, ApiResult};
use crate::groups::SubmitError;
use crate::rights::permit::{Involvement, Refusal, Rules};

/// Maximum conversations scanned for one page, including those filtered out.
const SCAN_MAX: usize = 4_000;

/// A conversation without its messages.
pub struct ConversationView {
    /// Its id.
    pub id: ConversationId,
    /// Ownership rule.
    pub profile: Profile,
    /// Title and external reference.
    pub naming: MaybeErased<Naming>,
    /// In order of first appearance.
    pub participants: Vec<ParticipantView>,
    /// Open, or closed with the time of closing.
    pub state: ConversationState,
    /// Purposes.
    pub purposes: Vec<String>,
    /// The name of its retention class.
    pub retention_class: String,
    /// When it was created.
    pub created: TimeMs,
    /// Sequence number of the last message.
    pub head: Seq,
    /// Whether the title and external reference are missing because they are withheld.
    pub withheld: bool,
    /// What a desk has added.
    pub desk: DeskView,
}

/// What a desk has added to a conversation. Participants are identified by their index.
#[derive(Default)]
pub struct DeskView {
    /// The assigned participant.
    pub assignee: Option<usize>,
    /// The participants who were removed.
    pub removed: Vec<usize>,
    /// Labels and custom fields.
    pub details: Details,
    /// The last message that each participant has read.
    pub read_markers: Vec<(usize, Seq)>,
}

/// Returns the lookup name for an external reference. The first byte distinguishes it from request ids.
pub(crate) fn by_external_ref(reference: &str) -> Vec<u8> {
    [&[0], reference.as_bytes()].concat()
}

/// The rows of a conversation, still encrypted.
pub(crate) type Rows = (ConversationRow, HeadRow, Vec<ParticipantRow>);

impl ChatService {
    /// Submits an operation and waits for its reply.
    pub(crate) async fn execute(&self, id: &ConversationId, operation: Vec<u8>) -> ApiResult<Reply> {
        let submitted = self.submit_operation(id, operation).await?;
        Ok(submitted.await.unwrap_or(Err(SubmitError::Unknown))?)
    }

    /// Returns one conversation.
    pub async fn get_conversation(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<ConversationView> {
        let reader = &caller.reader()?;
        let cached = self.readable(tenant, reader, name, purpose).await?;
        let visit = self
            .ledger
            .visit(tenant, caller, Object::Conversation(cached.id), purpose)
            .await?;
        let rows = self.rows(&cached.id)?;
        self.ledger.note_participants(visit.as_ref(), &rows.0, &rows.2)?;
        let mut view = self.permitted_view(&cached.id, rows, (reader, Some(purpose)))?;
        self.add_read_markers(&mut view, reader)?;
        Ok(view)
    }

    /// Closes a conversation.
    pub async fn close_conversation(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        purpose: &str,
        time: Option<TimeMs>,
    ) -> ApiResult<ConversationView> {
        self.context.quota.take(tenant, 1)?;
        let cached = self.accessible(tenant, &Reader::Tenant, name, purpose).await?;
        let now = self.context.groups.clock().date()?;
        let newest_time = self.context.groups.control().with_view(control::newest_time)??;
        if now.after_days(1) < newest_time {
            // Retention periods counted from this time would expire days too early.
            return Err(ApiError::clock_behind());
        }
        let operation = Operation::Close {
            conversation: cached.id,
            time: self.date("close_time", time)?,
        };
        let operation = data::encode_operation(&operation);
        self.ledger
            .note_conversation_change(tenant, caller, ChangeKind::Conversation, &cached)
            .await?;
        let reply = self.execute(&cached.id, operation).await?;
        let Reply::Closed { .. } = reply else {
            return Err(reply_error(&reply));
        };
        self.view(&cached.id).await.map_err(ApiError::after_the_effect)
    }

    /// Lists the conversations that a subject participates in or that have parts about the subject, starting
    /// after a token. Omits those that lack the purpose and those that `reader` may not read. A page ends
    /// early if it would exceed the byte limit of a message page. Also returns the next page's token.
    pub async fn list_conversations(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        subject: &str,
        purpose: &str,
        size: usize,
        token: Option<&str>,
    ) -> ApiResult<(Vec<ConversationView>, Option<String>)> {
        let reader = &caller.reader()?;
        let after = token.map(decode_conversation).transpose()?;
        let tenant = self.context.known_tenant(tenant).await?;
        self.context.barrier_of_all().await?;
        let rules = self.gate.rules(tenant.key().kid())?;
        rules.permit_tenant(purpose)?;
        let Some(kid) = self.gate.find_subject(&tenant, subject)? else {
            return Err(ApiError::not_found("subject", "no such subject"));
        };
        if !is_permitted(
            self.gate
                .permit(&rules, Some(kid), purpose, Involvement::Mentioned),
        )? {
            return Ok((Vec::new(), None));
        }
        let (mut page, mut bytes) = (Vec::new(), 0);
        let mut cursor = after;
        for _ in 0..SCAN_MAX {
            let Some(id) = self.next_conversation(&kid, cursor.as_ref())? else {
                return Ok((page, None));
            };
            if page.len() == size {
                return Ok((page, cursor.map(encode_conversation)));
            }
            let rows = self.rows(&id)?;
            if rows.0.purposes.iter().any(|allowed| allowed == purpose)
                && self.may_read(&tenant, reader, &id)?
                && is_permitted(self.gate.permit_served(
                    &rules,
                    self.served_by(&rules, &id, &rows.0)?,
                    purpose,
                ))?
            {
                let visit = self
                    .ledger
                    .visit(tenant.id(), caller, Object::Conversation(id), purpose)
                    .await?;
                self.ledger.note_participants(visit.as_ref(), &rows.0, &rows.2)?;
                let view = self.permitted_view(&id, rows, (reader, Some(purpose)))?;
                bytes += view.response_bytes();
                // The next page starts with this conversation: the cursor is still at the previous one.
                if bytes > page_size::RESPONSE_BYTES_MAX && !page.is_empty() {
                    return Ok((page, cursor.map(encode_conversation)));
                }
                page.push(view);
            }
            cursor = Some(id);
        }
        Ok((page, cursor.map(encode_conversation)))
    }

    /// Returns the subject's smallest conversation id after `after`. The ids are spread over all data groups.
    pub(crate) fn next_conversation(
        &self,
        kid: &Kid,
        after: Option<&ConversationId>,
    ) -> ApiResult<Option<ConversationId>> {
        let mut next: Option<ConversationId> = None;
        for group in self.context.groups.data() {
            let found = group.with_view(|view| data::conversations_of(view, kid, after, 1))??;
            next = next.into_iter().chain(found).min();
        }
        Ok(next)
    }

    /// Returns a conversation's current state, for the response to the caller that changed it.
    pub(crate) async fn view(&self, id: &ConversationId) -> ApiResult<ConversationView> {
        self.context.barriers(id).await?;
        self.permitted_view(id, self.rows(id)?, (&Reader::Tenant, None))
    }

    /// Returns the person whom a SUPPORT conversation is about, if the tenant has rules that depend on it.
    fn served_by(&self, rules: &Rules, id: &ConversationId, row: &ConversationRow) -> ApiResult<Option<Kid>> {
        let is_needed = rules.is_active && row.profile == Profile::Support;
        Ok(is_needed
            .then(|| served_person(&self.context.groups, id, row.principal))
            .transpose()?)
    }

    /// Decrypts a conversation without the references of restricted people, and without the title of one.
    pub(crate) fn permitted_view(
        &self,
        id: &ConversationId,
        rows: Rows,
        (reader, purpose): (&Reader, Option<&str>),
    ) -> ApiResult<ConversationView> {
        let rules = self.gate.rules(rows.0.tenant)?;
        let people = rows
            .2
            .iter()
            .map(|row| self.gate.is_concealed(&rules, row.kid, purpose));
        let concealed = people.collect::<ApiResult<Vec<bool>>>()?;
        let served = self.served_by(&rules, id, &rows.0)?.unwrap_or(id.kid());
        let is_served_concealed = self.gate.is_concealed(&rules, served, purpose)?;
        let mut view = self.decrypt_conversation(id, rows)?;
        let people = view.participants.iter_mut().zip(concealed);
        people
            .filter(|(_, is_concealed)| *is_concealed)
            .for_each(|(person, _)| person.conceal());
        if is_served_concealed && matches!(view.naming, MaybeErased::Ok(_)) {
            (view.naming, view.withheld) = (MaybeErased::Erased, true);
        }
        self.add_desk(&mut view, reader)?;
        Ok(view)
    }

    pub(crate) fn rows(&self, id: &ConversationId) -> ApiResult<Rows> {
        let rows = self.context.groups.of(id).with_view(|view| {
            let (row, head) = (data::conversation(view, id)?, data::head(view, id)?);
            Ok::<_, Fault>((row.zip(head), data::participants(view, id)?))
        })??;
        match rows {
            (Some((row, head)), participants) => Ok((row, head, participants)),
            (None, _) => Err(ApiError::not_found("conversation", "no such conversation")),
        }
    }

    pub(crate) fn decrypt_conversation(
        &self,
        id: &ConversationId,
        rows: Rows,
    ) -> ApiResult<ConversationView> {
        let (row, head, participants) = rows;
        let naming = match self.cipher.decrypt_row(id, ROW_CONVERSATION, &row.sealed)? {
            MaybeErased::Ok(content) => MaybeErased::Ok(Naming::decode(&content).map_err(Fault::from)?),
            MaybeErased::Erased => MaybeErased::Erased,
        };
        let participants = participants
            .iter()
            .map(|row| self.cipher.decrypt_participant(id, row))
            .collect::<ApiResult<_>>()?;
        Ok(ConversationView {
            id: *id,
            profile: row.profile,
            naming,
            participants,
            state: head.state,
            retention_class: self.retention.retention_name(&row.tenant, row.retention)?,
            purposes: row.purposes,
            created: row.created,
            head: head.last_seq,
            withheld: false,
            desk: DeskView::default(),
        })
    }
}

/// Converts the result of a policy check into whether it passed.
pub(crate) fn is_permitted(checked: ApiResult<()>) -> ApiResult<bool> {
    match checked {
        Err(error) if Refusal::caused(&error) => Ok(false),
        checked => checked.map(|()| true),
    }
}

/// Converts an unexpected reply into an error: the operation was rejected, or the reply has the wrong type.
pub(crate) fn reply_error(reply: &Reply) -> ApiError {
    if let Reply::Rejected(rejection) = reply {
        return rejection_error(rejection);
    }
    ApiError::internal("unexpected reply to an operation")
}
