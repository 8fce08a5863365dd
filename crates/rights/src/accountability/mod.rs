//! The controller's own duties: notifying recipients, the access ledger, breaches, documents and reports
//! (docs/design/accountability.md). Everything is stored as encrypted records.

mod accesses;
pub mod breach;
pub(crate) mod documents;
pub(crate) mod recipients;
pub mod reports;
mod wording;

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::ledger::AccessLedger;
use eunoe_chat::retention_rules::RetentionService;

use crate::notifier::Notifier;
use crate::policy::PolicyService;
use crate::subjects::RightsService;

/// The calls on recipients, the access ledger, breaches, documents and reports.
pub struct AccountabilityService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) policies: Arc<PolicyService>,
    pub(crate) retention: Arc<RetentionService>,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) rights: Arc<RightsService>,
}
