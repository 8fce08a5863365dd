//! Who asked for an erasure. The cluster can tell for as long as what is erased has its key, and forgets it with that: no name can
//! be guessed against what is left. After that, whoever has the ticket shows by it that the erasure is the own one.

use eunoe_core::control::{self, ErasureRow};
use eunoe_crypto::{KeyKind, RequesterKey};
use eunoe_custody::Tenant;
use eunoe_evidence::Ticket;
use eunoe_types::{ErasureId, Kid, RequesterMac, TenantId};

use super::request::{ErasureRequest, ErasureTarget};
use crate::api_error::{ApiError, ApiResult};
use crate::chat::idempotency::random_id;
use crate::chat::{ConversationName, Edge};
use crate::identity::requester::Asker;

impl Edge {
    /// The id of the erasure that is asked for: the same request gives the same.
    pub(crate) fn erasure_id(&self, tenant: &Tenant, request: &ErasureRequest) -> ApiResult<ErasureId> {
        match (request.request_id.as_str(), &request.target) {
            ("", _) => Ok(ErasureId(random_id()?)),
            (request_id, ErasureTarget::Subject(subject)) if request.own_ids => {
                self.own_erasure(tenant, subject, request_id)
            }
            (request_id, _) => Ok(ErasureId(tenant.lookup().message_id(request_id.as_bytes()).0)),
        }
    }

    /// The same for somebody who asks for the own erasure: the id is made under the key that goes. One that was begun is found as long
    /// as its key is there, also when the name was used again since.
    fn own_erasure(&self, tenant: &Tenant, subject: &str, request_id: &str) -> ApiResult<ErasureId> {
        let of = |kid| {
            let key = self.requester_key(kid)?;
            Ok::<_, ApiError>(key.map(|key| key.own_erasure(request_id.as_bytes())))
        };
        for kid in self.inner.keys.subjects(tenant, subject)? {
            if let Some(id) = of(kid)?
                && self.erasure_row(&id)?.is_some()
            {
                return Ok(id);
            }
        }
        let kid = self.inner.keys.known_subject(tenant, subject)?;
        let id = kid.map(of).transpose()?.flatten();
        id.ok_or_else(|| ApiError::not_found("subject", "no such subject"))
    }

    fn requester_key(&self, target: Kid) -> ApiResult<Option<RequesterKey>> {
        let blind = self.inner.keys.blind(target)?;
        Ok(blind.map(|blind| RequesterKey::derive(&blind)))
    }

    /// MAC of who asks for the erasure of a key; none once the key is gone.
    pub(crate) fn requester(
        &self,
        target: Kid,
        id: &ErasureId,
        person: &Asker,
    ) -> ApiResult<Option<RequesterMac>> {
        let key = self.requester_key(target)?;
        let mac = key.map(|key| key.requester(id, person.name.as_bytes()));
        Ok(mac.map(|mac| control::requester(mac, person.by_token)))
    }

    /// Whether an erasure is of what is named, as far as anybody can tell: once its key is gone, nothing says what it was of.
    pub(crate) fn is_of(
        &self,
        tenant: &Tenant,
        known: &ErasureRow,
        target: &ErasureTarget,
    ) -> ApiResult<bool> {
        let kind = match target {
            ErasureTarget::Tenant => return Ok(known.target == tenant.key().kid()),
            ErasureTarget::Conversation(ConversationName::Id(id)) => return Ok(known.target == id.kid()),
            ErasureTarget::Conversation(ConversationName::ExternalRef(_)) => KeyKind::Conv,
            ErasureTarget::Subject(_) => KeyKind::Subject,
        };
        let opening = self.opening(tenant, target, known.target)?;
        Ok(known.kind == kind.tag() && opening.is_none_or(|opening| opening.opens()))
    }

    /// Whether a ticket shows that an erasure was asked for by whoever has it.
    pub(crate) fn is_shown_by(
        &self,
        ticket: Option<&Ticket>,
        tenant: Option<&TenantId>,
        id: &ErasureId,
        row: &ErasureRow,
    ) -> ApiResult<bool> {
        let Some(ticket) = ticket else {
            return Ok(false);
        };
        let realm = self.inner.keys.unsealed()?.realm();
        Ok(*ticket.request() == id.0
            && tenant.is_some_and(|tenant| tenant.as_str() == ticket.tenant())
            && ticket.opens(&realm.0) == row.commit)
    }
}
