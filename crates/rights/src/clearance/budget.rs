//! What a destruction costs of its tenant's budget (ADR 0063).

use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::control::{self, BrakeCommand, Command, Reply};
use eunoe_types::{Fault, KeyKind, Kid};

/// Returns how many people are erased with a key, and at least 1. Otherwise a caller could link strangers to one
/// person, and erase them all for the price of one.
pub(super) fn people(groups: &Groups, tenant: Kid, target: Kid) -> ApiResult<u32> {
    let key = groups.key_state(&target)?;
    if key.is_none_or(|key| (key.kind, key.parent) != (KeyKind::Subject.tag(), Some(tenant))) {
        return Ok(1);
    }
    let owned = Reach::Owned
        .of(groups, &[target])?
        .without_waiting(Waiting::BeingErased);
    Ok(u32::try_from(owned.len()).unwrap_or(u32::MAX).max(1))
}

/// Counts the completion of a purpose for some people, if their tenant has a brake. Its data is never served again, so
/// beyond the budget it is refused instead of held.
pub(crate) async fn spend_on_completion(groups: &Groups, tenant: Kid, people: usize) -> ApiResult<()> {
    if groups
        .control()
        .with_view(|view| control::brake(view, Some(&tenant)))??
        .is_none()
    {
        return Ok(());
    }
    let command = Command::Brake(BrakeCommand::Spend {
        tenant,
        people: u32::try_from(people).unwrap_or(u32::MAX),
        time: groups.clock().start_of_wait(),
    });
    let reply = groups.propose_control(command.encode().into()).await?;
    match Reply::decode(&reply).map_err(Fault::from)? == Reply::Done {
        true => Ok(()),
        false => Err(ApiError::precondition(
            "BUDGET_SPENT",
            "the tenant's budget of erasures is spent, and a completion cannot be cancelled; repeat it later, or as a DPO",
        )),
    }
}
