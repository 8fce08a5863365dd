//! Checks whether what clients observed was correct. The checks are pure: they take a history and return
//! violations, each with the calls that prove it.
//!
//! [`check`] is near-linear in the size of the history, because the server assigns positions in a
//! conversation and no order has to be searched for. [`search::explain`] searches for an order instead. It is
//! for small histories, and the two must agree.

mod attempts;
mod changes;
mod collect;
mod erasure_states;
mod facts;
mod fences;
pub mod liveness;
mod order;
mod pages;
mod refusals;
pub mod rights;
mod scope;
pub mod search;
mod tails;
mod unseen;
mod violation;

pub use violation::{Kind, Violation};

use crate::history::{Chat, History, Tick};
use attempts::Attempts;
use facts::Facts;

/// Returns all violations in a history. An empty result means that every guarantee held, as far as clients
/// could observe.
pub fn check(history: &History) -> Vec<Violation> {
    check_with_fence_lag(history, 0)
}

/// Like [`check`], but allows nodes to be unaware of a fence for `fence_lag_max` ticks after its response. A
/// partitioned node accepts appends, which no client can read, until its key lease expires.
pub fn check_with_fence_lag(history: &History, fence_lag_max: Tick) -> Vec<Violation> {
    let attempts = Attempts::of(history, fence_lag_max);
    let mut found = Vec::new();
    for (_, facts) in collect::by_chat(history, &mut found) {
        check_chat(&facts, &attempts, &mut found);
    }
    erasure_states::check(history, &mut found);
    found
}

fn check_chat(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    let before = found.len();
    pages::check(facts, found);
    // Timing can be checked only if the messages have a consistent order.
    if found.len() == before {
        order::check(facts, found);
    }
    changes::check(facts, found);
    tails::check(facts, attempts, found);
    refusals::check(facts, attempts, found);
    fences::check(facts, attempts, found);
}

/// Returns the violations in one conversation that [`search`] can also find: ordering, pages, closing and
/// fences.
pub fn check_one(history: &History, chat: Chat) -> Vec<Violation> {
    let attempts = Attempts::of(history, 0);
    let mut found = Vec::new();
    if let Some(facts) = collect::by_chat(history, &mut found).remove(&chat) {
        check_chat(&facts, &attempts, &mut found);
    }
    found
}
