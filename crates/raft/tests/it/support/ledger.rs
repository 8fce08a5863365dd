//! A state machine that records each proposed number once, in log order.

use eunoe_core::{Applied, Machine, ScanRange, StateView, Txn};
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, LogPosition};

const ENTRY: u8 = 1;
const POSITION: u8 = 2;
const COUNT: &[u8] = &[3];

/// The state machine. A command is an 8-byte number followed by arbitrary bytes. The reply is its position in
/// the ledger.
pub(crate) struct Ledger;

fn key(kind: u8, number: u64) -> Vec<u8> {
    [&[kind][..], &number.to_be_bytes()].concat()
}

fn number(bytes: &[u8]) -> Result<u64, Fault> {
    let head = bytes
        .first_chunk()
        .ok_or_else(|| Fault::broken("expected eight bytes"))?;
    Ok(u64::from_be_bytes(*head))
}

impl Machine for Ledger {
    fn apply(&self, txn: &mut Txn<'_>, _at: LogPosition, command: &[u8]) -> Result<Applied, Fault> {
        let id = number(command)?;
        let position = match txn.get(&key(POSITION, id))? {
            Some(position) => number(&position)?,
            None => {
                let position = txn.get(COUNT)?.map_or(Ok(0), |count| number(&count))?;
                txn.put(key(ENTRY, position), command.to_vec());
                txn.put(key(POSITION, id), position.to_be_bytes().to_vec());
                txn.put(COUNT.to_vec(), (position + 1).to_be_bytes().to_vec());
                position
            }
        };
        Ok(Applied {
            reply: position.to_be_bytes().to_vec(),
            effects: Vec::new(),
        })
    }
}

/// Returns the numbers in this node's ledger, in order.
pub(crate) fn read(handle: &GroupHandle) -> Vec<u64> {
    let rows = handle.with_view(|view: &dyn StateView| {
        view.scan(&ScanRange {
            from: &[ENTRY],
            to: &[ENTRY + 1],
            backward: false,
            rows_max: usize::MAX,
            bytes_max: usize::MAX,
        })
    });
    let rows = rows.expect("the state is open").expect("the state can be read");
    let numbers = rows
        .iter()
        .map(|(_, command)| number(command).expect("a command"));
    numbers.collect()
}
