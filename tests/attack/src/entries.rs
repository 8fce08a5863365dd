//! Searches for Raft log entries at every byte offset of segments, remnants of deleted segments, and disk
//! images.
//!
//! An entry's checksum is salted with its position, which an image does not preserve, so an entry counts as
//! found if all of it decodes. An entry that the file system stores in several pieces is not found.

use eunoe_core::control::{self, AuditCommand, Command, RightsAction, WriteRecords};
use eunoe_core::data::{self, Operation};
use eunoe_types::Decoder;

use crate::Evidence;

/// Bytes of a frame before its data: length, checksum, kind, group, index.
const HEAD_BYTES: usize = 21;
/// The number of those bytes that follow the checksum and count towards the length.
const FIELDS_BYTES: usize = 13;
/// The kinds of frame that hold an entry: a new one, and one that segment compaction copied to a later
/// segment.
const KINDS: [u8; 2] = [1, 7];
/// The entry format version, and the tag of an entry that holds a command.
pub(crate) const ENTRY: [u8; 2] = [1, 1];
/// The control group.
const CONTROL: u32 = 0;
/// Most of a preallocated segment is such blocks.
const ZEROS: &[u8] = &[0; 4096];

/// Adds the commands of all entries in `bytes` to the evidence.
pub(crate) fn search(evidence: &mut Evidence, bytes: &[u8]) {
    evidence.counts.bytes_searched += bytes.len() as u64;
    let mut at = 0;
    while let Some(rest) = bytes.get(at..).filter(|rest| rest.len() > HEAD_BYTES) {
        match entry(rest)
            .and_then(|(group, command, whole)| add_command(evidence, group, command).map(|()| whole))
        {
            Some(whole) => {
                evidence.counts.log_entries += 1;
                at += whole;
            }
            // The kind of an entry, within its head, is not zero.
            None if rest[0] == 0 && rest.starts_with(ZEROS) => at += ZEROS.len() - HEAD_BYTES,
            None => at += 1,
        }
    }
}

/// Parses the entry at the start of `bytes`. Returns its group, its command, and its length including the
/// frame header.
fn entry(bytes: &[u8]) -> Option<(u32, &[u8], usize)> {
    let number = |at: usize| Some(u32::from_le_bytes(bytes.get(at..at + 4)?.try_into().ok()?));
    if !KINDS.contains(bytes.get(8)?) || bytes.get(HEAD_BYTES..HEAD_BYTES + 2)? != ENTRY {
        return None;
    }
    let data_bytes = usize::try_from(number(0)?).ok()?.checked_sub(FIELDS_BYTES)?;
    let index = u64::from_le_bytes(bytes.get(13..HEAD_BYTES)?.try_into().ok()?);
    let whole = HEAD_BYTES.checked_add(data_bytes)?;
    let mut d = Decoder::new(bytes.get(HEAD_BYTES + ENTRY.len()..whole)?);
    let _term = d.varint().ok()?;
    let _leader = d.varint().ok()?;
    // The entry repeats the index from its frame.
    (d.varint().ok()? == index).then_some(())?;
    Some((number(9)?, d.rest(), whole))
}

fn add_command(evidence: &mut Evidence, group: u32, command: &[u8]) -> Option<()> {
    if group == CONTROL {
        add_control(evidence, &Command::decode(command).ok()?);
        return Some(());
    }
    for operation in data::decode_command(command).ok()? {
        match operation.without_version().clone() {
            Operation::Create(create) | Operation::CreateWithShortIds(create) => {
                evidence.contents.add_create(&create)
            }
            Operation::Append(append) | Operation::AppendWith(append, _) => {
                evidence.contents.add_append(&append)
            }
            Operation::Batch(batch) => {
                batch
                    .messages
                    .iter()
                    .for_each(|(append, _)| evidence.contents.add_append(append));
            }
            Operation::Edit(edit) | Operation::Rectify(edit) => evidence.contents.add_edit(&edit),
            Operation::StoreChunk(chunk) => evidence.contents.add_chunk(&chunk),
            Operation::WriteRecords(writes) => evidence.contents.add_writes(&writes),
            Operation::Desk(id, action) => evidence.contents.add_desk_action(id, &action),
            Operation::Close { .. }
            | Operation::Redact(_)
            | Operation::DropUpload(_)
            | Operation::BuildIndex
            | Operation::StartJournal
            | Operation::DeleteErased(_)
            | Operation::AtVersion(..)
            | Operation::RaiseVersion(_)
            | Operation::Split(_)
            | Operation::Purge(_)
            | Operation::ListedPurge(_) => {}
        }
    }
    Some(())
}

/// Adds the content of a control group command. Commands not handled here contain nothing encrypted.
pub(crate) fn add_control(evidence: &mut Evidence, command: &Command<'_>) {
    let page = |evidence: &mut Evidence, page: &control::Page<'_>| {
        let name = page.name;
        evidence
            .sealed
            .add_page(name.tree, name.level, name.index, page.sealed);
    };
    if let Command::ReportVaultCopy(report) = command {
        let copy = report.copy.clone();
        evidence
            .vault_copies
            .extend(copy.map(|copy| (report.node, copy.root, copy.bytes)));
    }
    if let Command::Audit(AuditCommand::Append { batch, .. }) = command {
        evidence.audit_batches.insert(batch.events.clone());
    }
    if let Command::StagePages { pages, .. } = command {
        pages.iter().for_each(|found| page(evidence, found));
    }
    if let Command::CreateKeys { keys, .. } = command {
        for key in keys {
            evidence.add_key_commitment(key.kid, key.key_commit);
            for row in &key.rows {
                evidence.sealed.add_row(row.tree, row.page, row.tag, row.sealed);
            }
        }
    }
    if let Command::EpochChunk(chunk) = command {
        chunk.pages.iter().for_each(|found| page(evidence, found));
        for row in &chunk.rows {
            evidence.sealed.add_row(row.tree, row.page, row.tag, row.sealed);
        }
    }
    if let Command::Rights(rights) = command {
        match &rights.action {
            RightsAction::Write(WriteRecords { writes, .. }) | RightsAction::PlaceHold { writes, .. } => {
                evidence.contents.add_writes(writes);
            }
            RightsAction::Pin { .. }
            | RightsAction::ReleaseHold(_)
            | RightsAction::ConfirmRestore
            | RightsAction::MarkErased(_) => {}
        }
    }
    add_commitments(evidence, command);
}

fn add_commitments(evidence: &mut Evidence, command: &Command<'_>) {
    if let Command::Genesis(genesis) = command {
        evidence.realms.insert(genesis.realm);
        evidence.levels.insert(genesis.levels);
        evidence.add_root_commitments(&genesis.commitments, Some(FIRST_EPOCH));
    }
    if let Command::StartEpoch(start) = command {
        evidence.attempts.insert(u64::from(start.attempt), start.epoch);
    }
    if let Command::ShareEpoch(share) = command {
        let epoch = evidence.attempts.get(&u64::from(share.attempt)).copied();
        evidence.add_root_commitments(&share.commitments, epoch);
    }
}

/// The first epoch of a realm.
const FIRST_EPOCH: u64 = 0;
