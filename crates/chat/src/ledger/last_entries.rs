//! What a stopping process leaves to the node's next one, because the last nodes of a stopping cluster have no quorum.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{self, Operation};
use eunoe_core::record::RecordWrite;
use eunoe_types::{BootId, DecodeError, Decoder, Encoder};
use futures::future::try_join_all;

use super::AccessLedger;
use super::flush::{DayKeys, Plan};
use crate::storage::reach::Standing;

/// Number of entries that are proposed at once.
const CONCURRENT_WRITES: usize = 256;

/// All that is left to store of a run.
pub struct LastEntries {
    boot: BootId,
    /// The entries, encrypted as in the Raft log.
    writes: Vec<RecordWrite>,
}

impl LastEntries {
    /// Returns the content of the file `ledger-run`.
    pub fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::new();
        e.fixed(&self.boot.0);
        for write in &self.writes {
            let operation = data::encode_operation(&Operation::WriteRecords(vec![write.clone()]));
            e.bytes(&data::encode_command([operation.as_slice()].into_iter()));
        }
        e.finish()
    }

    /// Reads that file.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        let boot = BootId(d.array()?);
        let mut writes = Vec::new();
        while !d.is_empty() {
            let Some(Operation::WriteRecords(write)) = data::decode_command(d.bytes()?)?.pop() else {
                return Err(DecodeError::Range);
            };
            writes.extend(write);
        }
        Ok(Self { boot, writes })
    }
}

impl AccessLedger {
    /// Refuses further accesses, and encrypts the unstored ones. `None` if this process has no run. It fails if an entry's
    /// owner is fenced.
    pub async fn finish_run(&self) -> ApiResult<Option<LastEntries>> {
        if !self.end_marks().await {
            return Ok(None);
        }
        let mut days = DayKeys::new();
        let mut writes = Vec::new();
        for (key, tally) in self.buffer.unstored() {
            match self.plan(&key, &tally, &mut days).await? {
                Plan::Write(write) => writes.push(write),
                Plan::Discard => {}
                Plan::Postpone => return Err(ApiError::erased()),
            }
        }
        let boot = self.buffer.boot;
        Ok(Some(LastEntries { boot, writes }))
    }

    /// Stores the last entries of a process of this node, and closes its run. It fails while one of their owners is fenced,
    /// and can be repeated.
    pub async fn close_run(&self, last: &LastEntries) -> ApiResult<()> {
        for writes in last.writes.chunks(CONCURRENT_WRITES) {
            self.context.keys.barrier().await?;
            try_join_all(writes.iter().map(|write| self.store_unless_erased(write))).await?;
        }
        self.propose_close(last.boot).await
    }

    async fn store_unless_erased(&self, write: &RecordWrite) -> ApiResult<()> {
        for key in write.sealed.iter().flat_map(|sealed| sealed.refs.as_slice()) {
            if Standing::of(&self.context.groups, key.kid)? == Standing::Gone {
                return Ok(());
            }
        }
        self.context.records().write_data(vec![write.clone()]).await
    }
}
