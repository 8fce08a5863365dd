//! The policy gate, which every call with personal data passes (docs/design/rights.md#the-policy-check).

pub mod ended;
mod event_keys;
pub mod growth;
mod json_numbers;
pub mod masking;
mod numbers;
pub(crate) mod ownership;
pub mod participation;
pub mod permit;
pub mod permitted;
pub mod permitted_read;
mod reads;
mod resolver;
mod revocation;
pub mod rule_cache;
pub mod subject;
mod withholding;

use std::sync::Arc;

use crate::call::CallContext;
use crate::gate::rule_cache::RuleCache;

/// Decides whom a reference means, and whether their data may be stored or served for a purpose.
pub struct PolicyGate {
    pub(crate) context: Arc<CallContext>,
    pub(crate) cache: Arc<RuleCache>,
    pub(crate) unreported: growth::Unreported,
}
