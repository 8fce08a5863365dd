//! Collects witness cosignatures for a checkpoint. A witness is an independent party that remembers the
//! transparency log's earlier state (docs/design/erasure.md#transparency-log).

use std::sync::Arc;

use eunoe_cluster::config::WitnessConfig;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{LogTree, event_count};
use eunoe_evidence::{SignatureLine, SignedCheckpoint, prove_consistency};
use eunoe_types::{Fault, GroupId};
use eunoe_witness::{CosignRequestError, WitnessClient};
use futures::future::join_all;

/// The witnesses of this cluster's transparency log.
pub(super) struct Witnesses {
    clients: Vec<Arc<WitnessClient>>,
}

impl Witnesses {
    /// Creates clients for the configured witnesses, without contacting them.
    pub(super) fn new(configured: &[WitnessConfig]) -> Result<Self, NodeError> {
        let client = |witness: &WitnessConfig| {
            let client = WitnessClient::new(&witness.url, witness.key.clone(), witness.ca.as_deref());
            client.map(Arc::new).map_err(NodeError::Witness)
        };
        Ok(Self {
            clients: configured.iter().map(client).collect::<Result<_, _>>()?,
        })
    }

    /// Adds the cosignature of every witness that provides one now.
    pub(super) async fn collect_cosignatures(
        &self,
        shared: &Arc<NodeContext>,
        signed: &mut SignedCheckpoint,
    ) -> Result<(), Fault> {
        let requests = self
            .clients
            .iter()
            .map(|client| request_cosignature(shared, client, signed));
        for line in join_all(requests).await.into_iter().flatten() {
            signed
                .add(line)
                .map_err(|_| Fault::broken("a checkpoint cannot hold any more signatures"))?;
        }
        Ok(())
    }
}

async fn request_cosignature(
    shared: &Arc<NodeContext>,
    client: &Arc<WitnessClient>,
    signed: &SignedCheckpoint,
) -> Option<SignatureLine> {
    let control = shared.group(GroupId::CONTROL)?;
    let witness_client = Arc::clone(client);
    let signed = signed.clone();
    let prove = move |old, new| match control.with_view(|view| prove_consistency(&LogTree(view), old, new)) {
        Ok(Ok(proof)) => Ok(proof),
        Ok(Err(_)) => Err(Fault::broken("the transparency log has a gap")),
        Err(fault) => Err(fault),
    };
    let answer = shared
        .blocking(move || witness_client.request_cosignature(&signed, prove))
        .await
        .ok()?;
    let witness = client.key().name();
    let evidence = &shared.rollback_evidence;
    match answer {
        Ok(cosignature) => {
            evidence.set_witness(witness.to_string(), false);
            Some(cosignature.line)
        }
        Err(error) => {
            tracing::warn!(%witness, %error, "a witness did not sign a checkpoint of the transparency log");
            if shows_rollback(shared, &error).await? {
                evidence.set_witness(witness.to_string(), true);
            }
            None
        }
    }
}

/// Returns whether a witness has cosigned a log that the cluster's does not extend. `None` without a quorum.
async fn shows_rollback(shared: &NodeContext, error: &CosignRequestError<Fault>) -> Option<bool> {
    let CosignRequestError::Ahead(leaves) = *error else {
        // 422 is the status for a consistency proof that does not verify.
        return Some(matches!(
            error,
            CosignRequestError::Contradicted(_) | CosignRequestError::Refused(422)
        ));
    };
    // Another node may have submitted a later checkpoint.
    let control = shared.group(GroupId::CONTROL)?;
    control.read_barrier(BARRIER_TIMEOUT).await.ok()?;
    Some(control.with_view(event_count).ok()?.ok()? < leaves)
}
