//! The services that answer client calls, one for each capability.
//!
//! A service takes validated input. It encrypts content before anything is proposed, and decrypts it after the
//! control barrier. No layer below sees plaintext.

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::ledger::AccessLedger;
use eunoe_chat::messaging::ChatService;
use eunoe_chat::retention_rules::RetentionService;
use eunoe_chat::services::{ChatServices, ServiceState};
use eunoe_chat::usage::UsageService;
use eunoe_cluster::context::NodeContext;
use eunoe_desk::DeskService;
use eunoe_desk::search_index::Indexer;
use eunoe_desk::services::DeskServices;
use eunoe_desk::watch::InboxWatches;
use eunoe_rights::accountability::AccountabilityService;
use eunoe_rights::cases::CaseService;
use eunoe_rights::erasure::ErasureService;
use eunoe_rights::moving::MoveService;
use eunoe_rights::policy::PolicyService;
use eunoe_rights::requests::RequestService;
use eunoe_rights::services::RightsServices;
use eunoe_rights::subjects::RightsService;

/// The services of one node. Clones share them.
#[derive(Clone)]
pub struct Services {
    /// Resolves references.
    pub gate: Arc<PolicyGate>,
    /// Retention rules.
    pub retention: Arc<RetentionService>,
    /// Tenants' usage and quotas.
    pub usage: Arc<UsageService>,
    /// Conversations, messages, attachments and tails.
    pub chat: Arc<ChatService>,
    /// Tenants' policies.
    pub policies: Arc<PolicyService>,
    /// The cases that track people's requests.
    pub cases: Arc<CaseService>,
    /// Consent, the rights of data subjects and legal holds.
    pub rights: Arc<RightsService>,
    /// The support desk.
    pub desk: Arc<DeskService>,
    /// The streams of its inboxes.
    pub watches: Arc<InboxWatches>,
    /// Erasures.
    pub erasure: Arc<ErasureService>,
    /// Finding a person, and acting on their request.
    pub requests: Arc<RequestService>,
    /// Recipients, the access ledger, breaches, documents and reports.
    pub accountability: Arc<AccountabilityService>,
    /// The moves of tenants between clusters.
    pub moves: Arc<MoveService>,
    pub(crate) indexer: Arc<Indexer>,
    /// The access ledger.
    pub ledger: Arc<AccessLedger>,
}

impl Services {
    /// Creates the services and, except on a recovery holder, starts their background tasks.
    pub(crate) fn start(shared: &NodeContext, context: Arc<CallContext>, state: ServiceState) -> Self {
        let chat = ChatServices::new(context, state, &shared.config.limits);
        let desk = DeskServices::new(&chat, &shared.config.limits);
        let rights = RightsServices::new(&chat, &desk);
        if !shared.config.recovery {
            rights.start_tasks(shared);
            desk.start_tasks(shared);
            chat.start_tasks(shared);
        }
        Self {
            gate: chat.gate,
            retention: chat.retention,
            usage: chat.usage,
            chat: chat.chat,
            policies: rights.policies,
            cases: rights.cases,
            rights: rights.rights,
            desk: desk.desk,
            watches: desk.watches,
            erasure: rights.erasure,
            requests: rights.requests,
            accountability: rights.accountability,
            moves: rights.moves,
            indexer: desk.indexer,
            ledger: chat.ledger,
        }
    }
}
