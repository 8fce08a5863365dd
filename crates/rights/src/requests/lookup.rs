//! Finds people by their reference or an identifying attribute. It decrypts and compares the attributes of the people
//! whom the search index does not exclude.

use std::collections::BTreeMap;
use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_chat::attribute_ids::identifying_ids;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::rows::Rows;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::ledger::buffer::Object;
use eunoe_chat::page_token::{data_lists, decode_cursor, encode_cursor, list_of};
use eunoe_chat::storage::reach::{self, Reach};
use eunoe_chat::wire::required;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, Stage};
use eunoe_core::data::RecordOf;
use eunoe_core::record::{Collection, RecordName, StoredRecord};
use eunoe_desk::search_index::{Question, Sought};
use eunoe_keyring::as_scan;
use eunoe_proto::rights::{Attribute, FindSubjectsRequest, FindSubjectsResponse, FoundSubject};
use eunoe_search::{Address, Owners};
use eunoe_types::{Fault, Kid, TenantId, VirtualShard, limits};

use super::RequestService;
use crate::stored::{fence_of, reference_of};

/// Maximum bytes of a query.
const QUERY_BYTES_MAX: usize = 256;
/// The number of rows after which a page ends.
pub(super) const BUDGET: u64 = 100_000;
/// The number of people after which a page ends.
pub(super) const PEOPLE: usize = 100;

/// The people who match, by the key of each.
pub(super) type Found = BTreeMap<Kid, FoundSubject>;

/// One call.
pub(super) struct Lookup {
    pub(super) address: Address,
    /// What the search index is asked.
    pub(super) question: Question,
    pub(super) found: Found,
    /// The number of messages or attributes that were compared.
    pub(super) compared: u64,
    /// The number of people with a consent whose address could not be compared.
    pub(super) unnamed: u64,
}

impl RequestService {
    /// Returns a page of the people who match. The ledger has the search when this returns.
    #[boxed]
    pub async fn find_subjects(
        &self,
        tenant_id: &TenantId,
        request: FindSubjectsRequest,
        caller: &Caller,
    ) -> ApiResult<FindSubjectsResponse> {
        let addresses = &request.addresses;
        if addresses.is_empty() {
            required("query", &request.query, QUERY_BYTES_MAX)?;
        } else if request.in_messages || !request.query.is_empty() {
            return Err(ApiError::invalid("addresses", "must be empty with a query"));
        }
        let tenant = self.context.start_call(tenant_id).await?;
        let visit = self.ledger.visit(tenant_id, caller, Object::Lookup, "").await?;
        let query = request.query.clone();
        let token = &request.page_token;
        let mut lookup = Lookup {
            address: Address::parse(&query),
            question: Question {
                indexer: Arc::clone(&self.indexer),
                tenant,
                sought: if request.in_messages {
                    Sought::Address(query)
                } else {
                    Sought::Attribute(query)
                },
            },
            found: Found::new(),
            compared: 0,
            unnamed: 0,
        };
        let next_page_token = match request.in_messages {
            _ if !addresses.is_empty() => {
                as_scan(Box::pin(self.scan_spellings(
                    tenant_id,
                    &mut lookup,
                    addresses,
                    token,
                )))
                .await?
            }
            true => as_scan(Box::pin(self.scan_messages(&mut lookup, token))).await?,
            false => as_scan(Box::pin(self.scan_attributes(&mut lookup, token))).await?,
        };
        let mut found = lookup.found;
        if !request.in_messages && addresses.is_empty() && request.page_token.is_empty() {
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
                person.subject = reference_of(&self.context, &self.ledger, kid).await?;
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
            compared: lookup.compared,
            unnamed: lookup.unnamed,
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
                for &kid in self.gate.keys(&subject, Reach::Named)?.waiting() {
                    if let Some((id, _)) = fence_of(&self.context, kid)?.filter(|(_, row)| row.is_waiting()) {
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
    async fn scan_attributes(&self, lookup: &mut Lookup, token: &str) -> ApiResult<String> {
        let groups = &self.context.groups;
        let tenant = lookup.question.tenant;
        let (_, owner) = decode_cursor(token, |group, kid| {
            group < data_lists(groups) && kid.len() == size_of::<Kid>()
        })?;
        let ids = identifying_ids(&*self.gate.rules(tenant)?);
        self.context.barrier_of_all().await?;
        let first = Kid::try_from(&owner[..]).unwrap_or(Owners::start_of(VirtualShard(0)));
        let mut next = (!ids.is_empty()).then_some(first);
        let mut spent = 0;
        while let Some(from) = next {
            if from != first && (spent >= BUDGET || lookup.found.len() >= PEOPLE) {
                return Ok(encode_cursor(list_of(groups, from.shard()), &from.0));
            }
            let group = groups.of_shard(from.shard()).whole();
            let (people, rest) = lookup.question.people(group, from, PEOPLE).await?;
            let name = |(kid, id): (&Kid, &Vec<u8>)| {
                RecordOf(RecordName::new(Collection::Attribute, *kid, id.clone()))
            };
            let names = Vec::from_iter(
                people
                    .iter()
                    .flat_map(|kid| ids.iter().map(move |id| name((kid, id)))),
            );
            let rows = group.ask_all(&names).await?;
            spent += rows.len() as u64;
            for (name, row) in names.into_iter().zip(rows) {
                row.map_or(Ok(()), |row| self.compare(lookup, name.0, row))?;
            }
            next = match rest.is_none_or(|rest| rest > from) {
                true => rest,
                false => self.scan_people(lookup, from, &ids, &mut spent).await?,
            };
        }
        Ok(String::new())
    }

    /// Compares the attributes of the next people without the index, and returns the key at which to continue.
    async fn scan_people(
        &self,
        lookup: &mut Lookup,
        from: Kid,
        ids: &[Vec<u8>],
        spent: &mut u64,
    ) -> ApiResult<Option<Kid>> {
        let mut rows = Rows::new(lookup.question.tenant, Collection::Attribute);
        rows.after = Some(RecordName::new(Collection::Attribute, from, []));
        // The last person is repeated, because their rows may continue.
        let next = |rows: &Rows| {
            rows.after
                .as_ref()
                .map(|it| it.owner)
                .or(rows.shard().map(Owners::start_of))
        };
        while next(&rows) == Some(from)
            && let Some(batch) = rows.next(&self.context.groups).await?
        {
            for (name, row) in batch.into_iter().filter(|(name, _)| ids.contains(&name.id)) {
                self.compare(lookup, name, row)?;
            }
        }
        *spent += rows.scanned;
        Ok(next(&rows))
    }

    fn compare(&self, lookup: &mut Lookup, name: RecordName, row: StoredRecord) -> ApiResult<()> {
        lookup.compared += 1;
        let name = Permitted::for_lookup(name);
        let stored = self.context.records().open_permitted::<Attribute>(&name, row)?;
        let stored = stored.filter(|it| it.refs.contains(lookup.question.tenant));
        if let Some(attribute) = stored
            .map(|it| it.value)
            .filter(|it| lookup.address.is(&it.value))
            && let Some(entry) = self.entry(name.owner, &mut lookup.found)?
            && !entry.attributes.contains(&attribute.name)
        {
            entry.attributes.push(attribute.name);
        }
        Ok(())
    }
}
