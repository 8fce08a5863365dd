//! Records removals, redactions and rectifications in the control group. A restore can bring back data of any age,
//! but the control group only from the last export, so its confirmation can repeat them.
//!
//! An entry is written after its change and before the response. It is only an id, and ends with its conversation.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::Capability;
use eunoe_core::data::{DeskOf, ParticipantsOf, RedactionReason};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_types::{ConversationId, DecodeError, Decoder, Kid, MessageId, limits};

use super::ChatService;
use crate::storage::cache::CachedConversation;

/// A change that a restore must not undo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entry {
    /// The participant with this key was removed.
    Removal(Kid),
    /// A message was redacted.
    Redaction(MessageId, RedactionReason),
    /// A message's edit with this number was a rectification.
    Rectification(MessageId, u32),
}

impl Entry {
    /// The tags are part of the on-disk format. A message is named by its id, because a restore reuses positions.
    pub(crate) fn name(self, conversation: &ConversationId) -> RecordName {
        let id = match self {
            Self::Removal(kid) => [&[1][..], &kid.0].concat(),
            Self::Redaction(message, reason) => [&[2][..], &message.0, &[reason as u8]].concat(),
            Self::Rectification(message, number) => [&[3][..], &message.0, &number.to_be_bytes()].concat(),
        };
        RecordName::new(Collection::Journal, conversation.kid(), id)
    }

    /// Decodes an entry from its record's name.
    pub fn parse(name: &RecordName) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(&name.id);
        let entry = match d.u8()? {
            1 => Self::Removal(Kid(d.array()?)),
            2 => Self::Redaction(MessageId(d.array()?), RedactionReason::from_tag(d.u8()?)?),
            3 => Self::Rectification(MessageId(d.array()?), u32::from_be_bytes(d.array()?)),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        d.finish()?;
        Ok(entry)
    }
}

impl ChatService {
    /// Whether a conversation has a journal. Only a tenant with rules confirms a restore.
    async fn has_journal(&self, cached: &CachedConversation) -> ApiResult<bool> {
        Ok(self.gate.rules(cached.tenant())?.is_active
            && self.context.groups.is_in_use(cached.id.kid())?
            && self.context.records().supports(Capability::Journal).await?)
    }

    fn entry_write(&self, cached: &CachedConversation, entry: Entry) -> ApiResult<RecordWrite> {
        self.context
            .records()
            .put(entry.name(&cached.id), &[cached.tenant()], Expected::Any, &())
    }

    /// Records a change of a message that has taken effect.
    pub async fn journal(&self, cached: &CachedConversation, entry: Entry) -> ApiResult<()> {
        let work = async {
            if self.has_journal(cached).await? {
                let write = self.entry_write(cached, entry)?;
                self.context
                    .records()
                    .write_binding(cached.tenant(), vec![write])
                    .await?;
            }
            Ok(())
        };
        Box::pin(work).await.map_err(ApiError::after_the_effect)
    }

    /// Records who is removed from a conversation after a change of its participants, which `joined` may have
    /// rejoined. It checks again after each write, because another change may overtake it.
    pub async fn journal_removals(
        &self,
        cached: &CachedConversation,
        mut joined: Option<Kid>,
    ) -> ApiResult<()> {
        let (id, records) = (&cached.id, self.context.records());
        while self.has_journal(cached).await? {
            self.context.barriers(id).await?;
            let (desk, participants) = self
                .context
                .groups
                .of(id)
                .ask((DeskOf(*id), ParticipantsOf(*id)))
                .await?;
            let (removed, mut writes) = (desk.removed, Vec::new());
            for (number, row) in (0..).zip(participants) {
                let entry = Entry::Removal(row.kid);
                let is_recorded = || ApiResult::Ok(!records.rows(&entry.name(id), None, 1)?.is_empty());
                if removed.contains(&number) {
                    writes.extend(
                        (!is_recorded()?)
                            .then(|| self.entry_write(cached, entry))
                            .transpose()?,
                    );
                } else if joined == Some(row.kid) && is_recorded()? {
                    writes.push(RecordWrite::delete(entry.name(id), Expected::Any));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ids_of_entries_never_change() {
        let (message, body) = (MessageId([7; 16]), "07".repeat(16));
        for (entry, id) in [
            (Entry::Removal(Kid([7; 16])), format!("01{body}")),
            (
                Entry::Redaction(message, RedactionReason::Abuse),
                format!("02{body}03"),
            ),
            (Entry::Rectification(message, 258), format!("03{body}00000102")),
        ] {
            let name = entry.name(&ConversationId([1; 16]));
            assert_eq!(hex::encode(&name.id), id);
            assert_eq!(Entry::parse(&name).unwrap(), entry);
        }
    }
}
