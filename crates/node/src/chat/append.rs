//! The append path: encrypts a validated message into sections, submits the operation, and builds the ack.

use std::sync::Arc;

use eunoe_core::data::{
    self, Append, Appended, NewParticipant, Operation, ParticipantKind, ParticipantRef, Profile, Taken,
};
use eunoe_crypto::MessageAad;
use eunoe_custody::{Conversation, Tenant};
use eunoe_types::{Bucket, ConversationId, Kid, MessageId, Seq, TenantId, TimeMs};

use super::cache::Known;
use super::content::PartInput;
use super::conversations::refusal;
use super::encrypt::SealedSection;
use super::idempotency::request_id;
use super::rejection::refused;
use super::{Edge, Person, Position};
use crate::api_error::ApiResult;
use crate::env;
use crate::failpoint::{self, Failpoint};
use crate::groups::{SubmitError, Submitted};
use crate::telemetry::metrics;

/// A message to append, checked against the limits.
pub struct MessageInput {
    /// The conversation.
    pub conversation: ConversationId,
    /// The caller's idempotency key. Without one the caller cannot retry safely.
    pub request_id: Option<String>,
    /// The author.
    pub author: Person,
    /// The content.
    pub parts: Vec<PartInput>,
    /// The purpose of processing.
    pub purpose: String,
}

/// Confirms that a message is durable and has its position.
#[derive(Clone, Copy, Debug)]
pub struct Ack {
    /// Its conversation.
    pub conversation: ConversationId,
    /// Its id.
    pub id: MessageId,
    /// Its sequence number.
    pub seq: Seq,
    /// Its time.
    pub time: TimeMs,
    /// Resume point after it.
    pub position: Position,
    /// Whether an earlier call had already appended it.
    pub replayed: bool,
    /// Whether one of its keys is already erased. The message keeps its position but is unreadable.
    pub erased: bool,
    /// Whether it has been redacted since an earlier call appended it.
    pub redacted: bool,
}

/// An encrypted message that is not in the Raft log yet.
pub(crate) struct Sealed {
    pub(crate) known: Arc<Known>,
    pub(crate) id: MessageId,
    time: TimeMs,
    author: Author,
    purpose: u8,
    sections: Vec<SealedSection>,
    attachments: Vec<Taken>,
}

struct Author {
    kid: Kid,
    kind: ParticipantKind,
    /// The encrypted reference, unless the author already has a participant number.
    sealed: Option<Vec<u8>>,
}

impl Edge {
    /// Appends one message.
    pub async fn append(&self, tenant: &TenantId, mut message: MessageInput) -> ApiResult<Ack> {
        self.inner.quota.take(tenant, 1)?;
        let tenant = self.known_tenant(tenant).await?;
        let sealed = match self.seal_message(&tenant, &mut message).await {
            Ok(sealed) => sealed,
            Err(error) => return self.stored_before(&message, error).await,
        };
        // Release the tenant first: waiting for a majority may take a long time.
        drop(tenant);
        let submitted = self
            .inner
            .groups
            .try_submit(&sealed.known.id, sealed.operation(None))?;
        self.acknowledge(&message, &sealed, submitted)
            .await?
            .map_err(|rejection| refused(&rejection))
    }

    /// Encrypts a message, bound to its AAD, and creates any keys that it needs.
    pub(crate) async fn seal_message(
        &self,
        tenant: &Tenant,
        message: &mut MessageInput,
    ) -> ApiResult<Sealed> {
        let known = self
            .conversation(tenant, &message.conversation, "conversation_id")
            .await?;
        let purpose = known.purpose(&message.purpose)?;
        let keys = self.keys_of_conversation(&known.id).await?;
        if let Profile::Support = known.profile {
            // Check this before creating any key: once its principal is erased, the conversation permanently
            // rejects messages (docs/design/erasure.md, rule R6).
            self.newest_of_principal(known.principal).await?;
        }
        let author_kid = self.inner.keys.subject(tenant, &message.author.subject).await?;
        let time = env::now();
        let bucket = Bucket {
            class: known.retention,
            day: time.day(),
        };
        let bucket = self.inner.keys.bucket(tenant, bucket).await?;
        let id = request_id(&keys, message.request_id.as_deref())?;
        let owner = match known.profile {
            Profile::Support => known.principal,
            Profile::Peer => author_kid,
        };
        let attachments = self
            .taken(tenant, &known, owner, None, &mut message.parts)
            .await?;
        let sections = self.sections(tenant, owner, &message.parts).await?;
        let realm = self.inner.keys.unsealed()?.realm();
        let place = |envelope| MessageAad {
            realm,
            conversation: known.id,
            message: id,
            envelope,
            day: time.day(),
        };
        let common = [keys.key.newest(), self.newest(bucket)?, tenant.key().newest()];
        let sections = (0u8..)
            .zip(sections)
            .map(|(number, section)| self.seal_section(&common, &section, time.day(), &place(number)))
            .collect::<ApiResult<_>>()?;
        let author = self.author(tenant, &known, &keys, author_kid, &message.author)?;
        failpoint::reached(Failpoint::AppendSealed);
        Ok(Sealed {
            known,
            id,
            time,
            author,
            purpose,
            sections,
            attachments,
        })
    }

    /// Waits for the reply to an encrypted message. A rejection is returned as a result, not as an error.
    pub(crate) async fn acknowledge(
        &self,
        message: &MessageInput,
        sealed: &Sealed,
        submitted: Submitted,
    ) -> ApiResult<Result<Ack, data::Rejection>> {
        // Run the fence barrier concurrently, so that an ack that needs one waits for one round instead of
        // two.
        let reply = self.inner.keys.beside_fences(submitted).await;
        let reply = reply.unwrap_or(Err(SubmitError::Unknown))?;
        if let data::Reply::Rejected(rejection) = reply {
            if rejection == data::Rejection::UnknownNumber {
                self.inner.cache.forget(&sealed.known.id);
            }
            return Ok(Err(rejection));
        }
        if let data::Reply::AppendedBefore { .. } = reply {
            return Ok(Ok(self.repeated(message, &sealed.id).await?));
        }
        let data::Reply::Appended(appended) = reply else {
            return Err(refusal(&reply));
        };
        Ok(Ok(self.ack(sealed, &appended).await?))
    }

    /// Submits an encrypted message, waiting for capacity.
    pub(crate) async fn submit(&self, sealed: &Sealed, after: Option<MessageId>) -> ApiResult<Submitted> {
        self.hand_in(&sealed.known.id, sealed.operation(after)).await
    }

    async fn ack(&self, sealed: &Sealed, appended: &Appended) -> ApiResult<Ack> {
        let sets = sealed.sections.iter().map(|section| &section.refs);
        metrics::count(&metrics::APPENDED, 1, &[]);
        metrics::count(&metrics::APPENDED_BYTES, sealed.bytes(), &[]);
        sealed.known.learn(sealed.author.kid, sets, appended);
        Ok(Ack {
            conversation: sealed.known.id,
            erased: self.is_erased_meanwhile(&sealed.sections).await?,
            redacted: false,
            id: sealed.id,
            seq: appended.seq,
            time: appended.time,
            position: self.position(appended.seq, appended.revisions)?,
            replayed: false,
        })
    }

    fn author(
        &self,
        tenant: &Tenant,
        known: &Known,
        keys: &Conversation,
        kid: Kid,
        person: &Person,
    ) -> ApiResult<Author> {
        let sealed = match known.numbers().participant(&kid) {
            Some(_) => None,
            None => Some(self.seal_participant(tenant, &known.id, keys.key.newest(), kid, person)?),
        };
        Ok(Author {
            kid,
            kind: person.kind,
            sealed,
        })
    }
}

impl Sealed {
    /// Size of the encrypted content in bytes.
    fn bytes(&self) -> u64 {
        let sizes = self.sections.iter().map(|section| section.envelope.len() as u64);
        sizes.sum()
    }

    /// Encodes the operation, using numbers for the references that this node has cached.
    pub(crate) fn operation(&self, after: Option<MessageId>) -> Vec<u8> {
        let numbers = self.known.numbers();
        let author = match (&self.author.sealed, numbers.participant(&self.author.kid)) {
            (_, Some(number)) => ParticipantRef::Number(number),
            (sealed, None) => ParticipantRef::New(NewParticipant {
                kid: self.author.kid,
                kind: self.author.kind,
                sealed: sealed.as_deref().unwrap_or_default(),
            }),
        };
        let sections = self.sections.iter().map(|section| section.proposed(&numbers));
        data::encode_operation(&Operation::Append(Append {
            conversation: self.known.id,
            id: self.id,
            time: self.time,
            author,
            purpose: self.purpose,
            sections: sections.collect(),
            attachments: self.attachments.clone(),
            after,
        }))
    }
}
