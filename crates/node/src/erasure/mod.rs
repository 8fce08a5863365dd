//! Erasure: requests, cancellation, and the re-keys that destroy fenced keys.

mod attempt;
mod backlog;
pub mod cancel;
mod distribution;
pub(crate) mod first_share_keys;
mod progress;
mod proposal;
pub(crate) mod recipients;
pub(crate) mod rekey;
mod rekey_error;
pub mod request;
mod requesters;
mod reshare;
mod retry;
mod schedule;
mod tickets;
mod unsaved;
pub(crate) mod verify;

use std::sync::Arc;

use crate::call::CallContext;
use crate::conversations::cache::ConversationCache;
use crate::eraser::Eraser;
use crate::gate::PolicyGate;
use crate::ledger::AccessLedger;
use crate::notifier::Notifier;
use crate::rights::RightsService;

/// The calls that request, follow and cancel erasures.
pub struct ErasureService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) conversations: Arc<ConversationCache>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) eraser: Arc<Eraser>,
    pub(crate) rights: Arc<RightsService>,
}
