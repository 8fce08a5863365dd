//! Removes a person's data of the purposes that have ended, as far as nothing keeps it.

use eunoe_chat::gate::ended::{self, Opening};
use eunoe_chat::gate::permit::{self, Rules};
use eunoe_chat::gate::permitted_read::Authorship;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::held;
use eunoe_chat::storage::keeping::{Keeper, Keeping, Kept};
use eunoe_chat::storage::redaction::redact_due;
use eunoe_chat::storage::scan::{self, Conversations, SealedMessage};
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Groups;
use eunoe_core::control::KeyState;
use eunoe_core::data::{ConversationRow, ParticipantKind, ParticipantsOf, Profile};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_proto::record::{ErasureNote, PurposeStatus, Status};
use eunoe_proto::rights::Cleanup;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ConversationId, ErasureId, Fault, KeyRefs, Kid};

use super::RightsService;
use super::inventory::Owner;
use super::obsolete::{Sweep, delete_obsolete};
use crate::clearance::{Cause, Clearance, Obstacle};
use crate::stored::stored_kid;

/// The key whose job runs.
#[derive(Clone, Copy)]
pub(super) struct Target {
    pub(super) tenant: Kid,
    pub(super) kid: Kid,
    /// Whether purpose keys are destroyed without waiting for the next scheduled re-key.
    pub(super) urgent: bool,
    /// Whether all that no hold covers is removed, ahead of a deferred erasure.
    pub(super) is_ahead_of_erasure: bool,
}

/// Returns why a person's data of a purpose ends.
pub(super) fn cause_of(person: Kid, entry: &PurposeStatus) -> Cause {
    match permit::is_ended_by_person(entry) || sabotage::is(Sabotage::CompletionAsWithdrawal) {
        true => Cause::Withdrawal(person),
        false => Cause::Completion,
    }
}

/// One cleanup of one person.
struct Cleaning<'a> {
    rights: &'a RightsService,
    target: Target,
    status: &'a Status,
    rules: &'a Rules,
    keeping: Keeping<'a>,
    clearance: Clearance<'a>,
    /// The retired purpose keys that something keeps. The rest of what they encrypt is redacted.
    kept_keys: Vec<Kid>,
    report: &'a mut Cleanup,
    kept: &'a mut Kept,
}

impl RightsService {
    /// Removes what must go of a person's data, and notes what keeps the rest.
    pub(super) async fn clean_person(
        &self,
        target: Target,
        report: &mut Cleanup,
        kept: &mut Kept,
    ) -> ApiResult<()> {
        let records = self.context.records();
        let name = RecordName::new(Collection::Status, target.kid, []);
        let status = records
            .get::<Status>(&name)?
            .map(|it| it.value)
            .unwrap_or_default();
        if !records.groups.is_in_use(target.kid)? {
            return Ok(());
        }
        let rules = self.gate.rules(target.tenant)?;
        let keeping = Keeping::of(records, target.tenant);
        let mut cleaning = Cleaning {
            rights: self,
            target,
            status: &status,
            rules: &rules,
            keeping,
            clearance: Clearance::new(keeping),
            kept_keys: Vec::new(),
            report,
            kept,
        };
        cleaning.erase_retired_keys().await?;
        cleaning.delete_records((Owner::Person, target.kid), &[]).await?;
        let mut conversations = Conversations::of(records.groups, target.kid);
        while let Some((id, row)) = conversations.next().await? {
            Box::pin(cleaning.clean_conversation(id, &row)).await?;
        }
        Ok(())
    }

    /// Removes fenced purpose keys from a status, and marks their erasures, which cannot be cancelled.
    async fn forget_keys(
        &self,
        target: Target,
        fenced: &[Kid],
        erasures: &[(ErasureId, Kid)],
    ) -> ApiResult<()> {
        self.context.keys.barrier().await?;
        let mut family = self.family(target.tenant, &[target.kid])?;
        for entry in &mut family.members[0].status.purposes {
            entry
                .retired_keys
                .retain(|key| fenced.iter().all(|kid| key[..] != kid.0));
        }
        let records = self.context.records();
        for (id, kid) in erasures {
            // The person's erasure may have fenced the key first.
            if self
                .context
                .erasure_row(id)?
                .is_some_and(|row| row.target == *kid)
            {
                let note = ErasureNote {
                    is_of_purpose: true,
                    redacted_messages: 0,
                };
                let name = RecordName::new(Collection::ErasureNote, target.tenant, id.0);
                family
                    .batch
                    .writes
                    .push(records.put(name, &[target.tenant], Expected::Any, &note)?);
            }
        }
        family.batch.is_binding = false;
        self.commit(&family, false).await
    }
}

impl Cleaning<'_> {
    /// Fences a key, unless something keeps it.
    async fn erase(&mut self, cause: Cause, kid: Kid) -> ApiResult<Option<ErasureId>> {
        let erasure = self.clearance.erase(cause, kid, self.target.urgent).await?;
        // Like a hold, an unconfirmed restore ends with an event after which the job is repeated.
        let keeper = |obstacle: Obstacle| obstacle.keeper().unwrap_or(Keeper::Hold);
        Ok(erasure.map_err(|obstacle| self.kept.note(keeper(obstacle))).ok())
    }

    async fn erase_retired_keys(&mut self) -> ApiResult<()> {
        let mut fenced = Vec::new();
        let mut notes = Vec::new();
        for entry in &self.status.purposes {
            for key in &entry.retired_keys {
                let kid = stored_kid(key)?;
                if !matches!(self.rights.key_state(kid)?, Some(KeyState::Erased { .. })) {
                    let Some(erasure) = self.erase(cause_of(self.target.kid, entry), kid).await? else {
                        self.kept_keys.push(kid);
                        continue;
                    };
                    self.report.key_erasure_ids.push(erasure.to_string());
                    notes.push((erasure, kid));
                }
                fenced.push(kid);
            }
        }
        if !fenced.is_empty() {
            retry_conflicts(|| self.rights.forget_keys(self.target, &fenced, &notes)).await?;
        }
        Ok(())
    }

    async fn delete_records(&mut self, owner: (Owner, Kid), purposes: &[String]) -> ApiResult<()> {
        let sweep = Sweep {
            person: self.target.kid,
            owner,
            status: self.status,
            purposes,
            ahead_of_erasure: self.target.is_ahead_of_erasure.then_some(self.rules),
        };
        self.report.deleted_attributes += delete_obsolete(self.keeping, sweep, self.kept).await?;
        Ok(())
    }

    async fn clean_conversation(&mut self, id: ConversationId, row: &ConversationRow) -> ApiResult<()> {
        let groups = self.keeping.groups;
        let person = self.target.kid;
        let cause_of_purpose = |purpose: &String| {
            let entry = permit::entry(Some(self.status), purpose).filter(|it| it.has_ended);
            entry.map(|entry| cause_of(person, entry))
        };
        let causes = Vec::from_iter(row.purposes.iter().map(cause_of_purpose));
        let has_obsolete = causes.iter().any(Option::is_some);
        let is_own = row.profile == Profile::Support
            && scan::served_person(groups, &id, row.principal).await? == person;
        let end = match is_own {
            true => self.end_of(id, row, &causes).await?,
            false => None,
        };
        if !(end.is_some() || has_obsolete) || self.rights.key_state(id.kid())? != Some(KeyState::Active) {
            return Ok(());
        }
        if held::is_held(groups, self.target.tenant, &id).await? {
            // Without an ended purpose, the rest belongs to the deferred erasure.
            if has_obsolete {
                self.kept.note(Keeper::Hold);
            }
            return Ok(());
        }
        if let Some(cause) = end {
            if self.erase(cause, id.kid()).await?.is_some() {
                self.report.erased_conversations += 1;
                return Ok(());
            }
            self.rights
                .strip_details(self.keeping, id, cause.removal(), self.kept)
                .await?;
        }
        if is_own {
            self.delete_records((Owner::Conversation, id.kid()), &row.purposes)
                .await?;
        }
        let content = Content {
            groups,
            person,
            profile: row.profile,
            is_own,
            kept_keys: &self.kept_keys,
        };
        let due = |message: &SealedMessage| {
            let own_cause = causes.get(usize::from(message.row.purpose)).copied().flatten();
            let cause = match end {
                Some(end) => own_cause.or(Some(end)),
                None if own_cause.is_some() && content.needs_redaction(message)? => own_cause,
                None => None,
            };
            Ok(cause.map(Cause::removal))
        };
        self.report.redacted_messages += redact_due(self.keeping, id, &due, self.kept).await?;
        Ok(())
    }

    /// Returns why one of the person's own conversations ends as a whole, if it does. `causes` are those of its purposes.
    async fn end_of(
        &self,
        id: ConversationId,
        row: &ConversationRow,
        causes: &[Option<Cause>],
    ) -> ApiResult<Option<Cause>> {
        if self.target.is_ahead_of_erasure {
            return Ok(Some(Cause::AheadOfErasure));
        }
        let groups = self.keeping.groups;
        let participants = groups.of(&id).ask(ParticipantsOf(id)).await?;
        let opening = Opening {
            id,
            purposes: &row.purposes,
            time: row.created,
            is_by_visitor: participants
                .first()
                .is_some_and(|it| it.kind == ParticipantKind::Visitor),
        };
        let cause = match causes.contains(&Some(Cause::Completion)) {
            true => Cause::Completion,
            false => Cause::Withdrawal(self.target.kid),
        };
        Ok(ended::has_ended(groups, self.rules, self.status, &opening)?.then_some(cause))
    }
}

/// A person's content in one conversation.
struct Content<'a> {
    groups: &'a Groups,
    person: Kid,
    profile: Profile,
    /// Whether the conversation is about the person.
    is_own: bool,
    kept_keys: &'a [Kid],
}

impl Content<'_> {
    /// Whether a message of an ended purpose is by or about the person, and no erasure of a purpose key removes it.
    fn needs_redaction(&self, message: &SealedMessage) -> Result<bool, Fault> {
        let person = self.person;
        let staff = Authorship::of(&message.row, &message.author).annotating_staff(self.profile);
        if staff == Some(person) {
            return Ok(false);
        }
        let is_keyed = |refs: &KeyRefs| refs.contains(person);
        let is_visitor = message.author.kind == ParticipantKind::Visitor;
        let is_by_person = message.author.kid == person && (is_visitor || message.keys.iter().any(is_keyed));
        // A redaction takes the whole message, so every part must be about the person.
        if !(self.is_own || is_by_person || message.keys.iter().all(is_keyed)) {
            return Ok(false);
        }
        for refs in &message.keys {
            if !self.has_purpose_key(refs)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Such a key is either fenced, and its erasure removes the content, or newer than the purpose's end.
    fn has_purpose_key(&self, refs: &KeyRefs) -> Result<bool, Fault> {
        let has_kept_key = self.kept_keys.iter().any(|kid| refs.contains(*kid));
        if has_kept_key && !sabotage::is(Sabotage::KeptKeyKeepsAll) {
            return Ok(false);
        }
        for key in refs.owners().filter(|key| key.kid != self.person) {
            let row = self.groups.key_state(&key.kid)?;
            // A key that this node does not know is newer, and an erased one leaves nothing to redact.
            if row.is_none_or(|row| row.parent.is_none_or(|parent| parent == self.person)) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
