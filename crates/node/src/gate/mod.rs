//! The policy gate, which every call with personal data passes (docs/design/rights.md#the-policy-check).

pub(crate) mod ended;
pub(crate) mod masking;
pub(crate) mod ownership;
pub(crate) mod participation;
pub(crate) mod permit;
pub(crate) mod permitted;
pub(crate) mod permitted_read;
mod reads;
mod references;
pub(crate) mod rule_cache;
pub(crate) mod subject;
mod withholding;

use std::sync::Arc;

use crate::call::CallContext;
use crate::gate::rule_cache::RuleCache;

/// Decides whom a reference means, and whether their data may be stored or served for a purpose.
pub(crate) struct PolicyGate {
    pub(crate) context: Arc<CallContext>,
    pub(crate) cache: Arc<RuleCache>,
}
