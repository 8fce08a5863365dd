//! Notes changes in the ledger's buffer. A call notes its change after its checks and before it proposes it, so
//! that a caller who disconnects cannot leave a change unrecorded.

use std::sync::Arc;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{self, ParticipantKind, Profile};
use eunoe_keyring::Tenant;
use eunoe_proto::record::{ChangeKind, LossOrigin};
use eunoe_types::{ConversationId, Kid, Role, TenantId};

use super::AccessLedger;
use super::buffer::{Change, Object, ReaderId, Visit};
use crate::call::caller::Caller;
use crate::gate::subject::Subject;
use crate::storage::cache::CachedConversation;

fn change(kind: ChangeKind, conversation: Option<ConversationId>) -> Change {
    Change {
        kind,
        conversation,
        recipient: String::new(),
    }
}

/// Removes what an entry would keep of a person who erases themselves.
fn without_erased(mut visit: Visit, target: Kid) -> Visit {
    if visit.reader.role == Role::Subject || visit.reader.person == Some(target) {
        visit.reader.person = None;
        visit.country = None;
    }
    visit
}

impl AccessLedger {
    /// Notes a change to a message whose old or new content is encrypted under these keys.
    pub(crate) async fn note_message_change(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        kind: ChangeKind,
        cached: &CachedConversation,
        keys: Vec<Kid>,
    ) -> ApiResult<()> {
        let visit = self.start_change(tenant, caller, change(kind, Some(cached.id)), "");
        let visit = Box::pin(visit).await?.map(Arc::new);
        self.note_content(visit.as_ref(), cached, keys.into_iter())
    }

    /// Notes a change to a whole conversation, for its participants other than staff.
    pub async fn note_conversation_change(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        kind: ChangeKind,
        cached: &CachedConversation,
    ) -> ApiResult<()> {
        let visit = self.start_change(tenant, caller, change(kind, Some(cached.id)), "");
        let Some(visit) = Box::pin(visit).await? else {
            return Ok(());
        };
        let group = self.context.groups.of(&cached.id);
        let mut people = group.ask(data::ParticipantsOf(cached.id)).await?;
        people.retain(|row| row.kind == ParticipantKind::Visitor || cached.profile == Profile::Peer);
        self.note_content(Some(&Arc::new(visit)), cached, people.iter().map(|row| row.kid))
    }

    /// Notes a change to the statuses of a person's keys. An empty purpose means all.
    pub async fn note_status_change(
        &self,
        subject: &Subject,
        caller: &Caller,
        kind: ChangeKind,
        purpose: &str,
        keys: Vec<Kid>,
    ) -> ApiResult<()> {
        let visit = self.start_change(&subject.tenant_id, caller, change(kind, None), purpose);
        if let Some(visit) = Box::pin(visit).await? {
            let stored_for = Vec::from_iter((!purpose.is_empty()).then(|| purpose.to_owned()));
            self.note_reads(&Arc::new(visit), keys, &stored_for);
        }
        Ok(())
    }

    /// Notes a change to a person's attributes, with the recipient that writes them back.
    pub async fn note_attribute_change(
        &self,
        subject: &Subject,
        caller: &Caller,
        purpose: &str,
        recipient: Option<&str>,
    ) -> ApiResult<()> {
        let change = Change {
            recipient: recipient.unwrap_or_default().to_owned(),
            ..change(ChangeKind::Attributes, None)
        };
        if let Some(visit) = Box::pin(self.start_change(&subject.tenant_id, caller, change, purpose)).await? {
            self.note_reads(&Arc::new(visit), [subject.kid()?], &[purpose.to_owned()]);
        }
        Ok(())
    }

    /// Counts a request to erase a person or the tenant. The tenant owns the entry, which outlasts a person's
    /// erasure and so has nothing of its target.
    pub async fn count_erasure(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        kind: ChangeKind,
        target: Kid,
    ) -> ApiResult<()> {
        if let Some(visit) = Box::pin(self.start_change(tenant, caller, change(kind, None), "")).await? {
            let owner = visit.reader.tenant;
            self.note_reads(&Arc::new(without_erased(visit, target)), [owner], &[]);
        }
        Ok(())
    }

    /// Returns the origin of a loss whose change has just been noted. A visitor's own change has none, and neither
    /// has a DPO's rectification.
    pub async fn loss_origin(&self, tenant: &TenantId, caller: &Caller) -> ApiResult<LossOrigin> {
        if matches!(caller.role, Role::Subject | Role::Dpo) || caller.as_visitor.is_some() {
            return Ok(LossOrigin::default());
        }
        let person = match caller.name.as_deref().filter(|_| caller.role != Role::Recipient) {
            Some(name) => self
                .gate
                .current_key(&*self.context.known_tenant(tenant).await?, name)?,
            None => None,
        };
        let now = self.now().0;
        Ok(LossOrigin {
            role: caller.role.name().to_owned(),
            person: person.map(|kid| kid.0.to_vec()).unwrap_or_default().into(),
            first_ms: now,
            last_ms: now,
            ..LossOrigin::default()
        })
    }

    /// Starts a change. `None` for a tenant without a policy. The ledger never refuses an erasure, and a full one no end of a
    /// purpose.
    async fn start_change(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        change: Change,
        purpose: &str,
    ) -> ApiResult<Option<Visit>> {
        let tenant = self.context.tenant_despite_move(tenant_id).await?;
        let kid = tenant.key().kid();
        if self.gate.rules(kid)?.settings.policy.is_none() {
            return Ok(None);
        }
        let is_erasure = matches!(
            change.kind,
            ChangeKind::ConversationErasure | ChangeKind::SubjectErasure | ChangeKind::TenantErasure
        );
        if !is_erasure && change.kind != ChangeKind::PurposeEnd {
            self.require_space().await?;
        }
        if let Err(error) = self.require_mark().await
            && (!is_erasure || error.fault.is_some())
        {
            return Err(error);
        }
        let person = match self.caller_key(&tenant, caller).await {
            Err(error) if is_erasure && error.fault.is_none() => None,
            person => person?,
        };
        Ok(Some(Visit {
            tenant_id: tenant_id.clone(),
            reader: ReaderId {
                tenant: kid,
                role: caller.role,
                person,
            },
            country: caller.country,
            object: Object::Change(change),
            purpose: purpose.to_owned(),
        }))
    }

    /// Returns the key of the person whom a credential names. Staff get a key on their first change. Unlike a
    /// reader they get no stored reference, because an erasure must not wait for a data group.
    async fn caller_key(&self, tenant: &Tenant, caller: &Caller) -> ApiResult<Option<Kid>> {
        let Some(name) = caller.name.as_deref().filter(|_| caller.role != Role::Recipient) else {
            return Ok(None);
        };
        let known = self.gate.current_key(tenant, name)?;
        if known.is_some() || caller.role == Role::Subject {
            return Ok(known);
        }
        Ok(Some(Box::pin(self.gate.current_or_new_key(tenant, name)).await?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_of_an_erasure_names_its_requester_unless_they_are_erased() {
        let staff = Kid([2; 16]);
        let erased = Kid([3; 16]);
        for (role, person, expected) in [
            (Role::Dpo, staff, Some(staff)),
            (Role::Platform, erased, None),
            // Another key of the same person.
            (Role::Subject, Kid([4; 16]), None),
        ] {
            let visit = Visit {
                tenant_id: TenantId::new("acme").unwrap(),
                reader: ReaderId {
                    tenant: Kid([1; 16]),
                    role,
                    person: Some(person),
                },
                country: None,
                object: Object::Change(change(ChangeKind::SubjectErasure, None)),
                purpose: String::new(),
            };
            assert_eq!(without_erased(visit, erased).reader.person, expected);
        }
    }
}
