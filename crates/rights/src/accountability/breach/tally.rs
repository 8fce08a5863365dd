//! Adds up the ledger's entries in a breach's scope. Its memory does not grow with the number of people.

use std::collections::BTreeSet;

use eunoe_chat::ledger::entry::is_change;
use eunoe_proto::accountability::{AccessKind, BreachChanges};
use eunoe_proto::record::{ChangeKind, LedgerEntry};
use eunoe_types::Kid;

/// What a breach affects.
#[derive(Default)]
pub(super) struct Extent {
    pub(super) subjects: u64,
    pub(super) records: u64,
    pub(super) purposes: BTreeSet<String>,
    pub(super) has_all_purposes: bool,
    pub(super) countries: BTreeSet<String>,
    /// The first and the last read, in milliseconds.
    pub(super) reads: Option<(u64, u64)>,
    /// `None` if the extent is not from the ledger.
    pub(super) changes: Option<BreachChanges>,
}

/// What a report counts as one record of a person.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Record {
    Conversation(Vec<u8>),
    /// Those of this purpose.
    Attributes(String),
    Status,
    Export,
}

impl Record {
    fn of(entry: &LedgerEntry) -> Self {
        let are_attributes = matches!(entry.kind(), AccessKind::Attributes | AccessKind::Disclosure);
        if !entry.conversation.is_empty() {
            Self::Conversation(entry.conversation.to_vec())
        } else if are_attributes || entry.change() == ChangeKind::Attributes {
            Self::Attributes(entry.purpose.clone())
        } else if is_change(entry) || entry.kind() == AccessKind::Lookup {
            Self::Status
        } else {
            Self::Export
        }
    }
}

/// The sum of the entries so far. Those of one owner must be adjacent.
#[derive(Default)]
pub(super) struct Tally {
    extent: Extent,
    changes: BreachChanges,
    /// The current person, with the records and the kinds of change that are counted for them.
    person: Option<Kid>,
    records: BTreeSet<Record>,
    kinds: BTreeSet<i32>,
}

impl Tally {
    pub(super) fn add(&mut self, owner: Kid, entry: LedgerEntry) {
        match entry.change() {
            ChangeKind::SubjectErasure => self.changes.subject_erasures += entry.reads,
            ChangeKind::TenantErasure => self.changes.tenant_erasures += entry.reads,
            ChangeKind::Unspecified => {
                self.count_record(owner, &entry);
                let (first, last) = self.extent.reads.unwrap_or((entry.first_ms, entry.last_ms));
                self.extent.reads = Some((first.min(entry.first_ms), last.max(entry.last_ms)));
            }
            ChangeKind::Edit => self.changes.edited += self.count_change(owner, &entry),
            ChangeKind::Redaction => self.changes.redacted += self.count_change(owner, &entry),
            ChangeKind::ConversationErasure => {
                self.changes.conversation_erased += self.count_change(owner, &entry)
            }
            ChangeKind::Conversation => self.changes.conversation_changed += self.count_change(owner, &entry),
            ChangeKind::Attributes => self.changes.attributes_changed += self.count_change(owner, &entry),
            ChangeKind::Status => self.changes.status_changed += self.count_change(owner, &entry),
            ChangeKind::PurposeEnd => self.changes.purpose_ended += self.count_change(owner, &entry),
        }
        self.extent.has_all_purposes |= entry.stored_for.is_empty();
        self.extent.purposes.extend(entry.stored_for);
        let country = Some(entry.country).filter(|code| !code.is_empty());
        self.extent.countries.extend(country);
    }

    fn count_record(&mut self, owner: Kid, entry: &LedgerEntry) {
        if self.person.replace(owner) != Some(owner) {
            self.extent.subjects += 1;
            self.records.clear();
            self.kinds.clear();
        }
        self.extent.records += u64::from(self.records.insert(Record::of(entry)));
    }

    /// Returns 1 for a person's first change of a kind, and otherwise 0.
    fn count_change(&mut self, owner: Kid, entry: &LedgerEntry) -> u64 {
        self.count_record(owner, entry);
        self.changes.subjects += u64::from(self.kinds.is_empty());
        u64::from(self.kinds.insert(entry.change))
    }

    pub(super) fn finish(mut self, covers_period: bool) -> Extent {
        self.changes.covers_period = covers_period;
        self.extent.changes = Some(self.changes);
        self.extent
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    fn entry(change: ChangeKind, conversation: &[u8], ms: u64) -> LedgerEntry {
        LedgerEntry {
            change: change.into(),
            conversation: conversation.to_vec().into(),
            first_ms: ms,
            last_ms: ms,
            reads: 2,
            ..LedgerEntry::default()
        }
    }

    #[test]
    fn a_person_counts_once_for_each_kind_of_change_and_an_erased_one_only_as_a_request() {
        let mut tally = Tally::default();
        let [anna, ben, carl, tenant] = [1, 2, 3, 4].map(|n| Kid([n; 16]));
        tally.add(anna, entry(ChangeKind::Unspecified, b"a", 5));
        tally.add(anna, entry(ChangeKind::Edit, b"a", 1));
        tally.add(anna, entry(ChangeKind::Edit, b"b", 9));
        tally.add(anna, entry(ChangeKind::Status, b"", 9));
        tally.add(tenant, entry(ChangeKind::SubjectErasure, b"", 9));
        tally.add(ben, entry(ChangeKind::Edit, b"a", 9));
        tally.add(carl, entry(ChangeKind::Unspecified, b"c", 6));
        let extent = tally.finish(false);
        assert_eq!(
            (extent.subjects, extent.records, extent.reads),
            (3, 5, Some((5, 6)))
        );
        let expected = BreachChanges {
            subjects: 2,
            edited: 2,
            status_changed: 1,
            subject_erasures: 2,
            ..BreachChanges::default()
        };
        assert!(extent.changes == Some(expected));
    }

    #[test]
    fn a_stored_entry_is_a_change_only_with_the_field_of_version_8() {
        let read = LedgerEntry::decode(&[0x08, 1, 0x50, 2][..]).unwrap();
        assert!(!is_change(&read) && read.kind() == AccessKind::Conversation);
        assert_eq!(
            entry(ChangeKind::Redaction, b"", 0).encode_to_vec(),
            [0x50, 2, 0x60, 2]
        );
    }
}
