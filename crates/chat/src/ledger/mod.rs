//! The access ledger: who read or changed whose data (docs/design/accountability.md#access-ledger).

pub mod buffer;
mod capture;
mod changes;
pub mod entry;
pub mod flush;
mod list;
pub mod names;
pub mod profile;

use std::sync::Arc;

use crate::call::CallContext;
use crate::cipher::Cipher;
use crate::gate::PolicyGate;
use buffer::Ledger;

/// Counts the reads and changes of each person's data, and stores the counts.
pub struct AccessLedger {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    pub(crate) buffer: Arc<Ledger>,
}
