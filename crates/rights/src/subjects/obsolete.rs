//! Deletes the records of purposes that have ended, in every collection that [declares](super::inventory) one.

use eunoe_chat::attribute_ids::{identifying_ids, is_replaced};
use eunoe_chat::gate::permit;
use eunoe_chat::gate::permit::Rules;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::records::Records;
use eunoe_chat::storage::journal::Journal;
use eunoe_chat::storage::keeping::{Keeping, Kept, Removal};
use eunoe_chat::storage::loss::Loss;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite, StoredRecord};
use eunoe_proto::record::{LossOrigin, PurposeStatus, Status};
use eunoe_proto::rights::AutomatedDecision;
use eunoe_types::{Kid, limits};

use super::ended_purposes::cause_of;
use super::inventory::{self, NamedBy, Owner, Purpose};
use super::replacing::loss_of;
use crate::clearance::Cause;

/// The records of one person, or of one of their conversations.
#[derive(Clone, Copy)]
pub(super) struct Sweep<'a> {
    pub(super) person: Kid,
    pub(super) owner: (Owner, Kid),
    /// The person's status.
    pub(super) status: &'a Status,
    /// The purposes of the conversation.
    pub(super) purposes: &'a [String],
    /// Set ahead of a deferred erasure. All attributes then go, except those by which a lookup finds the person.
    pub(super) ahead_of_erasure: Option<&'a Rules>,
}

/// Deletes an owner's records of ended purposes and their replaced attributes, and notes what keeps any. Returns the
/// number of deleted attributes.
pub(super) async fn delete_obsolete(
    keeping: Keeping<'_>,
    sweep: Sweep<'_>,
    kept: &mut Kept,
) -> ApiResult<u64> {
    let records = keeping.records()?;
    let (owner, kid) = sweep.owner;
    let journal = Journal {
        records,
        tenant: keeping.tenant,
        owner: kid,
    };
    let mut attributes = 0;
    for (collection, lifecycle) in inventory::owned_by(owner) {
        let Purpose::Declared(named_by) = lifecycle.purpose else {
            continue;
        };
        let is_attribute = collection == Collection::Attribute;
        let prefix = RecordName::new(collection, kid, []);
        let mut after = None;
        loop {
            let page = records
                .fetch_rows(&prefix, after.as_ref(), limits::RECORD_WRITES_MAX)
                .await?;
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            let mut writes = Vec::new();
            let mut lost = Vec::new();
            let mut unkept = None;
            for (name, row) in page {
                let ended = ended_purpose(records, sweep, named_by, &name, &row).await?;
                let is_unneeded = |rules: &Rules| is_attribute && !identifying_ids(rules).contains(&name.id);
                let removal = match ended {
                    _ if sweep.ahead_of_erasure.is_some_and(is_unneeded) => Cause::AheadOfErasure.removal(),
                    Some(entry) => cause_of(sweep.person, entry).removal(),
                    None if is_attribute && is_replaced(&name.id) => Removal::ByController,
                    None => continue,
                };
                match keeping.record(&name, removal).await? {
                    Ok(proof) => unkept = Some(proof),
                    Err(keeper) => {
                        kept.note(keeper);
                        continue;
                    }
                }
                writes.push(RecordWrite::delete(
                    name.clone(),
                    Expected::Version(row.sealed.version),
                ));
                // A restore derives from the status what is obsolete, but not the other causes.
                if ended.is_none() {
                    let stored = records.open_permitted(&Permitted::for_write(name), row)?;
                    lost.extend(stored.as_ref().map(loss_of));
                }
            }
            if let Some(unkept) = unkept {
                attributes += if is_attribute { writes.len() as u64 } else { 0 };
                Loss::commit_attributes(journal, &lost, &LossOrigin::default(), true, writes, unkept).await?;
            }
        }
    }
    Ok(attributes)
}

/// Counts a person's own records of a purpose.
pub(super) async fn count_of_purpose(records: Records<'_>, person: Kid, purpose: &str) -> ApiResult<u64> {
    let mut count = 0;
    // A stored reference only accompanies other data.
    for (collection, lifecycle) in
        inventory::owned_by(Owner::Person).filter(|(it, _)| *it != Collection::Reference)
    {
        let Purpose::Declared(named_by) = lifecycle.purpose else {
            continue;
        };
        let prefix = RecordName::new(collection, person, []);
        let mut after = None;
        loop {
            let page = records
                .fetch_rows(&prefix, after.as_ref(), limits::RECORD_WRITES_MAX)
                .await?;
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            for (name, _) in page {
                count += u64::from(purpose_of(records, &[], named_by, &name).await? == purpose.as_bytes());
            }
        }
    }
    Ok(count)
}

/// Returns the person's entry for a record's purpose, if that has ended since the record was stored.
async fn ended_purpose<'a>(
    records: Records<'_>,
    sweep: Sweep<'a>,
    named_by: NamedBy,
    name: &RecordName,
    row: &StoredRecord,
) -> ApiResult<Option<&'a PurposeStatus>> {
    let purpose = purpose_of(records, sweep.purposes, named_by, name).await?;
    let mut ended = sweep.status.purposes.iter().filter(|entry| entry.has_ended);
    let entry = ended.find(|entry| permit::purpose_of(entry).as_bytes() == purpose);
    Ok(entry.filter(|entry| permit::current_key(entry).is_none_or(|key| !row.sealed.refs.contains(key))))
}

/// Returns the name of a record's purpose. `purposes` are those of its conversation.
async fn purpose_of(
    records: Records<'_>,
    purposes: &[String],
    named_by: NamedBy,
    name: &RecordName,
) -> ApiResult<Vec<u8>> {
    Ok(match named_by {
        NamedBy::IdPrefix => name
            .id
            .split(|byte| *byte == 0)
            .next()
            .unwrap_or_default()
            .to_vec(),
        NamedBy::Id => name.id.clone(),
        NamedBy::Index => name
            .id
            .first()
            .and_then(|at| purposes.get(usize::from(*at)))
            .cloned()
            .unwrap_or_default()
            .into_bytes(),
        NamedBy::Decision => {
            let stored = records
                .fetch_permitted::<AutomatedDecision>(&Permitted::for_write(name.clone()))
                .await?;
            stored.map(|it| it.value.purpose.into_bytes()).unwrap_or_default()
        }
    })
}
