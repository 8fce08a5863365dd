//! Node cosignatures on a checkpoint. Each node signs if the checkpoint matches its own tree
//! (docs/design/erasure.md#transparency-log).

use std::sync::Arc;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_core::StateView;
use eunoe_core::control::{self, NodeKeys};
use eunoe_evidence::{Checkpoint, SignatureLine, SignedCheckpoint};
use eunoe_proto::peer::CosignRequest;
use eunoe_types::{Fault, GroupId};
use futures::future::join_all;

use crate::context::NodeContext;
use crate::signing::attester;
use crate::telemetry::attribute::Attribute;
use crate::telemetry::metrics;

/// A node that does not respond within this time does not cosign.
const COSIGN_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum nodes that sign one checkpoint, so that they and the witnesses fit in a note and in a policy.
const COSIGNERS_MAX: usize = 32;

/// Adds the signatures of all nodes that provide one now. Missing signatures are counted per node in a
/// metric.
#[boxed]
pub async fn collect_cosignatures(
    shared: &Arc<NodeContext>,
    signed: &mut SignedCheckpoint,
) -> Result<(), Fault> {
    let signers = signers(shared)?;
    let text = signed.to_string();
    let requests = signers
        .iter()
        .map(|keys| request_cosignature(shared, keys, &text, signed));
    let lines = join_all(requests).await;
    for (keys, line) in signers.iter().zip(lines) {
        let key = attester::cosigner(shared.config.realm, keys)?;
        let added = match line {
            Some(line) => signed.add_verified(&[line], &key).unwrap_or(false),
            None => false,
        };
        if !added {
            metrics::count(&metrics::COSIGNATURES_MISSED, 1, &[Attribute::Node(keys.node)]);
            tracing::warn!(node = %keys.node, "a node did not sign a checkpoint of the transparency log");
        }
    }
    Ok(())
}

/// Returns the keys of the nodes that are asked to cosign.
pub fn signers(shared: &NodeContext) -> Result<Vec<NodeKeys>, Fault> {
    match shared.group(GroupId::CONTROL) {
        Some(control) => control.with_view(signers_in)?,
        None => Ok(Vec::new()),
    }
}

/// Like `signers`, for a given state: the first of the admitted nodes.
pub fn signers_in(view: &dyn StateView) -> Result<Vec<NodeKeys>, Fault> {
    let mut signers = control::signers(view)?;
    signers.truncate(COSIGNERS_MAX);
    Ok(signers)
}

/// Returns this node's own signature, if it agrees to sign.
#[boxed]
pub async fn own(shared: &Arc<NodeContext>, checkpoint: &Checkpoint) -> Option<SignatureLine> {
    // With damaged entries, the stored subtree hashes could still yield the correct root.
    if shared.log_is_damaged() {
        return None;
    }
    let control = shared.group(GroupId::CONTROL)?;
    let own = Arc::clone(shared);
    let checkpoint = checkpoint.clone();
    let cosigned = shared.blocking(move || own.signer.cosign(&control, &checkpoint));
    match cosigned.await {
        Ok(Ok(line)) => line,
        Ok(Err(fault)) => {
            shared.fail(fault.into());
            None
        }
        Err(error) => {
            shared.fail(error);
            None
        }
    }
}

async fn request_cosignature(
    shared: &Arc<NodeContext>,
    keys: &NodeKeys,
    text: &str,
    signed: &SignedCheckpoint,
) -> Option<SignatureLine> {
    if keys.node == shared.config.node_id {
        return own(shared, signed.checkpoint()).await;
    }
    let request = CosignRequest {
        checkpoint: text.to_owned(),
    };
    let response = shared.peers.cosign(keys.node, request, COSIGN_TIMEOUT).await;
    // The empty line of a node whose tree differs is no signature.
    SignatureLine::parse(&response.ok()?.line).ok()
}
