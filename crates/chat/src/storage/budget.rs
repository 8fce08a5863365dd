//! Destructions that count against a tenant's budget of erasures, and that no cancellation would undo. Beyond the budget
//! they are refused, because a hold would save nothing (ADR 0063).

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::StateView;
use eunoe_core::control::{self, BrakeCommand, Command, Reply};
use eunoe_core::data::{ConversationState, HeadOf};
use eunoe_types::{Fault, Kid, TimeMs};

use super::cache::CachedConversation;

/// A platform may report a closing this late without using the budget, also under a period shorter than the hold.
const REPORT_DELAY_MS: u64 = 3_600_000;

/// Counts a destruction that concerns some people, if their tenant has a brake.
pub async fn spend(groups: &Groups, tenant: Kid, people: usize) -> ApiResult<()> {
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
            "the tenant's budget of erasures is spent, and what the call destroys cannot be brought back; repeat it \
             later, complete a purpose as a DPO, or close without a time",
        )),
    }
}

/// Counts the closing of a conversation at an earlier time, if its retention rule then erases it before the brake's hold
/// would end.
pub(crate) async fn spend_on_closing(
    groups: &Groups,
    conversation: &CachedConversation,
    stated: TimeMs,
    now: TimeMs,
) -> ApiResult<()> {
    if stated.0.saturating_add(REPORT_DELAY_MS) >= now.0 {
        return Ok(());
    }
    let id = conversation.id;
    let head = groups.of(&id).ask(HeadOf(id)).await?;
    let Some(head) = head.filter(|head| head.state == ConversationState::Open) else {
        return Ok(());
    };
    let closed = stated.max(head.activity());
    let tenant = conversation.tenant();
    let expires_within_hold = |view: &dyn StateView| {
        let Some(brake) = control::brake(view, Some(&tenant))? else {
            return Ok::<_, Fault>(false);
        };
        let hold_end = TimeMs(now.0.saturating_add(u64::from(brake.hold_s) * 1_000));
        let periods = control::retention_periods(view, &tenant, conversation.retention, hold_end)?;
        Ok(periods.end_of_closed(closed).is_some_and(|end| end < hold_end))
    };
    let is_earlier = closed.0.saturating_add(REPORT_DELAY_MS) < now.0;
    if is_earlier && groups.control().with_view(expires_within_hold)?? {
        spend(groups, tenant, 1).await?;
    }
    Ok(())
}
