//! Tickets, which open a receipt's commitment. The requester gets one, or a DPO if the erasure is deferred. The
//! cluster loses the data for it when the key is erased (docs/design/erasure.md#receipts).

use std::time::Duration;

use eunoe_cluster::api_error::ApiResult;
use eunoe_crypto::SecretKey;
use eunoe_evidence::{Ticket, subject_commitment};
use eunoe_types::{ErasureId, Kid, Realm, TenantId};
use futures::future::join_all;
use tokio::time::timeout;

use super::RightsService;
use crate::stored::reference_of;

/// How long to wait for a reference that only a data group has. An erasure must not depend on that.
const REFERENCE_TIMEOUT: Duration = Duration::from_secs(2);

/// The data for a ticket, before the erasure has an id.
pub(crate) struct CommitmentOpening {
    realm: Realm,
    commit: [u8; 32],
    tenant: String,
    reference: Vec<u8>,
    kid: Kid,
    blind: SecretKey,
}

/// Returns the data that opens a key's commitment to a reference, if the key exists.
pub(crate) fn commitment_opening(
    rights: &RightsService,
    tenant: &TenantId,
    reference: Vec<u8>,
    kid: Kid,
) -> ApiResult<Option<CommitmentOpening>> {
    let realm = rights.context.keys.unsealed()?.realm();
    let Some(blind) = rights.context.keys.blind(kid)? else {
        return Ok(None);
    };
    let row = rights.context.groups.key_state(&kid)?;
    Ok(row.map(|row| CommitmentOpening {
        realm,
        commit: row.commit,
        tenant: tenant.to_string(),
        reference,
        kid,
        blind,
    }))
}

/// Returns the data for the tickets of people in use, as far as their references are stored.
pub(crate) async fn openings_of(
    rights: &RightsService,
    tenant: &TenantId,
    people: &[Kid],
) -> ApiResult<Vec<CommitmentOpening>> {
    let mut openings = Vec::new();
    let reads = people.iter().map(|kid| {
        timeout(
            REFERENCE_TIMEOUT,
            reference_of(&rights.context, &rights.ledger, *kid),
        )
    });
    for (kid, read) in people.iter().zip(join_all(reads).await) {
        match read {
            Ok(Ok(reference)) => {
                openings.extend(commitment_opening(rights, tenant, reference.into_bytes(), *kid)?)
            }
            Ok(Err(error)) if error.fault.is_some() => return Err(error),
            Ok(Err(_)) | Err(_) => {}
        }
    }
    Ok(openings)
}

impl CommitmentOpening {
    /// Returns whether this opens the commitment, that is, whether the key belongs to the named target.
    pub(crate) fn opens(&self) -> bool {
        let realm = &self.realm.0;
        let kid = &self.kid.0;
        let blind = self.blind.expose();
        subject_commitment(realm, kid, blind, &self.tenant, &self.reference) == self.commit
    }

    /// Returns whether the commitment binds to no name, as that of a key which has moved here without its reference.
    pub(crate) fn is_unnamed(&self) -> bool {
        subject_commitment(&self.realm.0, &self.kid.0, self.blind.expose(), &self.tenant, b"") == self.commit
    }

    /// Returns the ticket, or `None` if it would not open the commitment.
    pub(crate) fn ticket(&self, id: &ErasureId) -> Option<Ticket> {
        let kid = self.kid.0;
        let blind = *self.blind.expose();
        let ticket = Ticket::new(id.0, self.commit, &self.tenant, &self.reference, kid, blind);
        ticket.ok().filter(|_| self.opens())
    }
}
