//! Notes reads in the ledger's buffer. A read starts a visit, and notes the people whose data it returns.

use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{ParticipantKind, Profile};
use eunoe_proto::record::Status;
use eunoe_types::{Kid, Role, Seq, TenantId};

use super::AccessLedger;
use super::buffer::{HOUR_MS, Key, Object, ReaderId, Visit};
use crate::call::caller::Caller;
use crate::gate::permit;
use crate::gate::permitted_read::PermittedRead;
use crate::storage::cache::CachedConversation;
use crate::storage::encrypted::{EncryptedPage, EncryptedView, SectionKind};

/// Whether more reads of the same data are likely to follow.
#[derive(Clone, Copy)]
pub enum Reading {
    /// A call returns it.
    Once,
    /// A stream delivers it, so its entry is stored once an hour (ADR 0031).
    Subscribed,
}

pub(super) fn unavailable() -> ApiError {
    let message = "the access ledger cannot be written, so nothing is served; try again";
    ApiError::unavailable("LEDGER_UNAVAILABLE", message)
}

impl Visit {
    /// Returns the visit of another conversation, for the same response.
    pub fn of_another(&self, read: &PermittedRead) -> Arc<Self> {
        Arc::new(Self {
            tenant_id: self.tenant_id.clone(),
            object: Object::Conversation(read.conversation().id),
            purpose: read.purpose().to_owned(),
            ..*self
        })
    }
}

impl AccessLedger {
    /// Starts a read. `None` for a tenant without a policy, which has no ledger. If the buffer is full, this
    /// waits, so that no read goes unrecorded.
    pub async fn visit(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        object: Object,
        purpose: &str,
    ) -> ApiResult<Option<Arc<Visit>>> {
        let tenant = self.context.tenant_despite_move(tenant_id).await?;
        let kid = tenant.key().kid();
        if self.gate.rules(kid)?.settings.policy.is_none() {
            return Ok(None);
        }
        self.require_space().await?;
        self.require_mark().await?;
        let person = match caller.name.as_deref().filter(|_| caller.role != Role::Recipient) {
            Some(name) => self.reader_key(&tenant, caller.role, name).await?,
            None => None,
        };
        Ok(Some(Arc::new(Visit {
            tenant_id: tenant_id.clone(),
            reader: ReaderId {
                tenant: kid,
                role: caller.role,
                person,
            },
            country: caller.country,
            object,
            purpose: purpose.to_owned(),
        })))
    }

    /// Starts a read of a conversation.
    pub async fn visit_conversation(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        read: &PermittedRead,
    ) -> ApiResult<Option<Arc<Visit>>> {
        let object = Object::Conversation(read.conversation().id);
        self.visit(tenant, caller, object, read.purpose()).await
    }

    /// Waits for a flush if the buffer is full, and fails if it still is.
    pub(super) async fn require_space(&self) -> ApiResult<()> {
        let ledger = &self.buffer;
        if ledger.is_full() {
            Box::pin(self.context.keys.while_held(ledger.flushed())).await?;
            if ledger.is_full() {
                return Err(unavailable());
            }
        }
        Ok(())
    }

    /// Notes that a visit returns or changes data of these keys, which is stored for these purposes.
    pub fn note_reads(
        &self,
        visit: &Arc<Visit>,
        owners: impl IntoIterator<Item = Kid>,
        stored_for: &[String],
    ) {
        let now = self.now();
        for owner in owners {
            let visit = Arc::clone(visit);
            let hour = now.0 / HOUR_MS;
            self.buffer.note(Key { visit, owner, hour }, now, stored_for);
        }
    }

    /// Like [`note_reads`](Self::note_reads), but returns only once the ledger has the reads. Each visit is
    /// for data that is stored for its own purpose, or for all if it has none.
    pub async fn store_reads(&self, reads: &[(Arc<Visit>, Vec<Kid>)]) -> ApiResult<()> {
        let now = self.now();
        let ledger = &self.buffer;
        let mut keys = Vec::new();
        for (visit, owners) in reads {
            let stored_for = Vec::from_iter(Some(visit.purpose.clone()).filter(|name| !name.is_empty()));
            for owner in owners.iter().copied() {
                let visit = Arc::clone(visit);
                let hour = now.0 / HOUR_MS;
                let key = Key { visit, owner, hour };
                ledger.note(key.clone(), now, &stored_for);
                keys.push(key);
            }
        }
        let are_stored = || keys.iter().all(|key| ledger.is_stored(key));
        if !are_stored() {
            ledger.flushed().await;
        }
        are_stored().then_some(()).ok_or_else(unavailable)
    }

    /// Notes a read or change of a conversation's content that is encrypted under these keys. Staff are not its
    /// owners.
    pub(crate) fn note_content(
        &self,
        visit: Option<&Arc<Visit>>,
        cached: &CachedConversation,
        keys: impl Iterator<Item = Kid>,
    ) -> ApiResult<()> {
        let Some(visit) = visit else { return Ok(()) };
        self.note_reads(visit, self.owners(cached, keys)?, &cached.purposes);
        Ok(())
    }

    fn owners(&self, cached: &CachedConversation, keys: impl Iterator<Item = Kid>) -> ApiResult<Vec<Kid>> {
        let served = cached.served();
        let others = keys.filter(|kid| served.is_none() || *kid != cached.principal);
        let mut owners: Vec<Kid> = others.chain(served).collect();
        owners.sort_unstable();
        owners.dedup();
        if owners.len() > 1 {
            let rules = self.gate.rules(cached.tenant())?;
            // A flush would discard their entries, which meanwhile take the places of open ones.
            for person in served.map_or_else(|| owners.clone(), |served| vec![served]) {
                if let Some(cached) = self.gate.status(&rules, person)? {
                    remove_purpose_keys(&mut owners, &cached.status);
                }
            }
        }
        Ok(owners)
    }

    /// Notes a read of a page.
    pub fn note_page(
        &self,
        visit: Option<&Arc<Visit>>,
        cached: &CachedConversation,
        page: &EncryptedPage,
    ) -> ApiResult<()> {
        self.note_content(visit, cached, served_keys(page))
    }

    /// Like [`note_page`](Self::note_page), for a call that returns only one message of the page.
    pub fn note_message(
        &self,
        visit: Option<&Arc<Visit>>,
        cached: &CachedConversation,
        page: &EncryptedPage,
        seq: Seq,
        reading: Reading,
    ) -> ApiResult<()> {
        let mut keys = Vec::new();
        for (_, row) in page
            .messages
            .iter()
            .filter(|(own, _)| visit.is_some() && *own == seq)
        {
            let served = row
                .sections
                .iter()
                .filter(|it| !page.withheld.contains(&SectionKind::of(row, it)));
            let sets = served.filter_map(|section| page.key_sets.get(&section.key_set));
            keys.extend(sets.flat_map(|set| set.refs.owners()).map(|key| key.kid));
            let author = page.participants.get(&row.participant);
            let is_named = !page.concealed.contains(&row.participant);
            keys.extend(
                author
                    .filter(|it| is_named && it.kind == ParticipantKind::Visitor)
                    .map(|it| it.kid),
            );
        }
        match reading {
            Reading::Once => self.note_content(visit, cached, keys.into_iter()),
            Reading::Subscribed => self.note_delivered(visit, cached, keys.into_iter()),
        }
    }

    /// Like [`note_page`](Self::note_page), for a batch of a subscription.
    pub(crate) fn note_delivery(
        &self,
        visit: Option<&Arc<Visit>>,
        cached: &CachedConversation,
        page: &EncryptedPage,
    ) -> ApiResult<()> {
        self.note_delivered(visit, cached, served_keys(page))
    }

    fn note_delivered(
        &self,
        visit: Option<&Arc<Visit>>,
        cached: &CachedConversation,
        keys: impl Iterator<Item = Kid>,
    ) -> ApiResult<()> {
        let Some(visit) = visit else { return Ok(()) };
        let now = self.now();
        for owner in self.owners(cached, keys)? {
            let visit = Arc::clone(visit);
            let hour = now.0 / HOUR_MS;
            self.buffer
                .note_delivery(Key { visit, owner, hour }, now, &cached.purposes);
        }
        Ok(())
    }

    /// Notes a read of a conversation's title and participants.
    pub fn note_view(&self, visit: Option<&Arc<Visit>>, view: &EncryptedView) {
        let Some(visit) = visit else { return };
        for (number, person) in (0..).zip(&view.participants) {
            let is_owner = person.kind == ParticipantKind::Visitor || view.row.profile == Profile::Peer;
            if is_owner && !view.concealed.contains(&number) {
                self.note_reads(visit, [person.kid], &view.row.purposes);
            }
        }
    }
}

fn remove_purpose_keys(owners: &mut Vec<Kid>, status: &Status) {
    let purpose_keys = || status.purposes.iter().filter_map(permit::current_key);
    owners.retain(|kid| purpose_keys().all(|key| key != *kid));
}

/// Returns the keys of a page's parts that are not withheld, and of its visitors' references.
fn served_keys(page: &EncryptedPage) -> impl Iterator<Item = Kid> {
    let is_served = move |number: u32| {
        let mut sections = page
            .messages
            .iter()
            .flat_map(|(_, row)| row.sections.iter().map(move |it| (row, it)));
        page.withheld.is_empty()
            || sections
                .any(|(row, it)| it.key_set == number && !page.withheld.contains(&SectionKind::of(row, it)))
    };
    let sets = page
        .key_sets
        .iter()
        .filter(move |(number, _)| is_served(**number));
    let visitors = page
        .participants
        .iter()
        .filter(|(number, row)| row.kind == ParticipantKind::Visitor && !page.concealed.contains(number));
    let keys = sets.flat_map(|(_, set)| set.refs.owners().map(|key| key.kid));
    keys.chain(visitors.map(|(_, row)| row.kid))
}
