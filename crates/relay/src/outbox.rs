//! Pulls and acknowledges the notifications of one recipient.

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_client::Client;
use eunoe_client::accountability_types::{
    AckNotificationsRequest, NotificationKind, PullNotificationsRequest, PullNotificationsResponse,
};

/// The most notifications in one page or acknowledgement.
const BATCH_MAX: usize = 200;

/// One recipient's outbox.
pub struct Outbox {
    client: Client,
    recipient: String,
}

impl Outbox {
    /// Connects on behalf of the tenant.
    pub async fn connect(global: &Global, recipient: &str) -> Result<Self, Failure> {
        Ok(Self {
            client: Box::pin(tenant_client(global)).await?,
            recipient: recipient.to_owned(),
        })
    }

    /// Returns the tenant's name.
    pub fn tenant(&self) -> &str {
        self.client.tenant()
    }

    /// Returns the recipient's name.
    pub fn recipient(&self) -> &str {
        &self.recipient
    }

    /// Returns a page of at most `limit` notifications. An empty token selects the first page.
    pub async fn pull(&self, token: &str, limit: usize) -> Result<PullNotificationsResponse, Failure> {
        let request = PullNotificationsRequest {
            recipient: self.recipient.clone(),
            page_size: i32::try_from(limit.min(BATCH_MAX)).unwrap_or(0),
            page_token: token.to_owned(),
            ..Default::default()
        };
        let page = Box::pin(self.client.pull_notifications(request)).await?;
        // A notification of a newer cluster would be acknowledged without its meaning.
        if page
            .notifications
            .iter()
            .any(|it| it.kind() == NotificationKind::Unspecified)
        {
            return Err(Failure::local(
                "the outbox has a notification that this version cannot read: upgrade eunoe",
            ));
        }
        Ok(page)
    }

    /// Acknowledges any number of notifications, and returns how many of them were still in the outbox.
    pub async fn ack(&self, ids: &[String]) -> Result<u64, Failure> {
        let mut acknowledged = 0;
        for batch in ids.chunks(BATCH_MAX) {
            let request = AckNotificationsRequest {
                recipient: self.recipient.clone(),
                ids: batch.to_vec(),
                ..Default::default()
            };
            let response = Box::pin(self.client.ack_notifications(request)).await?;
            acknowledged += u64::from(response.acknowledged);
        }
        Ok(acknowledged)
    }

    /// Explains on standard error that the transfer is blocked, and how to permit it.
    pub fn warn_blocked(&self, format: Output) {
        let tenant = self.tenant();
        let name = &self.recipient;
        let message = format!(
            "updates and links are held back, because {name} is in a third country and has no valid transfer \
             instrument; record one with `eunoe document add --kind scc --party {name} --expires DATE \
             --tenant {tenant} FILE`"
        );
        output::warn(format, &message);
    }
}
