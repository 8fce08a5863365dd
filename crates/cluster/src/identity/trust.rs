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
    /// When the node's own certificate, or an intermediate, expires. A node of 0.4.0 does not say.
    pub own_expires: Option<TimeMs>,
    /// The trusted authorities in ascending order, at most [`TRUSTED_MAX`].
    pub trusted: Vec<SpkiHash>,
}

impl Trust {
    /// Seconds until the issuer's certificate expires. Negative once it has expired.
    pub fn seconds_left(&self, now: TimeMs) -> i64 {
        seconds(self.expires) - seconds(now)
    }

    /// Likewise for the first certificate to expire in the node's chain, which includes the issuer's.
    pub fn chain_seconds_left(&self, now: TimeMs) -> Option<i64> {
        self.own_expires
            .map(|own| seconds(own.min(self.expires)) - seconds(now))
    }
}

fn seconds(time: TimeMs) -> i64 {
    i64::try_from(time.0 / 1_000).unwrap_or(i64::MAX)
}
