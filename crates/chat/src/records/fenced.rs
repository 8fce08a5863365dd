//! The only uses of a fenced key. Its erasure may be cancelled, so what must hold afterwards has to be known or noted
//! meanwhile. No personal value leaves these functions, except the reference for a ticket, and no key is cached.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{self, Collection, Expected, RecordName, RecordWrite};
use eunoe_crypto::{KeyRef, KeyRefs};
use eunoe_proto::record::{Job, Status};
use eunoe_types::Kid;
use prost::Message as _;
use zeroize::Zeroizing;

use super::{InControl, Opened, Records, not_encrypted};

impl Records<'_> {
    /// Returns whether a person's status has a restriction, which still keeps their data.
    pub fn has_restriction_despite_fence(self, person: Kid) -> ApiResult<bool> {
        let status = self.get_despite_fence::<Status>(RecordName::new(Collection::Status, person, []))?;
        Ok(status.is_some_and(|it| it.value.restriction.is_some()))
    }

    /// Returns a person's reference, for the ticket that the requester of their erasure may not have received.
    pub fn reference_despite_fence(self, person: Kid) -> ApiResult<String> {
        let status = self.get_despite_fence::<Status>(RecordName::new(Collection::Status, person, []))?;
        Ok(status.map(|it| it.value.reference).unwrap_or_default())
    }

    /// Returns the job for a key of a tenant.
    pub fn job_despite_fence(self, tenant: Kid, kid: Kid) -> ApiResult<Option<Opened<Job>>> {
        self.get_despite_fence(RecordName::new(Collection::Job, tenant, kid.0))
    }

    /// Encrypts the job for a key of a tenant.
    pub fn put_job_despite_fence(
        self,
        tenant: KeyRef,
        kid: Kid,
        expected: Expected,
        job: &Job,
    ) -> ApiResult<RecordWrite> {
        let name = RecordName::new(Collection::Job, tenant.kid, kid.0);
        let refs = KeyRefs::new([tenant]).map_err(|_| not_encrypted())?;
        let key = self
            .keys
            .content_key_despite_fence(&refs)?
            .ok_or_else(ApiError::erased)?;
        self.encrypt_with(&key, refs, name, expected, &Zeroizing::new(job.encode_to_vec()))
    }

    fn get_despite_fence<T: InControl>(self, name: RecordName) -> ApiResult<Option<Opened<T>>> {
        let control = self.groups.control();
        let Some(stored) = control.with_view(|view| record::get(view, &name))?? else {
            return Ok(None);
        };
        let key = self.keys.content_key_despite_fence(&stored.sealed.refs)?;
        key.map(|key| self.decrypt_with(&key, name, stored)).transpose()
    }
}
