//! Replaces stored attributes. A legal hold keeps a copy of each old value instead of refusing the change, because a
//! platform sets attributes on every visit, and a held person must still be able to chat.

use eunoe_chat::attribute_ids::{attribute_id, replaced_id};
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::inventory::Value;
use eunoe_chat::records::{Opened, unchanged};
use eunoe_chat::storage::journal::{Entry, Journal};
use eunoe_chat::storage::keeping::{Keeper, Keeping, Unkept};
use eunoe_chat::storage::loss::Loss;
use eunoe_chat::storage::value_names::hash;
use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::record::LossOrigin;
use eunoe_proto::rights::Attribute;
use eunoe_types::limits;

use super::RightsService;
use super::attributes::AttributeChange;

/// Returns how the journal names a stored attribute.
pub(super) fn loss_of(stored: &Opened<Attribute>) -> (u64, u64) {
    (
        hash(Value::Attribute, &stored.name.id),
        stored_time(stored.value.time).0,
    )
}

/// The attributes that the owner of a journal has for one purpose.
pub(super) struct StoredAttributes<'a> {
    journal: Journal<'a>,
    values: Vec<Opened<Attribute>>,
}

impl<'a> StoredAttributes<'a> {
    pub(super) async fn read(journal: Journal<'a>, purpose: &str) -> ApiResult<Self> {
        let prefix = RecordName::new(Collection::Attribute, journal.owner, attribute_id(purpose, ""));
        let prefix = Permitted::for_write(prefix);
        journal.records.barriers(&prefix).await?;
        let page = journal
            .records
            .fetch_page_permitted(&prefix, None, limits::PAGE_MAX);
        let values = page.await?.0;
        Ok(Self { journal, values })
    }

    /// Returns the latest time of any value that is stored or lost.
    pub(super) fn latest_ms(&self) -> ApiResult<u64> {
        let losses = self.journal.losses(Entry::Attributes)?;
        let lost = losses.into_iter().flat_map(|it| it.value.last.into_values());
        let stored = self.values.iter().map(|it| stored_time(it.value.time).0);
        Ok(stored.chain(lost).max().unwrap_or_default())
    }
}

impl RightsService {
    /// Stores the writes of a change, unless a restriction keeps the old values. Returns whether it did.
    pub(super) async fn replace_attributes(
        &self,
        stored: &StoredAttributes<'_>,
        change: &AttributeChange<'_>,
        origin: &LossOrigin,
        mut writes: Vec<RecordWrite>,
    ) -> ApiResult<bool> {
        let StoredAttributes { journal, values } = stored;
        let AttributeChange {
            purpose, attributes, ..
        } = change;
        let is_replaced = |old: &Attribute| {
            attributes
                .iter()
                .any(|it| it.name == old.name && it.value != old.value)
        };
        let replaced = Vec::from_iter(values.iter().filter(|it| is_replaced(&it.value)));
        let any = RecordName::new(Collection::Attribute, journal.owner, []);
        let keeping = Keeping::of(journal.records, journal.tenant);
        let unkept = match keeping.record(&any, change.removal).await? {
            Ok(unkept) => unkept,
            Err(Keeper::Hold) => {
                // The value of a concurrent call would have no copy.
                for write in writes
                    .iter_mut()
                    .filter(|it| it.name.collection == Collection::Attribute)
                {
                    write.expected = unchanged(values.iter().find(|it| it.name == write.name));
                }
                writes.extend(self.copies_for_hold(*journal, &replaced).await?);
                Unkept::NOTHING_LEFT
            }
            Err(Keeper::Restriction(_)) => return Ok(false),
        };
        // A wrong value must not return if it finds the person or leaves the cluster. Others, such as the current
        // page, change too often to make a re-key due.
        let is_binding = !purpose.recipients.is_empty()
            || attributes.iter().any(|it| purpose.identifying.contains(&it.name));
        let named = attributes
            .iter()
            .map(|it| hash(Value::Attribute, attribute_id(&purpose.name, &it.name)));
        journal
            .supersede(Entry::Attributes, &Vec::from_iter(named), origin)
            .await?;
        let lost = Vec::from_iter(replaced.into_iter().map(loss_of));
        Loss::commit_attributes(*journal, &lost, origin, is_binding, writes, unkept).await?;
        Ok(true)
    }

    /// Returns the writes that keep old values under their keys. The person's job deletes them after the release.
    async fn copies_for_hold(
        &self,
        journal: Journal<'_>,
        old: &[&Opened<Attribute>],
    ) -> ApiResult<Vec<RecordWrite>> {
        if !old.is_empty() {
            self.change_job(journal.tenant, journal.owner, &|_| ()).await?;
        }
        let copy = |old: &&Opened<Attribute>| {
            let id = replaced_id(&old.name.id, stored_time(old.value.time));
            let name = RecordName::new(Collection::Attribute, journal.owner, id);
            let keys = Vec::from_iter(old.refs.as_slice().iter().map(|key| key.kid));
            let value = Attribute {
                replaced: true,
                ..old.value.clone()
            };
            journal.records.put(name, &keys, Expected::Any, &value)
        };
        old.iter().map(copy).collect()
    }
}
