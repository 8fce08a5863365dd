//! Which authorities a node depends on. Operators need that to renew or replace one.

use eunoe_types::TimeMs;

use super::peer::SpkiHash;

/// The most trusted authorities that a node reports.
pub const TRUSTED_MAX: usize = 16;

/// The authorities in the files that a node has loaded, each identified by its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trust {
    /// The trusted authority to which the node's own certificate chains.
    pub issuer: SpkiHash,
    /// When the issuer's certificate expires.
    pub expires: TimeMs,
    /// The trusted authorities in ascending order, at most [`TRUSTED_MAX`].
    pub trusted: Vec<SpkiHash>,
}

impl Trust {
    /// Seconds until the issuer's certificate expires. Negative once it has expired.
    pub fn seconds_left(&self, now: TimeMs) -> i64 {
        let seconds = |time: TimeMs| i64::try_from(time.0 / 1_000).unwrap_or(i64::MAX);
        seconds(self.expires) - seconds(now)
    }
}
