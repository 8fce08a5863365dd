//! The controller's own duties: notifying recipients, the access ledger, breaches, documents and reports
//! (docs/design/accountability.md). Everything is stored as encrypted records.

mod accesses;
pub mod breach;
mod documents;
pub(crate) mod recipients;
pub mod reports;
mod wording;

use std::sync::Arc;

use crate::call::CallContext;
use crate::gate::PolicyGate;
use crate::ledger::AccessLedger;
use crate::notifier::Notifier;
use crate::retention_rules::RetentionService;
use crate::rights::RightsService;

/// The calls on recipients, the access ledger, breaches, documents and reports.
pub struct AccountabilityService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) retention: Arc<RetentionService>,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) rights: Arc<RightsService>,
}
