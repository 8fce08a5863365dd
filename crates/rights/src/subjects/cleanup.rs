//! Runs the job of one key: removes the data of purposes that have ended, and starts an erasure that a legal
//! hold deferred. A job acts on the stored status, so it can be repeated after any failure.

use std::time::Duration;

use eunoe_chat::gate::ended::{self, Opening};
use eunoe_chat::gate::permit;
use eunoe_chat::records::{conflict, retry_conflicts};
use eunoe_chat::storage::scan::{self, Conversations, SealedMessage};
use eunoe_chat::storage::{held, pins};
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Groups;
use eunoe_core::Capability;
use eunoe_core::control::KeyState;
use eunoe_core::data::{ParticipantKind, ParticipantsOf, Profile};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::record::{ErasureNote, Job, Status};
use eunoe_proto::rights::Cleanup;
use eunoe_types::{ConversationId, ErasureId, Fault, KeyRefs, Kid};

use super::RightsService;
use super::family::Family;
use super::inventory::Owner;
use super::obsolete::{Sweep, delete_obsolete};
use crate::clearance::{Cause, Clearance};
use crate::stored::{job_name, stored_kid};

/// How long a call waits for its cleanup. The control group's leader completes the rest.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// How long after its first pass a cleanup is repeated. Longer than a node tries to store a write that it has checked.
const SECOND_PASS_MS: u64 = 60_000;

/// The key whose job runs.
#[derive(Clone, Copy)]
struct Target<'a> {
    tenant: Kid,
    kid: Kid,
    job: &'a Job,
}

impl RightsService {
    /// Runs the jobs of a person's keys for a caller. The decision is in effect whatever happens here, so a
    /// failure is only reported as pending work.
    pub(super) async fn clean_now(&self, family: &Family) -> ApiResult<Cleanup> {
        let mut cleanup = Cleanup::default();
        let work = async {
            for member in &family.members {
                Box::pin(self.run_job(family.tenant, member.kid, &mut cleanup)).await?;
            }
            ApiResult::Ok(())
        };
        match tokio::time::timeout(WAIT_MAX, work).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) if error.fault.is_some() => return Err(error),
            Ok(Err(_)) | Err(_) => cleanup.pending = true,
        }
        // Another node may have started the erasures, so read them from the keys' states.
        let entries = family.members.iter().flat_map(|member| &member.status.purposes);
        for key in entries.flat_map(|entry| &entry.retired_keys) {
            if let Some(KeyState::Fenced { erasure, .. }) = self.key_state(stored_kid(key)?)?
                && !cleanup.key_erasure_ids.contains(&erasure.to_string())
            {
                cleanup.key_erasure_ids.push(erasure.to_string());
            }
        }
        Ok(cleanup)
    }

    /// Runs the job of a key, if it has one, and deletes it unless a legal hold or a second pass leaves work pending.
    pub(super) async fn run_job(&self, tenant: Kid, kid: Kid, cleanup: &mut Cleanup) -> ApiResult<()> {
        let name = job_name(tenant, kid);
        let Some(job) = Box::pin(self.job_after_reinstatement(tenant, kid)).await? else {
            return Ok(());
        };
        let now = self.context.groups.clock().date_or_own();
        if now.0.abs_diff(job.value.cleaned_ms) < SECOND_PASS_MS || self.context.keys.is_fenced(&kid) {
            return Ok(());
        }
        if self.gate.awaits_confirmation(tenant)? {
            cleanup.pending = true;
            return Ok(());
        }
        self.context.barrier_of_all().await?;
        let target = Target {
            tenant,
            kid,
            job: &job.value,
        };
        let state = self.key_state(kid)?;
        let is_done = match state {
            Some(KeyState::Active) => {
                pins::extend(&self.context.groups, tenant, pins::Scope::Keys(&[kid])).await?;
                match job.value.erasure.is_empty() {
                    true => Box::pin(self.clean_person(target, cleanup)).await?,
                    // The erasure includes everything else that the job would remove.
                    false if Box::pin(self.start_deferred(&job.value)).await? => true,
                    false => Box::pin(self.clean_person(target, cleanup))
                        .await
                        .map(|_| false)?,
                }
            }
            // The erasure may still be cancelled.
            Some(KeyState::Fenced { .. }) => return Ok(()),
            Some(KeyState::Erased { .. }) | None => true,
        };
        cleanup.pending |= !is_done;
        let expected = Expected::Version(job.version);
        let mut rest = job.value.clone();
        let is_first_pass =
            state == Some(KeyState::Active) && rest.erasure.is_empty() && rest.cleaned_ms == 0;
        let write = match (is_done, std::mem::take(&mut rest.remove_unheld)) {
            (true, _) if is_first_pass => {
                rest.cleaned_ms = self.context.groups.clock().date_or_own().0;
                self.context.records().put(name, &[tenant], expected, &rest)?
            }
            (true, _) => RecordWrite::delete(name, expected),
            // What a later release frees belongs to the deferred erasure and its receipt.
            (false, true) => self.context.records().put(name, &[tenant], expected, &rest)?,
            (false, false) => return Ok(()),
        };
        match self.context.records().write_control(tenant, vec![write]).await {
            // Another node has deleted the job, or it has new work and stays.
            Err(error) if error.reason == conflict().reason => Ok(()),
            written => written,
        }
    }

    /// Removes what must go of a person's data, and returns whether a hold kept none of it.
    async fn clean_person(&self, target: Target<'_>, cleanup: &mut Cleanup) -> ApiResult<bool> {
        let records = self.context.records();
        let name = RecordName::new(Collection::Status, target.kid, []);
        let Some(status) = records.get::<Status>(&name)?.map(|it| it.value) else {
            return Ok(true);
        };
        let groups = records.groups;
        let rules = self.gate.rules(target.tenant)?;
        let mut clearance = Clearance::of(records, target.tenant);
        let mut is_clean = self
            .erase_retired_keys(&mut clearance, target, &status, cleanup)
            .await?;
        let sweep = Sweep {
            tenant: target.tenant,
            owner: (Owner::Person, target.kid),
            status: &status,
            purposes: &[],
            ahead_of_erasure: target.job.remove_unheld.then_some(&rules),
        };
        is_clean &= delete_obsolete(records, sweep, cleanup).await?;
        let mut conversations = Conversations::of(groups, target.kid);
        while let Some((id, row)) = conversations.next().await? {
            let has_ended =
                |purpose: &String| permit::entry(Some(&status), purpose).is_some_and(|it| it.has_ended);
            let is_own = row.profile == Profile::Support
                && scan::served_person(groups, &id, row.principal).await? == target.kid;
            let opening = Opening {
                id,
                purposes: &row.purposes,
                time: row.created,
                is_by_visitor: is_own && is_opened_by_visitor(groups, id).await?,
            };
            let must_go =
                is_own && (target.job.remove_unheld || ended::has_ended(groups, &rules, &status, &opening)?);
            let has_obsolete = row.purposes.iter().any(has_ended);
            if !(must_go || has_obsolete) || self.key_state(id.kid())? != Some(KeyState::Active) {
                continue;
            }
            if held::is_held(groups, target.tenant, &id).await? {
                is_clean &= !has_obsolete;
            } else if must_go {
                let erasure = clearance
                    .erase(Cause::PurposeEnded, id.kid(), target.job.urgent)
                    .await?;
                cleanup.erased_conversations += u64::from(erasure.is_some());
                is_clean &= erasure.is_some();
            } else {
                if is_own {
                    let own = Sweep {
                        owner: (Owner::Conversation, id.kid()),
                        purposes: &row.purposes,
                        ..sweep
                    };
                    is_clean &= delete_obsolete(records, own, cleanup).await?;
                }
                let has_ended: Vec<bool> = row.purposes.iter().map(has_ended).collect();
                cleanup.redacted_messages += self.redact_unkeyed(target, &id, is_own, &has_ended).await?;
            }
        }
        Ok(is_clean)
    }

    /// Fences a person's retired purpose keys, and returns whether a hold kept none of them.
    async fn erase_retired_keys(
        &self,
        clearance: &mut Clearance<'_>,
        target: Target<'_>,
        status: &Status,
        cleanup: &mut Cleanup,
    ) -> ApiResult<bool> {
        let mut fenced = Vec::new();
        let mut notes = Vec::new();
        let mut is_clean = true;
        for key in status.purposes.iter().flat_map(|entry| &entry.retired_keys) {
            let kid = stored_kid(key)?;
            if !matches!(self.key_state(kid)?, Some(KeyState::Erased { .. })) {
                let Some(erasure) = clearance
                    .erase(Cause::PurposeEnded, kid, target.job.urgent)
                    .await?
                else {
                    is_clean = false;
                    continue;
                };
                cleanup.key_erasure_ids.push(erasure.to_string());
                notes.push((erasure, kid));
            }
            fenced.push(kid);
        }
        if !fenced.is_empty() {
            retry_conflicts(|| self.forget_keys(target, &fenced, &notes)).await?;
        }
        Ok(is_clean)
    }

    /// Removes fenced purpose keys from a status, and marks their erasures, which cannot be cancelled.
    async fn forget_keys(
        &self,
        target: Target<'_>,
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
        let may_mark = records.supports(Capability::PurposeErasures).await?;
        for (id, kid) in erasures.iter().filter(|_| may_mark) {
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

    /// Redacts the messages by or about a person, of ended purposes that no purpose key encrypts.
    async fn redact_unkeyed(
        &self,
        Target {
            tenant, kid: person, ..
        }: Target<'_>,
        id: &ConversationId,
        is_principal: bool,
        has_ended: &[bool],
    ) -> ApiResult<u64> {
        let groups = &self.context.groups;
        // A purpose key is either retired, and its erasure removes the content, or newer than the end.
        let has_purpose_key = |refs: &KeyRefs| {
            for key in refs.owners().filter(|key| key.kid != person) {
                let row = groups.key_state(&key.kid)?;
                // A key that this node does not know is newer, and an erased one leaves nothing to redact.
                if row.is_none_or(|row| row.parent.is_none_or(|parent| parent == person)) {
                    return Ok(true);
                }
            }
            Ok::<_, Fault>(false)
        };
        let filter = |message: &SealedMessage<'_>| {
            let is_author =
                message.author.kid == person && message.keys.iter().any(|refs| refs.contains(person));
            let is_visitor = message.author.kid == person && message.author.kind == ParticipantKind::Visitor;
            // A redaction takes the whole message, so every part must be about the person.
            let is_about = message.keys.iter().all(|refs| refs.contains(person));
            if !(is_principal || is_author || is_visitor || is_about)
                || has_ended.get(usize::from(message.row.purpose)) != Some(&true)
            {
                return Ok(false);
            }
            let keyed = message
                .keys
                .iter()
                .map(has_purpose_key)
                .collect::<Result<Vec<bool>, Fault>>()?;
            Ok(keyed.contains(&false))
        };
        scan::redact(groups, tenant, id, &filter).await
    }

    fn key_state(&self, kid: Kid) -> ApiResult<Option<KeyState>> {
        let row = self.context.groups.key_state(&kid)?;
        Ok(row.map(|row| row.state))
    }
}

async fn is_opened_by_visitor(groups: &Groups, id: ConversationId) -> ApiResult<bool> {
    let participants = groups.of(&id).ask(ParticipantsOf(id)).await?;
    Ok(participants
        .first()
        .is_some_and(|first| first.kind == ParticipantKind::Visitor))
}
