//! Lists the reads of one person's data.

use std::collections::BTreeMap;

use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::accountability::{Access, ListAccessesRequest, ListAccessesResponse};
use eunoe_proto::record::LedgerEntry;
use eunoe_types::{Kid, Role, TenantId, TimeMs};

use super::entry::{ID_BYTES, is_same_access};
use super::names::accessor;
use crate::api_error::ApiResult;
use crate::chat::{Caller, Edge};
use crate::hex;
use crate::page_token::{decode_cursor, encode_cursor};
use crate::rights::subject::Subject;
use crate::wire::{page_size, timestamp};

impl Edge {
    /// Returns a page of the reads of a person's data. A person does not learn the readers' references.
    pub async fn list_accesses(
        &self,
        tenant: &TenantId,
        request: ListAccessesRequest,
        caller: &Caller,
    ) -> ApiResult<ListAccessesResponse> {
        let size = page_size(request.page_size)?;
        let (mut at, id) = decode_cursor(&request.page_token, |_, id| matches!(id.len(), 0 | ID_BYTES))?;
        let subject = self.known_subject(tenant, &request.subject).await?;
        self.policy_of(subject.tenant)?;
        let mut response = ListAccessesResponse::default();
        if request.page_token.is_empty() {
            response.unconfirmed_nodes = self
                .flush_all_ledgers()
                .await?
                .iter()
                .map(|node| node.0)
                .collect();
        } else {
            self.barrier_of_all().await?;
        }
        let own = self.own_keys(subject.tenant, &subject.kids)?;
        let mut id = Some(id).filter(|id| !id.is_empty());
        while let Some(kid) = own.get(at).copied() {
            let after = id.take().map(|id| RecordName::new(Collection::Access, kid, id));
            let left = size - response.accesses.len();
            let page = self.access_page(&subject, kid, after.as_ref(), left, caller.role != Role::Subject);
            let (page, last) = page.await?;
            response.accesses.extend(page);
            if let Some(last) = last {
                response.next_page_token = encode_cursor(at, &last.id);
                break;
            }
            at += 1;
            if response.accesses.len() == size && at < own.len() {
                response.next_page_token = encode_cursor(at, &[]);
                break;
            }
        }
        Ok(response)
    }

    /// Returns up to `size` accesses of one key from this node's state, and the entry after which more follow.
    pub(crate) async fn access_page(
        &self,
        subject: &Subject,
        owner: Kid,
        after: Option<&RecordName>,
        size: usize,
        with_names: bool,
    ) -> ApiResult<(Vec<Access>, Option<RecordName>)> {
        let (mut entries, last) = self.summed_entries(owner, after.cloned(), size)?;
        entries.sort_by_key(|entry| entry.first_ms);
        let tenant = self.known_tenant(&subject.tenant_id).await?;
        let (mut names, mut page) = (BTreeMap::new(), Vec::new());
        for entry in entries {
            let person = Kid::try_from(&entry.reader[..]).ok();
            let mut reader = accessor(&tenant, &entry.role, person);
            reader.is_owner = person.is_some_and(|kid| kid == owner || subject.kids.contains(&kid));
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
                purpose: entry.purpose,
                country: entry.country,
                conversation_id: hex::text(&entry.conversation),
                recipient: entry.recipient,
            });
        }
        Ok((page, last))
    }

    /// Adds up the entries of each access.
    fn summed_entries(
        &self,
        owner: Kid,
        mut after: Option<RecordName>,
        size: usize,
    ) -> ApiResult<(Vec<LedgerEntry>, Option<RecordName>)> {
        let prefix = RecordName::new(Collection::Access, owner, []);
        let (mut sums, mut previous) = (Vec::<LedgerEntry>::new(), None::<RecordName>);
        loop {
            let (page, last) = self
                .records()
                .page::<LedgerEntry>(&prefix, after.as_ref(), size + 1)?;
            for entry in page {
                let continues = previous
                    .as_ref()
                    .is_some_and(|it| is_same_access(it, &entry.name));
                if let Some(sum) = sums.last_mut().filter(|_| continues) {
                    sum.first_ms = sum.first_ms.min(entry.value.first_ms);
                    sum.last_ms = sum.last_ms.max(entry.value.last_ms);
                    sum.reads += entry.value.reads;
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
