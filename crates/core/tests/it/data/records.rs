//! Records in a data group.

use eunoe_core::data::{self, DataMachine, Operation, Purge, Rejection, Reply};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_types::{Kid, limits};

use super::generate::{command, commands, replies};
use crate::support::records::{count, put, version};
use crate::support::{Rows, run};

const OWNER: Kid = Kid([0x50; 16]);

fn apply(rows: &mut Rows, operation: Operation<'_>) -> Reply {
    replies(&run(&DataMachine, rows, &commands(&[operation]), 1)).remove(0)
}

fn write(rows: &mut Rows, writes: Vec<RecordWrite>) -> Reply {
    apply(rows, Operation::WriteRecords(writes))
}

fn name(owner: Kid, id: usize) -> RecordName {
    RecordName::new(Collection::Attribute, owner, id.to_be_bytes())
}

#[test]
fn retry_succeeds_and_conflict_writes_nothing() {
    let mut rows = Rows::default();
    let first = name(OWNER, 1);
    let second = name(OWNER, 2);
    for _ in 0..2 {
        assert_eq!(
            write(&mut rows, vec![put(&first, Expected::Absent, 1)]),
            Reply::RecordsWritten
        );
    }
    let stale = vec![
        put(&second, Expected::Any, 2),
        put(&first, Expected::Version(9), 2),
    ];
    assert_eq!(
        write(&mut rows, stale),
        Reply::Rejected(Rejection::RecordConflict)
    );
    assert_eq!((version(&rows, &first), version(&rows, &second)), (Some(1), None));
    let deletion = RecordWrite::delete(first, Expected::Version(1));
    assert_eq!(write(&mut rows, vec![deletion]), Reply::RecordsWritten);
    assert_eq!(rows, Rows::default());
}

#[test]
fn purge_deletes_records_in_batches_and_refuses_new_ones() {
    let mut rows = Rows::default();
    let kept = name(Kid([0x51; 16]), 0);
    let names = (0..=limits::PURGE_ROWS_MAX)
        .map(|id| name(OWNER, id))
        .chain([kept.clone()]);
    let writes: Vec<_> = names.map(|name| put(&name, Expected::Absent, 1)).collect();
    for batch in writes.chunks(limits::RECORD_WRITES_MAX) {
        assert_eq!(write(&mut rows, batch.to_vec()), Reply::RecordsWritten);
    }
    for done in [0, 1] {
        let purge = Purge {
            first: 1,
            keys: vec![OWNER],
        };
        assert_eq!(apply(&mut rows, Operation::Purge(purge)), Reply::Purged { done });
        let late = put(&name(OWNER, 0), Expected::Any, 2);
        assert_eq!(
            write(&mut rows, vec![late]),
            Reply::Rejected(Rejection::KeyErased)
        );
    }
    assert_eq!(
        (count(&rows, 0x90), count(&rows, 0x91), version(&rows, &kept)),
        (1, 1, Some(1))
    );
}

#[test]
fn a_late_record_is_logged_without_its_ciphertext() {
    let mut rows = Rows::default();
    let keys = vec![OWNER];
    let mut writes = [OWNER, Kid([0x51; 16])].map(|owner| put(&name(owner, 0), Expected::Any, 1));
    let late = command(&[Operation::WriteRecords(writes.to_vec())]);
    assert_eq!(
        data::without_erased_ciphertext(&rows, &late).expect("reads"),
        None
    );
    apply(&mut rows, Operation::Purge(Purge { first: 1, keys }));
    writes[0].sealed.as_mut().expect("is stored").envelope.clear();
    let emptied = command(&[Operation::WriteRecords(writes.to_vec())]);
    assert_ne!(emptied, late);
    assert_eq!(
        data::without_erased_ciphertext(&rows, &late).expect("reads"),
        Some(emptied)
    );
}
