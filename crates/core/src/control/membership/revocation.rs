//! Revoked TLS keys and tokens (ADR 28).

use eunoe_types::{Fault, TimeMs};

use crate::control::backup::sets::last_export;
use crate::control::query::epoch;
use crate::control::scan::prefixed;
use crate::encoding::{row, variants};
use crate::invariant::checks::part;
use crate::state_view::decoded;
use crate::{StateView, table};

/// A command that changes the revocations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevocationCommand {
    /// Revokes a key permanently.
    Key {
        /// SHA-256 of the public key.
        spki_sha256: [u8; 32],
        /// The number of revoked keys when the proposer checked the quorum. Two revocations that each leave a
        /// quorum may not leave one together.
        after: u64,
        /// Time on the proposer's clock.
        time: TimeMs,
    },
    /// Revokes the tokens of the subject with this keyed hash, or extends that revocation.
    Tokens([u8; 32], RevokedTokens),
    /// From the leader: deletes the revocations of tokens that have ended by this time.
    Expire(TimeMs),
}

variants! {
    RevocationCommand {
        1 => Key { spki_sha256, after, time },
        2 => Tokens(subject, revoked),
        3 => Expire(time),
    }
}

/// A revoked key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RevokedKey {
    /// When it was revoked.
    pub time: TimeMs,
}

row! { RevokedKey { time } }

impl RevokedKey {
    pub(crate) fn key(spki_sha256: &[u8; 32]) -> Vec<u8> {
        table::key(table::REVOKED_KEY, &[spki_sha256])
    }
}

/// The revoked tokens of one subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RevokedTokens {
    /// Tokens issued before this time are refused.
    pub issued_before: TimeMs,
    /// When all of those tokens have expired, so that the row can be deleted.
    pub end: TimeMs,
    /// When the revocation was made or last extended.
    pub time: TimeMs,
}

row! { RevokedTokens { issued_before, end, time } }

impl RevokedTokens {
    /// Whether it applies to a token of its subject. A token without a time of issue may be of any age.
    pub fn covers(&self, issued: Option<TimeMs>) -> bool {
        issued.is_none_or(|issued| issued < self.issued_before)
    }

    pub(crate) fn key(subject: &[u8; 32]) -> Vec<u8> {
        table::key(table::REVOKED_TOKENS, &[subject])
    }
}

/// A summary of all revocations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RevocationCounts {
    /// How often the revocations have changed. A node reloads them when it grows.
    pub changes: u64,
    /// The number of revoked keys.
    pub keys: u64,
    /// The number of subjects with revoked tokens.
    pub subjects: u64,
    /// The epoch of the latest revocation.
    pub epoch: u64,
}

row! { RevocationCounts { changes, keys, subjects, epoch } }

impl RevocationCounts {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::REVOCATIONS, &[])
    }
}

/// Returns the summary of all revocations.
pub fn revocation_counts(view: &dyn StateView) -> Result<RevocationCounts, Fault> {
    Ok(decoded(view, &RevocationCounts::key(), RevocationCounts::decode)?.unwrap_or_default())
}

/// Returns the revocation of the key with this SHA-256.
pub fn revoked_key(view: &dyn StateView, spki_sha256: &[u8; 32]) -> Result<Option<RevokedKey>, Fault> {
    decoded(view, &RevokedKey::key(spki_sha256), RevokedKey::decode)
}

/// Returns all revoked keys, by their SHA-256.
pub fn revoked_keys(view: &dyn StateView) -> Result<Vec<([u8; 32], RevokedKey)>, Fault> {
    let rows = prefixed(view, &[table::REVOKED_KEY], usize::MAX)?;
    rows.iter()
        .map(|(key, row)| Ok((part(key, 0)?, RevokedKey::decode(row)?)))
        .collect()
}

/// Returns the revocation of the tokens of the subject with this keyed hash.
pub fn revoked_subject(view: &dyn StateView, subject: &[u8; 32]) -> Result<Option<RevokedTokens>, Fault> {
    decoded(view, &RevokedTokens::key(subject), RevokedTokens::decode)
}

/// Returns all revocations of tokens, by the keyed hash of their subject.
pub fn revoked_subjects(view: &dyn StateView) -> Result<Vec<([u8; 32], RevokedTokens)>, Fault> {
    let rows = prefixed(view, &[table::REVOKED_TOKENS], usize::MAX)?;
    rows.iter()
        .map(|(key, row)| Ok((part(key, 0)?, RevokedTokens::decode(row)?)))
        .collect()
}

/// Whether the cluster has backups and a revocation was made in the current epoch. Only a new epoch is
/// exported, and makes the earlier exports unusable.
pub fn has_unsaved_revocation(view: &dyn StateView) -> Result<bool, Fault> {
    let counts = revocation_counts(view)?;
    Ok(counts.changes > 0
        && last_export(view)?.is_some()
        && epoch(view)?.is_some_and(|row| row.epoch == counts.epoch))
}

/// Whether the cluster has backups, and the key trees of an epoch after the latest revocation are not exported
/// yet. A restore could then lose that revocation.
pub fn revocation_awaits_export(view: &dyn StateView) -> Result<bool, Fault> {
    let counts = revocation_counts(view)?;
    Ok(counts.changes > 0 && last_export(view)?.is_some_and(|export| export.epoch <= counts.epoch))
}
