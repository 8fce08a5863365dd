//! States that each violate exactly one invariant.

use std::collections::BTreeSet;

use eunoe_core::control::Command;
use eunoe_core::data::{ChildKind, DataMachine, Operation};
use eunoe_core::invariant::{Invariant, Pass};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_types::GroupId;

use crate::control::group::{BOOT, Group, TENANT, erasure_id, kid, request};
use crate::control::rights::{HOLD, place, write};
use crate::data::desk::{CHAT, create};
use crate::data::generate::commands;
use crate::data::threads::write as write_message;
use crate::golden::data_commands::operations;
use crate::support::records::put;
use crate::support::table::unhex;
use crate::support::{Rows, run};

/// An invariant, the group whose rows are corrupted, and the function that corrupts them.
type Violation = (Invariant, GroupId, fn(&mut Rows));

/// Number of leaves in a tile.
const TILE: usize = 256;
const CONTROL: GroupId = GroupId::CONTROL;
const DATA: GroupId = GroupId(1);

/// One conversation with participants, key sets and two messages, and one empty conversation.
fn data_rows() -> Rows {
    let mut rows = Rows::default();
    let operations: Vec<_> = operations().into_iter().map(|(_, operation)| operation).collect();
    run(&DataMachine, &mut rows, &commands(&operations), 1);
    rows
}

/// A state at epoch 1 with two erasures: one destroyed although one node has not attested, and one fenced.
/// The transparency log has more leaves than fit in one tile.
fn control_rows() -> Rows {
    let mut group = Group::with_subjects(4);
    for _ in 0..TILE / 2 {
        group.propose(&Command::Seal(true));
        group.propose(&Command::Seal(false));
    }
    group.grant_all();
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    group.start_rekey(vec![kid(0)], vec![(2, 7)]);
    group.switch();
    for node in 1..=2 {
        group.attest(node, 1);
    }
    group.expire_lease(3);
    group.propose(&request(erasure_id(1), kid(1), 1, false));
    group.propose(&Command::RaiseVersion(7));
    let status = RecordName::new(Collection::Status, kid(3), []);
    group.propose(&write(vec![put(&status, Expected::Absent, 1)]));
    group.propose(&place(HOLD, kid(3)));
    group.rows
}

/// The row keys of a table.
fn table_keys(rows: &Rows, table: u8) -> Vec<Vec<u8>> {
    let inside = rows.0.range(vec![table]..vec![table + 1]);
    inside.map(|(key, _)| key.clone()).collect()
}

/// Removes the last row of a table.
fn remove_last(rows: &mut Rows, table: u8) {
    let key = table_keys(rows, table).pop().expect("the table has a row");
    rows.0.remove(&key);
}

/// Sets the byte at offset `at` in the first row of a table.
fn change_first(rows: &mut Rows, table: u8, at: usize, byte: u8) {
    let key = table_keys(rows, table).remove(0);
    let value = rows.0.get_mut(&key).expect("the row exists");
    assert_ne!(value[at], byte, "the byte already has this value");
    value[at] = byte;
}

fn add(rows: &mut Rows, key: &[&[u8]], value: &[u8]) {
    rows.0.insert(key.concat(), value.to_vec());
}

/// Builds the activity index, and removes the last row of one of its tables.
fn remove_from_index(rows: &mut Rows, table: u8) {
    run(&DataMachine, rows, &commands(&[Operation::BuildIndex]), 1);
    remove_last(rows, table);
}

const VIOLATIONS: &[Violation] = &[
    (Invariant::RowsDecode, DATA, |rows| add(rows, &[&[0x17]], b"")),
    (Invariant::RowsDecode, CONTROL, |rows| add(rows, &[&[0x3e]], b"")),
    // A row that belongs to the other kind of group.
    (Invariant::RowsDecode, DATA, |rows| {
        add(rows, &[&[0x22, 1, 1, 0, 0, 0, 0]], b"")
    }),
    (Invariant::ConversationHasHead, DATA, |rows| {
        remove_last(rows, 0x11)
    }),
    (Invariant::ConversationHasHead, DATA, |rows| {
        remove_last(rows, 0x10)
    }),
    // A count in the head is off by one.
    (Invariant::MessagesWithoutGap, DATA, |rows| {
        change_first(rows, 0x11, 1, 5)
    }),
    (Invariant::TimesRise, DATA, |rows| {
        change_first(rows, 0x11, 2, 0xad)
    }),
    (Invariant::TimesRise, DATA, |rows| {
        change_first(rows, 0x14, 17, 0xad)
    }),
    (Invariant::MessageIdsIndexed, DATA, |rows| remove_last(rows, 0x15)),
    (Invariant::MessageIdsIndexed, DATA, |rows| {
        add(rows, &[&[0x15], &[0x11; 16], &[0x43; 16]], &[1, 1]);
    }),
    (Invariant::NumbersInRange, DATA, |rows| {
        change_first(rows, 0x14, 23, 9)
    }),
    (Invariant::ParticipantsNumbered, DATA, |rows| {
        change_first(rows, 0x11, 8, 4)
    }),
    (Invariant::ParticipantsNumbered, DATA, |rows| {
        remove_last(rows, 0x16)
    }),
    (Invariant::KeySetsNumbered, DATA, |rows| {
        change_first(rows, 0x11, 9, 3)
    }),
    (Invariant::ClosedListed, DATA, |rows| remove_last(rows, 0x1a)),
    (Invariant::ChildrenListed, DATA, |rows| {
        let reply = write_message(2, Some((1, ChildKind::Reply)), false);
        *rows = Rows::default();
        run(
            &DataMachine,
            rows,
            &commands(&[create(CHAT), write_message(1, None, false), reply]),
            1,
        );
        remove_last(rows, 0xab);
    }),
    (Invariant::ChildrenListed, DATA, |rows| {
        add(rows, &[&[0xab], &[1; 33]], b"")
    }),
    (Invariant::ActivityListed, DATA, |rows| {
        remove_from_index(rows, 0x9d)
    }),
    (Invariant::ActivityListed, DATA, |rows| {
        remove_from_index(rows, 0x9e)
    }),
    (Invariant::ActivityListed, DATA, |rows| {
        remove_from_index(rows, 0x9f)
    }),
    // A key set is marked as erased although none of its keys is.
    (Invariant::ErasedIsPurged, DATA, |rows| {
        let set = table_keys(rows, 0x13).remove(0);
        let row = rows.0.get_mut(&set).expect("the row exists");
        *row.last_mut().expect("the row is not empty") = 1;
    }),
    // A bucket entry for an unknown key.
    (Invariant::BucketsListed, CONTROL, |rows| {
        add(rows, &[&[0x44], &TENANT.0, &[0, 0, 0, 0, 1], &[0x99; 16]], b"")
    }),
    (Invariant::ErasedListed, CONTROL, |rows| remove_last(rows, 0x47)),
    (Invariant::ErasedListed, CONTROL, |rows| {
        add(rows, &[&[0x46], &9u64.to_be_bytes()], &kid(0).0)
    }),
    // An attachment that is not listed under its key set, and a listed edit that does not exist.
    (Invariant::OutOfOrderUsesListed, DATA, |rows| {
        remove_last(rows, 0x1b)
    }),
    (Invariant::OutOfOrderUsesListed, DATA, |rows| {
        add(rows, &[&[0x1b], &[0x11; 16], &[0; 4], &9u64.to_be_bytes()], b"")
    }),
    (Invariant::RevisionsListed, DATA, |rows| remove_last(rows, 0x1e)),
    // A revision entry for a change that never happened, then an edit that never happened.
    (Invariant::RevisionsListed, DATA, |rows| {
        add(rows, &[&[0x1e], &[0x11; 16], &9u64.to_be_bytes()], &[1, 1]);
    }),
    (Invariant::RevisionsListed, DATA, |rows| {
        let key = table_keys(rows, 0x1f).remove(0);
        let edit = rows.0[&key].clone();
        add(
            rows,
            &[&key[..17], &[0x62; 16]],
            &[&[1, 1, 2][..], &edit[3..]].concat(),
        );
    }),
    // A pending upload that is missing from the list of pending uploads.
    (Invariant::AttachmentsWhole, DATA, |rows| remove_last(rows, 0x1d)),
    // The last chunk of an attachment is missing, or there is an extra chunk.
    (Invariant::AttachmentsWhole, DATA, |rows| {
        remove_last(rows, 0x1c);
    }),
    (Invariant::AttachmentsWhole, DATA, |rows| {
        let chunk = table_keys(rows, 0x1c).pop().expect("a chunk exists");
        let row = rows.0[&chunk].clone();
        add(rows, &[&chunk[..33], &7u32.to_be_bytes()], &row);
    }),
    (Invariant::GenesisWhole, CONTROL, |rows| remove_last(rows, 0x25)),
    (Invariant::GenesisWhole, CONTROL, |rows| remove_last(rows, 0x20)),
    (Invariant::NodesStored, CONTROL, |rows| {
        let first = table_keys(rows, 0x21).remove(0);
        let row = rows.0[&first].clone();
        add(rows, &[&[0x21], &9u64.to_be_bytes()], &row);
    }),
    // The attempt that generated the root is later than the last attempt.
    (Invariant::EpochNumbers, CONTROL, |rows| {
        change_first(rows, 0x2f, 2, 2);
        let root_key = table_keys(rows, 0x36).pop().expect("the current root exists");
        let row = rows.0.remove(&root_key).expect("the row exists");
        add(rows, &[&[0x36], &1u64.to_be_bytes(), &2u64.to_be_bytes()], &row);
    }),
    // The row of the current root is missing.
    (Invariant::RootsShared, CONTROL, |rows| remove_last(rows, 0x36)),
    // The threshold exceeds the number of holders.
    (Invariant::RootsShared, CONTROL, |rows| {
        change_first(rows, 0x36, 6, 4)
    }),
    (Invariant::EpochUnderPreparation, CONTROL, |rows| {
        add(rows, &[&[0x30, 1, 0, 0, 0, 1]], b"")
    }),
    (Invariant::EpochUnderPreparation, CONTROL, |rows| {
        add(rows, &[&[0x24, 1, 0, 0, 0, 0, 0]], &1u64.to_be_bytes());
    }),
    (Invariant::PageGenerations, CONTROL, |rows| {
        add(rows, &[&[0x2a, 1, 0, 0, 0, 1]], &9u32.to_be_bytes());
    }),
    // A row of a page generation that was never created.
    (Invariant::PageGenerations, CONTROL, |rows| {
        add(
            rows,
            &[&[0x23, 1, 0, 0, 0, 1], &9u32.to_be_bytes(), &[5; 16]],
            b"sealed",
        );
    }),
    // A generation that is in use is queued for sweeping.
    (Invariant::PageGenerations, CONTROL, |rows| {
        add(rows, &[&[0x31, 1, 0, 0, 0, 1, 0, 0, 0, 0]], b"")
    }),
    (Invariant::RecordsIndexed, CONTROL, |rows| remove_last(rows, 0x90)),
    (Invariant::RecordsIndexed, CONTROL, |rows| remove_last(rows, 0x91)),
    (Invariant::PinsKept, CONTROL, |rows| remove_last(rows, 0x98)),
    (Invariant::PinsKept, CONTROL, |rows| remove_last(rows, 0x99)),
    (Invariant::KeyParents, CONTROL, |rows| remove_last(rows, 0x2b)),
    (Invariant::KeyParents, CONTROL, |rows| {
        add(rows, &[&[0x2b], &TENANT.0, &[0x99; 16]], b"")
    }),
    (Invariant::KeyStates, CONTROL, |rows| remove_last(rows, 0x2c)),
    (Invariant::KeyStates, CONTROL, |rows| {
        add(rows, &[&[0x2c], &99u64.to_be_bytes(), &kid(2).0], b"");
    }),
    (Invariant::ErasuresListed, CONTROL, |rows| remove_last(rows, 0x2e)),
    (Invariant::ErasureStates, CONTROL, |rows| {
        add(rows, &[&[0x35], &0u64.to_be_bytes(), &erasure_id(1).0], b"");
    }),
    (Invariant::ErasureStates, CONTROL, |rows| {
        add(rows, &[&[0x33], &erasure_id(1).0, &kid(1).0], b"");
    }),
    // The erasure that awaits the last node's attestation is not listed as waiting, and the fenced one is.
    (Invariant::ErasureStates, CONTROL, |rows| remove_last(rows, 0x37)),
    (Invariant::ErasureStates, CONTROL, |rows| {
        add(rows, &[&[0x37], &0u64.to_be_bytes(), &erasure_id(1).0], b"");
    }),
    // A spurious entry in the index of erasures in progress, and a missing one.
    (Invariant::ErasureStates, CONTROL, |rows| {
        add(rows, &[&[0x3a, 0], &9u64.to_be_bytes(), &erasure_id(0).0], b"");
    }),
    (Invariant::ErasureStates, CONTROL, |rows| remove_last(rows, 0x3a)),
    (Invariant::KeyStates, CONTROL, |rows| remove_last(rows, 0x39)),
    (Invariant::KeyStates, CONTROL, |rows| {
        add(rows, &[&[0x39], &erasure_id(1).0, &kid(2).0], b"");
    }),
    // A node holds its share of the epoch 0 root again, which makes enough shares to reconstruct it.
    (Invariant::DestroyedByAll, CONTROL, |rows| {
        change_first(rows, 0x32, 1, 0)
    }),
    // The lease of the unresponsive node is not known to have expired.
    (Invariant::DestroyedByAll, CONTROL, |rows| {
        let last = table_keys(rows, 0x32).pop().expect("the table has a row");
        rows.0.get_mut(&last).expect("the row exists")[3] = 0;
    }),
    (Invariant::HoldersKnown, CONTROL, |rows| {
        add(
            rows,
            &[&[0x29], &0u64.to_be_bytes(), &77u64.to_be_bytes(), &BOOT.0],
            b"",
        );
    }),
    // A node that has permanently stopped being a holder still holds something.
    (Invariant::HoldersKnown, CONTROL, |rows| {
        change_first(rows, 0x32, 23, 1)
    }),
    // A root is shared with a node that is not a known holder.
    (Invariant::HoldersKnown, CONTROL, |rows| {
        let root = table_keys(rows, 0x36).pop().expect("the current root exists");
        let row = rows.0.get_mut(&root).expect("the row exists");
        // Change both the list of holders and the list of nodes that still store their shares.
        (row[5], row[140]) = (7, 7);
    }),
    (Invariant::TransparencyLog, CONTROL, |rows| {
        change_first(rows, 0x27, 2, b'_')
    }),
    (Invariant::TransparencyLog, CONTROL, |rows| {
        remove_last(rows, 0x27)
    }),
    // A hash stored in addition to the leaves is wrong, missing, premature, or at a level that is not stored.
    (Invariant::TransparencyLog, CONTROL, |rows| {
        let hash_key = table_keys(rows, 0x3c).pop().expect("a tile is complete");
        rows.0.get_mut(&hash_key).expect("the row exists")[31] ^= 1;
    }),
    (Invariant::TransparencyLog, CONTROL, |rows| {
        remove_last(rows, 0x3c)
    }),
    (Invariant::TransparencyLog, CONTROL, |rows| {
        add(
            rows,
            &[&[0x3c], &8_u32.to_be_bytes(), &1_u64.to_be_bytes()],
            &[7; 32],
        )
    }),
    (Invariant::TransparencyLog, CONTROL, |rows| {
        add(
            rows,
            &[&[0x3c], &7_u32.to_be_bytes(), &0_u64.to_be_bytes()],
            &[7; 32],
        )
    }),
];

fn violated(group: GroupId, rows: &Rows) -> BTreeSet<Invariant> {
    let found = Pass::new(group).finish(rows).expect("the rows can be read");
    found.into_iter().collect()
}

fn rows_of(group: GroupId) -> Rows {
    if group.is_control() {
        control_rows()
    } else {
        data_rows()
    }
}

#[test]
fn each_violation_is_detected_by_exactly_one_invariant() {
    for group in [CONTROL, DATA] {
        assert_eq!(violated(group, &rows_of(group)), BTreeSet::new());
    }
    for (number, (invariant, group, damage)) in VIOLATIONS.iter().enumerate() {
        let mut rows = rows_of(*group);
        damage(&mut rows);
        assert_eq!(
            violated(*group, &rows),
            BTreeSet::from([*invariant]),
            "case {number}"
        );
    }
    let covered: BTreeSet<Invariant> = VIOLATIONS.iter().map(|(invariant, ..)| *invariant).collect();
    assert_eq!(covered, Invariant::ALL.iter().copied().collect());
}

#[test]
fn missing_message_in_the_middle_is_detected() {
    let mut rows = data_rows();
    rows.0
        .remove(&unhex("14111111111111111111111111111111110000000000000001"));
    let found = violated(DATA, &rows);
    assert!(found.contains(&Invariant::MessagesWithoutGap) && found.contains(&Invariant::MessageIdsIndexed));
}

#[test]
fn undecodable_row_is_reported_and_other_rows_are_checked() {
    let mut rows = data_rows();
    let head = unhex("1112121212121212121212121212121212");
    rows.0.insert(head, vec![0xff]);
    remove_last(&mut rows, 0x15);
    let found = violated(DATA, &rows);
    assert!(found.contains(&Invariant::RowsDecode) && found.contains(&Invariant::MessageIdsIndexed));
}

#[test]
fn invariant_names_are_unique() {
    let names: BTreeSet<&str> = Invariant::ALL.iter().map(|invariant| invariant.name()).collect();
    assert_eq!(names.len(), Invariant::ALL.len());
}
