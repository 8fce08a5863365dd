//! Deletes the records of purposes that have ended, in every collection that [declares](super::inventory) one.

use eunoe_chat::attribute_ids::identifying_ids;
use eunoe_chat::gate::permit;
use eunoe_chat::gate::permit::Rules;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::records::Records;
use eunoe_chat::storage::journal::Journal;
use eunoe_chat::storage::loss::Loss;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite, StoredRecord};
use eunoe_proto::record::Status;
use eunoe_proto::rights::{AutomatedDecision, Cleanup};
use eunoe_types::{Kid, limits};

use super::attributes::loss_of;
use super::inventory::{self, End, NamedBy, Owner, Purpose};

/// The records of one person, or of one of their conversations.
#[derive(Clone, Copy)]
pub(super) struct Sweep<'a> {
    pub(super) tenant: Kid,
    pub(super) owner: (Owner, Kid),
    /// The person's status.
    pub(super) status: &'a Status,
    /// The purposes of the conversation.
    pub(super) purposes: &'a [String],
    /// Set ahead of a deferred erasure. All attributes then go, except those by which a lookup finds the person.
    pub(super) ahead_of_erasure: Option<&'a Rules>,
}

/// Deletes an owner's records of ended purposes, and returns whether a hold kept none of them.
pub(super) async fn delete_obsolete(
    records: Records<'_>,
    sweep: Sweep<'_>,
    cleanup: &mut Cleanup,
) -> ApiResult<bool> {
    let (owner, kid) = sweep.owner;
    let control = records.groups.control();
    let is_held = !control
        .with_view(|view| control::holds_of_person(view, &kid))??
        .is_empty();
    let mut is_clean = true;
    for (collection, lifecycle) in inventory::owned_by(owner) {
        let Purpose::Declared(named_by) = lifecycle.purpose else {
            continue;
        };
        let prefix = RecordName::new(collection, kid, []);
        let mut after = None;
        loop {
            let page = records
                .fetch_rows(&prefix, after.as_ref(), limits::RECORD_WRITES_MAX)
                .await?;
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            let is_attribute = collection == Collection::Attribute;
            let mut writes = Vec::new();
            let mut lost = Vec::new();
            for (name, row) in page {
                let delete = RecordWrite::delete(name.clone(), Expected::Version(row.sealed.version));
                // A restore derives from the status what is obsolete, but not what went ahead of an erasure.
                if is_obsolete(records, sweep, named_by, &name, &row).await? {
                    writes.push(delete);
                } else if is_attribute
                    && sweep
                        .ahead_of_erasure
                        .is_some_and(|rules| !identifying_ids(rules).contains(&name.id))
                {
                    writes.push(delete);
                    lost.extend(
                        records
                            .open_permitted(&Permitted::for_write(name), row)?
                            .as_ref()
                            .map(loss_of),
                    );
                }
            }
            // A hold does not keep records from expiring, so it keeps only those that would not.
            if is_held && lifecycle.end != End::Retention {
                is_clean &= writes.is_empty();
            } else {
                cleanup.deleted_attributes += if is_attribute { writes.len() as u64 } else { 0 };
                let journal = Journal {
                    records,
                    tenant: sweep.tenant,
                    owner: kid,
                };
                Loss::commit_attributes(journal, &lost, true, writes).await?;
            }
        }
    }
    Ok(is_clean)
}

async fn is_obsolete(
    records: Records<'_>,
    sweep: Sweep<'_>,
    named_by: NamedBy,
    name: &RecordName,
    row: &StoredRecord,
) -> ApiResult<bool> {
    let purpose = match named_by {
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
            .and_then(|at| sweep.purposes.get(usize::from(*at)))
            .cloned()
            .unwrap_or_default()
            .into_bytes(),
        NamedBy::Decision => {
            let stored = records
                .fetch_permitted::<AutomatedDecision>(&Permitted::for_write(name.clone()))
                .await?;
            stored.map(|it| it.value.purpose.into_bytes()).unwrap_or_default()
        }
    };
    let mut ended = sweep.status.purposes.iter().filter(|entry| entry.has_ended);
    let entry = ended.find(|entry| permit::purpose_of(entry).as_bytes() == purpose);
    Ok(
        entry
            .is_some_and(|entry| permit::current_key(entry).is_none_or(|key| !row.sealed.refs.contains(key))),
    )
}
