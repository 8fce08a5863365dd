//! Delivers a command to the leader and returns its reply, retrying across leader changes.

use std::time::Duration;

use bytes::Bytes;
use eunoe_core::control::{self, Command};
use eunoe_core::data;
use eunoe_raft::{GroupHandle, ProposeError, Turn};
use tokio::time::{Instant, sleep, sleep_until};

use super::proposer::needs_other_proposer;
use super::route::{Route, Routes};
use super::{SubmitError, wait_changed};
use crate::peer::calls::Peers;
use crate::peer::outcome::ProposeOutcome;

const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_millis(250);
/// A forwarded command with no response after this time is retried.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(5);

/// Proposes a command until a reply arrives or `deadline` passes. The command may take effect more than once.
/// Only a first attempt on this node belongs to the round of `turn`.
pub(super) async fn propose(
    route: impl Fn() -> Route,
    peers: &Peers,
    turn: &mut Turn,
    command: Bytes,
    deadline: Instant,
) -> Result<Bytes, SubmitError> {
    let mut backoff = BACKOFF_MIN;
    let mut unknown = false;
    loop {
        let (attempted, mut leadership) = match route() {
            Route::Local(group) => {
                let mut leadership = group.watch_leadership();
                leadership.mark_unchanged();
                (
                    attempt(&group, peers, turn, command.clone(), deadline).await,
                    Some(leadership),
                )
            }
            Route::Remote(group) => {
                group.check_loaded().map_err(|_| SubmitError::Unloaded)?;
                turn.leave();
                (
                    forwarded(Box::pin(group.forward(command.clone(), || timeout(deadline))).await),
                    None,
                )
            }
        };
        match attempted {
            // The replica has moved away.
            Attempt::Stopped if matches!(route(), Route::Remote(_)) => {}
            Attempt::Reply(reply) => return Ok(reply),
            Attempt::Stopped | Attempt::OtherNode if unknown => return Err(SubmitError::Unknown),
            Attempt::Stopped => return Err(SubmitError::Stopped),
            Attempt::OtherNode => return Err(SubmitError::OtherNode),
            Attempt::Unknown => unknown = true,
            Attempt::NoEffect => {}
        }
        turn.leave();
        if Instant::now() + backoff >= deadline {
            return Err(if unknown {
                SubmitError::Unknown
            } else {
                SubmitError::NoLeader
            });
        }
        match &mut leadership {
            // Retry immediately if the leader changes.
            Some(leadership) => wait_changed(leadership, backoff).await,
            None => sleep(backoff).await,
        }
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
}

/// Like [`propose`], for a data group. It waits while a split has frozen the group.
pub(super) async fn propose_data(
    routes: &Routes,
    peers: &Peers,
    turn: &mut Turn,
    command: Bytes,
    deadline: Instant,
) -> Result<Vec<data::Reply>, SubmitError> {
    let mut backoff = BACKOFF_MIN;
    loop {
        let response = propose(|| routes.now(), peers, turn, command.clone(), deadline).await;
        // An attempt may have taken effect before the group was frozen.
        let is_retry = backoff > BACKOFF_MIN;
        let response = response.map_err(|error| if is_retry { SubmitError::Unknown } else { error })?;
        let replies = data::decode_replies(&response).map_err(|_| SubmitError::Unknown)?;
        if !is_frozen(&replies) {
            return Ok(replies);
        }
        turn.leave();
        if Instant::now() + backoff >= deadline {
            return Err(SubmitError::Unknown);
        }
        sleep(backoff).await;
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
}

fn is_frozen(replies: &[data::Reply]) -> bool {
    replies.contains(&data::Reply::Rejected(data::Rejection::Splitting))
}

/// Why a single attempt has no final replies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unfinished {
    NoEffect,
    MayHaveEffect,
}

/// Makes one attempt to propose a command to a data group that this node leads.
pub(super) async fn attempt_data(
    leader: &GroupHandle,
    turn: &mut Turn,
    command: Bytes,
    deadline: Instant,
) -> Result<Vec<data::Reply>, Unfinished> {
    match attempt_as_leader(leader, turn, command, deadline).await {
        Attempt::Reply(response) => {
            let replies = data::decode_replies(&response).ok();
            replies
                .filter(|it| !is_frozen(it))
                .ok_or(Unfinished::MayHaveEffect)
        }
        Attempt::Unknown => Err(Unfinished::MayHaveEffect),
        Attempt::NoEffect | Attempt::Stopped | Attempt::OtherNode => Err(Unfinished::NoEffect),
    }
}

/// Fails for an operation whose shard a split has given to another group. It is not passed on, because later operations
/// of its conversation may have overtaken it. An earlier attempt may have taken effect.
pub(super) fn in_this_group(reply: data::Reply) -> Result<data::Reply, SubmitError> {
    match reply == data::Reply::Rejected(data::Rejection::OtherGroup) {
        true => Err(SubmitError::Unknown),
        false => Ok(reply),
    }
}

enum Attempt {
    Reply(Bytes),
    NoEffect,
    Unknown,
    Stopped,
    OtherNode,
}

async fn attempt(
    group: &GroupHandle,
    peers: &Peers,
    turn: &mut Turn,
    command: Bytes,
    deadline: Instant,
) -> Attempt {
    let now = group.leadership();
    match now.leader {
        _ if now.is_leader => attempt_as_leader(group, turn, command, deadline).await,
        _ if would_be_rejected(group, &command) => Attempt::OtherNode,
        Some(leader) => {
            turn.leave();
            forwarded(
                peers
                    .propose(leader, group.id(), command, timeout(deadline))
                    .await,
            )
        }
        None => Attempt::NoEffect,
    }
}

async fn attempt_as_leader(
    group: &GroupHandle,
    turn: &mut Turn,
    command: Bytes,
    deadline: Instant,
) -> Attempt {
    // A leader that has lost its quorum does not respond for a long time, so bound the caller's wait here.
    tokio::select! {
        biased;
        proposed = propose_as_leader(group, turn, command) => local(proposed),
        () = sleep_until(deadline) => Attempt::Unknown,
    }
}

/// Appends a command to the log of a group that this node leads, without the ciphertext of keys that it has purged.
pub async fn propose_as_leader(
    group: &GroupHandle,
    turn: &mut Turn,
    mut command: Bytes,
) -> Result<Bytes, ProposeError> {
    // If the state cannot be read, `apply` stops the node.
    if !group.id().is_control()
        && let Ok(Ok(Some(emptied))) = group.with_view(|view| data::without_erased_ciphertext(view, &command))
    {
        command = emptied.into();
    }
    group.propose_in(turn, command).await
}

/// Returns whether, according to local state, the leader accepts this command only from another node.
fn would_be_rejected(group: &GroupHandle, command: &[u8]) -> bool {
    if !group.id().is_control() {
        return false;
    }
    let own = group.node_id();
    let suspension = group.with_view(|view| control::suspension(view, own));
    let is_suspended = matches!(suspension, Ok(Ok(Some(_))));
    Command::decode(command).is_ok_and(|command| needs_other_proposer(own, is_suspended, &command))
}

fn local(proposed: Result<Bytes, ProposeError>) -> Attempt {
    match proposed {
        Ok(reply) => Attempt::Reply(reply),
        Err(ProposeError::Unknown) => Attempt::Unknown,
        Err(ProposeError::Stopped) => Attempt::Stopped,
        Err(ProposeError::NotLeader { .. } | ProposeError::Overloaded | ProposeError::TooLarge { .. }) => {
            Attempt::NoEffect
        }
    }
}

/// Returns how long one forwarded attempt may take.
fn timeout(deadline: Instant) -> Duration {
    deadline
        .saturating_duration_since(Instant::now())
        .min(FORWARD_TIMEOUT)
}

fn forwarded(outcome: ProposeOutcome) -> Attempt {
    match outcome {
        ProposeOutcome::Reply(reply) => Attempt::Reply(reply),
        ProposeOutcome::Unknown => Attempt::Unknown,
        ProposeOutcome::NotLeader(_) | ProposeOutcome::Overloaded | ProposeOutcome::Unreachable => {
            Attempt::NoEffect
        }
    }
}
