//! The state of the console, and of one request to it.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::options::Global;
use eunoe_client::{Client, RequestedErasure};
use eunoe_evidence::Policy;
use eunoe_types::Role;
use sha2::{Digest as _, Sha256};
use tokio::sync::Semaphore;

use crate::download;
use crate::expiring::Expiring;
use crate::gate::Gate;
use crate::problem::{Problem, ask};
use crate::query::Query;
use crate::reply::Reply;
use crate::sign_in::SignIn;

/// How long the console keeps an erasure's ticket, which names the erased person.
pub(crate) const TICKET_LIFETIME: Duration = Duration::from_hours(24);
const SWEEP_INTERVAL: Duration = Duration::from_mins(1);

/// An erasure that was requested here, with the only copy of its ticket.
#[derive(Clone)]
pub(crate) struct Ticket {
    pub(crate) erasure: String,
    pub(crate) text: String,
    /// The tickets of the person's linked visitors.
    pub(crate) linked: Vec<String>,
}

impl Ticket {
    /// Takes all tickets from the response to a request, if it has any.
    pub(crate) fn of(requested: RequestedErasure) -> Option<Self> {
        Some(Self {
            erasure: requested.erasure.id,
            text: requested.ticket?,
            linked: requested.linked_tickets,
        })
    }

    /// Returns an archive with the tickets of the linked visitors, named as `eunoe subject erase` names them.
    pub(crate) fn linked_archive(self) -> Result<Reply, Problem> {
        let erasure = self.erasure;
        let names = (1..).map(|number: u64| format!("{erasure}.eunoe-ticket.{number}"));
        download::finish(
            download::empty(),
            &format!("linked-tickets-{erasure}.zip"),
            names.zip(self.linked),
        )
    }
}

/// What all requests share.
pub(crate) struct Console {
    pub(crate) global: Global,
    pub(crate) gate: Gate,
    /// `None` if staff have the access key, and the console uses its own credential.
    pub(crate) sign_in: Option<SignIn>,
    /// The verification policy, which does not come from the cluster.
    pub(crate) policy: Option<Policy>,
    pub(crate) is_read_only: bool,
    /// The key of the forms' tokens.
    pub(crate) secret: [u8; 32],
    /// By the id of their case, or by the token of their privacy link.
    pub(crate) tickets: Expiring<Ticket>,
    /// Separate, so that no visitor can delay a DPO's export.
    pub(crate) staff_exports: Semaphore,
    pub(crate) link_exports: Semaphore,
}

impl Console {
    /// Returns the token that the forms of one credential carry, and that no other site can know.
    pub(crate) fn form_token(&self, credential: &str) -> String {
        hex(&Sha256::new()
            .chain_update(self.secret)
            .chain_update(Sha256::digest(credential))
            .finalize())
    }

    /// Drops expired secrets for as long as the console runs.
    pub(crate) async fn remove_expired(&self) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            self.tickets.remove_expired();
            self.sign_in
                .iter()
                .for_each(|sign_in| sign_in.users.remove_expired());
        }
    }
}

/// One request that has passed the gate.
pub(crate) struct Visit {
    pub(crate) console: Arc<Console>,
    /// The options with this user's credential.
    pub(crate) global: Global,
    /// The name of the user who has signed in.
    pub(crate) user: Option<String>,
    pub(crate) form_token: String,
    /// The parameters of the address, or of the form that was sent.
    pub(crate) query: Query,
}

impl Visit {
    /// Connects on behalf of the tenant.
    pub(crate) async fn client(&self) -> Result<Client, Problem> {
        ask(tenant_client_as(&self.global, Role::Dpo)).await
    }
}
