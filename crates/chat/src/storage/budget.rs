//! Destructions that count against a tenant's budget of erasures, and that no cancellation would undo. Beyond the budget
//! they are refused, because a hold would save nothing (ADR 0063).

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::control::{self, BrakeCommand, Command, People, Reply};
use eunoe_core::data::{ConversationState, HeadOf, ParticipantKind, ParticipantsOf};
use eunoe_types::{ConversationId, Fault, Kid, TimeMs};

use super::cache::CachedConversation;

/// Returns whom the end of a conversation concerns: its visitors, and its first participant. The latter cannot be
/// changed, so adding one visitor to every conversation does not make them all that person's.
pub async fn people_of(groups: &Groups, id: ConversationId) -> ApiResult<People> {
    let participants = groups.of(&id).ask(ParticipantsOf(id)).await?;
    let concerned = participants
        .iter()
        .enumerate()
        .filter(|(number, row)| *number == 0 || row.kind == ParticipantKind::Visitor);
    let mut kids = Vec::from_iter(concerned.map(|(_, row)| row.kid));
    if participants
        .iter()
        .all(|row| row.kind != ParticipantKind::Visitor)
    {
        kids = vec![id.kid()];
    }
    Ok(People { kids })
}

/// Counts a destruction that concerns some people, if their tenant has a brake.
pub async fn spend(groups: &Groups, tenant: Kid, people: People) -> ApiResult<()> {
    let control = groups.control();
    if control
        .with_view(|view| control::brake(view, Some(&tenant)))??
        .is_none()
    {
        return Ok(());
    }
    let time = groups.clock().start_of_wait();
    let command = Command::Brake(control.with_view(|view| BrakeCommand::spend(view, tenant, people, time))??);
    let reply = groups.propose_control(command.encode().into()).await?;
    match Reply::decode(&reply).map_err(Fault::from)? == Reply::Done {
        true => Ok(()),
        false => Err(ApiError::precondition(
            "BUDGET_SPENT",
            "the tenant's budget of erasures is spent, and what the call destroys cannot be brought back; repeat it \
             later, or ask an operator for a larger budget",
        )),
    }
}

/// Counts the closing of a conversation, if its retention rule then erases it before the brake's hold would end.
pub(crate) async fn spend_on_closing(
    groups: &Groups,
    conversation: &CachedConversation,
    stated: TimeMs,
    now: TimeMs,
) -> ApiResult<()> {
    let tenant = conversation.tenant();
    let expires_within_hold = |closed: TimeMs| {
        groups.control().with_view(|view| {
            let Some(brake) = control::brake(view, Some(&tenant))? else {
                return Ok::<_, Fault>(false);
            };
            let hold_end = TimeMs(now.0.saturating_add(u64::from(brake.hold_s) * 1_000));
            let periods = control::retention_periods(view, &tenant, conversation.retention, hold_end)?;
            Ok(periods.end_of_closed(closed).is_some_and(|end| end < hold_end))
        })
    };
    if !expires_within_hold(stated)?? {
        return Ok(());
    }
    let id = conversation.id;
    let head = groups.of(&id).ask(HeadOf(id)).await?;
    if let Some(head) = head.filter(|head| head.state == ConversationState::Open)
        && expires_within_hold(stated.max(head.activity()))??
    {
        spend(groups, tenant, people_of(groups, id).await?).await?;
    }
    Ok(())
}
