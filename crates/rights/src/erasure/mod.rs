//! The calls that request, follow and cancel erasures.

mod brake;
pub mod cancel;
mod progress;
pub mod request;
mod requesters;

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::ledger::AccessLedger;
use eunoe_chat::storage::cache::ConversationCache;

use crate::notifier::Notifier;
use crate::subjects::RightsService;

/// The calls that request, follow and cancel erasures.
pub struct ErasureService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) conversations: Arc<ConversationCache>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) rights: Arc<RightsService>,
}
