//! The report of a breach, which takes longer than one call may.

use eunoe_proto::accountability::breach_service_client::BreachServiceClient;
use eunoe_proto::accountability::{BreachReport, GetBreachReportRequest, GetBreachReportResponse};

use crate::resumable_stream::ResumableStream;
use crate::{Client, ClientError};

impl Client {
    /// Computes the extent of a breach from the access ledger (role dpo). `progress` receives the number of
    /// rows scanned so far, which starts again if the node fails.
    pub async fn breach_report(
        &self,
        breach_id: &str,
        mut progress: impl FnMut(u64),
    ) -> Result<BreachReport, ClientError> {
        let request = GetBreachReportRequest {
            tenant: self.tenant().to_owned(),
            breach_id: breach_id.to_owned(),
        };
        let mut responses = ResumableStream::new(self.clone());
        loop {
            let rpc = |channel, request| async move {
                BreachServiceClient::new(channel).get_breach_report(request).await
            };
            let response: GetBreachReportResponse = responses.receive(&request, rpc).await?;
            progress(response.scanned);
            if let Some(report) = response.report {
                return Ok(report);
            }
        }
    }
}
