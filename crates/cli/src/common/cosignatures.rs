//! Who saw a log, and when, by the signatures under its checkpoint: nothing else in a log has a date that others vouch for.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use eunoe_client::types::Timestamp;
use eunoe_evidence::Agreement;

use super::evidence::unproved;
use super::failure::Failure;

/// How far clocks that are right may be apart.
const CLOCKS_APART_S: u64 = 300;

/// How old a log may be.
#[derive(Args)]
pub(crate) struct MaxAge {
    /// Refuse a log that nobody cosigned in the last so many seconds: an old copy hides what followed
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    max_age: Option<u64>,
}

impl MaxAge {
    /// Checks who signed against this machine's clock.
    pub(crate) fn check(&self, agreement: &Agreement) -> Result<(), Failure> {
        let Some(most_s) = self.max_age else { return Ok(()) };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let signed = agreement.cosigners.iter().map(|cosigned| cosigned.time_s);
        // A date that has not come yet would make the log young for ever.
        let past = signed.filter(|time_s| *time_s <= now.as_secs().saturating_add(CLOCKS_APART_S));
        let newest_s = past.max().ok_or_else(|| {
            let problem = "nobody cosigned it at a time that has come, and nothing else has a date";
            unproved("age", &problem)
        })?;
        let age_s = now.as_secs().saturating_sub(newest_s);
        match age_s > most_s {
            true => Err(unproved(
                "age",
                &format!("cosigned last {age_s} seconds ago, at {}", of(newest_s)),
            )),
            false => Ok(()),
        }
    }
}

/// The policy's names of those who saw it.
pub(crate) fn names(agreement: &Agreement) -> Vec<&str> {
    let cosigners = agreement.cosigners.iter();
    cosigners.map(|cosigned| &*cosigned.name).collect()
}

/// When each of them signed, by its own clock, in milliseconds since 1970.
pub(crate) fn times_ms(agreement: &Agreement) -> BTreeMap<&str, u64> {
    let cosigners = agreement.cosigners.iter();
    let times = cosigners.map(|cosigned| (&*cosigned.name, cosigned.time_s.saturating_mul(1_000)));
    times.collect()
}

/// The same for people.
pub(crate) fn told(agreement: &Agreement) -> String {
    let cosigners = agreement.cosigners.iter();
    let seen: Vec<String> = cosigners
        .map(|cosigned| format!("{} at {}", cosigned.name, of(cosigned.time_s)))
        .collect();
    match seen.is_empty() {
        true => "nobody vouches for having seen the same log".to_owned(),
        false => format!("the log was seen by {}", seen.join(", ")),
    }
}

fn of(time_s: u64) -> String {
    time(time_s.saturating_mul(1_000))
}

/// A time in milliseconds since 1970, for people.
pub(crate) fn time(ms: u64) -> String {
    let seconds = i64::try_from(ms / 1_000).unwrap_or(i64::MAX);
    Timestamp { seconds, nanos: 0 }.to_string()
}
