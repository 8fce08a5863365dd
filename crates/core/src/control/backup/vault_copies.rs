//! Copies of the holders' vaults, which every export of the key trees then contains (ADR 0062). A copy is ciphertext
//! under a key in the holder's key server or token, so it ends when the holder destroys that share.

use eunoe_types::{Fault, NodeId};

use super::sets::last_export;
use crate::control::{current_share_keys, epoch, root};
use crate::encoding::{AtMost, fields, row};
use crate::state_view::decoded;
use crate::{StateView, table};

/// Enough for the largest secret of a vault, its wrapped key and the framing.
const COPY_BYTES_MAX: usize = 8_192;

/// The copy of one slot of a vault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VaultCopy {
    /// The epoch and the attempt of the root that the share belongs to.
    pub root: (u64, u32),
    /// What the vault has returned.
    pub bytes: Vec<u8>,
}

fields! { VaultCopy { root, bytes: AtMost(COPY_BYTES_MAX) } }

/// A node offers a copy of its vault, or reports that it offers none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportVaultCopy {
    /// The node.
    pub node: NodeId,
    /// `None` if its configuration does not allow copies.
    pub copy: Option<VaultCopy>,
}

fields! { ReportVaultCopy { node, copy } }

/// What a node has reported. It outlives the node's removal, as the copies in backups do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VaultCopyRow {
    /// Whether its last report had a copy.
    pub is_offering: bool,
    /// Its last copy, if it has ever offered one.
    pub copy: Option<VaultCopy>,
    /// The index of the log entry that stored that copy.
    pub index: u64,
}

row! { VaultCopyRow { is_offering, copy, index } }

impl VaultCopyRow {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::VAULT_COPY, &[&node.0.to_be_bytes()])
    }
}

/// Returns what a node has reported, if anything.
pub fn vault_copy(view: &dyn StateView, node: NodeId) -> Result<Option<VaultCopyRow>, Fault> {
    decoded(view, &VaultCopyRow::key(node), VaultCopyRow::decode)
}

/// Returns the root whose share a restore needs from a node: the current one or, for a holder that was away, the one
/// whose share decrypts its deferred share. `None` if the node is no holder.
pub fn share_to_copy(view: &dyn StateView, node: NodeId) -> Result<Option<(u64, u32)>, Fault> {
    let is_holder = root(view)?.is_some_and(|root| root.sharing.holders.contains(&node));
    let Some(now) = epoch(view)?.filter(|_| is_holder) else {
        return Ok(None);
    };
    let key = current_share_keys(view)?.and_then(|keys| keys.of(node).copied());
    let own = u32::try_from(now.attempt)
        .ok()
        .map(|attempt| (now.epoch, attempt));
    Ok(key.map(|key| key.root).or(own))
}

/// The copies for the current root.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VaultCopies {
    /// Whether any of its holders offers copies.
    pub is_offered: bool,
    /// The number of copies that a restore needs.
    pub threshold: usize,
    /// The holders whose copies the last export has.
    pub exported: Vec<NodeId>,
    /// The holders whose copies the next export will add.
    pub unexported: Vec<NodeId>,
    /// The holders that have neither a copy nor declined.
    pub missing: Vec<NodeId>,
}

impl VaultCopies {
    /// Reads them from the state.
    pub fn read(view: &dyn StateView) -> Result<Self, Fault> {
        let Some((now, root)) = epoch(view)?.zip(root(view)?) else {
            return Ok(Self::default());
        };
        let export = last_export(view)?.filter(|export| export.epoch == now.epoch);
        let mut copies = Self {
            threshold: root.sharing.threshold.into(),
            ..Self::default()
        };
        for node in root.sharing.holders {
            let needed = share_to_copy(view, node)?;
            let Some(row) = vault_copy(view, node)? else {
                copies.missing.push(node);
                continue;
            };
            copies.is_offered |= row.is_offering;
            let is_current = row.copy.is_some_and(|copy| Some(copy.root) == needed);
            match (is_current, export.is_some_and(|export| row.index <= export.index)) {
                (true, true) => copies.exported.push(node),
                (true, false) => copies.unexported.push(node),
                (false, _) if row.is_offering => copies.missing.push(node),
                (false, _) => {}
            }
        }
        Ok(copies)
    }

    fn stored(&self) -> usize {
        self.exported.len() + self.unexported.len()
    }

    /// Whether enough holders offer copies, or may still do so.
    pub fn may_suffice(&self) -> bool {
        self.is_offered && self.stored() + self.missing.len() >= self.threshold
    }

    /// Whether the key trees must not be saved yet. Their export would end the shares of the last one that has enough
    /// copies.
    pub fn are_awaited(&self) -> bool {
        self.may_suffice() && self.stored() < self.threshold
    }

    /// Whether another export would add copies that a restore can use.
    pub fn need_export(&self) -> bool {
        self.stored() >= self.threshold && !self.unexported.is_empty()
    }
}
