//! Reports the state of each recipient's outbox.

use eunoe_boxed::boxed;
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::Collection;
use eunoe_proto::accountability::{
    Document, ListRecipientsRequest, ListRecipientsResponse, NotificationKind, RecipientStatus,
};
use eunoe_proto::policy::ProcessingPolicy;
use eunoe_proto::record::OutboxItem;
use eunoe_types::{Kid, TenantId, TimeMs, limits};

use super::transfer;
use crate::accountability::AccountabilityService;
use crate::notifier::erasures::Readiness;
use crate::notifier::item::Outbox;

/// Number of pages of each outbox that are counted.
const PAGES_MAX: usize = 10;

impl AccountabilityService {
    /// Returns the policy's recipients with the state of their outboxes.
    #[boxed]
    pub async fn list_recipients(
        &self,
        tenant: &TenantId,
        _request: ListRecipientsRequest,
    ) -> ApiResult<ListRecipientsResponse> {
        let tenant = self.context.start_call(tenant).await?;
        let policy = self.gate.policy_of(tenant)?;
        let documents = self.documents(tenant)?;
        let recipients = self.recipient_statuses(tenant, &policy, &documents).await?;
        Ok(ListRecipientsResponse { recipients })
    }

    pub(in crate::accountability) async fn recipient_statuses(
        &self,
        tenant: Kid,
        policy: &ProcessingPolicy,
        documents: &[Document],
    ) -> ApiResult<Vec<RecipientStatus>> {
        let today = self.context.groups.clock().date_or_own().day();
        let mut statuses = Vec::new();
        for recipient in &policy.recipients {
            let (pending, oldest) = self.backlog(Outbox::new(tenant, &recipient.name)).await?;
            statuses.push(RecipientStatus {
                name: recipient.name.clone(),
                country: recipient.country.clone(),
                transfer_basis: transfer::basis(recipient, documents, today).0.into(),
                pending,
                oldest_time: oldest.map(timestamp),
            });
        }
        Ok(statuses)
    }

    /// Returns the number of items in the control group, and the time of the oldest that is due.
    async fn backlog(&self, outbox: Outbox) -> ApiResult<(u32, Option<TimeMs>)> {
        let prefix = outbox.name(Collection::Outbox, &[]);
        let mut after = None;
        let mut pending = 0;
        let mut oldest = None;
        for _ in 0..PAGES_MAX {
            let (page, last) = self
                .context
                .records()
                .fetch_page::<OutboxItem>(&prefix, after.as_ref(), limits::PAGE_MAX)
                .await?;
            for item in page.iter().map(|it| &it.value) {
                let readiness = self.notifier.readiness(item)?;
                pending += u32::from(readiness != Readiness::Void);
                // A link may be held back, and is no duty of Art. 19.
                if let (Readiness::Due(time), false) = (readiness, item.kind() == NotificationKind::Link) {
                    oldest = Some(oldest.map_or(time, |oldest| time.min(oldest)));
                }
            }
            after = last;
            if after.is_none() {
                break;
            }
            tokio::task::yield_now().await;
        }
        Ok((pending, oldest))
    }
}
