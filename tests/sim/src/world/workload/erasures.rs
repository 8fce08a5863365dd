//! Calls that request, cancel or fetch an erasure.

use eunoe_chat::call::caller;
use eunoe_chat::messaging::ConversationName;
use eunoe_rights::erasure::cancel::ErasureCanceller;
use eunoe_rights::erasure::request::{ErasureRequest, ErasureTarget, ErasureView, ErasureViewer};
use eunoe_types::{ConversationId, ErasureId};

use super::names;
use super::request::Caller;
use crate::history::{Erase, ErasureNo, Node, Operation, Outcome, Refusal, Reply, Step, Target, Tenant};
use crate::world::calls::boxed;
use crate::world::coverage::Event;

/// When the key of an erasure is to be destroyed.
#[derive(Clone, Copy)]
pub(crate) struct Timing {
    pub(crate) urgent: bool,
    pub(crate) hold_s: u32,
}

impl Caller {
    /// Requests an erasure as `person`.
    pub(crate) async fn erase(
        &self,
        node: Node,
        tenant: Tenant,
        erase: Erase,
        chat: Option<ConversationId>,
        person: &str,
        timing: Timing,
    ) -> Outcome {
        let call = self.ledger.start(self.client, node, Operation::Erase(erase));
        let target = match (erase.target, chat) {
            (Target::Person(_, person), _) => ErasureTarget::Subject(names::reference(person)),
            (Target::Chat(_), Some(id)) => ErasureTarget::Conversation(ConversationName::Id(id)),
            (Target::Chat(_) | Target::Tenant(_), _) => ErasureTarget::Tenant,
        };
        let request = ErasureRequest {
            nonce: None,
            target,
            request_id: erase.request.map(names::request).unwrap_or_default(),
            reason: 1,
            urgent: timing.urgent,
            hold_s: timing.hold_s,
            includes_others: false,
            may_start: true,
            own_ids: false,
            person: names::requester(person),
        };
        let name = names::tenant(tenant);
        let result = self
            .call_services(node, move |services| {
                boxed(async move {
                    services
                        .erasure
                        .erase(&name, &caller::Caller::PLATFORM, request)
                        .await
                })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok(requested))) => self.erasure(tenant, &requested.view),
            other => self.outcome(other),
        };
        if let Outcome::Ok(Reply::Erasure(recorded)) = &outcome {
            self.ledger.state().erased.insert(erase.target, recorded.id);
        }
        self.ledger.end(call, outcome.clone());
        outcome
    }

    /// Cancels an erasure.
    pub(crate) async fn cancel(&self, node: Node, number: ErasureNo) -> Outcome {
        let (tenant, id) = self.ledger.state().erasure(number);
        let call = self.ledger.start(self.client, node, Operation::Cancel(number));
        let name = names::tenant(tenant);
        let by = ErasureCanceller {
            caller: names::DPO,
            person: names::requester("dpo"),
        };
        let result = self
            .call_services(node, move |services| {
                boxed(async move { services.erasure.cancel_erasure(&name, &id, &by).await })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok(view))) => self.erasure(tenant, view),
            other => self.outcome(other),
        };
        if outcome == Outcome::Refused(Refusal::TooLate) {
            self.net.count(Event::TooLate);
        }
        self.ledger.end(call, outcome.clone());
        outcome
    }

    /// Fetches an erasure's state.
    pub(crate) async fn get_erasure(&self, node: Node, number: ErasureNo) -> Outcome {
        let (tenant, id): (Tenant, ErasureId) = self.ledger.state().erasure(number);
        let call = self
            .ledger
            .start(self.client, node, Operation::GetErasure(number));
        let result = self
            .call_services(node, move |services| {
                boxed(async move {
                    services
                        .erasure
                        .erasure(None, &id, &ErasureViewer::AnyTenant)
                        .await
                })
            })
            .await;
        let outcome = match &result {
            Ok(Some(Ok(view))) => self.erasure(tenant, view),
            other => self.outcome(other),
        };
        self.ledger.end(call, outcome.clone());
        outcome
    }

    fn erasure(&self, tenant: Tenant, view: &ErasureView) -> Outcome {
        let recorded = self.ledger.state().convert_erasure(tenant, view);
        match recorded.step {
            Step::Cancelled => self.net.count(Event::Cancelled),
            Step::Cancelling | Step::Requested => {}
            Step::Fenced => self.net.count(Event::Fenced),
            Step::Rekeyed => self.net.count(Event::Rekeyed),
            Step::DestroyedByThreshold => {}
            Step::Destroyed => self.net.count(Event::Destroyed),
        }
        Outcome::Ok(Reply::Erasure(recorded))
    }
}
