//! A tenant's processing policy and related settings.

mod expiry;
mod facts;
mod floors;
mod former;
mod store;
mod validate;

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::retention_rules::RetentionService;

pub(crate) use expiry::has_passed;

/// The calls on a tenant's policy, and its earlier versions for the services that apply it.
pub struct PolicyService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) retention: Arc<RetentionService>,
}
