//! Lists a page of an inbox.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::messaging::page_size::RESPONSE_BYTES_MAX;
use eunoe_chat::page_token::{decode_cursor, encode_cursor, invalid_token};
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::page_size;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::Place;
use eunoe_proto::desk::{InboxFilter, ListInboxRequest};
use eunoe_types::{ConversationId, Kid, TenantId, TimeMs};

use super::DeskService;
use super::activities::Activities;
use super::entry::{Inbox, InboxEntry};

/// Maximum entries or hits per page.
pub(crate) const PAGE_MAX: usize = 200;
/// Maximum conversations that one call examines.
const SCAN_MAX: usize = 4_000;

/// A page of an inbox.
#[derive(Default)]
pub struct InboxPage {
    /// Newest activity first.
    pub entries: Vec<InboxEntry>,
    /// Empty on the last page.
    pub next_token: String,
    /// Where a watch continues.
    pub position: String,
    /// How many conversations it passed over. `None` if the caller may not know.
    pub omitted: Option<u64>,
}

pub(crate) fn encode_place(place: Place) -> String {
    let (time, id, seq) = place;
    encode_cursor(
        0,
        &[&time.0.to_be_bytes()[..], &id.0, &seq.to_be_bytes()].concat(),
    )
}

pub(crate) fn decode_place(token: &str) -> ApiResult<Option<Place>> {
    let bytes = decode_cursor(token, |list, _| list == 0)?.1;
    let place = bytes.split_first_chunk().and_then(|(time, rest)| {
        let (id, seq) = rest.split_first_chunk()?;
        Some((
            TimeMs(u64::from_be_bytes(*time)),
            ConversationId(*id),
            u64::from_be_bytes(seq.try_into().ok()?),
        ))
    });
    match place.is_some() || token.is_empty() {
        true => Ok(place),
        false => Err(invalid_token()),
    }
}

impl DeskService {
    /// Returns the tenant's key, if the tenant is not erased and may process data for a purpose. An empty purpose
    /// stands for any.
    pub(crate) async fn desk_tenant(&self, tenant: &TenantId, purpose: &str) -> ApiResult<Kid> {
        let kid = self.context.known_tenant(tenant).await?.key().kid();
        let rules = self.gate.rules(kid)?;
        if self.context.keys.is_fenced(&kid) {
            return Err(ApiError::erased());
        }
        if !purpose.is_empty() || rules.pause().is_some() || rules.lacks_policy {
            rules.permit_tenant(purpose)?;
        }
        Ok(kid)
    }

    /// Returns a page of an inbox.
    #[boxed]
    pub async fn list_inbox(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        request: ListInboxRequest,
    ) -> ApiResult<InboxPage> {
        let size = page_size(request.page_size)?.min(PAGE_MAX);
        let before = decode_place(&request.page_token)?;
        let inbox = Inbox::new(tenant_id, caller, request.filter)?;
        self.context.quota.take(tenant_id, 1)?;
        self.context.known_tenant(tenant_id).await?;
        let changes = self.indexed().await?;
        let tenant = self.desk_tenant(tenant_id, &inbox.filter.purpose).await?;
        let only_purpose = InboxFilter {
            purpose: inbox.filter.purpose.clone(),
            ..InboxFilter::default()
        };
        let mut page = InboxPage {
            omitted: (inbox.reader == Reader::Tenant && inbox.filter == only_purpose).then_some(0),
            position: self.watch_position(tenant, changes)?.encode(),
            ..InboxPage::default()
        };
        let owners = match (&inbox.reader, &inbox.filter.assignee) {
            (Reader::Tenant, name) if name.is_empty() => vec![tenant],
            (Reader::Participant(name) | Reader::Visitor(name), _) | (Reader::Tenant, name) => self
                .gate
                .resolve(&*self.context.known_tenant(tenant_id).await?, name, Reach::Named)?
                .without_waiting(Waiting::NotServed),
        };
        let groups = &*self.context.groups;
        let mut activities = Activities::new(groups, &owners, before.map(|(time, id, _)| (time, id)));
        let mut bytes = 0;
        for scanned in 1.. {
            let Some(activity) = activities.next(groups).await? else {
                break;
            };
            if let Some(entry) = self.inbox_entry(&inbox, &activity.id).await? {
                bytes += entry.conversation.response_bytes();
                page.entries.push(entry);
            } else if let Some(omitted) = &mut page.omitted {
                let tenant = self.context.known_tenant(tenant_id).await?;
                *omitted += u64::from(self.in_use(&tenant, &activity.id).await?.is_some());
            }
            if page.entries.len() == size || scanned == SCAN_MAX || bytes > RESPONSE_BYTES_MAX / 2 {
                if activities.peek(groups).await?.is_some() {
                    page.next_token = encode_place((activity.time, activity.id, 0));
                }
                break;
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(page)
    }
}
