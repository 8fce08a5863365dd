//! A purge reads each row of its key about once.

use std::cell::Cell;

use eunoe_core::data::{self, CreateConversation, DataMachine, Operation, Purge};
use eunoe_core::{Machine as _, Row, ScanRange, StateView, Txn};
use eunoe_types::{ConversationId, Fault, Kid, LogPosition};

use super::generate::commands;
use super::stream::created;
use crate::support::{Rows, run};

/// The person in every conversation.
const PERSON: Kid = Kid([0x41; 16]);

/// Counts the rows that scans return.
struct Counted<'a>(&'a Rows, &'a Cell<usize>);

impl StateView for Counted<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        self.0.get(key)
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        let rows = self.0.scan(range)?;
        self.1.set(self.1.get() + rows.len());
        Ok(rows)
    }
}

fn conversation(number: u128) -> Operation<'static> {
    let Operation::Create(new) = created() else {
        unreachable!("it creates a conversation")
    };
    let id = ConversationId(number.to_be_bytes());
    Operation::Create(CreateConversation { id, ..new })
}

#[test]
fn a_key_of_many_conversations_is_purged_in_linear_time() {
    const CONVERSATIONS: usize = 600;
    let mut rows = Rows::default();
    let scanned = Cell::new(0);
    let all = Vec::from_iter((0..CONVERSATIONS as u128).map(conversation));
    run(&DataMachine, &mut rows, &commands(&all), CONVERSATIONS);
    let purge = Operation::Purge(Purge {
        first: 1,
        keys: vec![PERSON],
    });
    let purge = commands(&[purge]).remove(0);
    while data::purged(&rows).unwrap() == 0 {
        let view = Counted(&rows, &scanned);
        let mut txn = Txn::new(&view);
        DataMachine
            .apply(&mut txn, LogPosition::default(), &purge)
            .unwrap();
        let changes = txn.into_changes();
        rows.commit(changes);
    }
    assert!(
        data::conversations_of(&rows, &PERSON, None, 1)
            .unwrap()
            .is_empty()
    );
    assert!(
        (CONVERSATIONS..2 * CONVERSATIONS).contains(&scanned.get()),
        "{scanned:?} rows"
    );
}
