//! Scans one tenant's records in a collection of the control group that its people or conversations own. The cost
//! grows with the records of all tenants, so only rare calls use it. It sees this node's applied state.

use eunoe_chat::call::rows::Rows;
use eunoe_chat::records::Records;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, RecordName, StoredRecord};
use eunoe_proto::record::Status;
use eunoe_types::Kid;

/// A position in a collection.
pub(crate) struct TenantRecords<'a> {
    records: Records<'a>,
    rows: Rows,
}

impl<'a> TenantRecords<'a> {
    pub(crate) fn new(records: Records<'a>, tenant: Kid, collection: Collection) -> Self {
        Self {
            records,
            rows: Rows::new(tenant, collection),
        }
    }

    /// Returns the next batch, which may be empty, without decrypting it. `None` after the last one.
    pub(crate) async fn next_rows(&mut self) -> ApiResult<Option<Vec<(RecordName, StoredRecord)>>> {
        self.rows.next(self.records.groups).await
    }

    /// Returns the next batch of the statuses of keys in use.
    pub(crate) async fn next_statuses(&mut self) -> ApiResult<Option<Vec<(Kid, Status)>>> {
        let Some(rows) = self.next_rows().await? else {
            return Ok(None);
        };
        let mut statuses = Vec::new();
        for (name, row) in rows {
            statuses.extend(self.records.open(name, row)?.map(|it| (it.name.owner, it.value)));
        }
        Ok(Some(statuses))
    }
}
