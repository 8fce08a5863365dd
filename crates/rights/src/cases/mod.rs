//! Cases, which track the requests of data subjects.
//!
//! A case is up to three records. Its facts belong to the tenant and survive the person's erasure. Its
//! reference and texts belong to the person. While it is open, a third record lists it by deadline.

pub(crate) mod awaited;
mod calls;
pub mod deadline;
mod expiry;
mod steps;
pub(crate) mod store;

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::ledger::AccessLedger;

use crate::policy::PolicyService;

/// The calls on cases. Closing one decides an objection or a review, so that belongs to the rights.
pub struct CaseService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) policies: Arc<PolicyService>,
}
