//! The commands that one batcher has in flight. On a slow link, a command that waited for the one before would take
//! half a round trip longer.
//!
//! They must take effect in order. Only the leader's own log ensures that, so forwarded commands and retries go one at
//! a time.

use std::pin::pin;

use eunoe_core::data;
use eunoe_raft::{GroupHandle, Turn};
use futures::future::{BoxFuture, FutureExt as _};
use futures::stream::{FuturesOrdered, StreamExt as _};
use tokio::time::Instant;

use super::Command;
use crate::groups::SubmitError;
use crate::groups::proposal::{self, Unfinished};
use crate::groups::route::Routes;
use crate::peer::calls::Peers;

/// They cover a round trip of about 80 ms.
const IN_FLIGHT_MAX: usize = 32;

/// A command after its first attempt.
struct Attempted {
    command: Command,
    turn: Turn,
    replies: Result<Vec<data::Reply>, Unfinished>,
}

pub(super) struct Pipeline<'a> {
    routes: &'a Routes,
    peers: &'a Peers,
    in_flight: FuturesOrdered<BoxFuture<'static, Attempted>>,
}

impl<'a> Pipeline<'a> {
    pub(super) fn new(routes: &'a Routes, peers: &'a Peers) -> Self {
        Self {
            routes,
            peers,
            in_flight: FuturesOrdered::new(),
        }
    }

    /// Finishes commands until there is space for another, and `wait` has completed.
    pub(super) async fn advance_during<T>(&mut self, wait: impl Future<Output = T>) -> T {
        let mut wait = pin!(wait);
        loop {
            let has_space = self.in_flight.len() < IN_FLIGHT_MAX;
            let attempted = tokio::select! {
                biased;
                Some(attempted) = self.in_flight.next() => attempted,
                done = &mut wait, if has_space => return done,
            };
            if !self.finish(attempted).await {
                // The later ones have probably failed too.
                self.finish_all().await;
            }
        }
    }

    pub(super) async fn finish_all(&mut self) {
        while let Some(attempted) = self.in_flight.next().await {
            self.finish(attempted).await;
        }
    }

    /// Starts a command if this node leads its group, and otherwise also finishes it.
    pub(super) async fn propose(&mut self, command: Command, mut turn: Turn) {
        if let Some(leader) = self.own_leader().filter(|_| turn.is_in_round()) {
            return self.in_flight.push_back(attempt(leader, command, turn).boxed());
        }
        if !self.in_flight.is_empty() {
            turn.leave();
            self.finish_all().await;
        }
        let response = self.until_deadline(&command, &mut turn).await;
        command.answer(response);
    }

    fn own_leader(&self) -> Option<GroupHandle> {
        let replica = self.routes.local().clone();
        replica.filter(|replica| replica.leadership().is_leader)
    }

    /// Answers a command's callers, after further attempts if it needs them. Returns whether the first sufficed.
    async fn finish(&mut self, attempted: Attempted) -> bool {
        let Attempted {
            command,
            mut turn,
            replies,
        } = attempted;
        let has_sufficed = replies.is_ok();
        let response = match replies {
            Ok(replies) => Ok(replies),
            Err(unfinished) => {
                turn.leave();
                let retried = match Instant::now() < command.deadline {
                    true => self.until_deadline(&command, &mut turn).await,
                    false => Err(SubmitError::NoLeader),
                };
                retried.map_err(|error| match unfinished {
                    Unfinished::NoEffect => error,
                    Unfinished::MayHaveEffect => SubmitError::Unknown,
                })
            }
        };
        command.answer(response);
        has_sufficed
    }

    async fn until_deadline(
        &mut self,
        command: &Command,
        turn: &mut Turn,
    ) -> Result<Vec<data::Reply>, SubmitError> {
        let bytes = command.bytes.clone();
        let proposed = proposal::propose_data(self.routes, self.peers, turn, bytes, command.deadline);
        command.traced(self.routes.remote.id(), proposed).await
    }
}

async fn attempt(leader: GroupHandle, command: Command, mut turn: Turn) -> Attempted {
    let attempt = proposal::attempt_data(&leader, &mut turn, command.bytes.clone(), command.deadline);
    let replies = command.traced(leader.id(), attempt).await;
    Attempted {
        command,
        turn,
        replies,
    }
}
