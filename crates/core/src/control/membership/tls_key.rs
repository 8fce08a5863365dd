//! Changes to a member's TLS key (docs/operations/certificates.md#change-a-nodes-key).
//!
//! A majority approves the new key, which is then pending: members accept it in addition to the current one.
//! When the node reports that it uses the new key, the old one is retired permanently.

use eunoe_types::{Fault, NodeId, TimeMs};

use crate::control::membership::revocation::revoked_key;
use crate::control::query::{node, nodes};
use crate::control::scan::prefixed;
use crate::encoding::{fields, row, variants};
use crate::state_view::decoded;
use crate::{Capability, StateView, table};

/// A step in the change of a member's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyChange {
    /// The member.
    pub node: NodeId,
    /// SHA-256 of its new public key.
    pub spki_sha256: [u8; 32],
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

fields! { KeyChange { node, spki_sha256, time } }

/// A command that changes which keys a member may present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyCommand {
    /// From an operator: makes an approved key pending, in place of any other pending key.
    Announce(KeyChange),
    /// From the member: it uses the pending key.
    Adopt(KeyChange),
}

variants! {
    KeyCommand {
        1 => Announce(change),
        2 => Adopt(change),
    }
}

/// What a key is to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsKeyStatus {
    /// It is the node's key.
    Current,
    /// It was announced for the node.
    Pending,
    /// It may be announced for the node.
    New,
    /// It is retired or revoked, or belongs to another node.
    Used,
    /// The node is not a member.
    NoMember,
    /// The cluster version does not allow key changes yet.
    Unsupported,
}

/// A node's pending key. The row outlives a removal, so that a node that has loaded the key learns of it.
pub(crate) struct PendingKeyRow(pub(crate) [u8; 32]);

row! { PendingKeyRow { 0 } }

impl PendingKeyRow {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::PENDING_TLS_KEY, &[&node.0.to_be_bytes()])
    }
}

pub(crate) fn retired_row_key(spki_sha256: &[u8; 32]) -> Vec<u8> {
    table::key(table::RETIRED_TLS_KEY, &[spki_sha256])
}

/// Returns the key that was announced for a node and that it does not use yet.
pub fn pending_tls_key(view: &dyn StateView, node: NodeId) -> Result<Option<[u8; 32]>, Fault> {
    Ok(decoded(view, &PendingKeyRow::key(node), PendingKeyRow::decode)?.map(|row| row.0))
}

/// Returns whether a node has replaced this key.
pub fn is_retired_tls_key(view: &dyn StateView, spki_sha256: &[u8; 32]) -> Result<bool, Fault> {
    Ok(view.get(&retired_row_key(spki_sha256))?.is_some())
}

/// Returns whether any node has ever replaced its key.
pub fn has_retired_tls_key(view: &dyn StateView) -> Result<bool, Fault> {
    Ok(!prefixed(view, &[table::RETIRED_TLS_KEY], 1)?.is_empty())
}

/// Returns what a key is to node `id`.
pub fn tls_key_status(view: &dyn StateView, id: NodeId, key: &[u8; 32]) -> Result<TlsKeyStatus, Fault> {
    if !Capability::TlsKeyChanges.is_enabled(view)? {
        return Ok(TlsKeyStatus::Unsupported);
    }
    let Some(member) = node(view, id)?.filter(|row| row.state.is_admitted()) else {
        return Ok(TlsKeyStatus::NoMember);
    };
    if revoked_key(view, key)?.is_some() {
        return Ok(TlsKeyStatus::Used);
    }
    if member.spki_sha256 == *key {
        return Ok(TlsKeyStatus::Current);
    }
    if pending_tls_key(view, id)? == Some(*key) {
        return Ok(TlsKeyStatus::Pending);
    }
    for other in nodes(view)? {
        if other.spki_sha256 == *key || pending_tls_key(view, other.id)? == Some(*key) {
            return Ok(TlsKeyStatus::Used);
        }
    }
    Ok(match is_retired_tls_key(view, key)? {
        true => TlsKeyStatus::Used,
        false => TlsKeyStatus::New,
    })
}

/// The key and the site that a node's certificate binds together.
#[derive(Clone, Copy)]
pub struct CertificateClaims<'a> {
    /// SHA-256 of the public key.
    pub spki_sha256: &'a [u8; 32],
    /// The site.
    pub site: &'a str,
}

/// Returns whether a certificate with this key and site could replace that of member `id`.
pub(crate) fn is_new_key(
    view: &dyn StateView,
    id: NodeId,
    claims: CertificateClaims<'_>,
) -> Result<bool, Fault> {
    let is_at_site = node(view, id)?.is_some_and(|member| member.site == claims.site);
    Ok(is_at_site && tls_key_status(view, id, claims.spki_sha256)? == TlsKeyStatus::New)
}
