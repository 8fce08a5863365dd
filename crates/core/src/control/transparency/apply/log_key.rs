//! Replaces the signing key of the transparency log.

use eunoe_types::Fault;

use crate::Txn;
use crate::control::query::{epoch, genesis};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::transparency::event::Event;
use crate::control::transparency::log_key::{LogKeyRow, NextLogKey};

pub(crate) fn event(key: &[u8; 32], epoch: u64, signature: Option<&[u8; 64]>) -> Event {
    let event = Event::new().number("epoch", epoch).bytes("key", key);
    event.signed(signature).text("t", "eunoe/log-key@v1")
}

fn change(txn: &mut Txn<'_>, edit: impl FnOnce(&mut LogKeyRow)) -> Result<(), Fault> {
    let before = txn
        .decoded(&LogKeyRow::name(), LogKeyRow::decode)?
        .unwrap_or_default();
    let mut row = before;
    edit(&mut row);
    if row != before {
        txn.put(LogKeyRow::name(), row.encode());
    }
    Ok(())
}

/// Marks the key for replacement, because a party has it that should not. That party may also have the key of
/// the attempt in progress.
pub(crate) fn retire(txn: &mut Txn<'_>) -> Result<(), Fault> {
    let last_attempt = epoch(txn)?.map(|row| row.last_attempt);
    change(txn, |row| row.exposed_since = last_attempt.or(row.exposed_since))
}

/// Applies an operator's request to replace the key.
pub(crate) fn replace(txn: &mut Txn<'_>) -> Result<Answer, Fault> {
    if genesis(txn)?.is_none() {
        return Ok(Err(Rejection::NoGenesis));
    }
    retire(txn)?;
    Ok(Ok(Reply::Done))
}

/// Records the key that the attempt in progress introduces. `None` if the attempt has ended or keeps the key.
pub(crate) fn set_next(txn: &mut Txn<'_>, next: Option<NextLogKey>) -> Result<(), Fault> {
    change(txn, |row| row.next = next)
}

/// Applies an epoch switch: the attempt's key, if any, signs from the next leaf on.
pub(crate) fn switch(txn: &mut Txn<'_>, attempt: u32, epoch: u64) -> Result<(), Fault> {
    let mut introduced = None;
    change(txn, |row| {
        introduced = row.next.take();
        if let Some(next) = introduced {
            row.key = Some(next.key);
            row.exposed_since = row.exposed_since.filter(|_| !row.is_due(attempt));
        }
    })?;
    if let Some(next) = introduced {
        event(&next.key, epoch, Some(&next.signature)).record(txn)?;
    }
    Ok(())
}
