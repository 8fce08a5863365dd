//! The stored form of a ledger entry. Its id is the hour, a keyed hash of the visit, and a suffix. The entries
//! of one access, which nodes write independently, are therefore adjacent.

use eunoe_core::record::{Collection, RecordName};
use eunoe_keyring::Tenant;
use eunoe_proto::accountability::AccessKind;
use eunoe_proto::record::LedgerEntry;
use prost::Message as _;

use super::buffer::{HOUR_MS, Key, Object, SUFFIX_BYTES, Tally};
use crate::call::keyed::keyed;

/// Bytes of an id that the entries of one access share.
const ACCESS_BYTES: usize = 16;
/// Bytes of a whole id.
pub const ID_BYTES: usize = ACCESS_BYTES + SUFFIX_BYTES;

/// Returns the name and content of an entry's record.
pub(super) fn record(tenant: &Tenant, key: &Key, tally: &Tally) -> (RecordName, LedgerEntry) {
    let visit = &key.visit;
    let mut entry = LedgerEntry {
        role: visit.reader.role.name().to_owned(),
        reader: visit
            .reader
            .person
            .map(|kid| kid.0.to_vec())
            .unwrap_or_default()
            .into(),
        purpose: visit.purpose.clone(),
        country: visit.country.map_or("", |country| country.code()).to_owned(),
        ..LedgerEntry::default()
    };
    let kind = match &visit.object {
        Object::Conversation(id) => {
            entry.conversation = id.0.to_vec().into();
            AccessKind::Conversation
        }
        Object::Attributes => AccessKind::Attributes,
        Object::Export => AccessKind::Export,
        Object::Lookup => AccessKind::Lookup,
        Object::Disclosure(recipient) => {
            entry.recipient.clone_from(recipient);
            AccessKind::Disclosure
        }
        Object::Change(change) => {
            entry.set_change(change.kind);
            entry.conversation = change
                .conversation
                .map(|id| id.0.to_vec())
                .unwrap_or_default()
                .into();
            entry.recipient.clone_from(&change.recipient);
            AccessKind::Unspecified
        }
    };
    entry.set_kind(kind);
    let hour = u32::try_from(key.hour).unwrap_or(u32::MAX).to_be_bytes();
    let access = keyed(tenant, "access", &[&key.owner.0, &hour, &entry.encode_to_vec()]);
    let id = [&hour[..], &access[..ACCESS_BYTES - hour.len()], &tally.suffix].concat();
    entry.first_ms = tally.first.0;
    entry.last_ms = tally.last.0;
    entry.reads = tally.reads;
    if tally.is_open {
        // Every reader, even one of an earlier release, then takes the entry to last until the hour ends.
        entry.open = true;
        entry.last_ms = (key.hour + 1) * HOUR_MS - 1;
    }
    entry.stored_for = tally.stored_for.to_vec();
    (RecordName::new(Collection::Access, key.owner, id), entry)
}

/// Whether an entry counts changes and not reads.
pub fn is_change(entry: &LedgerEntry) -> bool {
    entry.change != 0
}

/// Returns an entry's hour, counted from 1970.
pub fn hour(name: &RecordName) -> u64 {
    name.id
        .first_chunk()
        .map_or(0, |hour| u32::from_be_bytes(*hour).into())
}

/// Whether two entries belong to one access.
pub(super) fn is_same_access(one: &RecordName, other: &RecordName) -> bool {
    one.id.get(..ACCESS_BYTES) == other.id.get(..ACCESS_BYTES)
}
