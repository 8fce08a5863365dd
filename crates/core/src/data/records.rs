//! Writes of records in a data group.

use eunoe_types::Fault;

use super::apply::Answer;
use super::purge;
use super::reply::{Rejection, Reply};
use crate::Txn;
use crate::record::apply::{self, Verdict};
use crate::record::{RecordWrite, Written};

pub(super) fn write(txn: &mut Txn<'_>, writes: &[RecordWrite]) -> Result<Answer, Fault> {
    match apply::check(txn, writes, |kid| Ok(!purge::is_erased(txn, kid)?))? {
        Verdict::Valid(absent) => apply::write(txn, writes, absent, Written::default())?,
        Verdict::Applied => {}
        Verdict::Conflict => return Ok(Err(Rejection::RecordConflict)),
        Verdict::KeyErased => return Ok(Err(Rejection::KeyErased)),
    }
    Ok(Ok(Reply::RecordsWritten))
}
