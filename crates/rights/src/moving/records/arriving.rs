//! A record on its way into the target, and the checks that its translation is made of.

use bytes::Bytes;
use eunoe_chat::moving::arrival::{Arrival, bad_item, fixed, require};
use eunoe_chat::moving::departure::id_bytes;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::rights::MovedRecord;
use eunoe_types::{KeyKind, KeyRefs, Kid, TenantId, limits};
use prost::Message;

use crate::moving::MoveService;

/// Its owner and keys are translated. Its id and value are the source's, until its collection has translated them.
pub(in crate::moving) struct Arriving<'a, 'b> {
    pub(super) service: &'a MoveService,
    pub(super) tenant_name: &'a TenantId,
    pub(super) arrival: &'a mut Arrival<'b>,
    owner_kind: u8,
    pub(super) party: String,
    pub(in crate::moving) name: RecordName,
    pub(in crate::moving) keys: Vec<Kid>,
    pub(in crate::moving) value: Bytes,
    /// A statement about it, to which the transparency log must commit.
    pub(in crate::moving) logged: Option<[u8; 32]>,
}

impl<'a, 'b> Arriving<'a, 'b> {
    pub(in crate::moving) fn new(
        service: &'a MoveService,
        tenant_name: &'a TenantId,
        arrival: &'a mut Arrival<'b>,
        collection: Collection,
        moved: MovedRecord,
    ) -> ApiResult<Self> {
        let is_within_limits =
            moved.id.len() <= limits::RECORD_ID_BYTES_MAX && moved.keys.len() < KeyRefs::MAX;
        require(is_within_limits, "a record exceeds a limit")?;
        let (owner, row) = arrival.key(&moved.owner)?;
        let mut keys = vec![arrival.tenant];
        for key in &moved.keys {
            keys.push(arrival.key(key)?.0);
        }
        let others = keys.iter().filter(|kid| **kid != owner);
        let refs = others.chain([&owner]).map(|kid| service.cipher.newest(*kid));
        let refs = refs.collect::<ApiResult<Vec<_>>>()?;
        require(KeyRefs::new(refs).is_ok(), "a record has an invalid list of keys")?;
        Ok(Self {
            service,
            tenant_name,
            arrival,
            owner_kind: row.kind,
            party: moved.party,
            name: RecordName::new(collection, owner, moved.id),
            keys,
            value: moved.value,
            logged: None,
        })
    }

    /// Requires the kind of its owner.
    pub(super) fn of(&mut self, owner: KeyKind) -> ApiResult<&mut Self> {
        require(self.owner_kind == owner.tag(), "a record has the wrong owner")?;
        Ok(self)
    }

    /// Requires that its id has one of these lengths.
    pub(super) fn with_id(&mut self, lengths: &[usize]) -> ApiResult<&mut Self> {
        require(
            lengths.contains(&self.name.id.len()),
            "a record has an invalid id",
        )?;
        Ok(self)
    }

    /// Decodes its value. A field of a later release would be dropped, so that fails too.
    pub(super) fn decode<T: Message + Default>(&self) -> ApiResult<T> {
        let value = T::decode(&self.value[..]).map_err(|_| bad_item("a record does not decode"))?;
        let is_known = value.encoded_len() == self.value.len();
        require(
            is_known,
            "a record has an unknown field; upgrade this cluster to the source's release",
        )?;
        Ok(value)
    }

    /// Requires a value of a type that has no ids.
    pub(super) fn is<T: Message + Default>(&self) -> ApiResult<()> {
        self.decode::<T>().map(drop)
    }

    /// Replaces its value.
    pub(super) fn set(&mut self, value: &impl Message) {
        self.value = value.encode_to_vec().into();
    }

    /// Translates the id of a key.
    pub(super) fn key(&mut self, id: &mut Bytes) -> ApiResult<()> {
        *id = id_bytes(self.arrival.maybe_erased(id, false)?.0);
        Ok(())
    }

    /// Likewise, unless it is empty.
    pub(super) fn optional_key(&mut self, id: &mut Bytes) -> ApiResult<()> {
        if id.is_empty() { Ok(()) } else { self.key(id) }
    }

    /// Likewise, for a list.
    pub(super) fn keys(&mut self, ids: &mut [Bytes]) -> ApiResult<()> {
        ids.iter_mut().try_for_each(|id| self.key(id))
    }

    /// Translates the id of a hold or an erasure, which is unique in a cluster too.
    pub(super) fn renamed(&self, id: &[u8]) -> ApiResult<[u8; 16]> {
        Ok(self.arrival.mask.apply(fixed(id)?))
    }

    /// Translates any id in hex, unless it is empty.
    pub(super) fn rename_hex(&self, id: &mut String) -> ApiResult<()> {
        if !id.is_empty() {
            *id = hex::encode(self.renamed(&hex::decode(&*id).unwrap_or_default())?);
        }
        Ok(())
    }

    /// Replaces a size of the source's transparency log with that of this one now. 0 stands for an unknown size.
    pub(super) fn log_size(&self, size: &mut u64) -> ApiResult<()> {
        if *size > 0 {
            *size = self.arrival.groups.control().with_view(control::event_count)??;
        }
        Ok(())
    }
}
