//! Calls every RPC, with every role, for a tenant that is moving. A call that still changed it would be lost in the
//! target, and a read would miss the decisions that the target has.

use super::calls::Protocol;
use super::person::Person;
use super::requests::{Fill, Form};
use super::states::State;

/// The methods that a move does not refuse, and why.
const CONTINUING: [(&[&str], &str); 3] = [
    (
        &["GetErasure", "GetReceipt", "ListErasures", "WatchErasure"],
        "the receipts of earlier erasures stay in the source",
    ),
    (
        &["ListHolds", "ReleaseHold"],
        "a hold would prevent the erasure of the copy that is left",
    ),
    (&["ListTenants", "ListUsage"], "they are about the cluster"),
];

#[tokio::test(flavor = "multi_thread")]
async fn no_rpc_serves_or_changes_a_moving_tenant() {
    let (_cluster, node, _keys) = super::start(Protocol::Grpc).await;
    let state = State::Unblocked;
    let mut failures = Vec::new();
    for (number, method) in node
        .methods()
        .iter()
        .enumerate()
        .filter(|(_, it)| !super::is_of_move(it))
    {
        let name = method.name();
        let person = Box::pin(Person::create(&node, state, number, method)).await;
        if person.ids.iter().any(|(field, _)| *field == "erasure_id") {
            // Its hold would prevent the move.
            person.run("CancelErasure", &[]).await;
        }
        person.run("StartMove", &[("writers_stopped", Fill::Yes)]).await;
        let may_continue = CONTINUING.iter().any(|(names, _)| names.contains(&name));
        for credential in state.credentials(&person) {
            for form in [Form::Full, Form::Sparse] {
                let response = Box::pin(node.call(&person, method, &credential, form, false)).await;
                let has_refusal = |frame: &[u8]| String::from_utf8_lossy(frame).contains("TENANT_MOVING");
                let is_refused = response.error.is_some() || response.frames.iter().any(|it| has_refusal(it));
                if !response.canaries.is_empty() && !super::NAMING.contains(&name)
                    || !is_refused && !may_continue
                {
                    failures.push(format!("{name} works for {}", credential.role));
                }
            }
        }
        person.run("CancelMove", &[]).await;
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
