//! Calls that request, cancel or fetch an erasure.

use eunoe_node::chat::ConversationName;
use eunoe_node::erasure::cancel::ErasureCanceller;
use eunoe_node::erasure::request::{ErasureRequest, ErasureTarget, ErasureView, ErasureViewer};
use eunoe_types::{ConversationId, ErasureId};

use super::names;
use super::request::Asker;
use crate::history::{Erase, ErasureNo, Node, Operation, Outcome, Refusal, Reply, Step, Target, Tenant};
use crate::world::calls::boxed;
use crate::world::coverage::Event;

impl Asker {
    /// Requests an erasure as `person`.
    pub(crate) async fn erase(
        &self,
        node: Node,
        (tenant, erase): (Tenant, Erase),
        chat: Option<ConversationId>,
        person: &str,
        (urgent, hold_s): (bool, u32),
    ) -> Outcome {
        let call = self.ledger.begin(self.client, node, Operation::Erase(erase));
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
            urgent,
            hold_s,
            may_begin: true,
            own_ids: false,
            person: names::official(person),
        };
        let name = names::tenant(tenant);
        let answer = self
            .ask(node, move |edge| {
                boxed(async move { edge.erase(&name, request).await })
            })
            .await;
        let outcome = match &answer {
            Ok(Some(Ok(requested))) => self.erasure(tenant, &requested.view),
            other => self.outcome(other),
        };
        if let Outcome::Ok(Reply::Erasure(shown)) = &outcome {
            self.ledger.book().erased.insert(erase.target, shown.id);
        }
        self.ledger.end(call, outcome.clone());
        outcome
    }

    /// Cancels an erasure.
    pub(crate) async fn take_back(&self, node: Node, number: ErasureNo) -> Outcome {
        let (tenant, id) = self.ledger.book().erasure(number);
        let call = self.ledger.begin(self.client, node, Operation::TakeBack(number));
        let (name, by) = (
            names::tenant(tenant),
            ErasureCanceller {
                is_dpo: true,
                person: names::official("dpo"),
            },
        );
        let answer = self
            .ask(node, move |edge| {
                boxed(async move { edge.cancel_erasure(&name, &id, &by).await })
            })
            .await;
        let outcome = match &answer {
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
    pub(crate) async fn look(&self, node: Node, number: ErasureNo) -> Outcome {
        let (tenant, id): (Tenant, ErasureId) = self.ledger.book().erasure(number);
        let call = self.ledger.begin(self.client, node, Operation::Look(number));
        let answer = self
            .ask(node, move |edge| {
                boxed(async move { edge.erasure(None, &id, &ErasureViewer::AnyTenant).await })
            })
            .await;
        let outcome = match &answer {
            Ok(Some(Ok(view))) => self.erasure(tenant, view),
            other => self.outcome(other),
        };
        self.ledger.end(call, outcome.clone());
        outcome
    }

    fn erasure(&self, tenant: Tenant, view: &ErasureView) -> Outcome {
        let shown = self.ledger.book().shown(tenant, view);
        match shown.step {
            Step::TakenBack => self.net.count(Event::TakenBack),
            Step::Returning | Step::Requested => {}
            Step::Fenced => self.net.count(Event::Fenced),
            Step::Rekeyed => self.net.count(Event::Rekeyed),
            Step::DestroyedByMost => {}
            Step::Destroyed => self.net.count(Event::Destroyed),
        }
        Outcome::Ok(Reply::Erasure(shown))
    }
}
