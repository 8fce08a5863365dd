//! Finds the owners of a record, or of all that a key encrypts, and what protects each. It passes no barrier.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::control;
use eunoe_core::data::VersionsUnderKey;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::{Job, LedgerEntry, Reinstatement, Status};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ConversationId, Fault, KeyKind, Kid};

use super::verdict::{Protection, Restricted, may_remove};
use super::{Removal, Verdict};
use crate::records::Records;
use crate::storage::held;
use crate::storage::reach::{self, Reach, Standing};
use crate::storage::scan::Conversations;

/// Asks the owners of one tenant's values.
#[derive(Clone, Copy)]
pub struct Keeping<'a> {
    /// The groups that store the values.
    pub groups: &'a Groups,
    /// `None` on a node that serves no calls yet. A question then fails if it needs a person's status.
    pub records: Option<Records<'a>>,
    /// The tenant's key.
    pub tenant: Kid,
}

impl<'a> Keeping<'a> {
    /// For a node that serves calls.
    pub fn of(records: Records<'a>, tenant: Kid) -> Self {
        Self {
            groups: records.groups,
            records: Some(records),
            tenant,
        }
    }

    /// Returns the records, or fails without the root key.
    pub fn records(self) -> ApiResult<Records<'a>> {
        self.records.ok_or_else(|| {
            ApiError::unavailable("NODE_SEALED", "this node has no root key yet; try another node")
        })
    }

    /// Decides on a key, whose erasure removes all that it encrypts.
    pub async fn key(self, kid: Kid, removal: Removal) -> ApiResult<Verdict> {
        let key = self.groups.key_state(&kid)?;
        let is = |kind: KeyKind| key.is_some_and(|key| key.kind == kind.tag());
        if is(KeyKind::Conv) {
            let owners = self.conversation(ConversationId(kid.0)).await?;
            return owners.all_under(kid, removal).await;
        }
        let person = match key.and_then(|key| key.parent) {
            _ if !is(KeyKind::Subject) => None,
            // It is a purpose key.
            Some(parent) if parent != self.tenant => Some(parent),
            Some(_) | None => Some(kid),
        };
        // A purpose key also encrypts its person's attributes, for which no hold pins it.
        let is_held = self.is_pinned(kid)? || person.map_or(Ok(false), |it| self.is_held_person(it))?;
        let verdict = self.decide(is_held && !sabotage::is(Sabotage::IgnoredPin), person, removal)?;
        if verdict.is_err() || !self.may_be_restricted(removal)? {
            return Ok(verdict);
        }
        let mut conversations = Conversations::of(self.groups, kid);
        while let Some((id, _)) = conversations.next().await? {
            if Standing::of(self.groups, id.kid())? == Standing::Gone {
                continue;
            }
            // A hold would have pinned the key.
            let owners = self.conversation_with_hold(id, false).await?;
            if let Err(keeper) = owners.all_under(kid, removal).await? {
                return Ok(Err(keeper));
            }
        }
        match is(KeyKind::Bucket) {
            true => Ok(self.records_under(kid, removal).await?.and(verdict)),
            false => Ok(verdict),
        }
    }

    async fn records_under(self, day: Kid, removal: Removal) -> ApiResult<Verdict> {
        for group in self.groups.data() {
            let mut after = None;
            while let page @ [.., (last, _)] = &group.ask(VersionsUnderKey { kid: day, after }).await?[..] {
                for (name, _) in page {
                    if let Err(keeper) = self.record(name, removal).await? {
                        return Ok(Err(keeper));
                    }
                }
                after = Some(last.clone());
            }
        }
        self.decide(false, None, removal)
    }

    /// Decides on a record. A new collection does not compile until it is listed here.
    pub async fn record(self, name: &RecordName, removal: Removal) -> ApiResult<Verdict> {
        use Collection as C;

        let owner = name.owner;
        match name.collection {
            // The reference is what names the person of an attribute.
            C::Attribute | C::Reference | C::AutomatedDecision => {
                self.decide(self.is_held_person(owner)?, Some(owner), removal)
            }
            C::Access => self.decide(Box::pin(self.is_access_to_held_data(name)).await?, None, removal),
            C::Details | C::ReadMarker => {
                let owners = Box::pin(self.conversation(ConversationId(owner.0))).await?;
                owners.details(removal)
            }
            // Neither a day key nor the end of a purpose takes these.
            C::Settings
            | C::Policy
            | C::Status
            | C::Job
            | C::Case
            | C::Deadline
            | C::CaseText
            | C::HoldText
            | C::ErasureNote
            | C::Outbox
            | C::Deliveries
            | C::Breach
            | C::BreachDeadline
            | C::Document
            | C::Journal
            | C::TenantName
            | C::Usage
            | C::FormerReference
            | C::Move
            | C::Decision
            | C::NoticeShown
            | C::Restriction
            | C::ImportedLine
            | C::Unused
            // These are bookkeeping, and no evidence.
            | C::Update
            | C::ReaderProfile => self.decide(false, None, removal),
        }
    }

    /// Whether a ledger entry is about a held person, or about a held conversation.
    async fn is_access_to_held_data(self, name: &RecordName) -> ApiResult<bool> {
        // A hold pins the keys of all who have data in its conversations.
        if !self.is_pinned(name.owner)? || name.owner == self.tenant {
            return Ok(false);
        }
        if self.is_held_person(name.owner)? {
            return Ok(true);
        }
        let entry = self.records()?.fetch::<LedgerEntry>(name).await?;
        match entry.and_then(|it| ConversationId::try_from(&it.value.conversation[..]).ok()) {
            Some(id) => held::is_held(self.groups, self.tenant, &id).await,
            None => Ok(false),
        }
    }

    /// Decides on a value with these owners. A key that is no person's is never restricted.
    pub(super) fn decide(
        self,
        is_held: bool,
        owners: impl IntoIterator<Item = Kid>,
        removal: Removal,
    ) -> ApiResult<Verdict> {
        let mut restricted = Vec::new();
        if !is_held && self.may_be_restricted(removal)? {
            for owner in owners {
                if self.is_restricted(owner)? {
                    let keys = Reach::Linked.of(self.groups, &[owner])?.all();
                    restricted.push(Restricted { owner, keys });
                }
            }
        }
        Ok(may_remove(&Protection { is_held, restricted }, removal))
    }

    /// Whether a restriction could prevent a removal. A tenant has none before its first binding write.
    pub(super) fn may_be_restricted(self, removal: Removal) -> Result<bool, Fault> {
        let rights = |view: &dyn eunoe_core::StateView| control::rights(view, &self.tenant);
        Ok(removal.heeds_restrictions() && self.groups.control().with_view(rights)??.is_some())
    }

    /// Whether a hold has pinned a key.
    pub fn is_pinned(self, kid: Kid) -> Result<bool, Fault> {
        self.groups
            .control()
            .with_view(|view| control::is_pinned(view, &kid))?
    }

    fn is_held_person(self, person: Kid) -> Result<bool, Fault> {
        let control = self.groups.control();
        let holds = control.with_view(|view| control::holds_of_person(view, &person))??;
        Ok(!holds.is_empty())
    }

    /// Whether a person has asked for a restriction, also if their erasure is waiting. A deferred erasure withholds
    /// their data too, but keeps none: asking for erasure must not make data last longer.
    pub(super) fn is_restricted(self, person: Kid) -> ApiResult<bool> {
        let is_restricted = match Standing::of(self.groups, person)? {
            Standing::InUse => {
                let name = RecordName::new(Collection::Status, person, []);
                let status = self.records()?.get::<Status>(&name)?;
                status.is_some_and(|it| it.value.restriction.is_some())
                    || self.has_queued_restriction(person)?
            }
            Standing::Waiting if sabotage::is(Sabotage::WaitingCountsAsGone) => false,
            Standing::Waiting => {
                // A cancellation gives a visitor the restriction of their person, which may have changed since.
                let owner = reach::owner(self.groups, person)?;
                let is_lifted = self.queued(owner)?.lifted_ms > 0;
                (self.records()?.has_restriction_despite_fence(owner)? && !is_lifted)
                    || self.has_queued_restriction(owner)?
                    || self.has_queued_restriction(person)?
            }
            Standing::Gone => false,
        };
        Ok(is_restricted && !sabotage::is(Sabotage::IgnoredRestriction))
    }

    /// Whether a person was restricted while their key was fenced, and their status does not have that yet.
    fn has_queued_restriction(self, person: Kid) -> ApiResult<bool> {
        Ok(self.queued(person)?.restriction.is_some())
    }

    fn queued(self, person: Kid) -> ApiResult<Reinstatement> {
        let name = RecordName::new(Collection::Job, self.tenant, person.0);
        let job = self.records()?.get::<Job>(&name)?;
        Ok(job.and_then(|job| job.value.reinstatement).unwrap_or_default())
    }
}
