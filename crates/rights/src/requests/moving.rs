//! What a tenant's export needs in addition to the conversations: links, and the number of values that it leaves out.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::rows::Rows;
use eunoe_chat::gate::permit::{self, Involvement, is_permitted};
use eunoe_chat::inventory::{Duty, Value};
use eunoe_chat::ledger::buffer::Object;
use eunoe_chat::page_token::{decode_cursor, encode_cursor};
use eunoe_chat::storage::reach;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, RecordName, StoredRecord};
use eunoe_proto::record::Status;
use eunoe_proto::rights::{GetInventoryRequest, GetInventoryResponse, StoredValues};
use eunoe_types::{Kid, Role, TenantId, limits};

use super::RequestService;
use super::lookup::BUDGET;
use crate::stored::reference_of;

/// Maximum bytes of a record's id in a page token, after the list and the owner.
const TOKEN_ID_BYTES: usize = limits::RECORD_ID_BYTES_MAX - 1 - size_of::<Kid>();

fn is_counted(collection: Collection) -> bool {
    let stays = |value: Value| matches!(value.duties().transfer, Duty::No(_));
    collection == Collection::Status || Value::of_records(collection).is_some_and(stays)
}

fn add(values: &mut Vec<StoredValues>, value: Value) {
    match values.iter_mut().find(|it| it.kind == value.name()) {
        Some(known) => known.count += 1,
        None => values.push(StoredValues {
            kind: value.name().to_owned(),
            count: 1,
            not_moved: match value.duties().transfer {
                Duty::By(_) => String::new(),
                Duty::No(reason) => reason.to_owned(),
            },
        }),
    }
}

impl RequestService {
    /// Returns the reference of the person whom a visitor is linked to, or nothing if the caller may not have it.
    #[boxed]
    pub async fn linked_person(
        &self,
        tenant: &TenantId,
        visitor: &str,
        caller: &Caller,
    ) -> ApiResult<String> {
        let subject = self.gate.known_subject(tenant, visitor).await?;
        let kid = subject.kid()?;
        let rules = self.gate.rules(subject.tenant)?;
        let is_linked = self
            .gate
            .status(&rules, kid)?
            .is_some_and(|it| !it.status.person.is_empty());
        let person = reach::owner(&self.context.groups, kid)?;
        if caller.role != Role::Platform || !is_linked || !self.context.groups.is_in_use(person)? {
            return Ok(String::new());
        }
        let purposes = rules.settings.policy.iter().flat_map(|policy| &policy.purposes);
        // The caller names no purpose, so none is an exception to a restriction.
        for purpose in purposes.filter(|it| it.linking) {
            let permits = |kid| {
                let status = self.gate.status(&rules, kid)?;
                let checked = self
                    .gate
                    .permit(&rules, Some(kid), &purpose.name, Involvement::Mentioned);
                ApiResult::Ok(
                    is_permitted(checked)? && !permit::is_restricted(status.as_ref().map(|it| &it.status)),
                )
            };
            if permits(kid)? && permits(person)? {
                if let Some(visit) = self
                    .ledger
                    .visit(tenant, caller, Object::Attributes, &purpose.name)
                    .await?
                {
                    self.ledger
                        .note_reads(&visit, [kid, person], std::slice::from_ref(&purpose.name));
                }
                return reference_of(&self.context, &self.ledger, person).await;
            }
        }
        Ok(String::new())
    }

    /// Counts a page of a tenant's records by their kind of value.
    #[boxed]
    pub async fn get_inventory(
        &self,
        tenant: &TenantId,
        request: GetInventoryRequest,
    ) -> ApiResult<GetInventoryResponse> {
        let (first, at) = decode_cursor(&request.page_token, |list, at| {
            list < Collection::ALL.len() && at.len() >= size_of::<Kid>()
        })?;
        let tenant = self.context.start_call(tenant).await?;
        self.context.barrier_of_all().await?;
        let mut response = GetInventoryResponse::default();
        let mut scanned = 0;
        let lists = Collection::ALL.iter().copied().enumerate().skip(first);
        for (list, collection) in lists.filter(|(_, it)| is_counted(*it)) {
            let mut rows = Rows::new(tenant, collection);
            let after = at.split_first_chunk().filter(|_| list == first);
            rows.after = after.map(|(owner, id)| RecordName::new(collection, Kid(*owner), id));
            while let Some(batch) = rows.next(&self.context.groups).await? {
                let is_own = batch.last().map(|(name, _)| name) == rows.after.as_ref();
                for (name, row) in batch {
                    self.count(name, row, &mut response.values)?;
                }
                if let Some(last) = rows
                    .after
                    .as_ref()
                    .filter(|it| scanned + rows.scanned >= BUDGET && it.id.len() <= TOKEN_ID_BYTES)
                {
                    // The token has no id of another tenant's record, and skips the rest of its owner's.
                    let id = if is_own {
                        &last.id[..]
                    } else {
                        &[u8::MAX; TOKEN_ID_BYTES]
                    };
                    response.next_page_token = encode_cursor(list, &[&last.owner.0, id].concat());
                    return Ok(response);
                }
            }
            scanned += rows.scanned;
        }
        Ok(response)
    }

    fn count(&self, name: RecordName, row: StoredRecord, values: &mut Vec<StoredValues>) -> ApiResult<()> {
        if let Some(value) = Value::of_records(name.collection) {
            for key in row.sealed.refs.as_slice() {
                if !self.context.groups.is_in_use(key.kid)? {
                    return Ok(());
                }
            }
            add(values, value);
        } else if let Some(status) = self
            .context
            .records()
            .open::<Status>(name, row)?
            .map(|it| it.value)
        {
            let kinds = [
                (Value::Link, !status.person.is_empty()),
                (Value::Restriction, permit::is_restricted(Some(&status))),
            ];
            kinds
                .into_iter()
                .filter(|(_, has)| *has)
                .for_each(|(value, _)| add(values, value));
        }
        Ok(())
    }
}
