//! The chat service's state, and the steps that its calls share.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Submitted;
use eunoe_types::{ConversationId, Seq};
use tokio::time::Instant;

use super::draft::DraftRates;
use super::own_writes::allowance::Allowances;
use super::tail::hub::Hub;
use super::tail::relay::Relays;
use super::tokens::Position;
use crate::call::CallContext;
use crate::call::permits::CallLimiter;
use crate::cipher::Cipher;
use crate::gate::PolicyGate;
use crate::ledger::AccessLedger;
use crate::retention_rules::RetentionService;
use crate::storage::cache::{CachedConversation, ConversationCache};

/// How long an operation waits for queue capacity before its call is rejected.
pub(super) const CAPACITY_TIMEOUT: Duration = Duration::from_secs(5);

/// The calls on conversations, messages, attachments and tails.
pub struct ChatService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    pub(crate) conversations: Arc<ConversationCache>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) tails: Arc<CallLimiter>,
    pub(crate) transfers: Arc<CallLimiter>,
    pub(crate) subscriptions: Arc<CallLimiter>,
    pub(crate) retention: Arc<RetentionService>,
    /// The listeners to what this node applies.
    pub hub: Arc<Hub>,
    /// What people with tokens may still write.
    pub(crate) allowances: Allowances,
    pub(crate) draft_rates: DraftRates,
    pub(crate) relays: Relays,
}

impl ChatService {
    /// Resolves when the node starts to shut down.
    pub async fn stopping(&self) {
        self.context.stopping.cancelled().await;
    }

    /// Submits an operation, waiting for queue capacity.
    pub(super) async fn submit_operation(
        &self,
        conversation: &ConversationId,
        operation: Vec<u8>,
    ) -> ApiResult<Submitted> {
        let deadline = Instant::now() + CAPACITY_TIMEOUT;
        Ok(self
            .context
            .groups
            .submit(conversation, operation, deadline)
            .await?)
    }

    /// Like [`Self::submit_operation`], for messages that were [admitted](eunoe_cluster::groups::Groups::admit).
    pub(super) async fn submit_admitted(
        &self,
        to: &CachedConversation,
        operation: Vec<u8>,
    ) -> ApiResult<Submitted> {
        let deadline = Instant::now() + CAPACITY_TIMEOUT;
        let groups = &self.context.groups;
        Ok(groups
            .submit_admitted(&to.id, to.tenant(), operation, deadline)
            .await?)
    }

    pub(super) fn position(&self, of: &CachedConversation, seq: Seq, revision: u64) -> ApiResult<Position> {
        Ok(Position {
            incarnation: self.context.incarnation(of.recovery)?,
            cluster: self.context.cluster_tag()?,
            control_index: self.context.control_index(),
            seq,
            revision,
            has_placeholders: false,
        })
    }
}
