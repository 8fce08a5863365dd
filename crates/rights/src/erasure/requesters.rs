//! Identifies the requester of an erasure. The cluster can do so only while the target's key exists, so that
//! afterwards no name can be guessed from what remains. From then on, the requester proves ownership of the
//! erasure with the ticket.

use eunoe_chat::call::random_id;
use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::storage::cache::by_external_ref;
use eunoe_chat::storage::naming::ConversationName;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, ErasureRow};
use eunoe_crypto::{KeyKind, RequesterKey};
use eunoe_evidence::Ticket;
use eunoe_keyring::Tenant;
use eunoe_types::{ErasureId, Kid, RequesterMac, TenantId};

use super::ErasureService;
use super::request::{ErasureRequest, ErasureTarget};
use crate::stored::fence_of;
use crate::subjects::erasing::Order;
use crate::subjects::tickets::{CommitmentOpening, commitment_opening, openings_of};

impl ErasureService {
    /// Returns the id of the requested erasure. The same request id yields the same erasure id.
    pub(crate) fn erasure_id(
        &self,
        tenant: &Tenant,
        request: &ErasureRequest,
        named: &[Kid],
    ) -> ApiResult<ErasureId> {
        match (request.request_id.as_str(), &request.target) {
            ("", _) => Ok(ErasureId(random_id()?)),
            (request_id, ErasureTarget::Subject(_)) if request.own_ids => self.own_erasure(named, request_id),
            (request_id, _) => Ok(ErasureId(tenant.lookup().message_id(request_id.as_bytes()).0)),
        }
    }

    /// Returns the id for a person who requests their own erasure, derived from the key to be erased. An
    /// erasure that has started is found while its key exists, even if the name has since been reused.
    fn own_erasure(&self, named: &[Kid], request_id: &str) -> ApiResult<ErasureId> {
        let id_for = |kid| {
            let key = self.requester_key(kid)?;
            Ok::<_, ApiError>(key.map(|key| key.own_erasure(request_id.as_bytes())))
        };
        for kid in named.iter().copied() {
            if let Some(id) = id_for(kid)?
                && self.context.erasure_row(&id)?.is_some()
            {
                return Ok(id);
            }
        }
        let id = named.first().copied().map(id_for).transpose()?.flatten();
        id.ok_or_else(|| ApiError::not_found("subject", "no such subject"))
    }

    fn requester_key(&self, target: Kid) -> ApiResult<Option<RequesterKey>> {
        let blind = self.context.keys.blind(target)?;
        Ok(blind.map(|blind| RequesterKey::derive(&blind)))
    }

    /// Returns the MAC that identifies the requester of a key's erasure. `None` once the key is erased.
    pub(crate) fn requester(
        &self,
        target: Kid,
        id: &ErasureId,
        person: &RequesterIdentity,
    ) -> ApiResult<Option<RequesterMac>> {
        let key = self.requester_key(target)?;
        let mac = key.map(|key| key.requester(id, person.name.as_bytes()));
        Ok(mac.map(|mac| control::requester(mac, person.by_token)))
    }

    /// Returns the data that opens a key's commitment, if the key exists and the target is given by name.
    pub(crate) fn commitment_opening(
        &self,
        tenant: &Tenant,
        target: &ErasureTarget,
        kid: Kid,
    ) -> ApiResult<Option<CommitmentOpening>> {
        let reference = match target {
            ErasureTarget::Subject(subject) => subject.as_bytes().to_vec(),
            ErasureTarget::Tenant => Vec::new(),
            ErasureTarget::Conversation(ConversationName::ExternalRef(reference)) => {
                by_external_ref(reference)
            }
            // The server's id does not reveal the name that the key was created for.
            ErasureTarget::Conversation(ConversationName::Id(_)) => return Ok(None),
        };
        commitment_opening(&self.rights, tenant.id(), reference, kid)
    }

    /// Returns the data for the tickets of a person's linked visitors. Once they are fenced, only a repetition by the same
    /// requester gets it, whose first response may have been lost.
    pub(crate) async fn linked_openings(
        &self,
        tenant: &TenantId,
        order: &Order<'_>,
    ) -> ApiResult<Vec<CommitmentOpening>> {
        let groups = &self.context.groups;
        let request = &order.request;
        if order.spellings.contains(&request.target) {
            let mut linked = Reach::Owned
                .of(groups, &order.spellings)?
                .without_waiting(Waiting::BeingErased);
            linked.retain(|kid| !order.spellings.contains(kid));
            return openings_of(&self.rights, tenant, &linked).await;
        }
        let first = self.context.erasure_row(&request.id)?;
        if first.is_none_or(|row| row.requester != request.requester || row.kind != KeyKind::Subject.tag()) {
            return Ok(Vec::new());
        }
        let named = [&[request.target][..], &request.same_name_keys].concat();
        let mut openings = Vec::new();
        for kid in Reach::Owned.of(groups, &named)?.all() {
            if !named.contains(&kid) && fence_of(&self.context, kid)?.is_some_and(|(id, _)| id == request.id)
            {
                let reference = self.context.records().reference_despite_fence(kid)?;
                openings.extend(commitment_opening(
                    &self.rights,
                    tenant,
                    reference.into_bytes(),
                    kid,
                )?);
            }
        }
        Ok(openings)
    }

    /// Returns whether an erasure is for the named target, as far as can be determined. Once its key is
    /// erased, nothing records its target.
    pub(crate) fn has_target(
        &self,
        tenant: &Tenant,
        erasure: &ErasureRow,
        target: &ErasureTarget,
    ) -> ApiResult<bool> {
        let kind = match target {
            ErasureTarget::Tenant => return Ok(erasure.target == tenant.key().kid()),
            ErasureTarget::Conversation(ConversationName::Id(id)) => return Ok(erasure.target == id.kid()),
            ErasureTarget::Conversation(ConversationName::ExternalRef(_)) => KeyKind::Conv,
            ErasureTarget::Subject(_) => KeyKind::Subject,
        };
        let opening = self.commitment_opening(tenant, target, erasure.target)?;
        let is_named = match (opening, target) {
            (Some(opening), ErasureTarget::Subject(subject)) if opening.is_unnamed() => {
                let keys = self.gate.resolve(tenant, subject, Reach::Named)?;
                keys.all().contains(&erasure.target)
            }
            (opening, _) => opening.is_none_or(|opening| opening.opens()),
        };
        Ok(erasure.kind == kind.tag() && is_named)
    }

    /// Returns whether a ticket proves that its bearer requested the erasure.
    pub(crate) fn is_proven_by(
        &self,
        ticket: Option<&Ticket>,
        tenant: Option<&TenantId>,
        id: &ErasureId,
        row: &ErasureRow,
    ) -> ApiResult<bool> {
        let Some(ticket) = ticket else {
            return Ok(false);
        };
        let realm = self.context.keys.unsealed()?.realm();
        Ok(*ticket.request() == id.0
            && tenant.is_some_and(|tenant| tenant.as_str() == ticket.tenant())
            && ticket.opens(&realm.0) == row.commit)
    }
}
