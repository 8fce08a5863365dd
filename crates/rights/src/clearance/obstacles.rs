//! Finds the holds, restrictions and open rights that keep a key's data.

use std::collections::BTreeSet;

use eunoe_chat::gate::permit;
use eunoe_chat::records::Records;
use eunoe_chat::storage::held;
use eunoe_chat::storage::reach::{self, Reach, Standing};
use eunoe_chat::storage::scan::Conversations;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::data::{KeyCounts, KeysAfter, ParticipantKind, VersionsUnderKey};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::{CaseFacts, Job, Reference, Status};
use eunoe_proto::rights::PurposeState;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ConversationId, Fault, KeyKind, Kid, limits};

use super::Clearance;
use crate::stored::job_name;

/// Returns the ids of the cases of these keys, also of fenced ones.
pub(crate) fn all_cases(records: Records<'_>, kids: &[Kid]) -> ApiResult<Vec<[u8; 16]>> {
    let mut ids = Vec::new();
    for kid in kids {
        let prefix = RecordName::new(Collection::CaseText, *kid, []);
        let mut after = None;
        while let page @ [.., (last, _)] = &records.rows(&prefix, after.as_ref(), limits::PAGE_MAX)?[..] {
            ids.extend(
                page.iter()
                    .filter_map(|(name, _)| <[u8; 16]>::try_from(&name.id[..]).ok()),
            );
            after = Some(last.clone());
        }
    }
    Ok(ids)
}

/// Returns those of [`all_cases`] that are open.
pub(crate) fn open_cases(records: Records<'_>, tenant: Kid, kids: &[Kid]) -> ApiResult<Vec<[u8; 16]>> {
    let mut open = Vec::new();
    for id in all_cases(records, kids)? {
        let facts = records.get::<CaseFacts>(&RecordName::new(Collection::Case, tenant, id))?;
        if facts
            .and_then(|it| it.value.case)
            .is_some_and(|it| it.close_time.is_none())
        {
            open.push(id);
        }
    }
    Ok(open)
}

impl<'a> Clearance<'a> {
    fn records(&self) -> ApiResult<Records<'a>> {
        self.records.ok_or_else(|| {
            ApiError::unavailable("NODE_SEALED", "this node has no root key yet; try another node")
        })
    }

    fn is(&self, kid: Kid, kind: KeyKind) -> Result<bool, Fault> {
        Ok(self
            .groups
            .key_state(&kid)?
            .is_some_and(|key| key.kind == kind.tag()))
    }

    fn status(&self, kid: Kid) -> ApiResult<Status> {
        let read = self
            .records()?
            .get(&RecordName::new(Collection::Status, kid, []))?;
        Ok(read.map(|it| it.value).unwrap_or_default())
    }

    pub(super) fn is_pinned(&self, kid: Kid) -> Result<bool, Fault> {
        self.groups
            .control()
            .with_view(|view| control::is_pinned(view, &kid))?
    }

    pub(super) async fn is_held(&self, kid: Kid) -> ApiResult<bool> {
        let is_held = match self.is(kid, KeyKind::Conv)? {
            true => held::is_held(self.groups, self.tenant, &ConversationId(kid.0)).await?,
            false => self.is_pinned(kid)?,
        };
        Ok(is_held && !sabotage::is(Sabotage::IgnoredPin))
    }

    /// Whether a person is restricted, or would be if their erasure were cancelled.
    pub fn is_restricted(&self, person: Kid) -> ApiResult<bool> {
        let is_restricted = match Standing::of(self.groups, person)? {
            Standing::InUse => {
                permit::is_restricted(Some(&self.status(person)?)) || self.has_queued_restriction(person)?
            }
            Standing::Waiting if sabotage::is(Sabotage::WaitingCountsAsGone) => false,
            Standing::Waiting => {
                // A cancellation gives a visitor the restriction of their person, which may have changed since.
                let owner = reach::owner(self.groups, person)?;
                self.records()?.has_restriction_despite_fence(owner)?
                    || self.has_queued_restriction(owner)?
                    || self.has_queued_restriction(person)?
            }
            Standing::Gone => false,
        };
        Ok(is_restricted && !sabotage::is(Sabotage::IgnoredRestriction))
    }

    /// Whether a person was restricted while their key was fenced, and their status does not have that yet.
    fn has_queued_restriction(&self, person: Kid) -> ApiResult<bool> {
        let job = self.records()?.get::<Job>(&job_name(self.tenant, person))?;
        let work = job.and_then(|job| job.value.reinstatement);
        Ok(work.is_some_and(|work| work.restriction.is_some()))
    }

    /// Returns a restricted person who owns data under the key of a person, a conversation or a day.
    pub(super) async fn restricted_owner(&self, kid: Kid) -> ApiResult<Option<Kid>> {
        if self
            .groups
            .control()
            .with_view(|view| control::rights(view, &self.tenant))??
            .is_none()
        {
            return Ok(None);
        }
        if self.is(kid, KeyKind::Conv)? {
            return Ok(self.restricted_in(ConversationId(kid.0), kid).await?.pop());
        }
        if !self.is(kid, KeyKind::Bucket)? {
            return Ok(self.is_restricted(kid)?.then_some(kid));
        }
        let mut conversations = Conversations::of(self.groups, kid);
        while let Some((id, _)) = conversations.next().await? {
            if Standing::of(self.groups, id.kid())? != Standing::Gone
                && let Some(person) = self.restricted_in(id, kid).await?.pop()
            {
                return Ok(Some(person));
            }
        }
        for group in self.groups.data() {
            let mut after = None;
            while let page @ [.., (last, _)] = &group.ask(VersionsUnderKey { kid, after }).await?[..] {
                for (name, _) in page {
                    if self.keeps_record(name)? {
                        return Ok(Some(name.owner));
                    }
                }
                after = Some(last.clone());
            }
        }
        Ok(None)
    }

    /// Whether a restriction keeps a record past its retention period.
    pub(crate) fn keeps_record(&self, name: &RecordName) -> ApiResult<bool> {
        Ok(name.collection == Collection::Attribute && self.is_restricted(name.owner)?)
    }

    /// Returns those who are restricted among a conversation's visitors, and the owners of its content under a key.
    pub(crate) async fn restricted_in(&self, id: ConversationId, under: Kid) -> ApiResult<Vec<Kid>> {
        let mut owners = BTreeSet::new();
        let mut known = Some(KeyCounts::default());
        while let Some(counts) = known {
            let keys = self.groups.of(&id).ask(KeysAfter(id, counts)).await?;
            let visitors = keys
                .participants
                .iter()
                .filter(|(_, kind)| *kind == ParticipantKind::Visitor);
            owners.extend(visitors.map(|(kid, _)| *kid));
            let sets = keys
                .key_sets
                .iter()
                .filter(|set| !set.erased && set.refs.contains(under));
            owners.extend(sets.flat_map(|set| set.refs.owners()).map(|key| key.kid));
            known = keys.has_more.then_some(keys.next);
        }
        let mut restricted = Vec::new();
        for kid in owners {
            restricted.extend(self.is_restricted(kid)?.then_some(kid));
        }
        Ok(restricted)
    }

    /// Whether erasing a person would end an objection, a case or a link, or lose a name in the access ledger.
    pub(super) async fn has_open_right(&self, kid: Kid) -> ApiResult<bool> {
        let records = self.records()?;
        let status = self.status(kid)?;
        let mut states = status.purposes.iter().map(permit::state);
        Ok(!status.review_case_id.is_empty()
            || states.any(|state| matches!(state, PurposeState::Objected | PurposeState::ObjectionUpheld))
            || Reach::Owned.of(self.groups, &[kid])?.all().len() > 1
            || !open_cases(
                records,
                self.tenant,
                &Reach::Linked.of(self.groups, &[kid])?.all(),
            )?
            .is_empty()
            || records
                .get::<Job>(&RecordName::new(Collection::Job, self.tenant, kid.0))?
                .is_some()
            || records
                .fetch::<Reference>(&RecordName::new(Collection::Reference, kid, []))
                .await?
                .is_some())
    }
}
