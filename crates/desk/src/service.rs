//! The desk's service. The other modules add its calls.

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::call::permits::CallLimiter;
use eunoe_chat::cipher::Cipher;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::ledger::AccessLedger;
use eunoe_chat::messaging::ChatService;
use eunoe_chat::storage::cache::ConversationCache;

use crate::polls::Polls;
use crate::scans::SuspendedScans;
use crate::search_index::Indexer;

/// The calls of a support desk: inbox, assignment, labels, read markers and search.
pub struct DeskService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    pub(crate) conversations: Arc<ConversationCache>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) tails: Arc<CallLimiter>,
    pub(crate) chat: Arc<ChatService>,
    pub(crate) indexer: Arc<Indexer>,
    pub(crate) polls: Polls,
    pub(crate) suspended: SuspendedScans,
}
