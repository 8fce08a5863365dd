//! Disproves a destruction claim: a key or root key has leaked, although the log records it as destroyed.

use sha2::{Digest as _, Sha256};

use crate::encoding::decode_hash;
use crate::json::JsonError;
use crate::leaf::Leaf;

/// The kind of key that leaked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeakedKind {
    /// The key of a subject, a conversation, a day or a tenant.
    Key,
    /// The root key of an epoch.
    Root,
}

/// Parses a file of 32 bytes: raw, or as hexadecimal or base64 with optional surrounding whitespace.
pub fn parse_secret(file: &[u8]) -> Option<[u8; 32]> {
    if let Ok(bytes) = file.try_into() {
        return Some(bytes);
    }
    let text = std::str::from_utf8(file).ok()?.trim();
    decode_hash(text).or_else(|| decode_hex(text))
}

fn decode_hex(text: &str) -> Option<[u8; 32]> {
    let is_hex = text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let (high, low) = text.split_at_checked(32).filter(|_| is_hex)?;
    let half = |digits| u128::from_str_radix(digits, 16).ok().map(u128::to_be_bytes);
    [half(high)?, half(low)?].concat().try_into().ok()
}

/// Proof that the log claimed the destruction of a key that has leaked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disproof {
    /// The kind of key.
    pub surfaced: LeakedKind,
    /// The last epoch in which the key was in use.
    pub epoch: u64,
    /// The index of the entry that commits to the key.
    pub index: u64,
    /// That entry, byte for byte.
    pub leaf: Vec<u8>,
    /// The index of the entry that claims its destruction.
    pub destroyed_index: u64,
}

/// Scans entries for a destruction claim that 32 leaked bytes disprove. Give it, in order, the entries of a
/// log with a verified checkpoint or of a valid receipt.
pub struct LeakScanner {
    kc: [u8; 32],
    root_commit: [u8; 32],
    found: Option<(LeakedKind, u64, u64, Vec<u8>)>,
    destroyed: Option<u64>,
}

impl LeakScanner {
    /// Creates a scanner for the leaked bytes.
    pub fn new(bytes: &[u8; 32]) -> Self {
        Self {
            kc: commitment(b"eunoe/key-commit/v1\0", bytes),
            root_commit: commitment(b"eunoe/root-commit/v1\0", bytes),
            found: None,
            destroyed: None,
        }
    }

    /// Scans the next entry.
    pub fn scan(&mut self, index: u64, entry: &[u8]) -> Result<(), JsonError> {
        match Leaf::parse(entry)? {
            Leaf::KeyErased { key, .. } if key.kc == self.kc => {
                self.find(LeakedKind::Key, key.epoch, index, entry);
            }
            Leaf::Genesis { root, .. } | Leaf::EpochSwitch { root, .. }
                if root.root_commit == self.root_commit =>
            {
                self.find(LeakedKind::Root, root.epoch, index, entry);
            }
            Leaf::EpochDestroyed { destroyed_before, .. } => {
                // Keep the first entry that makes the claim.
                if let Some((_, epoch, _, _)) = &self.found
                    && destroyed_before > *epoch
                    && self.destroyed.is_none()
                {
                    self.destroyed = Some(index);
                }
            }
            Leaf::Genesis { .. }
            | Leaf::KeyCreated { .. }
            | Leaf::EraseFenced { .. }
            | Leaf::EraseCancelled { .. }
            | Leaf::VersionRaised { .. }
            | Leaf::PagesReplaced { .. }
            | Leaf::Retention { .. }
            | Leaf::KeyErased { .. }
            | Leaf::EpochSwitch { .. }
            | Leaf::EpochAborted { .. }
            | Leaf::RootGranted { .. }
            | Leaf::Attested(_)
            | Leaf::LeaseExpired { .. }
            | Leaf::Decommissioned { .. }
            | Leaf::NodeKeys { .. }
            | Leaf::FilesClean { .. }
            | Leaf::FilesPurged { .. }
            | Leaf::NodeAdmitted { .. }
            | Leaf::Restored { .. }
            | Leaf::NodeRemoved { .. }
            | Leaf::VaultRolledBack { .. }
            | Leaf::LogKey(_)
            | Leaf::RoundTrips(_)
            | Leaf::Approval(_)
            | Leaf::Other { .. } => {}
        }
        Ok(())
    }

    fn find(&mut self, surfaced: LeakedKind, epoch: u64, index: u64, entry: &[u8]) {
        if self.found.is_none() {
            self.found = Some((surfaced, epoch, index, entry.to_vec()));
        }
    }

    /// Whether an entry commits to the bytes, regardless of any destruction claim.
    pub fn is_known(&self) -> bool {
        self.found.is_some()
    }

    /// Returns the disproof, if an entry commits to the bytes and a later one claims their destruction.
    pub fn finish(self) -> Option<Disproof> {
        let (surfaced, epoch, index, leaf) = self.found?;
        let destroyed_index = self.destroyed?;
        Some(Disproof {
            surfaced,
            epoch,
            index,
            leaf,
            destroyed_index,
        })
    }
}

fn commitment(domain: &[u8], bytes: &[u8; 32]) -> [u8; 32] {
    Sha256::new()
        .chain_update(domain)
        .chain_update(bytes)
        .finalize()
        .into()
}
