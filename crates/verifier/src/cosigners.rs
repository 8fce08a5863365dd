//! Who cosigned a log's checkpoint, and when.

use std::collections::BTreeMap;

use eunoe_evidence::Agreement;

use crate::text::time;

/// Returns the cosigners' names in the policy.
pub fn names(agreement: &Agreement) -> Vec<&str> {
    let cosigners = agreement.cosigners.iter();
    cosigners.map(|cosigned| &*cosigned.name).collect()
}

/// Returns each cosigner's timestamp, by its own clock, in milliseconds since the Unix epoch.
pub fn times_ms(agreement: &Agreement) -> BTreeMap<&str, u64> {
    let cosigners = agreement.cosigners.iter();
    let times = cosigners.map(|cosigned| (&*cosigned.name, cosigned.time_s.saturating_mul(1_000)));
    times.collect()
}

/// Formats the cosigners and their timestamps for text output.
pub fn format_cosigners(agreement: &Agreement) -> String {
    let cosigners = agreement.cosigners.iter();
    let seen: Vec<String> = cosigners
        .map(|cosigned| {
            format!(
                "{} at {}",
                cosigned.name,
                time(cosigned.time_s.saturating_mul(1_000))
            )
        })
        .collect();
    match seen.is_empty() {
        true => "no cosigner confirms having seen the same log".to_owned(),
        false => format!("the log was cosigned by {}", seen.join(", ")),
    }
}
