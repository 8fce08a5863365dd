//! Scans a tenant's records of one collection, in the control group or in all data groups.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Groups;
use eunoe_core::data::RecordsIn;
use eunoe_core::record::{self, Collection, RecordName, StoredRecord};
use eunoe_types::{Kid, VirtualShard, limits};

/// Number of rows of the control group that are read per batch.
const CONTROL_ROWS: usize = 128;

/// A position in such a scan. The records of one owner are adjacent.
pub struct Rows {
    /// The tenant's key.
    pub tenant: Kid,
    pub(crate) collection: Collection,
    /// The first shard of the group to read while `after` is `None`. `None` after the last group.
    shard: Option<VirtualShard>,
    /// The record after which the scan continues.
    pub after: Option<RecordName>,
    /// The number of rows read so far, including those of other tenants.
    pub scanned: u64,
}

impl Rows {
    /// Starts before the tenant's first record of a collection.
    pub fn new(tenant: Kid, collection: Collection) -> Self {
        Self {
            tenant,
            collection,
            shard: Some(VirtualShard(0)),
            after: None,
            scanned: 0,
        }
    }

    /// The shard at which the scan continues. `None` at the end.
    pub fn shard(&self) -> Option<VirtualShard> {
        self.after.as_ref().map(RecordName::shard).or(self.shard)
    }

    /// Returns the next batch, which may be empty, or `None` after the last.
    pub async fn next(&mut self, groups: &Groups) -> ApiResult<Option<Vec<(RecordName, StoredRecord)>>> {
        let Some(shard) = self.shard() else {
            return Ok(None);
        };
        tokio::task::yield_now().await;
        let query = || RecordsIn {
            collection: self.collection,
            after: self.after.clone(),
            rows: limits::PAGE_MAX,
        };
        let (mut rows, next) = match self.collection.is_control() {
            true => {
                let control = groups.control();
                let after = self.after.as_ref();
                (
                    control
                        .with_view(|view| record::scan_all(view, self.collection, after, CONTROL_ROWS))??,
                    None,
                )
            }
            false => groups.ask_from(shard, query).await?,
        };
        self.scanned += rows.len() as u64;
        self.after = rows.last().map(|(name, _)| name.clone());
        self.shard = next;
        rows.retain(|(_, row)| row.sealed.refs.contains(self.tenant));
        Ok(Some(rows))
    }
}
