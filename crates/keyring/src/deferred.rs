//! Shares for holders that are away while a root is generated (docs/design/erasure.md#absent-holders).

use eunoe_core::control::{ShareKey, ShareKeys};
use eunoe_crypto::{DealtRoot, DeferredShare, RootShare, SecretBytes};
use eunoe_types::{Fault, NodeId};

use crate::KeyringError;

/// Returns the share keys of `root`. A node that has a key in `absent` keeps that one.
pub fn derive_share_keys(
    dealt: &DealtRoot,
    root: (u64, u32),
    holders: &[NodeId],
    absent: &[ShareKey],
) -> Result<ShareKeys, KeyringError> {
    let key = |(position, node): (usize, &NodeId)| {
        if let Some(earlier) = absent.iter().find(|key| key.node == *node) {
            return Ok(*earlier);
        }
        Ok(ShareKey {
            node: *node,
            root,
            public: share_at(dealt, position)?.public_key()?,
        })
    };
    let keys = holders.iter().enumerate().map(key);
    Ok(ShareKeys {
        root,
        keys: keys.collect::<Result<_, KeyringError>>()?,
        reserve: absent
            .iter()
            .filter(|key| !holders.contains(&key.node))
            .copied()
            .collect(),
    })
}

/// Encrypts the absent holders' shares to their keys.
pub fn defer_shares(dealt: &DealtRoot, keys: &ShareKeys) -> Result<Vec<DeferredShare>, KeyringError> {
    let absent = keys.keys.iter().enumerate();
    let absent = absent.filter(|(_, key)| key.root != keys.root);
    absent
        .map(|(position, key)| Ok(share_at(dealt, position)?.defer(&key.public, &name_of(keys.root))?))
        .collect()
}

/// Decrypts a holder's share of `root` with the earlier share that defines its key. Returns `None` if the
/// deferred share is for another key or another root.
pub fn open_deferred(
    earlier: &SecretBytes,
    deferred: &DeferredShare,
    root: (u64, u32),
) -> Option<SecretBytes> {
    let opened = RootShare::decode(earlier)
        .ok()?
        .open_deferred(deferred, &name_of(root));
    Some(opened.ok()?.encode())
}

fn share_at(dealt: &DealtRoot, position: usize) -> Result<RootShare, Fault> {
    let share = dealt.share(position);
    share.ok_or_else(|| Fault::broken("a root has fewer shares than holders"))
}

fn name_of((epoch, attempt): (u64, u32)) -> Vec<u8> {
    [&epoch.to_be_bytes()[..], &attempt.to_be_bytes()].concat()
}
