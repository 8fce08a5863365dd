//! A group's state in a map, and helpers that apply commands to it.

pub(crate) mod records;
pub(crate) mod signatures;
pub(crate) mod table;

use std::collections::BTreeMap;

use eunoe_core::{Changes, Effect, Machine, Row, ScanRange, StateView, Txn};
use eunoe_types::{Fault, LogPosition};

/// State in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rows(pub(crate) BTreeMap<Vec<u8>, Vec<u8>>);

impl StateView for Rows {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.0.get(key).cloned())
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        let inside = self.0.range(range.from.to_vec()..range.to.to_vec());
        let ordered: Box<dyn Iterator<Item = _>> = if range.backward {
            Box::new(inside.rev())
        } else {
            Box::new(inside)
        };
        let mut bytes = 0;
        let fits = |row: &Row| {
            let crossed = bytes > range.bytes_max;
            bytes += row.1.len();
            !crossed
        };
        Ok(ordered
            .map(|(key, value)| (key.clone(), value.clone()))
            .take(range.rows_max)
            .take_while(fits)
            .collect())
    }
}

impl Rows {
    pub(crate) fn commit(&mut self, changes: Changes) {
        for (key, change) in changes {
            match change {
                Some(value) => self.0.insert(key, value),
                None => self.0.remove(&key),
            };
        }
    }
}

/// A replica's reply to one command, with its effects.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CommandOutput {
    pub(crate) reply: Vec<u8>,
    pub(crate) effects: Vec<Effect>,
}

/// Applies `commands`, `batch` per transaction, as a store does. The first command has log index 1.
pub(crate) fn run(
    machine: &impl Machine,
    rows: &mut Rows,
    commands: &[Vec<u8>],
    batch: usize,
) -> Vec<CommandOutput> {
    run_from(machine, rows, commands, batch, 1)
}

/// Applies `commands`, starting at log index `first`.
pub(crate) fn run_from(
    machine: &impl Machine,
    rows: &mut Rows,
    commands: &[Vec<u8>],
    batch: usize,
    first: u64,
) -> Vec<CommandOutput> {
    let mut answers = Vec::new();
    for commands in commands.chunks(batch.max(1)) {
        let mut txn = Txn::new(&*rows);
        for command in commands {
            let at = LogPosition {
                term: 1,
                index: first + answers.len() as u64,
            };
            let applied = machine
                .apply(&mut txn, at, command)
                .expect("a valid command applies");
            answers.push(CommandOutput {
                reply: applied.reply,
                effects: applied.effects,
            });
        }
        let changes = txn.into_changes();
        assert_obsolete_rows_are_tracked(&*rows, &changes);
        rows.commit(changes);
    }
    answers
}

/// A forced compaction must reach every row of ciphertext that a batch replaces or deletes.
fn assert_obsolete_rows_are_tracked(before: &Rows, changes: &Changes) {
    let mut obsolete = eunoe_core::data::ObsoleteKeys::none();
    obsolete.record(before, changes).expect("the rows are readable");
    for key in changes.keys() {
        // Conversations, participants, messages, records and chunks.
        let has_ciphertext = [0x10, 0x12, 0x14, 0x90].contains(&key[0]) || (key[0] == 0x1c && key.len() > 33);
        if has_ciphertext
            && StateView::get(before, key)
                .expect("the row is readable")
                .is_some()
        {
            assert!(
                obsolete.contains(key),
                "an obsolete row is not tracked: {key:02x?}"
            );
        }
    }
}

/// Applies arbitrary bytes. Returns the changes that a replica would write, and either its reply or the fault
/// that would stop it.
pub(crate) fn attempt(
    machine: &impl Machine,
    rows: &Rows,
    command: &[u8],
) -> (Changes, Result<CommandOutput, String>) {
    let mut txn = Txn::new(rows);
    let outcome = machine
        .apply(&mut txn, LogPosition { term: 1, index: 1 }, command)
        .map(|applied| CommandOutput {
            reply: applied.reply,
            effects: applied.effects,
        })
        .map_err(|fault| fault.to_string());
    (txn.into_changes(), outcome)
}
