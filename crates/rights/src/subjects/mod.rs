//! Purposes, consent and the rights of data subjects (docs/design/rights.md).
//!
//! Two mechanisms carry every feature: encrypted records and the policy check in `gate/`. The records hold
//! protocol messages, so the calls here take and return those, and validate them themselves.

pub(crate) mod attributes;
pub(crate) mod cleanup;
mod consent;
mod deferred;
mod deferred_list;
mod ended_purposes;
pub(crate) mod erasing;
mod evidence;
mod expiry;
pub mod export;
pub(crate) mod family;
pub(crate) mod holds;
mod import;
pub(crate) mod inventory;
pub(crate) mod jobs;
mod joining;
mod link;
mod minimise;
mod notices;
mod objection;
mod obsolete;
mod overdue;
pub mod rectify;
mod rectify_attribute;
mod reinstate;
mod reinstate_conversations;
mod repeat;
mod replacing;
mod restore;
mod restriction;
mod review;
mod settle;
pub mod start;
mod statuses;
pub(crate) mod tickets;
mod waiting;

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::call::permits::CallLimiter;
use eunoe_chat::cipher::Cipher;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::ledger::AccessLedger;
use eunoe_chat::messaging::ChatService;
use eunoe_chat::records::Records;
use eunoe_chat::retention_rules::RetentionService;
use eunoe_chat::storage::cache::ConversationCache;

use crate::cascade::ErasureCascade;
use crate::cases::CaseService;
use crate::notifier::Notifier;
use crate::policy::PolicyService;

/// The calls on consent, the rights of data subjects and legal holds.
pub struct RightsService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    pub(crate) conversations: Arc<ConversationCache>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) policies: Arc<PolicyService>,
    pub(crate) cases: Arc<CaseService>,
    pub(crate) transfers: Arc<CallLimiter>,

    pub(crate) retention: Arc<RetentionService>,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) cascade: Arc<ErasureCascade>,
    pub(crate) chat: Arc<ChatService>,
}

impl RightsService {
    /// Returns the records that it reads.
    pub fn records(&self) -> Records<'_> {
        self.context.records()
    }
}
