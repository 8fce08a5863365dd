//! Every change that removes or overwrites a value is a [`Loss`]: it needs the proof that nothing keeps the value, and
//! it names its entry in the [journal](super::journal) or the reason why it has none.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::{Groups, SubmitError};
use eunoe_core::data::{self, DeskAction, Operation, Reply};
use eunoe_core::record::RecordWrite;
use eunoe_proto::record::LossOrigin;
use eunoe_types::ConversationId;
use tokio::time::Instant;

use super::journal::{Entry, Journal};
use super::version::Version;
use crate::storage::keeping::{ConversationOwners, Keeping, Unkept};

/// How long a change waits for space in its queue.
const CAPACITY_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

/// How a restore learns of a loss.
#[derive(Clone, Copy)]
pub enum Trace<'a> {
    /// From an entry about an edit. It is written after the change, and again by a retry.
    Edit(Journal<'a>, Entry),
    /// From an entry about a redaction, likewise.
    Redaction(Journal<'a>, Entry, &'a LossOrigin),
    /// From the hashes of the names of the lost details. They are written before the change, because a retry could not
    /// find what was lost. An entry whose change is overtaken has no effect, because the version has risen.
    Details(Journal<'a>, &'a [u64], &'a LossOrigin),
    /// It need not: the confirmation derives the loss from a status, a retention rule or an existing entry.
    Derived,
}

/// A conversation from which a value may be removed.
pub struct Loss<'a> {
    groups: &'a Groups,
    id: ConversationId,
    version: Version,
}

impl<'a> Loss<'a> {
    /// Reads the conversation's holds and owners. A hold is placed in the control group and then raises the version, so
    /// either this or the data group sees it.
    pub async fn owners<'k>(&self, keeping: Keeping<'k>) -> ApiResult<ConversationOwners<'k>> {
        if self.version.0 > 0 {
            Box::pin(self.groups.control().read_barrier(BARRIER_TIMEOUT)).await?;
        }
        let owners = Box::pin(keeping.conversation(self.id)).await?;
        failpoint::reached(Failpoint::HoldsChecked);
        Ok(owners)
    }

    /// Reads the version, which must precede the read of the values and of their [owners](Self::owners).
    pub async fn start(groups: &'a Groups, id: &ConversationId) -> ApiResult<Self> {
        let version = Version::read(groups, id).await?;
        Ok(Self {
            groups,
            id: *id,
            version,
        })
    }

    /// Proposes the change and journals it. The reply is a conflict if the conversation has another version by then.
    pub async fn commit(&self, change: Operation<'_>, trace: Trace<'_>, _: Unkept) -> ApiResult<Reply> {
        let Version(version) = self.version;
        let operation = match (change, trace) {
            (Operation::Desk(id, action), Trace::Details(journal, names, origin)) => {
                let lost = Vec::from_iter(names.iter().map(|name| (*name, version)));
                journal.add(Entry::Details, &lost, origin, false).await?;
                // This raises the version, by which a restore recognises older data.
                data::encode_operation(&Operation::Desk(
                    id,
                    DeskAction::AtVersion(version, Box::new(action)),
                ))
            }
            (change, _) => self.version.encode(change),
        };
        let deadline = Instant::now() + CAPACITY_TIMEOUT;
        let submitted = self.groups.submit(&self.id, operation, deadline).await?;
        let reply = submitted.await.unwrap_or(Err(SubmitError::Unknown))?;
        let recorded = match (trace, &reply) {
            (Trace::Redaction(journal, entry, origin), Reply::Redacted(_)) => {
                journal.record_redaction(entry, origin).await
            }
            // The caller compares a replayed edit with its request first.
            (Trace::Edit(journal, entry), Reply::Edited(it)) if !it.replayed => journal.record(entry).await,
            _ => Ok(()),
        };
        recorded.map_err(ApiError::after_the_effect)?;
        Ok(reply)
    }

    /// Writes a person's records, which lose the attributes with these hashes and times.
    pub async fn commit_attributes(
        journal: Journal<'_>,
        lost: &[(u64, u64)],
        origin: &LossOrigin,
        is_binding: bool,
        writes: Vec<RecordWrite>,
        _: Unkept,
    ) -> ApiResult<()> {
        journal.add(Entry::Attributes, lost, origin, is_binding).await?;
        journal.records.write_data(writes).await
    }
}
