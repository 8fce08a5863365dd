//! The outboxes of recipients (docs/design/accountability.md#outbox).

mod acknowledgement;
mod audience;
mod erasures;
mod events;
mod handle;
mod item;
mod pull;
mod status;
pub(super) mod transfer;

use std::sync::Arc;

use crate::call::CallContext;
use crate::conversations::cache::ConversationCache;
use crate::gate::PolicyGate;

/// Prepares the notifications that a change owes to recipients.
pub(crate) struct Notifier {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) conversations: Arc<ConversationCache>,
}
