//! Client for `AuditService`.

use eunoe_proto::audit::audit_service_client::AuditServiceClient;
use eunoe_proto::audit::{
    AnnounceExportRequest, GetCheckpointRequest, GetPolicyRequest, GetResidencyReportRequest,
    GetResidencyReportResponse, GetTileRequest, ListAuditEventsRequest, ListAuditEventsResponse,
    ReplaceLogKeyRequest, ResidencyPage,
};

use crate::channels::Connection;
use crate::retry::Repeat;
use crate::{Client, ClientError};

/// The audit API. See [`Client::audit`].
pub struct Audit<'a> {
    client: &'a Client,
}

/// Response size limit, larger than the largest page of a residency report.
const REPORT_BYTES_MAX: usize = 25 * 1024 * 1024;
/// The limits of a report with pages. 25 nodes that record a document every six hours stay below both for 200 years.
const PAGED_REPORT_BYTES_MAX: usize = 2 << 30;
const REPORT_PAGES_MAX: usize = 1_024;

fn stub(channel: Connection) -> AuditServiceClient<Connection> {
    AuditServiceClient::new(channel).max_decoding_message_size(REPORT_BYTES_MAX)
}

impl<'a> Audit<'a> {
    pub(crate) fn new(client: &'a Client) -> Self {
        Self { client }
    }

    /// Returns the responding node's signed checkpoint of the transparency log (C2SP tlog-checkpoint). The
    /// client does not verify it.
    pub async fn checkpoint(&self) -> Result<String, ClientError> {
        let rpc = |channel, request| async move { stub(channel).get_checkpoint(request).await };
        let answer = self.client.call(Repeat::Safe, GetCheckpointRequest {}, rpc);
        Ok(answer.await?.checkpoint)
    }

    /// Returns the tile of hashes or bundle of entries at `path` (C2SP tlog-tiles). The client does not
    /// verify it.
    ///
    /// # Errors
    ///
    /// `NOT_FOUND` if the responding node's transparency log does not contain it yet.
    pub async fn tile(&self, path: &str) -> Result<Vec<u8>, ClientError> {
        let request = GetTileRequest {
            path: path.to_owned(),
        };
        let rpc = |channel, request| async move { stub(channel).get_tile(request).await };
        Ok(self.client.call(Repeat::Safe, request, rpc).await?.content.into())
    }

    /// Returns the verification policy as the cluster reports it (C2SP tlog-policy). Compare it with a copy
    /// obtained through another channel before you trust it.
    pub async fn policy(&self) -> Result<String, ClientError> {
        let rpc = |channel, request| async move { stub(channel).get_policy(request).await };
        let answer = self.client.call(Repeat::Safe, GetPolicyRequest {}, rpc);
        Ok(answer.await?.policy)
    }

    /// Returns the residency report: the past and present locations of nodes and copies of the data, as
    /// recorded in the transparency log. The client does not verify it.
    pub async fn residency_report(&self) -> Result<String, ClientError> {
        let first = self.residency_page(None).await?;
        let mut report = first.report;
        self.append_residency_pages(&mut report, first.next_page).await?;
        Ok(report)
    }

    /// Appends the pages from `next` on, if any, to the start of a residency report, such as that in an evidence pack.
    pub async fn append_residency_pages(
        &self,
        report: &mut String,
        mut next: Option<ResidencyPage>,
    ) -> Result<(), ClientError> {
        // A node that never ends its pages leaves a report that fails its verification.
        for _ in 0..REPORT_PAGES_MAX {
            if next.is_none() || report.len() > PAGED_REPORT_BYTES_MAX {
                break;
            }
            let page = self.residency_page(next).await?;
            report.push('\n');
            report.push_str(&page.report);
            next = page.next_page;
        }
        Ok(())
    }

    async fn residency_page(
        &self,
        page: Option<ResidencyPage>,
    ) -> Result<GetResidencyReportResponse, ClientError> {
        let request = GetResidencyReportRequest {
            accepts_pages: true,
            page,
        };
        let rpc = |channel, request| async move { stub(channel).get_residency_report(request).await };
        self.client.call(Repeat::Safe, request, rpc).await
    }

    /// Returns the next audit events. Requires the role auditor, or dpo for one tenant.
    pub async fn events(
        &self,
        request: ListAuditEventsRequest,
    ) -> Result<ListAuditEventsResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).list_audit_events(request).await };
        self.client.call(Repeat::Safe, request, rpc).await
    }

    /// Leaves an audit event for an export of the client's tenant.
    pub async fn announce_export(&self) -> Result<(), ClientError> {
        let tenant = self.client.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).announce_export(request).await };
        let answer = self
            .client
            .call(Repeat::Safe, AnnounceExportRequest { tenant }, rpc);
        answer.await.map(drop)
    }

    /// Rotates the key that signs the transparency log, starting with the next epoch. Requires the operator
    /// role.
    pub async fn replace_log_key(&self) -> Result<(), ClientError> {
        let rpc = |channel, request| async move { stub(channel).replace_log_key(request).await };
        let answer = self.client.call(Repeat::Safe, ReplaceLogKeyRequest {}, rpc);
        answer.await.map(drop)
    }
}
