//! What a support desk needs: an inbox, assignment, labels, read markers and search (docs/design/desk.md).

pub mod changes;
mod details;
pub mod entry;
pub mod inbox;
pub(crate) mod index;
mod polls;
pub mod search;
mod title;
pub mod watch;

use std::sync::Arc;

use crate::call::CallContext;
use crate::call::permits::CallLimiter;
use crate::chat::ChatService;
use crate::cipher::Cipher;
use crate::gate::PolicyGate;
use crate::ledger::AccessLedger;
use crate::rights::RightsService;
use crate::storage::cache::ConversationCache;

/// The calls of a support desk: inbox, assignment, labels, read markers and search.
pub struct DeskService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    pub(crate) conversations: Arc<ConversationCache>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) tails: Arc<CallLimiter>,
    pub(crate) chat: Arc<ChatService>,
    pub(crate) rights: Arc<RightsService>,
    pub(crate) polls: polls::Polls,
}
