//! Finds people by their reference or an identifying attribute. It decrypts and compares, and keeps no index, so
//! nothing can confirm an address once its person's key is destroyed.

use std::collections::BTreeMap;

use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::rows::Rows;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::ledger::buffer::Object;
use eunoe_chat::page_token::{data_lists, decode_cursor, encode_cursor, list_of};
use eunoe_chat::storage::reach::{self, Reach};
use eunoe_chat::wire::required;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::Capability;
use eunoe_core::control::{self, Stage};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::rights::{Attribute, FindSubjectsRequest, FindSubjectsResponse, FoundSubject};
use eunoe_types::{Fault, Kid, TenantId, limits};

use super::RequestService;
use super::address::Address;
use crate::rights::attributes::identifying_ids;

/// Maximum bytes of a query.
const QUERY_BYTES_MAX: usize = 256;
/// The number of rows after which a page ends.
pub(super) const BUDGET: u64 = 100_000;
/// The number of people after which a page ends.
pub(super) const PEOPLE: usize = 100;

/// The people who match, by the key of each.
pub(super) type Found = BTreeMap<Kid, FoundSubject>;

impl RequestService {
    /// Returns a page of the people who match. The ledger has the search when this returns.
    pub async fn find_subjects(
        &self,
        tenant_id: &TenantId,
        request: FindSubjectsRequest,
        caller: &Caller,
    ) -> ApiResult<FindSubjectsResponse> {
        required("query", &request.query, QUERY_BYTES_MAX)?;
        let tenant = self.context.start_call(tenant_id).await?;
        self.context
            .records()
            .require(Capability::SubjectRequests)
            .await?;
        let visit = self.ledger.visit(tenant_id, caller, Object::Lookup, "").await?;
        let (address, mut found) = (Address::parse(&request.query), Found::new());
        let next_page_token = match request.in_messages {
            true => Box::pin(self.scan_messages(tenant, &address, &request.page_token, &mut found)).await?,
            false => {
                self.scan_attributes(tenant, &address, &request.page_token, &mut found)
                    .await?
            }
        };
        if !request.in_messages && request.page_token.is_empty() {
            self.find_reference(tenant_id, &request.query, &mut found).await?;
        }
        if let Some(visit) = visit {
            let owners = found
                .iter()
                .filter(|(_, it)| it.erasure_id.is_empty())
                .map(|(kid, _)| *kid)
                .chain([tenant])
                .collect();
            self.ledger.store_reads(&[(visit, owners)]).await?;
        }
        // A person may have been erased during the scan.
        self.context.keys.barrier().await?;
        let mut subjects = Vec::new();
        for (kid, mut person) in found {
            if person.subject.is_empty() {
                person.subject = self.rights.reference_of(kid).await?;
            }
            if !person.subject.is_empty()
                && (self.context.groups.is_in_use(kid)? || !person.erasure_id.is_empty())
            {
                subjects.push(person);
            }
        }
        Ok(FindSubjectsResponse {
            subjects,
            next_page_token,
            waiting_erasures: self.waiting_erasures(tenant)?,
        })
    }

    /// Counts a tenant's erasures that wait for the end of their hold.
    fn waiting_erasures(&self, tenant: Kid) -> Result<u64, Fault> {
        self.context.groups.control().with_view(|view| {
            let mut count = 0;
            for (_, id) in control::erasures_in_progress(view, Stage::Held, None, usize::MAX)? {
                count += u64::from(control::erasure(view, &id)?.is_some_and(|row| row.tenant == tenant));
            }
            Ok(count)
        })?
    }

    /// Returns the entry of the person who has a key, unless it is erased.
    pub(super) fn entry<'a>(
        &self,
        kid: Kid,
        found: &'a mut Found,
    ) -> ApiResult<Option<&'a mut FoundSubject>> {
        Ok(match self.context.groups.is_in_use(kid)? {
            true => Some(found.entry(reach::owner(&self.context.groups, kid)?).or_default()),
            false => None,
        })
    }

    /// A pasted reference may have white space around it, and a stored one too.
    async fn find_reference(&self, tenant: &TenantId, query: &str, found: &mut Found) -> ApiResult<()> {
        for spelling in [query, query.trim()]
            .into_iter()
            .filter(|it| it.len() <= limits::REFERENCE_BYTES_MAX)
        {
            let subject = self.gate.subject(tenant, "query", spelling).await?;
            let Some(kid) = subject.current_key() else {
                for kid in self.gate.keys(&subject, Reach::Named)?.fenced {
                    if let Some((id, _)) = self.rights.fence_of(kid)?.filter(|(_, row)| row.is_waiting()) {
                        found.insert(
                            kid,
                            FoundSubject {
                                subject: subject.reference.clone(),
                                by_reference: true,
                                erasure_id: id.to_string(),
                                ..FoundSubject::default()
                            },
                        );
                    }
                }
                continue;
            };
            let is_person = reach::owner(&self.context.groups, kid)? == kid;
            if let Some(entry) = self.entry(kid, found)? {
                entry.by_reference = true;
                if is_person {
                    entry.subject = subject.reference;
                }
            }
        }
        Ok(())
    }

    /// Compares the identifying attributes of a page of people, and returns the token of the next page.
    async fn scan_attributes(
        &self,
        tenant: Kid,
        address: &Address,
        token: &str,
        found: &mut Found,
    ) -> ApiResult<String> {
        let groups = &self.context.groups;
        let (_, owner) = decode_cursor(token, |group, kid| {
            group < data_lists(groups) && kid.len() == size_of::<Kid>()
        })?;
        let ids = identifying_ids(&*self.gate.rules(tenant)?);
        self.context.barrier_of_all().await?;
        if ids.is_empty() {
            return Ok(String::new());
        }
        let mut rows = Rows::new(tenant, Collection::Attribute);
        rows.after = Kid::try_from(&owner[..])
            .ok()
            .map(|kid| RecordName::new(Collection::Attribute, kid, []));
        let first = rows.after.as_ref().map(|name| name.owner);
        while let Some(batch) = rows.next(groups).await? {
            for (name, row) in batch.into_iter().filter(|(name, _)| ids.contains(&name.id)) {
                let name = Permitted::for_lookup(name);
                let stored = self.context.records().open_permitted::<Attribute>(&name, row)?;
                if let Some(attribute) = stored.map(|it| it.value).filter(|it| address.is(&it.value))
                    && let Some(entry) = self.entry(name.owner, found)?
                    && !entry.attributes.contains(&attribute.name)
                {
                    entry.attributes.push(attribute.name);
                }
            }
            // The next page repeats the last person, whose rows may continue.
            let last = rows
                .after
                .as_ref()
                .map(|name| name.owner)
                .filter(|kid| Some(*kid) != first);
            if let Some(last) = last.filter(|_| rows.scanned >= BUDGET || found.len() >= PEOPLE) {
                return Ok(encode_cursor(list_of(groups, last.shard()), &last.0));
            }
        }
        Ok(String::new())
    }
}
