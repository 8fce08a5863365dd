//! The access ledger: who read or changed whose data (docs/design/accountability.md#access-ledger).

pub mod buffer;
pub mod capture;
mod changes;
pub mod entry;
pub mod flush;
mod last_entries;
mod list;
pub mod names;
pub mod profile;
pub(crate) mod run;

use std::sync::Arc;

use crate::call::CallContext;
use crate::cipher::Cipher;
use crate::gate::PolicyGate;
use buffer::Ledger;
pub use last_entries::LastEntries;
pub use run::Flushed;

/// Counts the reads and changes of each person's data, and stores the counts.
pub struct AccessLedger {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    pub(crate) buffer: Arc<Ledger>,
    pub(crate) marker: run::Marker,
}

impl AccessLedger {
    /// The time that an access gets now.
    pub fn now(&self) -> eunoe_types::TimeMs {
        self.context.groups.clock().date_or_own()
    }
}
