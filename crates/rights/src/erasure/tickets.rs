//! Tickets, which open a receipt's commitment. Only the requester of the erasure gets one, and the cluster
//! loses the data for it when the key is erased (docs/design/erasure.md#receipts).

use eunoe_chat::storage::cache::by_external_ref;
use eunoe_chat::storage::naming::ConversationName;
use eunoe_cluster::api_error::ApiResult;
use eunoe_crypto::SecretKey;
use eunoe_custody::Tenant;
use eunoe_evidence::{Ticket, subject_commitment};
use eunoe_types::{ErasureId, Kid, Realm};

use super::ErasureService;
use super::request::ErasureTarget;

/// The data for a ticket, before the erasure has an id.
pub(crate) struct CommitmentOpening {
    realm: Realm,
    commit: [u8; 32],
    tenant: String,
    reference: Vec<u8>,
    kid: Kid,
    blind: SecretKey,
}

impl ErasureService {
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
        let realm = self.context.keys.unsealed()?.realm();
        let Some(blind) = self.context.keys.blind(kid)? else {
            return Ok(None);
        };
        let row = self.context.groups.key_state(&kid)?;
        Ok(row.map(|row| CommitmentOpening {
            realm,
            commit: row.commit,
            tenant: tenant.id().as_str().to_owned(),
            reference,
            kid,
            blind,
        }))
    }
}

impl CommitmentOpening {
    /// Returns whether this opens the commitment, that is, whether the key belongs to the named target.
    pub(crate) fn opens(&self) -> bool {
        let (realm, kid, blind) = (&self.realm.0, &self.kid.0, self.blind.expose());
        subject_commitment(realm, kid, blind, &self.tenant, &self.reference) == self.commit
    }

    /// Returns the ticket, or `None` if it would not open the commitment.
    pub(crate) fn ticket(&self, id: &ErasureId) -> Option<Ticket> {
        let (kid, blind) = (self.kid.0, *self.blind.expose());
        let ticket = Ticket::new(id.0, self.commit, &self.tenant, &self.reference, kid, blind);
        ticket.ok().filter(|_| self.opens())
    }
}
