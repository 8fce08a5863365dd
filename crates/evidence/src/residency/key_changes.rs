//! Changes to a node's TLS key. A node may change only to the last key that a majority approved for it.

use super::Approvals;
use super::history::{Contradiction, EntryError, Residency};
use crate::json::Object;

/// A new TLS key that was announced for a node. The node may present it from then on, unless another is
/// announced before it is used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyChange {
    /// SHA-256 of the public key that it was to replace.
    pub previous_spki_sha256: [u8; 32],
    /// SHA-256 of the new public key.
    pub spki_sha256: [u8; 32],
    /// When it was announced, in milliseconds since the Unix epoch.
    pub announced_ms: u64,
    /// The approvals of its certificate.
    pub verdicts: Approvals,
    /// When the node started to use it, which retired the previous key. `None` if it has not.
    pub used_ms: Option<u64>,
}

impl Residency {
    pub(super) fn announce_key(&mut self, entry: &Object<'_>) -> Result<(), EntryError> {
        entry.expect_only(&["judges", "node", "spki_sha256", "t", "time"])?;
        let id = entry.number("node")?;
        let approvers = entry.number("judges")?;
        let spki_sha256 = entry.array("spki_sha256")?;
        let announced_ms = entry.number("time")?;
        let site = self.admitted(entry)?.site.clone();
        let verdicts = self.consume_approvals(id, &site, spki_sha256, announced_ms, Some(approvers))?;
        let node = self.admitted(entry)?;
        node.key_changes.push(KeyChange {
            previous_spki_sha256: node.spki_sha256,
            spki_sha256,
            announced_ms,
            verdicts: verdicts.ok_or(Contradiction::NotJudged(id))?,
            used_ms: None,
        });
        Ok(())
    }

    pub(super) fn change_key(&mut self, entry: &Object<'_>) -> Result<(), EntryError> {
        entry.expect_only(&["node", "spki_sha256", "t", "time"])?;
        let id = entry.number("node")?;
        let key = entry.array("spki_sha256")?;
        let node = self.admitted(entry)?;
        let last = node.key_changes.last_mut();
        let pending = last.filter(|last| last.used_ms.is_none() && last.spki_sha256 == key);
        pending.ok_or(Contradiction::NotJudged(id))?.used_ms = Some(entry.number("time")?);
        node.spki_sha256 = key;
        Ok(())
    }
}
