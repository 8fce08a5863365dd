//! The workloads and sizes that the environment selects.

use std::time::Duration;

use eunoe_benches::setting;

use crate::system::Failure;

/// The open conversations that the targets assume.
pub(crate) const CONVERSATIONS: usize = 100_000;
/// The stored messages that the targets for memory and growth assume.
pub(crate) const MESSAGES: usize = 10_000_000;

/// A part of the run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Live,
    Calls,
    Import,
    Growth,
    Uploads,
    Fences,
}

const PARTS: [(&str, Part); 6] = [
    ("live", Part::Live),
    ("calls", Part::Calls),
    ("import", Part::Import),
    ("growth", Part::Growth),
    ("uploads", Part::Uploads),
    ("fences", Part::Fences),
];

pub(crate) struct Plan {
    parts: Vec<Part>,
    /// The duration of a case, or of a rate.
    pub(crate) length: Duration,
    pub(crate) conversations: usize,
    /// The messages to store before the live chat, and the size of `growth`.
    pub(crate) messages: usize,
    /// Eunoe's data groups in the comparisons with other systems. Two cores gain nothing from more than one.
    pub(crate) data_groups: usize,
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
            data_groups: setting("EUNOE_BENCH_DATA_GROUPS", 1),
        })
    }

    pub(crate) fn includes(&self, part: Part) -> bool {
        self.parts.contains(&part)
    }

    /// The messages in each conversation before the live chat starts.
    pub(crate) fn history(&self) -> u64 {
        self.messages.div_ceil(self.conversations).max(1) as u64
    }
}
