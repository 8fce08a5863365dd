//! Records in the control group what was removed or overwritten. A restore can bring back data of any age, but the
//! control group as it was in its last seconds, so its confirmation can repeat those changes.
//!
//! An entry has no value, and ends with its conversation, person or tenant.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::data::RedactionReason;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::record::{LossOrigin, Losses};
use eunoe_types::{DecodeError, Decoder, Fault, Incarnation, Kid, MessageId};

use super::loss_origin::{repeated, with_losses};
use crate::records::{Opened, Records, retry_conflicts, unchanged};

/// A change that a restore must not undo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entry {
    /// The participant with this key was removed.
    Removal(Kid),
    /// A message was redacted. The record has its origin.
    Redaction(MessageId, RedactionReason),
    /// A message's edit with this number was a rectification, or gave its content a further owner.
    Rectification(MessageId, u32),
    /// A conversation lost its title, labels or fields. The record names them.
    Details,
    /// A person lost attributes. The record names them.
    Attributes,
    /// A tenant first imported the file with this keyed hash in this incarnation.
    Import(MessageId, Incarnation),
    /// What [`Entry::Details`] named when the conversation itself was lost. An import does not set them again.
    FormerDetails,
    /// A message's last edit by its author had this number.
    Edit(MessageId, u32),
}

impl Entry {
    /// The tags are part of the on-disk format. A message is named by its id, because a restore reuses positions.
    pub fn name(self, owner: Kid) -> RecordName {
        let id = match self {
            Self::Removal(kid) => [&[1][..], &kid.0].concat(),
            Self::Redaction(message, reason) => [&[2][..], &message.0, &[reason as u8]].concat(),
            Self::Rectification(message, number) => [&[3][..], &message.0, &number.to_be_bytes()].concat(),
            Self::Details => vec![4],
            Self::Attributes => vec![5],
            Self::Import(file, since) => [&[6][..], &file.0, &since.0.to_be_bytes()].concat(),
            Self::FormerDetails => vec![7],
            Self::Edit(message, number) => [&[8][..], &message.0, &number.to_be_bytes()].concat(),
        };
        RecordName::new(Collection::Journal, owner, id)
    }

    /// Returns the start of the names of all entries of its kind about the same message or file.
    fn prefix(self, owner: Kid) -> RecordName {
        let mut prefix = self.name(owner);
        prefix.id.truncate(1 + size_of::<MessageId>());
        prefix
    }

    /// Decodes an entry from its record's name.
    pub fn parse(name: &RecordName) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(&name.id);
        let entry = match d.u8()? {
            1 => Self::Removal(Kid(d.array()?)),
            2 => Self::Redaction(MessageId(d.array()?), RedactionReason::from_tag(d.u8()?)?),
            3 => Self::Rectification(MessageId(d.array()?), u32::from_be_bytes(d.array()?)),
            4 => Self::Details,
            5 => Self::Attributes,
            6 => Self::Import(MessageId(d.array()?), Incarnation(u32::from_be_bytes(d.array()?))),
            7 => Self::FormerDetails,
            8 => Self::Edit(MessageId(d.array()?), u32::from_be_bytes(d.array()?)),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        d.finish()?;
        Ok(entry)
    }
}

/// The journal of one conversation or person.
#[derive(Clone, Copy)]
pub struct Journal<'a> {
    /// The records of all groups.
    pub records: Records<'a>,
    /// The tenant's key.
    pub tenant: Kid,
    /// The key of the conversation or person.
    pub owner: Kid,
}

impl Journal<'_> {
    /// Stores entries. A tenant's first is binding, because only a tenant with such a write confirms a restore.
    async fn write(self, writes: Vec<RecordWrite>, is_binding: bool) -> ApiResult<()> {
        let control = self.records.groups.control();
        let confirms = control
            .with_view(|view| control::rights(view, &self.tenant))??
            .is_some();
        match is_binding || !confirms {
            true => Box::pin(self.records.write_binding(self.tenant, writes)).await,
            false => Box::pin(self.records.write_control(self.tenant, writes)).await,
        }
    }

    /// Whether it takes entries.
    pub(crate) fn is_kept(self) -> ApiResult<bool> {
        Ok(self.records.groups.is_in_use(self.owner)?)
    }

    pub(crate) fn write_of(self, entry: Entry) -> ApiResult<RecordWrite> {
        self.records
            .put(entry.name(self.owner), &[self.tenant], Expected::Any, &())
    }

    /// Returns the first entry of the same kind about the same message or file.
    pub(crate) fn first_like(self, entry: Entry) -> ApiResult<Option<Entry>> {
        let first = self.records.rows(&entry.prefix(self.owner), None, 1)?.pop();
        Ok(first
            .map(|(name, _)| Entry::parse(&name))
            .transpose()
            .map_err(Fault::from)?)
    }

    /// Records a redaction that has taken effect.
    pub(crate) async fn record_redaction(self, entry: Entry, origin: &LossOrigin) -> ApiResult<()> {
        if !self.is_kept()? {
            return Ok(());
        }
        let attempt = || async {
            let name = entry.name(self.owner);
            let stored = self.records.get::<LossOrigin>(&name)?;
            let expected = unchanged(stored.as_ref());
            let origin = stored.map_or_else(|| origin.clone(), |it| repeated(&it.value, origin));
            let write = self.records.put(name, &[self.tenant], expected, &origin)?;
            self.write(vec![write], true).await
        };
        retry_conflicts(attempt).await
    }

    /// Records an edit that has taken effect.
    pub(crate) async fn record(self, entry: Entry) -> ApiResult<()> {
        if !self.is_kept()? {
            return Ok(());
        }
        let mut writes = vec![self.write_of(entry)?];
        let Entry::Edit(message, number) = entry else {
            return self.write(writes, true).await;
        };
        // A node of an earlier release could not read the entry.
        if !self.records.groups.control().with_view(control::has_archive)?? {
            return Ok(());
        }
        let previous = Entry::Edit(message, number.saturating_sub(1)).name(self.owner);
        writes.extend((number > 1).then(|| RecordWrite::delete(previous, Expected::Any)));
        self.write(writes, false).await
    }

    /// Returns the content of an entry about details or attributes.
    pub fn losses(self, entry: Entry) -> ApiResult<Option<Opened<Losses>>> {
        self.records.get(&entry.name(self.owner))
    }

    /// Returns the hashes of the names in these entries.
    pub fn lost_names(self, entries: &[Entry]) -> ApiResult<BTreeSet<u64>> {
        let mut names = BTreeSet::new();
        for entry in entries {
            names.extend(
                self.losses(*entry)?
                    .into_iter()
                    .flat_map(|it| it.value.last.into_keys()),
            );
        }
        Ok(names)
    }

    /// Turns the [`Entry::Details`] of a lost conversation into [`Entry::FormerDetails`]. The conversation may be created
    /// again, with the same key and its first version.
    pub async fn retire_details(self, details: Opened<Losses>) -> ApiResult<()> {
        let records = self.records;
        let former = self.losses(Entry::FormerDetails)?;
        let expected = unchanged(former.as_ref());
        let lost = Vec::from_iter(details.value.last);
        let losses = with_losses(
            former.map(|it| it.value).unwrap_or_default(),
            &lost,
            &LossOrigin::default(),
        );
        let name = Entry::FormerDetails.name(self.owner);
        let writes = vec![
            records.put(name, &[self.tenant], expected, &losses)?,
            RecordWrite::delete(details.name, Expected::Any),
        ];
        records.write_control(self.tenant, writes).await
    }

    /// Notes a call that sets or deletes these names, whether or not it loses a value. Unless it repeats their last loss,
    /// that can no longer be left out, because the value from before it would undo this call.
    pub async fn supersede(self, entry: Entry, names: &[u64], origin: &LossOrigin) -> ApiResult<()> {
        let Some(stored) = self.losses(entry)? else {
            return Ok(());
        };
        let mut losses = stored.value.clone();
        for name in names {
            let new = losses.origins.remove(name).map(|it| repeated(&it, origin));
            losses
                .origins
                .extend(new.filter(|it| !it.role.is_empty()).map(|it| (*name, it)));
        }
        if losses == stored.value {
            return Ok(());
        }
        self.write(vec![self.records.replace(&stored, &losses)?], false)
            .await
    }

    /// Whether a message's content with this number of edits was replaced later.
    pub fn has_later_edit(self, message: MessageId, edits: u32) -> ApiResult<bool> {
        for entry in [Entry::Rectification(message, edits), Entry::Edit(message, edits)] {
            let after = entry.name(self.owner);
            if !self
                .records
                .rows(&entry.prefix(self.owner), Some(&after), 1)?
                .is_empty()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Adds to an entry's content. A binding write also makes a re-key due.
    pub(super) async fn add(
        self,
        entry: Entry,
        lost: &[(u64, u64)],
        origin: &LossOrigin,
        is_binding: bool,
    ) -> ApiResult<()> {
        if lost.is_empty() || !self.is_kept()? {
            return Ok(());
        }
        let stored = self.losses(entry)?;
        let expected = unchanged(stored.as_ref());
        let losses = with_losses(stored.map(|it| it.value).unwrap_or_default(), lost, origin);
        let write = self
            .records
            .put(entry.name(self.owner), &[self.tenant], expected, &losses)?;
        self.write(vec![write], is_binding).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ids_of_entries_never_change() {
        let message = MessageId([7; 16]);
        let body = "07".repeat(16);
        for (entry, id) in [
            (Entry::Removal(Kid([7; 16])), format!("01{body}")),
            (
                Entry::Redaction(message, RedactionReason::Abuse),
                format!("02{body}03"),
            ),
            (Entry::Rectification(message, 258), format!("03{body}00000102")),
            (Entry::Edit(message, 258), format!("08{body}00000102")),
            (Entry::Details, "04".into()),
            (Entry::Attributes, "05".into()),
            (Entry::FormerDetails, "07".into()),
            (
                Entry::Import(message, Incarnation(258)),
                format!("06{body}00000102"),
            ),
        ] {
            let name = entry.name(Kid([1; 16]));
            assert_eq!(hex::encode(&name.id), id);
            assert_eq!(Entry::parse(&name).unwrap(), entry);
        }
    }
}
