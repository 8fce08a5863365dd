//! Conversations: created once per name, listed by participant, and closed permanently.

use eunoe_core::control;
use eunoe_core::data::{
    self, ConversationRow, ConversationState, CreateConversation, HeadRow, NewParticipant, Operation,
    ParticipantRow, Profile, Reply,
};
use eunoe_custody::Tenant;
use eunoe_types::{ConversationId, Fault, Kid, RetentionClass, Seq, TenantId, TimeMs};

use super::content::{Naming, ROW_CONVERSATION};
use super::rejection::rejection_error;
use super::tokens::{decode_conversation, encode_conversation};
use super::{ConversationName, Edge, MaybeErased, ParticipantView, Person, Reader, page_size};
use crate::api_error::{ApiError, ApiResult};
use crate::groups::SubmitError;

/// Maximum conversations scanned for one page, including those filtered out.
const SCAN_MAX: usize = 4_000;

/// A conversation to create, already validated against the limits.
pub struct NewConversation {
    /// Determines whose keys encrypt its parts.
    pub profile: Profile,
    /// May be empty.
    pub external_ref: String,
    /// Identifies the conversation if there is no external reference.
    pub request_id: String,
    /// May be empty.
    pub title: String,
    /// The participants, without duplicates. The first is the principal of a SUPPORT conversation.
    pub participants: Vec<Person>,
    /// The purposes for which messages may be stored and read.
    pub purposes: Vec<String>,
    /// The name of its retention class.
    pub retention_class: String,
}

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
}

/// Returns the lookup name for an external reference. The first byte distinguishes it from request ids.
pub(crate) fn by_external_ref(reference: &str) -> Vec<u8> {
    [&[0], reference.as_bytes()].concat()
}

fn by_request_id(request_id: &str) -> Vec<u8> {
    [&[1], request_id.as_bytes()].concat()
}

/// The creation time and encrypted fields of a new conversation, as stored in the state.
struct EncryptedConversation {
    time: TimeMs,
    /// Title and external reference.
    naming: Vec<u8>,
    /// The participants' references, in order.
    references: Vec<Vec<u8>>,
}

/// The rows of a conversation, still encrypted.
type Rows = (ConversationRow, HeadRow, Vec<ParticipantRow>);

impl Edge {
    /// Creates a conversation or finds the existing one. Also returns whether it was created.
    pub async fn create_conversation(
        &self,
        tenant: &TenantId,
        new: NewConversation,
    ) -> ApiResult<(ConversationView, bool)> {
        self.inner.quota.take(tenant, 1)?;
        let tenant = self.inner.keys.tenant(tenant).await?;
        // Resolve the class before any subject key is created.
        let retention = self.retention_class(&tenant, &new.retention_class).await?;
        let subjects = new
            .participants
            .iter()
            .map(|person| self.inner.keys.subject(&tenant, &person.subject));
        let kids = futures::future::try_join_all(subjects).await?;
        let principal = match new.profile {
            Profile::Support => kids.first().copied(),
            Profile::Peer => None,
        };
        let name = match new.external_ref.as_str() {
            "" => by_request_id(&new.request_id),
            reference => by_external_ref(reference),
        };
        let id = self.inner.keys.conversation(&tenant, principal, &name).await?;
        if let Profile::Support = new.profile
            && principal.map(|kid| kid.shard()) != Some(id.shard())
        {
            return Err(rejection_error(&data::Rejection::ConversationDiffers));
        }
        let (operation, encrypted) = self
            .encode_creation(&tenant, &id, (&new, retention), &kids)
            .await?;
        // Release the keys first: waiting for a quorum may take a long time.
        drop(tenant);
        let execution = self.execute(&id, operation);
        // Run the fence barrier in parallel, as for a message's ack.
        let reply = self.inner.keys.with_fence_barrier(execution).await?;
        let Reply::Created { new: is_new } = reply else {
            return Err(reply_error(&reply));
        };
        let view = match is_new {
            true => self.view_of_new(id, new, &encrypted).await,
            false => self.view(&id).await,
        };
        Ok((view.map_err(ApiError::after_the_effect)?, is_new))
    }

    async fn encode_creation(
        &self,
        tenant: &Tenant,
        id: &ConversationId,
        (new, retention): (&NewConversation, RetentionClass),
        kids: &[Kid],
    ) -> ApiResult<(Vec<u8>, EncryptedConversation)> {
        let key = self.keys_of_conversation(id).await?.key.newest();
        let mut refs = vec![key, tenant.key().newest()];
        let principal = match (new.profile, kids.first()) {
            (Profile::Support, Some(principal)) => {
                refs.push(self.newest(*principal)?);
                *principal
            }
            (Profile::Support | Profile::Peer, _) => id.kid(),
        };
        let naming = Naming {
            title: new.title.clone(),
            external_ref: new.external_ref.clone(),
        };
        let people = new.participants.iter().zip(kids);
        let references = people.map(|(person, kid)| self.encrypt_participant(tenant, id, key, *kid, person));
        let encrypted = EncryptedConversation {
            time: self.inner.groups.clock().date()?,
            naming: self.encrypt_row(refs, id, ROW_CONVERSATION, &naming.encode())?,
            references: references.collect::<ApiResult<_>>()?,
        };
        let people = new.participants.iter().zip(kids).zip(&encrypted.references);
        let participants = people
            .map(|((person, kid), encrypted)| NewParticipant {
                kid: *kid,
                kind: person.kind,
                sealed: encrypted,
            })
            .collect();
        let operation = data::encode_operation(&Operation::Create(CreateConversation {
            id: *id,
            profile: new.profile,
            principal,
            tenant: tenant.key().kid(),
            time: encrypted.time,
            retention,
            purposes: new.purposes.iter().map(String::as_str).collect(),
            sealed: &encrypted.naming,
            participants,
        }));
        Ok((operation, encrypted))
    }

    /// Builds the view of a newly created conversation from the request, as [`Self::view`] would return it.
    /// Fields encrypted under a key that has since been fenced are reported as erased.
    async fn view_of_new(
        &self,
        id: ConversationId,
        new: NewConversation,
        encrypted: &EncryptedConversation,
    ) -> ApiResult<ConversationView> {
        self.inner.keys.sync_acknowledged_fences().await?;
        let naming = Naming {
            title: new.title,
            external_ref: new.external_ref,
        };
        let people = new.participants.into_iter().zip(&encrypted.references);
        let participants = people.map(|(person, reference)| {
            Ok(ParticipantView {
                subject: self.unless_erased(reference, person.subject)?,
                kind: person.kind,
            })
        });
        Ok(ConversationView {
            id,
            profile: new.profile,
            naming: self.unless_erased(&encrypted.naming, naming)?,
            participants: participants.collect::<ApiResult<_>>()?,
            state: ConversationState::Open,
            purposes: new.purposes,
            retention_class: new.retention_class,
            created: encrypted.time,
            head: Seq(0),
        })
    }

    /// Submits an operation and waits for its reply.
    pub(crate) async fn execute(&self, id: &ConversationId, operation: Vec<u8>) -> ApiResult<Reply> {
        let submitted = self.submit_operation(id, operation).await?;
        Ok(submitted.await.unwrap_or(Err(SubmitError::Unknown))?)
    }

    /// Returns one conversation.
    pub async fn get_conversation(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<ConversationView> {
        let cached = self.readable(tenant, reader, name, purpose).await?;
        self.decrypt_conversation(&cached.id, self.rows(&cached.id)?)
    }

    /// Closes a conversation.
    pub async fn close_conversation(
        &self,
        tenant: &TenantId,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<ConversationView> {
        self.inner.quota.take(tenant, 1)?;
        let cached = self.readable(tenant, &Reader::Tenant, name, purpose).await?;
        let now = self.inner.groups.clock().date()?;
        let newest_time = self.inner.groups.control().with_view(control::newest_time)??;
        if now.after_days(1) < newest_time {
            // Retention periods counted from this time would expire days too early.
            return Err(ApiError::clock_behind());
        }
        let operation = Operation::Close {
            conversation: cached.id,
            time: now,
        };
        let operation = data::encode_operation(&operation);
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
        reader: &Reader,
        subject: &str,
        purpose: &str,
        size: usize,
        token: Option<&str>,
    ) -> ApiResult<(Vec<ConversationView>, Option<String>)> {
        let after = token.map(decode_conversation).transpose()?;
        let tenant = self.known_tenant(tenant).await?;
        self.barrier_of_all().await?;
        let Some(kid) = self.inner.keys.present_subject(&tenant, subject)? else {
            return Err(ApiError::not_found("subject", "no such subject"));
        };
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
            {
                let view = self.decrypt_conversation(&id, rows)?;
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
    fn next_conversation(
        &self,
        kid: &Kid,
        after: Option<&ConversationId>,
    ) -> ApiResult<Option<ConversationId>> {
        let mut next: Option<ConversationId> = None;
        for group in self.inner.groups.data() {
            let found = group.with_view(|view| data::conversations_of(view, kid, after, 1))??;
            next = next.into_iter().chain(found).min();
        }
        Ok(next)
    }

    async fn barrier_of_all(&self) -> ApiResult<()> {
        let groups = self.inner.groups.all().map(|group| self.barrier_of(group));
        futures::future::try_join_all(groups).await?;
        Ok(())
    }

    /// Returns a conversation's current state, for the response to the caller that changed it.
    async fn view(&self, id: &ConversationId) -> ApiResult<ConversationView> {
        self.barriers(id).await?;
        self.decrypt_conversation(id, self.rows(id)?)
    }

    fn rows(&self, id: &ConversationId) -> ApiResult<Rows> {
        let rows = self.inner.groups.of(id).with_view(|view| {
            let (row, head) = (data::conversation(view, id)?, data::head(view, id)?);
            Ok::<_, Fault>((row.zip(head), data::participants(view, id)?))
        })??;
        match rows {
            (Some((row, head)), participants) => Ok((row, head, participants)),
            (None, _) => Err(ApiError::not_found("conversation", "no such conversation")),
        }
    }

    fn decrypt_conversation(&self, id: &ConversationId, rows: Rows) -> ApiResult<ConversationView> {
        let (row, head, participants) = rows;
        let naming = match self.decrypt_row(id, ROW_CONVERSATION, &row.sealed)? {
            MaybeErased::Ok(content) => MaybeErased::Ok(Naming::decode(&content).map_err(Fault::from)?),
            MaybeErased::Erased => MaybeErased::Erased,
        };
        let participants = participants
            .iter()
            .map(|row| self.decrypt_participant(id, row))
            .collect::<ApiResult<_>>()?;
        Ok(ConversationView {
            id: *id,
            profile: row.profile,
            naming,
            participants,
            state: head.state,
            retention_class: self.retention_name(&row.tenant, row.retention)?,
            purposes: row.purposes,
            created: row.created,
            head: head.last_seq,
        })
    }
}

/// Converts an unexpected reply into an error: the operation was rejected, or the reply has the wrong type.
pub(super) fn reply_error(reply: &Reply) -> ApiError {
    if let Reply::Rejected(rejection) = reply {
        return rejection_error(rejection);
    }
    ApiError::internal("unexpected reply to an operation")
}
