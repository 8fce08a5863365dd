//! Proves to a rolled-back node which shares it had destroyed, with its own signed attestation. Another node's word
//! would be enough to empty its vault.

use eunoe_cluster::signing::attester::{Signer, UNSIGNED};
use eunoe_core::StateView;
use eunoe_core::control::{self, AttestDestroyed, NodeAttestation as _};
use eunoe_evidence::Object;
use eunoe_types::{BootId, Fault, NodeId, TimeMs};

/// How many entries after the start of an epoch are searched for its attestation.
const SEARCHED_MAX: usize = 16_384;
const PAGE: usize = 256;

/// Reads an entry of the transparency log that has the fields of an attestation. The signature is not checked.
fn parse(entry: &[u8]) -> Option<AttestDestroyed> {
    let object = Object::parse(entry).ok()?;
    Some(AttestDestroyed {
        node: NodeId(object.number("node").ok()?),
        boot: BootId(object.array("boot").ok()?),
        epoch: object.number("epoch").ok()?,
        time: TimeMs(0),
        vault: object.text("vault").ok()?.parse().ok()?,
        signature: UNSIGNED,
    })
}

/// Returns the entry in which a node has attested that it holds nothing before an epoch.
pub(super) fn find(view: &dyn StateView, node: NodeId, epoch: u64) -> Result<Option<Vec<u8>>, Fault> {
    let mut from = control::epoch_event(view, epoch)?;
    for _ in 0..SEARCHED_MAX / PAGE {
        let Some(first) = from else { break };
        let page = control::cluster_events(view, first, PAGE)?;
        for index in &page {
            let entry = control::event(view, *index)?.unwrap_or_default();
            if parse(&entry).is_some_and(|it| (it.node, it.epoch) == (node, epoch)) {
                return Ok(Some(entry));
            }
        }
        from = page.last().map(|last| last + 1);
    }
    Ok(None)
}

/// Returns the epoch of an attestation, if this node has signed it. Ed25519 signatures are deterministic.
pub(super) fn own_epoch(signer: &Signer, entry: &[u8]) -> Option<u64> {
    let own = signer.sign(parse(entry)?);
    (own.leaf(Some(own.signature())) == entry).then_some(own.epoch)
}
