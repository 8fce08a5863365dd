//! Stages the interior pages of the key trees.

use eunoe_types::Fault;

use crate::Txn;
use crate::control::keys::command::Page;
use crate::control::query::genesis;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::row::staged_page_key;

pub(crate) fn stage_pages(txn: &mut Txn<'_>, attempt: u64, pages: &[Page<'_>]) -> Result<Answer, Fault> {
    if genesis(txn)?.is_some() {
        return Ok(Err(Rejection::GenesisDone));
    }
    pages.iter().for_each(|page| stage_page(txn, attempt, page));
    Ok(Ok(Reply::Done))
}

/// Stages an interior page, overwriting any page left by an abandoned attempt.
pub(crate) fn stage_page(txn: &mut Txn<'_>, attempt: u64, page: &Page<'_>) {
    let value = [&attempt.to_be_bytes()[..], page.sealed].concat();
    txn.put(staged_page_key(page.name), value);
}
