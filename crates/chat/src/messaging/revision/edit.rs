//! In-place edits and rectifications. An edit's AAD includes its number among the message's edits.

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{
    self, AppliedEdit, AttachmentLink, Edit, MessageAt, Operation, Reply, RevisionState, Viewer,
};
use eunoe_crypto::{EditAad, MessageAad};
use eunoe_keyring::{Conversation, Tenant};
use eunoe_proto::record::ChangeKind;
use eunoe_types::{ConversationId, ErrorCode, Fault, Kid, MessageId, Seq, TenantId, TimeMs, limits};

use super::about;
use super::target::EditTarget;
use crate::call::caller::{Caller, Reader};
use crate::cipher::encrypt::EncryptedSection;
use crate::gate::growth::Growth;
use crate::gate::masking::Masking;
use crate::gate::ownership::Writer;
use crate::gate::permit::{self, Refusal};
use crate::gate::permitted::Permitted;
use crate::gate::permitted_read::Authorship;
use crate::messaging::conversations::reply_error;
use crate::messaging::idempotency::request_id;
use crate::messaging::{ChatService, MessageRef};
use crate::storage::cache::CachedConversation;
use crate::storage::content::PartInput;
use crate::storage::journal::Entry;
use crate::storage::keeping::{Removal, Unkept};
use crate::storage::loss::{Loss, Trace};
use crate::storage::naming::{ConversationName, Person};
use crate::storage::reach::{Reach, Waiting};
use crate::storage::rejection::rejection_error;

/// Maximum attempts of an edit that races with other edits of the same message.
const ATTEMPTS: usize = 8;

/// A message's new content, already validated against the limits.
pub struct EditInput {
    /// Chosen by the caller. Without one, the caller cannot retry idempotently.
    pub request_id: Option<String>,
    /// The author of the edit.
    pub author: Person,
    /// The complete new content.
    pub parts: Vec<PartInput>,
    /// Whether the parts are about only the people whom they name, and not also those of the old content.
    pub drops_about: bool,
    /// The number of edits that the message must have so far, if the caller names one.
    pub expected_edits: Option<u32>,
}

/// An edit or a rectification.
#[derive(Clone)]
pub struct Revision {
    /// Identifies a retry.
    pub request_id: Option<String>,
    /// The author of an edit. `None` for a rectification by the controller.
    pub author: Option<Person>,
    /// The parts that replace the message's.
    pub parts: Vec<PartInput>,
    /// See [`EditInput::drops_about`].
    pub drops_about: bool,
    /// See [`EditInput::expected_edits`].
    pub expected_edits: Option<u32>,
    /// How many numbers are masked in the parts.
    pub masked: u32,
    /// The keys of the person whose case asks for it. The message must be theirs, or about them.
    pub case_of: Option<Vec<Kid>>,
}

/// Acknowledges that an edit is durable and in effect.
#[derive(Clone, Copy, Debug)]
pub struct EditAck {
    /// The message's id.
    pub id: MessageId,
    /// Its sequence number.
    pub seq: Seq,
    /// The edit's number, starting at 1.
    pub number: u32,
    /// The time of the edit.
    pub time: TimeMs,
    /// Whether an earlier call already applied it.
    pub replayed: bool,
    /// Whether one of its keys is already erased.
    pub erased: bool,
    /// Whether the content is stored but not served.
    pub withheld: bool,
    /// How many card numbers and IBANs are masked in it.
    pub masked: u32,
}

impl ChatService {
    /// Replaces a message's content on behalf of its author.
    #[boxed]
    pub async fn edit(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        message: &MessageRef,
        purpose: &str,
        input: &EditInput,
    ) -> ApiResult<EditAck> {
        let revision = Revision {
            request_id: input.request_id.clone(),
            author: Some(input.author.clone()),
            parts: input.parts.clone(),
            drops_about: input.drops_about,
            expected_edits: input.expected_edits,
            masked: 0,
            case_of: None,
        };
        self.revise(tenant, caller, name, message, purpose, revision)
            .await
    }

    /// Applies an edit or a rectification.
    pub async fn revise(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        message: &MessageRef,
        purpose: &str,
        given: Revision,
    ) -> ApiResult<EditAck> {
        self.context.quota.take(tenant_id, 1)?;
        for _ in 0..ATTEMPTS {
            let cached = self.accessible(tenant_id, &Reader::Tenant, name, purpose).await?;
            if given.author.is_some() {
                self.gate.check_purpose(&cached, purpose)?;
            }
            let mut target = self.edit_target(&cached.id, message).await?;
            if given.author.is_none() {
                self.ignore_erased_sections(&mut target)?;
            }
            let tenant = self.context.known_tenant(tenant_id).await?;
            let keys = self.cipher.keys_of_conversation(&cached.id).await?;
            let id = request_id(&keys, given.request_id.as_deref())?;
            let input = self
                .complete_revision(&tenant, &cached, &target, given.clone())
                .await?;
            if let Some(applied_edit) = self.applied_edit(&cached.id, &target, &id, &input).await? {
                return self.journal_retry(&cached, &input, applied_edit).await;
            }
            let (loss, unkept) = self.may_edit(&tenant, &cached, &target, &input).await?;
            if input.author.is_some()
                && self.quotes_note(&cached, &input.parts).await?
                && !self.is_note(&cached, target.row.id).await?
            {
                return Err(crate::storage::rejection::quote_of_note());
            }
            let (sections, attachments) = self
                .encrypt_edit(&tenant, &cached, &keys, &target, &input)
                .await?;
            // Release the keys first: waiting for a quorum may take a long time.
            drop((tenant, keys));
            let operation = self.edit_operation(&cached, &target, id, &input, &sections, attachments)?;
            let number = target.row.revision_state.edits() + 1;
            let entry = match input.author.is_none() || sections.iter().any(|it| target.lacks_owner(&it.refs))
            {
                true => Entry::Rectification(target.row.id, number),
                false => Entry::Edit(target.row.id, number),
            };
            let trace = Trace::Edit(self.journal(&cached), entry);
            self.note_edit(tenant_id, caller, &cached, &target, &sections)
                .await?;
            let reply = loss.commit(operation, trace, unkept).await?;
            if let Reply::Rejected(data::Rejection::EditConflict | data::Rejection::RecordConflict) = reply {
                continue;
            }
            let Reply::Edited(edited) = reply else {
                if reply == Reply::Rejected(data::Rejection::UnknownNumber) {
                    self.conversations.evict(&cached.id);
                }
                return Err(reply_error(&reply));
            };
            if edited.replayed {
                let applied_edit = self
                    .concurrently_applied_edit(&cached.id, message, &id, &input)
                    .await;
                let applied_edit = applied_edit.map_err(ApiError::unknown_if_transient)?;
                return self.journal_retry(&cached, &input, applied_edit).await;
            }
            return Ok(EditAck {
                id: target.row.id,
                seq: target.seq,
                number: edited.number,
                time: edited.time,
                replayed: false,
                masked: input.masked,
                erased: self.cipher.is_erased_meanwhile(&sections).await?,
                withheld: self.gate.is_withheld_meanwhile(
                    &cached,
                    Authorship {
                        author: target.author,
                        is_by_visitor: target.is_by_visitor,
                        is_annotation: false,
                    },
                    target.row.purpose,
                    sections.iter().map(|section| &section.refs),
                )?,
            });
        }
        Err(rejection_error(&data::Rejection::EditConflict))
    }

    /// Journals a revision whose first attempt may have failed to. The old content's owners are unknown by now.
    async fn journal_retry(
        &self,
        cached: &CachedConversation,
        input: &Revision,
        ack: EditAck,
    ) -> ApiResult<EditAck> {
        let entry = match input.author.is_none() || !PartInput::all_about(&input.parts).is_empty() {
            true => Entry::Rectification(ack.id, ack.number),
            false => Entry::Edit(ack.id, ack.number),
        };
        let recorded = self.journal(cached).record(entry).await;
        recorded.map_err(ApiError::after_the_effect)?;
        Ok(ack)
    }

    /// Spells the references of a revision as they are stored, masks it, and adds the people whom the message is about.
    async fn complete_revision(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        target: &EditTarget,
        mut input: Revision,
    ) -> ApiResult<Revision> {
        let id = &cached.id;
        let rules = self.gate.rules(tenant.key().kid())?;
        input.masked = Masking::of(&rules, [cached.purpose_name(target.row.purpose)]).parts(&mut input.parts);
        self.gate.respell_about(tenant, &rules, &mut input.parts)?;
        if let Some(author) = &mut input.author {
            self.gate
                .respell(tenant, &rules, "author.subject", &mut author.subject)?;
        }
        if !input.drops_about {
            let page = self.message_page(id, &MessageRef::Seq(target.seq)).await?;
            about::inherit(
                &self
                    .original_result(id, &Permitted::for_write(page.into()))?
                    .view
                    .parts,
                &mut input.parts,
            );
        }
        Ok(input)
    }

    /// Notes an edit in the ledger, for the owners of the old and of the new content.
    async fn note_edit(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        cached: &CachedConversation,
        target: &EditTarget,
        sections: &[EncryptedSection],
    ) -> ApiResult<()> {
        let mut owners = target.owners();
        for section in sections {
            owners.extend(section.refs.owners().map(|key| key.kid));
        }
        self.ledger
            .note_message_change(tenant, caller, ChangeKind::Edit, cached, owners)
            .await
    }

    fn edit_operation<'a>(
        &self,
        cached: &CachedConversation,
        target: &EditTarget,
        id: MessageId,
        input: &Revision,
        sections: &'a [EncryptedSection],
        attachments: Vec<AttachmentLink>,
    ) -> ApiResult<Operation<'a>> {
        let numbers = cached.numbers();
        let edit = Edit {
            conversation: cached.id,
            message: target.row.id,
            id,
            time: self.context.groups.clock().date()?,
            number: target.row.revision_state.edits() + 1,
            sections: sections
                .iter()
                .map(|section| section.to_section(&numbers))
                .collect(),
            attachments,
        };
        Ok(match input.author {
            Some(_) => Operation::Edit(edit),
            None => Operation::Rectify(edit),
        })
    }

    /// Returns the result of an edit that has already taken effect, regardless of later changes to the
    /// message.
    async fn applied_edit(
        &self,
        conversation: &ConversationId,
        edit_target: &EditTarget,
        id: &MessageId,
        input: &Revision,
    ) -> ApiResult<Option<EditAck>> {
        let group = self.context.groups.of(conversation);
        let message = MessageAt {
            id: *conversation,
            viewer: Viewer::TENANT,
            message: MessageRef::Seq(edit_target.seq),
        };
        let (Some(applied_edit), page) = group.ask((AppliedEdit(*conversation, *id), message)).await? else {
            return Ok(None);
        };
        let now = self.original_result(conversation, &Permitted::for_write(page.into()))?;
        let is_last = now.view.revision_state.edits() == applied_edit.number;
        let is_same = applied_edit.seq == edit_target.seq
            && input.author.iter().all(|author| now.is_by(author))
            && (!is_last || now.has_parts(&input.parts));
        if !is_same {
            return Err(rejection_error(&data::Rejection::RequestIdReused));
        }
        Ok(Some(EditAck {
            id: edit_target.row.id,
            seq: applied_edit.seq,
            number: applied_edit.number,
            time: applied_edit.time,
            replayed: true,
            erased: now.erased,
            withheld: false,
            masked: now.masked(input.masked),
        }))
    }

    /// Like `applied_edit`, for an edit that another call with the same request id applied while this call
    /// was in progress.
    async fn concurrently_applied_edit(
        &self,
        conversation: &ConversationId,
        message: &MessageRef,
        id: &MessageId,
        input: &Revision,
    ) -> ApiResult<EditAck> {
        self.context.barriers(conversation).await?;
        let edit_target = self.edit_target(conversation, message).await?;
        let applied_edit = self.applied_edit(conversation, &edit_target, id, input).await?;
        applied_edit.ok_or_else(|| {
            self.cipher
                .damaged(conversation, Fault::broken("an edit is missing from the state"))
        })
    }

    /// Fails if a revision is for the case of a person whom the message does not concern.
    fn check_case(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        target: &EditTarget,
        input: &Revision,
    ) -> ApiResult<()> {
        let Some(case_of) = &input.case_of else {
            return Ok(());
        };
        let mut people = target.owners();
        people.extend(cached.served().into_iter().chain([target.author]));
        for reference in input.parts.iter().flat_map(|part| &part.about) {
            people.extend(
                self.gate
                    .resolve(tenant, reference, Reach::Named)?
                    .without_waiting(Waiting::NotServed),
            );
        }
        match people.iter().any(|kid| case_of.contains(kid)) {
            true => Ok(()),
            false => Err(ApiError::not_found(
                "case_id",
                "no person of this message has such a case",
            )),
        }
    }

    async fn may_edit(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        edit_target: &EditTarget,
        input: &Revision,
    ) -> ApiResult<(Loss<'_>, Unkept)> {
        if let RevisionState::Redacted { .. } = edit_target.row.revision_state {
            return Err(rejection_error(&data::Rejection::MessageRedacted));
        }
        if edit_target.row.is_annotation() {
            let message =
                "an annotation is not edited: write a new one, and redact this one to remove its value";
            return Err(ApiError {
                field: Some("message".into()),
                ..ApiError::precondition("MESSAGE_IS_ANNOTATION", message)
            });
        }
        if !self.is_fully_readable(edit_target)? {
            return Err(ApiError::erased());
        }
        let rules = self.gate.rules(cached.tenant())?;
        let purpose = cached.purpose_name(edit_target.row.purpose);
        let removal = match input.author {
            Some(_) => rules.removal_by_change(purpose),
            None => Removal::Exempt,
        };
        let loss = Box::pin(self.loss_of(cached, edit_target, removal)).await?;
        for (_, refs) in &edit_target.keys {
            // New content would be encrypted under the current purpose key, and so be served again.
            for owner in refs.owners() {
                let status = self.gate.status(&rules, owner.kid)?;
                if permit::is_obsolete(status.as_ref().map(|cached| &cached.status), purpose, refs) {
                    return Err(Refusal::PurposeEnded.into());
                }
            }
        }
        self.check_case(tenant, cached, edit_target, input)?;
        let authors = input
            .author
            .as_ref()
            .map(|author| self.gate.resolve(tenant, &author.subject, Reach::Named))
            .transpose()?;
        if authors.is_some_and(|authors| {
            !authors
                .without_waiting(Waiting::NotServed)
                .contains(&edit_target.author)
        }) {
            return Err(ApiError {
                field: Some("author.subject".into()),
                ..ApiError::new(
                    ErrorCode::PermissionDenied,
                    "NOT_THE_AUTHOR",
                    "only the author may edit a message",
                )
            });
        }
        let edits = edit_target.row.revision_state.edits();
        if input.expected_edits.is_some_and(|expected| expected != edits) {
            let message = "the message has another number of edits; read it again";
            return Err(ApiError {
                field: Some("expected_edits".into()),
                ..ApiError::new(ErrorCode::Aborted, "EDITS_DIFFER", message)
            });
        }
        if edits >= limits::EDITS_MAX {
            return Err(ApiError {
                field: Some("message".into()),
                ..ApiError::precondition(
                    "TOO_MANY_EDITS",
                    "the message has reached the maximum number of edits",
                )
            });
        }
        Ok(loss)
    }

    /// Encrypts new content for the message's next edit. It stays in the original content's retention bucket,
    /// so an edit never extends retention.
    async fn encrypt_edit(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        keys: &Conversation,
        edit_target: &EditTarget,
        input: &Revision,
    ) -> ApiResult<(Vec<EncryptedSection>, Vec<AttachmentLink>)> {
        about::check_count(&input.parts)?;
        if input.author.is_some() {
            self.gate.admit(
                cached.tenant(),
                Growth::In(cached.id, PartInput::total_size(&input.parts)),
            )?;
        }
        let (day, bucket) = edit_target.bucket().ok_or_else(|| edit_target.without_bucket())?;
        let writer = match input.author {
            Some(_) => Writer::Stored(edit_target.author, edit_target.is_by_visitor),
            None => Writer::Rectified(edit_target.author, edit_target.is_by_visitor),
        };
        let purpose = cached.purpose_name(edit_target.row.purpose);
        let about = PartInput::all_about(&input.parts);
        let ownership = self
            .gate
            .authorise(tenant, cached, purpose, writer, &about)
            .await?;
        let mut parts = input.parts.clone();
        let edited = Some((edit_target.seq, bucket));
        let attachments = self
            .claim_attachments(tenant, cached, &ownership, edited, &mut parts)
            .await?;
        let sections = self.cipher.sections(tenant, &ownership, &parts).await?;
        // The name of a person who was erased meanwhile now has another key, which that erasure does not cover.
        if !self.is_fully_readable(edit_target)? {
            return Err(ApiError::erased());
        }
        let realm = self.context.keys.unsealed()?.realm();
        let common = [
            keys.key.newest(),
            self.cipher.newest(bucket)?,
            tenant.key().newest(),
        ];
        let aad = |envelope| EditAad {
            message: MessageAad {
                realm,
                conversation: cached.id,
                message: edit_target.row.id,
                envelope,
                day,
            },
            number: edit_target.row.revision_state.edits() + 1,
        };
        let sections = (0u8..)
            .zip(sections)
            .map(|(number, section)| self.cipher.encrypt_section(&common, &section, day, &aad(number)))
            .collect::<ApiResult<_>>()?;
        Ok((sections, attachments))
    }
}
