//! The append path: encrypts a validated message into sections, submits the operation, and builds the ack.

use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::{SubmitError, Submitted};
use eunoe_cluster::telemetry::metrics;
use eunoe_core::data::{
    self, Append, AppendOptions, Appended, AttachmentLink, ChildKind, NewParticipant, Operation, Parent,
    ParticipantKind, ParticipantRef, Predecessor, Profile,
};
use eunoe_crypto::{DraftAad, MessageAad};
use eunoe_keyring::{Conversation, Tenant};
use eunoe_raft::MessageStage;
use eunoe_types::{Bucket, ConversationId, Incarnation, Kid, MessageId, Seq, TenantId, TimeMs};
use tokio::time::Instant;

use super::conversations::reply_error;
use super::idempotency::request_id;
use super::{ChatService, Position};
use crate::cipher::encrypt::EncryptedSection;
use crate::gate::growth::Growth;
use crate::gate::masking::Masking;
use crate::gate::ownership::{NewMessage, Writer};
use crate::gate::permitted_read::Authorship;
use crate::storage::cache::{CachedConversation, Numbers};
use crate::storage::content::{PartContent, PartInput};
use crate::storage::journal::Entry;
use crate::storage::naming::Person;
use crate::storage::rejection::rejection_error;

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
    /// Its original time, if it is imported.
    pub time: Option<TimeMs>,
    /// Whether it is a private note.
    pub is_private: bool,
    /// The message that it replies to or annotates. An annotation has the one part of [`super::Annotation::to_part`].
    pub parent: Option<Parent>,
    /// How many numbers the node has masked in the parts. 0 from a caller.
    pub masked: u32,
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
    /// Whether a restriction or the end of its purpose has overtaken it, so that it is stored but not served.
    pub withheld: bool,
    /// Whether it has been redacted since an earlier call appended it.
    pub redacted: bool,
    /// How many card numbers and IBANs are masked in it.
    pub masked: u32,
    /// Whether it is an annotation, and has made its author a participant.
    pub annotator_joined: bool,
}

/// What becomes of an encrypted message.
#[derive(Clone, Copy)]
pub(crate) enum Form {
    Stored,
    /// It is relayed as the draft with this number.
    Draft(u64),
}

/// An encrypted message that is not in the Raft log yet.
pub(crate) struct EncryptedMessage {
    pub(crate) cached: Arc<CachedConversation>,
    pub(crate) id: MessageId,
    pub(super) time: TimeMs,
    pub(super) author: Author,
    pub(super) purpose: u8,
    pub(super) sections: Vec<EncryptedSection>,
    attachments: Vec<AttachmentLink>,
    pub(super) options: AppendOptions,
    annotator_joins: bool,
}

pub(super) struct Author {
    pub(super) kid: Kid,
    kind: ParticipantKind,
    /// The encrypted reference, unless the author already has a participant number.
    encrypted: Option<Vec<u8>>,
}

impl ChatService {
    /// Appends one message.
    pub async fn append(&self, tenant: &TenantId, mut message: MessageInput) -> ApiResult<Ack> {
        self.context.quota.take(tenant, 1)?;
        let tenant = self.context.known_tenant(tenant).await?;
        self.context
            .groups
            .admit(&message.conversation, tenant.key().kid())?;
        let encrypted = match self.encrypt_message(&tenant, &mut message, Form::Stored).await {
            Ok(encrypted) => encrypted,
            Err(error) => return self.ack_if_already_stored(&message, error).await,
        };
        // Release the tenant first: waiting for a majority may take a long time.
        drop(tenant);
        let submitted = self.submit(&encrypted, None).await?;
        self.acknowledge(&message, &encrypted, submitted)
            .await?
            .map_err(|rejection| rejection_error(&rejection))
    }

    /// Encrypts a message, bound to its AAD, and creates any keys that it needs.
    pub(crate) async fn encrypt_message(
        &self,
        tenant: &Tenant,
        message: &mut MessageInput,
        form: Form,
    ) -> ApiResult<EncryptedMessage> {
        let started = Instant::now();
        let cached = self
            .conversations
            .conversation(tenant, &message.conversation, "conversation_id")
            .await?;
        let purpose = cached.purpose(&message.purpose)?;
        let keys = self.cipher.keys_of_conversation(&cached.id).await?;
        if let Profile::Support = cached.profile {
            // Check this before creating any key: once its principal is erased, the conversation permanently
            // rejects messages (docs/design/erasure.md, rule R6).
            self.cipher.newest_of_principal(cached.principal).await?;
        }
        self.apply_rules(tenant, message, form)?;
        let id = request_id(&keys, message.request_id.as_deref())?;
        self.empty_if_removed(&cached, id, message)?;
        let time = self.content_date(&cached, message.time)?;
        let options = Self::options(message)?;
        if !message.is_private && Box::pin(self.quotes_note(&cached, &message.parts)).await? {
            return Err(crate::storage::rejection::quote_of_note());
        }
        let writer = Writer::Named(&message.author, Some(NewMessage { id, purpose, options }));
        let about = PartInput::all_about(&message.parts);
        let annotated = message.parent.filter(|it| it.kind == ChildKind::Annotation);
        let inherited = match annotated {
            Some(parent) => {
                Box::pin(self.keys_of_parent(&cached, parent.id, &message.purpose, message.is_private))
                    .await?
            }
            None => Vec::new(),
        };
        let mut ownership = self
            .gate
            .authorise(tenant, &cached, &message.purpose, writer, &about)
            .await?;
        ownership.inherited = inherited;
        let author_kid = ownership.author.ok_or_else(ApiError::erased)?;
        let annotator_joins =
            annotated.is_some() && Box::pin(self.is_new_participant(&cached, author_kid)).await?;
        let bucket = Bucket {
            class: cached.retention,
            day: time.day(),
        };
        let bucket = self.context.keys.bucket(tenant, bucket).await?;
        let attachments = self
            .claim_attachments(tenant, &cached, &ownership, None, &mut message.parts)
            .await?;
        let sections = self.cipher.sections(tenant, &ownership, &message.parts).await?;
        let realm = self.context.keys.unsealed()?.realm();
        let aad = |envelope| MessageAad {
            realm,
            conversation: cached.id,
            message: id,
            envelope,
            day: time.day(),
        };
        let common = [
            keys.key.newest(),
            self.cipher.newest(bucket)?,
            tenant.key().newest(),
        ];
        let sections = (0u8..)
            .zip(sections)
            .map(|(number, section)| {
                let message = aad(number);
                match form {
                    Form::Stored => self
                        .cipher
                        .encrypt_section(&common, &section, time.day(), &message),
                    Form::Draft(number) => {
                        let aad = DraftAad { message, number };
                        self.cipher.encrypt_section(&common, &section, time.day(), &aad)
                    }
                }
            })
            .collect::<ApiResult<_>>()?;
        let author = self.author(tenant, &cached, &keys, author_kid, &message.author)?;
        if let Form::Stored = form {
            MessageStage::Encrypt.record(started.elapsed());
            failpoint::reached(Failpoint::AppendEncrypted);
        }
        Ok(EncryptedMessage {
            cached,
            id,
            time,
            author,
            purpose,
            sections,
            attachments,
            options,
            annotator_joins,
        })
    }

    /// Drops the content of a message that was redacted or edited, because a restore or a recovery may have lost it since.
    fn empty_if_removed(
        &self,
        cached: &CachedConversation,
        id: MessageId,
        message: &mut MessageInput,
    ) -> ApiResult<()> {
        let has = |entry| ApiResult::Ok(self.journal(cached).first_like(entry)?.is_some());
        let may_be_lost = self.context.incarnation(cached.recovery)? != Incarnation(1);
        if may_be_lost
            && (has(Entry::Redaction(id, data::RedactionReason::Other))?
                || has(Entry::Rectification(id, 0))?
                || has(Entry::Edit(id, 0))?)
        {
            message.parts = vec![PartInput {
                content: PartContent::Text(String::new()),
                about: Vec::new(),
            }];
        }
        Ok(())
    }

    /// Spells a message's references as they are stored, masks its text, and admits its size if it is stored.
    fn apply_rules(&self, tenant: &Tenant, message: &mut MessageInput, form: Form) -> ApiResult<()> {
        let rules = self.gate.rules(tenant.key().kid())?;
        self.gate
            .respell(tenant, &rules, "author.subject", &mut message.author.subject)?;
        self.gate.respell_about(tenant, &rules, &mut message.parts)?;
        let masking = Masking::of(&rules, [&*message.purpose]);
        if let Form::Draft(_) = form {
            masking.draft(&mut message.parts);
            return Ok(());
        }
        message.masked = masking.parts(&mut message.parts);
        let growth = Growth::In(message.conversation, PartInput::total_size(&message.parts));
        self.gate.admit(tenant.key().kid(), growth)
    }

    /// Returns how a message differs from an ordinary one.
    fn options(message: &MessageInput) -> ApiResult<AppendOptions> {
        if message.is_private && message.author.kind == ParticipantKind::Visitor {
            return Err(ApiError::invalid(
                "private",
                "must not be set for a visitor's message",
            ));
        }
        Ok(AppendOptions {
            is_private: message.is_private,
            is_backdated: message.time.is_some(),
            parent: message.parent,
        })
    }

    /// Waits for the reply to an encrypted message. A rejection is returned as a result, not as an error.
    pub(crate) async fn acknowledge(
        &self,
        message: &MessageInput,
        encrypted: &EncryptedMessage,
        submitted: Submitted,
    ) -> ApiResult<Result<Ack, data::Rejection>> {
        // Run the fence barrier concurrently, so that an ack that needs one waits for one round instead of
        // two.
        let reply = self.context.keys.with_fence_barrier(submitted).await;
        let reply = reply.unwrap_or(Err(SubmitError::Unknown))?;
        if let data::Reply::Rejected(rejection) = reply {
            if rejection == data::Rejection::UnknownNumber {
                self.conversations.evict(&encrypted.cached.id);
            }
            return Ok(Err(rejection));
        }
        if let data::Reply::AppendedBefore { .. } = reply {
            return Ok(Ok(self.replayed_ack(message, &encrypted.id).await?));
        }
        let data::Reply::Appended(appended) = reply else {
            return Err(reply_error(&reply));
        };
        Ok(Ok(self.ack(encrypted, &appended, message.masked).await?))
    }

    /// Submits an encrypted message, waiting for capacity.
    pub(crate) async fn submit(
        &self,
        encrypted: &EncryptedMessage,
        after: Option<Predecessor>,
    ) -> ApiResult<Submitted> {
        self.submit_admitted(&encrypted.cached, encrypted.operation(after))
            .await
    }

    pub(super) async fn ack(
        &self,
        encrypted: &EncryptedMessage,
        appended: &Appended,
        masked: u32,
    ) -> ApiResult<Ack> {
        let sets = encrypted.sections.iter().map(|section| &section.refs);
        metrics::count_appended(encrypted.bytes());
        encrypted
            .cached
            .cache_numbers(encrypted.author.kid, sets, appended);
        Ok(Ack {
            conversation: encrypted.cached.id,
            erased: self.cipher.is_erased_meanwhile(&encrypted.sections).await?,
            withheld: self.gate.is_withheld_meanwhile(
                &encrypted.cached,
                Authorship {
                    author: encrypted.author.kid,
                    is_by_visitor: encrypted.author.kind == ParticipantKind::Visitor,
                    is_annotation: Parent::is_annotated(encrypted.options.parent),
                },
                encrypted.purpose,
                encrypted.sections.iter().map(|section| &section.refs),
            )?,
            redacted: false,
            annotator_joined: encrypted.annotator_joins,
            masked,
            id: encrypted.id,
            seq: appended.seq,
            time: appended.time,
            position: self.position(&encrypted.cached, appended.seq, appended.revisions)?,
            replayed: false,
        })
    }

    fn author(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        keys: &Conversation,
        kid: Kid,
        person: &Person,
    ) -> ApiResult<Author> {
        let encrypted = match cached.numbers().participant(&kid) {
            Some(_) => None,
            None => {
                Some(
                    self.cipher
                        .encrypt_participant(tenant, &cached.id, keys.key.newest(), kid, person)?,
                )
            }
        };
        Ok(Author {
            kid,
            kind: person.kind,
            encrypted,
        })
    }
}

impl EncryptedMessage {
    /// Identifies this encryption of the message, unlike one by another call with the same request id.
    pub(super) fn fingerprint(&self) -> Option<[u8; 8]> {
        Predecessor::fingerprint(&self.sections.first()?.envelope)
    }

    /// Size of the encrypted content in bytes.
    fn bytes(&self) -> u64 {
        let sizes = self.sections.iter().map(|section| section.envelope.len() as u64);
        sizes.sum()
    }

    /// Encodes the operation, using numbers for the references that this node has cached.
    pub(crate) fn operation(&self, after: Option<Predecessor>) -> Vec<u8> {
        let append = self.to_append(&self.cached.numbers(), after);
        data::encode_operation(&match self.options == AppendOptions::default() {
            true => Operation::Append(append),
            false => Operation::AppendWith(append, self.options),
        })
    }

    pub(super) fn to_append(&self, numbers: &Numbers, after: Option<Predecessor>) -> Append<'_> {
        let author = match (&self.author.encrypted, numbers.participant(&self.author.kid)) {
            (_, Some(number)) => ParticipantRef::Number(number),
            (encrypted, None) => ParticipantRef::New(NewParticipant {
                kid: self.author.kid,
                kind: self.author.kind,
                sealed: encrypted.as_deref().unwrap_or_default(),
            }),
        };
        let sections = self.sections.iter().map(|section| section.to_section(numbers));
        Append {
            conversation: self.cached.id,
            id: self.id,
            time: self.time,
            author,
            purpose: self.purpose,
            sections: sections.collect(),
            attachments: self.attachments.clone(),
            after,
        }
    }
}
