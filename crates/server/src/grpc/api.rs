//! All public services, and the types that implement them.

use std::sync::Arc;

use tonic::service::Routes;

use super::dispatch::Service;
use super::{Accountability, Audits, Chat, Cluster, Desk, Erasures, Policies, Rights};
use super::{accountability, audit, chat, cluster, desk, erasure, policy, rights};

const OF_ACCOUNTABILITY: &[Service<Accountability>] = &[
    accountability::BREACH,
    accountability::DOCUMENT,
    accountability::LEDGER,
    accountability::RECIPIENT,
    accountability::REPORT,
];
const OF_RIGHTS: &[Service<Rights>] = &[
    rights::CASE,
    rights::CONSENT,
    rights::HOLD,
    rights::MOVE,
    rights::SUBJECT,
];

/// What a node serves its clients.
pub(crate) struct Api {
    pub(crate) accountability: Accountability,
    pub(crate) audits: Audits,
    pub(crate) chat: Chat,
    pub(crate) cluster: Cluster,
    pub(crate) desk: Desk,
    pub(crate) erasures: Erasures,
    pub(crate) policies: Policies,
    pub(crate) rights: Rights,
}

impl Api {
    pub(crate) fn routes(self) -> Routes {
        let mut routes = Routes::default();
        add(&mut routes, OF_ACCOUNTABILITY, self.accountability);
        add(&mut routes, &[audit::AUDIT], self.audits);
        add(&mut routes, &[chat::CHAT], self.chat);
        add(&mut routes, &[cluster::service::CLUSTER], self.cluster);
        add(&mut routes, &[desk::DESK], self.desk);
        add(&mut routes, &[erasure::ERASURE], self.erasures);
        add(&mut routes, &[policy::POLICY], self.policies);
        add(&mut routes, OF_RIGHTS, self.rights);
        routes
    }
}

fn add<T: Send + Sync>(routes: &mut Routes, services: &[Service<T>], this: T) {
    let this = Arc::new(this);
    for service in services {
        service.add_to(routes, &this);
    }
}
