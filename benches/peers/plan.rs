//! The workloads and sizes that the environment selects.

use std::time::Duration;

use eunoe_benches::cluster::setup;
use eunoe_benches::setting;
use eunoe_harness::cluster::Setup;

use crate::system::Failure;

/// The open conversations that the targets assume.
pub(crate) const CONVERSATIONS: usize = 100_000;
/// The data groups of a cluster with the shipped settings.
const DATA_GROUPS: usize = 4;
/// The stored messages that the target for growth assumes.
pub(crate) const MESSAGES: usize = 10_000_000;

/// The rounds that the targets assume, and the seconds of each rate in a round of the live chat.
pub(crate) const ROUNDS: usize = 3;
pub(crate) const ROUND_SECONDS: usize = 20;

/// A part of the run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Live,
    Overload,
    Connections,
    Cities,
    Groups,
    Calls,
    Import,
    Growth,
    Uploads,
    Fences,
    Search,
}

const PARTS: [(&str, Part); 11] = [
    ("live", Part::Live),
    ("overload", Part::Overload),
    ("connections", Part::Connections),
    ("cities", Part::Cities),
    ("groups", Part::Groups),
    ("calls", Part::Calls),
    ("import", Part::Import),
    ("growth", Part::Growth),
    ("uploads", Part::Uploads),
    ("fences", Part::Fences),
    ("search", Part::Search),
];

pub(crate) struct Plan {
    parts: Vec<Part>,
    /// The duration of a case, or of a probe of the live chat.
    pub(crate) length: Duration,
    pub(crate) rounds: usize,
    /// The duration of a rate in a round of the live chat.
    pub(crate) round_length: Duration,
    pub(crate) conversations: usize,
    /// The messages to store before the live chat, and the size of `growth`.
    pub(crate) messages: usize,
    /// Eunoe's data groups in the comparisons with other systems.
    pub(crate) data_groups: usize,
    /// The lines of the `[limits]` table in the live chat.
    pub(crate) limits: &'static str,
}

impl Plan {
    pub(crate) fn from_env() -> Result<Self, Failure> {
        let all = PARTS.map(|(name, _)| name).join(",");
        let selected = std::env::var("EUNOE_BENCH_WORKLOADS").unwrap_or_else(|_| all.clone());
        let parts = selected.split(',').map(|name| {
            let part = PARTS.iter().find(|(known, _)| *known == name.trim());
            part.map(|(_, part)| *part)
                .ok_or_else(|| format!("EUNOE_BENCH_WORKLOADS names `{name}`, which is not one of {all}"))
        });
        Ok(Self {
            parts: parts.collect::<Result<_, _>>()?,
            length: Duration::from_secs(setting("EUNOE_BENCH_SECONDS", 5).max(1) as u64),
            conversations: setting("EUNOE_BENCH_CONVERSATIONS", CONVERSATIONS).max(1),
            messages: setting("EUNOE_BENCH_MESSAGES", 0),
            data_groups: setting("EUNOE_BENCH_DATA_GROUPS", DATA_GROUPS),
            limits: std::env::var("EUNOE_BENCH_LIMITS").unwrap_or_default().leak(),
            rounds: setting("EUNOE_BENCH_ROUNDS", ROUNDS).max(1),
            round_length: Duration::from_secs(
                setting("EUNOE_BENCH_ROUND_SECONDS", ROUND_SECONDS).max(1) as u64
            ),
        })
    }

    pub(crate) fn includes(&self, part: Part) -> bool {
        self.parts.contains(&part)
    }

    /// The cluster of the live chat.
    pub(crate) fn live_setup(&self) -> Setup {
        Setup {
            data_groups: Some(self.data_groups),
            limits: self.limits,
            ..setup()
        }
    }

    /// How the live chat differs from what its targets assume.
    pub(crate) fn live_shortfalls(&self) -> Vec<String> {
        let conversations = self.conversations;
        let seconds = self.round_length.as_secs();
        let is_short = self.rounds < ROUNDS || seconds < ROUND_SECONDS as u64;
        let is_tuned = self.data_groups != DATA_GROUPS || !self.limits.is_empty();
        [
            (conversations != CONVERSATIONS).then(|| format!("{conversations} conversations")),
            is_short.then(|| format!("{} rounds of {seconds} s", self.rounds)),
            is_tuned.then(|| "not the shipped settings".to_owned()),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// The messages in each conversation before the live chat starts.
    pub(crate) fn history(&self) -> u64 {
        self.messages.div_ceil(self.conversations).max(1) as u64
    }
}
