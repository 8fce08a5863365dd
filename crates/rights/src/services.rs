//! Connects the services for rights and accountability. Each depends only on those that are created before it.

use std::sync::Arc;

use eunoe_chat::connect;
use eunoe_chat::services::ChatServices;
use eunoe_cluster::context::NodeContext;
use eunoe_desk::services::DeskServices;

use crate::accountability::AccountabilityService;
use crate::cascade::ErasureCascade;
use crate::cases::CaseService;
use crate::erasure::ErasureService;
use crate::moving::MoveService;
use crate::notifier::Notifier;
use crate::policy::PolicyService;
use crate::requests::RequestService;
use crate::subjects::{RightsService, jobs};

/// The services that depend on the rights of data subjects.
pub struct RightsServices {
    /// Tenants' policies.
    pub policies: Arc<PolicyService>,
    /// The cases that track people's requests.
    pub cases: Arc<CaseService>,
    /// Consent, the rights of data subjects and legal holds.
    pub rights: Arc<RightsService>,
    /// Erasures.
    pub erasure: Arc<ErasureService>,
    /// Finding a person, and acting on their request.
    pub requests: Arc<RequestService>,
    /// Recipients, the access ledger, breaches, documents and reports.
    pub accountability: Arc<AccountabilityService>,
    /// The moves of tenants between clusters.
    pub moves: Arc<MoveService>,
}

impl RightsServices {
    /// Creates the services, without starting their tasks.
    pub fn new(handles: &ChatServices, desk: &DeskServices) -> Self {
        let ChatServices {
            context,
            gate,
            cipher,
            conversations,
            ledger,
            tails: _,
            transfers,
            retention,
            usage: _,
            chat,
        } = handles;
        let DeskServices { desk, indexer, .. } = desk;
        let notifier = connect!(Notifier[context, gate, conversations]);
        let cascade = connect!(ErasureCascade[context]);
        let policies = connect!(PolicyService[context, gate, retention]);
        let cases = connect!(CaseService[context, gate, ledger, policies]);
        let rights = connect!(RightsService[
            context, gate, cipher, conversations, ledger, policies, cases, transfers, retention, notifier,
            cascade, chat
        ]);
        let erasure = connect!(ErasureService[context, gate, conversations, ledger, notifier, rights]);
        let requests = connect!(RequestService[
            context, gate, cipher, ledger, policies, cases, rights, desk, indexer, erasure
        ]);
        let accountability = connect!(AccountabilityService[
            context, gate, ledger, policies, retention, notifier, rights
        ]);
        let moves = connect!(MoveService[context, gate, cipher, ledger, retention, notifier, erasure]);
        Self {
            moves,
            policies,
            cases,
            rights,
            erasure,
            requests,
            accountability,
        }
    }

    /// Starts the background tasks. They do not keep the services alive.
    pub fn start_tasks(&self, shared: &NodeContext) {
        shared.spawn(jobs::run(&self.rights));
    }
}
