//! Prepares the items in the outboxes of recipients (docs/design/accountability.md#outbox).

mod audience;
pub(crate) mod erasures;
mod events;
pub(crate) mod item;

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::storage::cache::ConversationCache;

/// Prepares the notifications that a change owes to recipients.
pub(crate) struct Notifier {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) conversations: Arc<ConversationCache>,
}
