//! The only uses of a fenced key. Its erasure may be cancelled, so what must hold afterwards has to be known or noted
//! meanwhile. No personal value leaves these functions, except the reference for a ticket, and no key is cached.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{self, Collection, Expected, RecordName, RecordWrite, Sealed};
use eunoe_crypto::{KeyRefs, SecretBytes};
use eunoe_proto::record::{Job, Settings, Status};
use eunoe_types::Kid;
use zeroize::Zeroizing;

use super::{InControl, Opened, Records, not_encrypted};

/// A kind of record that only its tenant's key encrypts, and that the control group takes while that is fenced.
pub trait TakenUnderFence: InControl {}

impl TakenUnderFence for Job {}
impl TakenUnderFence for Settings {}

impl Records<'_> {
    /// Returns whether a person's status has a restriction, which still keeps their data.
    pub fn has_restriction_despite_fence(self, person: Kid) -> ApiResult<bool> {
        let status = self.open_despite_fence::<Status>(RecordName::new(Collection::Status, person, []))?;
        Ok(status.is_some_and(|it| it.value.restriction.is_some()))
    }

    /// Returns a person's reference, for the ticket that the requester of their erasure may not have received.
    pub fn reference_despite_fence(self, person: Kid) -> ApiResult<String> {
        let status = self.open_despite_fence::<Status>(RecordName::new(Collection::Status, person, []))?;
        Ok(status.map(|it| it.value.reference).unwrap_or_default())
    }

    /// Like [`get`](Self::get), also if the tenant that owns the record is fenced.
    pub fn get_despite_fence<T: TakenUnderFence>(self, name: &RecordName) -> ApiResult<Option<Opened<T>>> {
        self.open_despite_fence(name.clone())
    }

    /// Like [`put`](Self::put), also if the tenant that owns the record is fenced.
    pub fn put_despite_fence(
        self,
        name: RecordName,
        expected: Expected,
        value: &impl TakenUnderFence,
    ) -> ApiResult<RecordWrite> {
        self.encrypt_despite_fence(name, &[], expected, &Zeroizing::new(value.encode_to_vec()))
    }

    /// Like [`put_encoded`](Self::put_encoded), for an entry of the access ledger. Its read was served before any fence.
    pub(crate) fn put_access(self, name: RecordName, keys: &[Kid], content: &[u8]) -> ApiResult<RecordWrite> {
        let is_fenced = keys
            .iter()
            .chain([&name.owner])
            .any(|kid| self.keys.is_fenced(kid));
        match is_fenced {
            true => self.encrypt_despite_fence(name, keys, Expected::Any, content),
            false => self.put_encoded(name, keys, Expected::Any, content),
        }
    }

    /// Decrypts what [`put_access`](Self::put_access) has encrypted, to encrypt it anew. `None` if a key is erased.
    pub(crate) fn open_access(self, name: &RecordName, sealed: &Sealed) -> ApiResult<Option<SecretBytes>> {
        let key = self.keys.content_key_despite_fence(&sealed.refs)?;
        key.map(|key| self.plaintext(&key, name, sealed)).transpose()
    }

    fn encrypt_despite_fence(
        self,
        name: RecordName,
        keys: &[Kid],
        expected: Expected,
        content: &[u8],
    ) -> ApiResult<RecordWrite> {
        let mut refs = Vec::new();
        for kid in keys.iter().filter(|kid| **kid != name.owner).chain([&name.owner]) {
            refs.push(
                self.keys
                    .newest_despite_fence(*kid)?
                    .ok_or_else(ApiError::erased)?,
            );
        }
        let refs = KeyRefs::new(refs).map_err(|_| not_encrypted())?;
        let key = self
            .keys
            .content_key_despite_fence(&refs)?
            .ok_or_else(ApiError::erased)?;
        self.encrypt_with(&key, refs, name, expected, content)
    }

    fn open_despite_fence<T: InControl>(self, name: RecordName) -> ApiResult<Option<Opened<T>>> {
        let control = self.groups.control();
        let Some(stored) = control.with_view(|view| record::get(view, &name))?? else {
            return Ok(None);
        };
        let key = self.keys.content_key_despite_fence(&stored.sealed.refs)?;
        key.map(|key| self.decrypt_with(&key, name, stored)).transpose()
    }
}
