//! Records the removals of participants in a conversation's [journal](crate::storage::journal).

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{DeskOf, ParticipantsOf};
use eunoe_core::record::{Expected, RecordWrite};
use eunoe_types::{Kid, limits};

use super::ChatService;
use crate::storage::cache::CachedConversation;
use crate::storage::journal::{Entry, Journal};

impl ChatService {
    /// Returns a conversation's journal.
    pub fn journal(&self, cached: &CachedConversation) -> Journal<'_> {
        Journal {
            records: self.context.records(),
            tenant: cached.tenant(),
            owner: cached.id.kid(),
        }
    }

    /// Records who is removed from a conversation after a change of its participants, which `joined` may have
    /// rejoined. It checks again after each write, because another change may overtake it.
    pub async fn journal_removals(
        &self,
        cached: &CachedConversation,
        mut joined: Option<Kid>,
    ) -> ApiResult<()> {
        let id = &cached.id;
        let records = self.context.records();
        let journal = self.journal(cached);
        while journal.is_kept()? {
            self.context.barriers(id).await?;
            let (desk, participants) = self
                .context
                .groups
                .of(id)
                .ask((DeskOf(*id), ParticipantsOf(*id)))
                .await?;
            let removed = desk.removed;
            let mut writes = Vec::new();
            for (number, row) in (0..).zip(participants) {
                let entry = Entry::Removal(row.kid);
                let is_recorded = || ApiResult::Ok(!records.rows(&entry.name(id.kid()), None, 1)?.is_empty());
                if removed.contains(&number) {
                    writes.extend((!is_recorded()?).then(|| journal.write_of(entry)).transpose()?);
                } else if joined == Some(row.kid) && is_recorded()? {
                    writes.push(RecordWrite::delete(entry.name(id.kid()), Expected::Any));
                    joined = None;
                }
            }
            if writes.is_empty() {
                break;
            }
            for writes in writes.chunks(limits::RECORD_WRITES_MAX) {
                records.write_binding(cached.tenant(), writes.to_vec()).await?;
            }
        }
        Ok(())
    }
}
