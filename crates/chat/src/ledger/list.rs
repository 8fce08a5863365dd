//! Lists the reads of one person's data.

use std::collections::BTreeMap;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::accountability::Access;
use eunoe_proto::record::LedgerEntry;
use eunoe_types::{Kid, TimeMs};

use super::AccessLedger;
use super::entry::{is_change, is_same_access};
use super::names::accessor;
use crate::gate::subject::Subject;
use crate::storage::reach::{Reach, Waiting};
use crate::wire::timestamp;

impl AccessLedger {
    /// Returns up to `size` accesses of one key from this node's state, and the entry after which more follow.
    pub async fn access_page(
        &self,
        subject: &Subject,
        owner: Kid,
        after: Option<&RecordName>,
        size: usize,
        with_names: bool,
    ) -> ApiResult<(Vec<Access>, Option<RecordName>)> {
        let (mut entries, last) = self.summed_entries(owner, after.cloned(), size).await?;
        entries.sort_by_key(|entry| entry.first_ms);
        let tenant = self.context.known_tenant(&subject.tenant_id).await?;
        let named = self
            .gate
            .keys(subject, Reach::Named)?
            .without_waiting(Waiting::NotServed);
        let mut names = BTreeMap::new();
        let mut page = Vec::new();
        for entry in entries {
            let person = Kid::try_from(&entry.reader[..]).ok();
            let mut reader = accessor(&tenant, &entry.role, person);
            reader.is_owner = person.is_some_and(|kid| kid == owner || named.contains(&kid));
            if let Some(kid) = person.filter(|_| with_names) {
                reader.subject = match names.get(&kid) {
                    Some(name) => String::clone(name),
                    None => self.reference_of(kid).await?,
                };
                names.insert(kid, reader.subject.clone());
            }
            page.push(Access {
                kind: entry.kind,
                reader: Some(reader),
                first_time: Some(timestamp(TimeMs(entry.first_ms))),
                last_time: Some(timestamp(TimeMs(entry.last_ms))),
                reads: entry.reads,
                open: entry.open,
                purpose: entry.purpose,
                country: entry.country,
                conversation_id: hex::encode(&entry.conversation),
                recipient: entry.recipient,
            });
        }
        Ok((page, last))
    }

    /// Adds up the entries of each access.
    async fn summed_entries(
        &self,
        owner: Kid,
        mut after: Option<RecordName>,
        size: usize,
    ) -> ApiResult<(Vec<LedgerEntry>, Option<RecordName>)> {
        let prefix = RecordName::new(Collection::Access, owner, []);
        let mut sums = Vec::<LedgerEntry>::new();
        let mut previous = None::<RecordName>;
        loop {
            let (page, last) = self
                .context
                .records()
                .fetch_page::<LedgerEntry>(&prefix, after.as_ref(), size + 1)
                .await?;
            for entry in page.into_iter().filter(|entry| !is_change(&entry.value)) {
                let continues = previous
                    .as_ref()
                    .is_some_and(|it| is_same_access(it, &entry.name));
                if let Some(sum) = sums.last_mut().filter(|_| continues) {
                    sum.first_ms = sum.first_ms.min(entry.value.first_ms);
                    sum.last_ms = sum.last_ms.max(entry.value.last_ms);
                    sum.reads += entry.value.reads;
                    sum.open |= entry.value.open;
                } else if sums.len() == size {
                    return Ok((sums, previous));
                } else {
                    sums.push(entry.value);
                }
                previous = Some(entry.name);
            }
            after = last;
            if after.is_none() {
                return Ok((sums, None));
            }
        }
    }
}
