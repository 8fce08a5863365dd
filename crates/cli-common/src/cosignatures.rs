//! Who cosigned a log's checkpoint, and when. Cosignatures are the only timestamps in a log that other
//! parties confirm.

use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use eunoe_evidence::Agreement;

pub use eunoe_verifier::cosigners::{format_cosigners, names, times_ms};
pub use eunoe_verifier::text::time;

use crate::evidence::unproved;
use crate::failure::Failure;

/// Maximum tolerated clock skew.
const CLOCK_SKEW_S: u64 = 300;

/// The maximum age of a log.
#[derive(Args)]
pub struct MaxAge {
    /// Reject a log that was not cosigned within this many seconds, because an old copy hides later entries
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    max_age: Option<u64>,
}

impl MaxAge {
    /// Checks the cosignature timestamps against the local clock.
    pub fn check(&self, agreement: &Agreement) -> Result<(), Failure> {
        let Some(max_age_s) = self.max_age else {
            return Ok(());
        };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let signed = agreement.cosigners.iter().map(|cosigned| cosigned.time_s);
        // A timestamp in the future would make the log appear fresh indefinitely.
        let past = signed.filter(|time_s| *time_s <= now.as_secs().saturating_add(CLOCK_SKEW_S));
        let newest_s = past.max().ok_or_else(|| {
            let problem =
                "the checkpoint has no cosignature, or only ones dated in the future, so its age is unknown";
            unproved("age", &problem)
        })?;
        let age_s = now.as_secs().saturating_sub(newest_s);
        match age_s > max_age_s {
            true => Err(unproved(
                "age",
                &format!(
                    "last cosigned {age_s} seconds ago, at {}",
                    time(newest_s.saturating_mul(1_000))
                ),
            )),
            false => Ok(()),
        }
    }
}
