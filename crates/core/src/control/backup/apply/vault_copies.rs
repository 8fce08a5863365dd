//! Stores the copies of vaults.

use eunoe_types::{Fault, LogPosition};

use crate::control::backup::vault_copies::{ReportVaultCopy, VaultCopyRow, vault_copy};
use crate::control::query::is_admitted;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::{Capability, Txn};

pub(crate) fn report(txn: &mut Txn<'_>, at: LogPosition, new: &ReportVaultCopy) -> Result<Answer, Fault> {
    if !Capability::VaultCopies.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    if !is_admitted(txn, new.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    let mut row = vault_copy(txn, new.node)?.unwrap_or(VaultCopyRow {
        is_offering: false,
        copy: None,
        index: 0,
    });
    row.is_offering = new.copy.is_some();
    // A report that timed out may arrive after the next one.
    if new.copy.as_ref().map(|copy| copy.root) > row.copy.as_ref().map(|copy| copy.root) {
        row.copy.clone_from(&new.copy);
        row.index = at.index;
    }
    txn.put(VaultCopyRow::key(new.node), row.encode());
    Ok(Ok(Reply::Done))
}
