//! The calls that list the reads of one person's data, and the unusual readers.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::ledger::entry::ID_BYTES;
use eunoe_chat::ledger::names::accessor;
use eunoe_chat::page_token::{decode_cursor, encode_cursor};
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::page_size;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::accountability::{
    ListAccessesRequest, ListAccessesResponse, ListUnusualReadersRequest, ListUnusualReadersResponse,
    UnusualReader,
};
use eunoe_types::{ErrorCode, Role, TenantId};

use super::AccountabilityService;

impl AccountabilityService {
    /// Returns a page of the reads of a person's data. A person does not learn the readers' references.
    #[boxed]
    pub async fn list_accesses(
        &self,
        tenant: &TenantId,
        request: ListAccessesRequest,
        caller: &Caller,
    ) -> ApiResult<ListAccessesResponse> {
        let size = page_size(request.page_size)?;
        let (mut at, id) = decode_cursor(&request.page_token, |_, id| matches!(id.len(), 0 | ID_BYTES))?;
        let subject = match request.lookups {
            true => self.owner_of_lookups(tenant, &request, caller).await?,
            false => self.gate.known_subject(tenant, &request.subject).await?,
        };
        self.gate.policy_of(subject.tenant)?;
        let mut response = ListAccessesResponse::default();
        if request.page_token.is_empty() {
            let flushed = self.ledger.flush_all_ledgers().await?;
            response.unconfirmed_nodes = flushed.unconfirmed_ids();
            response.gaps = flushed.gaps(self.policies.gaps_start(subject.tenant)?, None);
        } else {
            self.context.barrier_of_all().await?;
        }
        let own = match request.lookups {
            true => vec![subject.tenant],
            false => self
                .gate
                .keys(&subject, Reach::Owned)?
                .without_waiting(Waiting::NotServed),
        };
        let mut id = Some(id).filter(|id| !id.is_empty());
        while let Some(kid) = own.get(at).copied() {
            let after = id.take().map(|id| RecordName::new(Collection::Access, kid, id));
            let left = size - response.accesses.len();
            let page =
                self.ledger
                    .access_page(&subject, kid, after.as_ref(), left, caller.role != Role::Subject);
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

    /// The tenant owns the entries that count its searches for people.
    async fn owner_of_lookups(
        &self,
        tenant: &TenantId,
        request: &ListAccessesRequest,
        caller: &Caller,
    ) -> ApiResult<Subject> {
        if caller.role != Role::Dpo {
            return Err(ApiError::new(
                ErrorCode::PermissionDenied,
                "ROLE",
                "only the role dpo may list lookups",
            ));
        }
        if !request.subject.is_empty() {
            return Err(ApiError::invalid(
                "subject",
                "must be empty for a list of lookups",
            ));
        }
        let kid = self.context.start_call(tenant).await?;
        Ok(Subject::of_key(tenant, kid, kid))
    }

    /// Returns the readers who recently read the data of far more people than usual.
    #[boxed]
    pub async fn list_unusual_readers(
        &self,
        tenant_id: &TenantId,
        _request: ListUnusualReadersRequest,
    ) -> ApiResult<ListUnusualReadersResponse> {
        let tenant = self.context.start_call(tenant_id).await?;
        self.gate.policy_of(tenant)?;
        self.ledger.flush_all_ledgers().await?;
        let mut readers = Vec::new();
        for (person, role, unusual) in self.ledger.unusual_hours(tenant).await? {
            let mut reader = accessor(&*self.context.known_tenant(tenant_id).await?, &role, person);
            if let Some(kid) = person {
                reader.subject = self.ledger.reference_of(kid).await?;
            }
            readers.push(UnusualReader {
                reader: Some(reader),
                ..unusual
            });
        }
        Ok(ListUnusualReadersResponse { readers })
    }
}
