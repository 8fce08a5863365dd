//! What a stopping process leaves to the node's next one, because the last nodes of a stopping cluster have no quorum.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{self, Operation};
use eunoe_core::record::RecordWrite;
use eunoe_types::{BootId, DecodeError, Decoder, Encoder, Fault, Kid, TenantId};
use futures::future::try_join_all;
use prost::Message as _;

use super::AccessLedger;
use super::flush::{DayKeys, Plan};

/// Number of entries that are proposed at once.
const CONCURRENT_WRITES: usize = 256;

/// All that is left to store of a run.
pub struct LastEntries {
    /// The process.
    pub boot: BootId,
    /// The entries, each after its tenant's key id and name. They lack the day's key, which only a quorum can create.
    writes: Vec<RecordWrite>,
}

impl LastEntries {
    /// The number of entries.
    pub fn remaining(&self) -> usize {
        self.writes.len()
    }

    /// Returns the content of the run's file.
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
    /// Refuses further accesses, and encrypts the unstored ones. It needs no quorum. `None` if this process has no run.
    pub async fn finish_run(&self) -> ApiResult<Option<LastEntries>> {
        if !self.end_marks().await {
            return Ok(None);
        }
        let mut writes = Vec::new();
        for (key, tally) in self.buffer.unstored() {
            let Some((name, entry)) = self.record(&key, &tally)? else {
                continue;
            };
            let tenant = key.visit.reader.tenant;
            let mut content = Encoder::new();
            content.fixed(&tenant.0).text(key.visit.tenant_id.as_str());
            content.fixed(&entry.encode_to_vec());
            writes.push(
                self.context
                    .records()
                    .put_access(name, &[tenant], content.as_slice())?,
            );
        }
        let boot = self.buffer.boot;
        Ok(Some(LastEntries { boot, writes }))
    }

    /// Stores the last entries of a process of this node, and closes its run. If it fails, as it does while a tenant is
    /// fenced, `last` has what is left.
    pub async fn close_run(&self, last: &mut LastEntries) -> ApiResult<()> {
        let mut days = DayKeys::new();
        let mut waiting = Vec::new();
        for saved in last.writes.chunks(CONCURRENT_WRITES) {
            self.context.keys.barrier().await?;
            let mut writes = Vec::new();
            for saved in saved {
                match self.add_day_key(saved, &mut days).await? {
                    Plan::Write(write) => writes.push(self.context.records().write_data(vec![write])),
                    Plan::Discard => {}
                    Plan::Postpone => waiting.push(saved.clone()),
                }
            }
            try_join_all(writes).await?;
        }
        last.writes = waiting;
        match last.writes.is_empty() {
            true => self.propose_close(last.boot).await,
            false => Err(ApiError::erased()),
        }
    }

    async fn add_day_key(&self, saved: &RecordWrite, days: &mut DayKeys) -> ApiResult<Plan> {
        let records = self.context.records();
        let opened = saved
            .sealed
            .as_ref()
            .map(|it| records.open_access(&saved.name, it));
        let Some(content) = opened.transpose()?.flatten() else {
            return Ok(Plan::Discard);
        };
        let mut d = Decoder::new(content.expose());
        let tenant = Kid(d.array().map_err(Fault::from)?);
        let id = TenantId::new(d.text().map_err(Fault::from)?);
        let id = id.map_err(|_| Fault::broken("a saved entry's tenant is malformed"))?;
        Ok(match self.day_key(&id, tenant, days).await? {
            Some(day) => Plan::Write(records.put_access(saved.name.clone(), &[tenant, day], d.rest())?),
            None => Plan::Postpone,
        })
    }
}
