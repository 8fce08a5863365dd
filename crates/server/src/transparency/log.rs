//! The public view of the transparency log: checkpoints that this node signs, tiles and entries
//! (docs/design/erasure.md#transparency-log).

use std::sync::{Arc, Mutex, PoisonError};

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::env;
use eunoe_cluster::groups::SubmitError;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::telemetry::metrics;
use eunoe_cluster::transparency::{cosign, log_key};
use eunoe_core::StateView;
use eunoe_core::control::{self, Command, LogTree, Reply};
use eunoe_evidence::{
    Checkpoint, Failed, Policy, Proof, RequesterProof, SignedCheckpoint, TileId, TileKind, encode_entries,
    encode_hashes, tile_hashes,
};
use eunoe_proto::audit::ResidencyPage;
use eunoe_types::{ErasureId, Fault, GroupId};

use super::audit::{Audit, AuditError};
use super::inclusion::proof;
use super::policy::policy;
use super::residency_report::ReportPart;
use super::witnesses::Witnesses;
use super::{receipts, residency_report};

/// Maximum successive checkpoints that the nodes are asked to cosign until enough of them do.
const ATTEMPTS: u32 = 3;

const TEXT: &str = "text/plain; charset=utf-8";
const BYTES: &str = "application/octet-stream";

/// This node's view of the transparency log.
pub(crate) struct TransparencyLog {
    shared: Arc<NodeContext>,
    witnesses: Witnesses,
    /// The last checkpoint. Served while the node cannot sign, and while there is nothing new to sign.
    last: Mutex<Option<SignedCheckpoint>>,
}

impl TransparencyLog {
    pub(crate) fn new(shared: Arc<NodeContext>) -> Result<Self, NodeError> {
        Ok(Self {
            witnesses: Witnesses::new(&shared.config.audit.witnesses)?,
            shared,
            last: Mutex::default(),
        })
    }

    /// Reads the control group's applied state on this node. Applied entries are committed and never change.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn StateView) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, AuditError> {
        let control = self.shared.group(GroupId::CONTROL).ok_or(AuditError::NotYet)?;
        let done = self.shared.blocking(move || control.with_view(read)).await;
        match done {
            Ok(Ok(Ok(read))) => Ok(read),
            Ok(Ok(Err(fault)) | Err(fault)) => Err(fault.into()),
            Err(_) => Err(AuditError::NotYet),
        }
    }

    /// Signs a checkpoint of the applied state, if possible, and retries until a majority of nodes cosign it.
    /// A node that has meanwhile cosigned a larger checkpoint does not sign a smaller one.
    pub(super) async fn sign(&self) -> Result<Option<SignedCheckpoint>, AuditError> {
        let signers = cosign::signers(&self.shared)?.len();
        for attempt in 1.. {
            let Some(mut signed) = self.sign_with_log_key().await? else {
                return Ok(None);
            };
            if let Some(last) = self.cosigned(signed.checkpoint().size()) {
                return Ok(Some(last));
            }
            cosign::collect_cosignatures(&self.shared, &mut signed).await?;
            let cosigned = signed.note().signatures().len() - 1;
            if 2 * cosigned > signers || attempt == ATTEMPTS {
                self.witnesses
                    .collect_cosignatures(&self.shared, &mut signed)
                    .await?;
                self.remember(&signed);
                return Ok(Some(signed));
            }
        }
        Ok(None)
    }

    /// Caches a checkpoint unless the cached one is larger, or equally large with more signatures. Requests
    /// may complete out of order.
    fn remember(&self, signed: &SignedCheckpoint) {
        let rank = |signed: &SignedCheckpoint| {
            let signatures = signed.note().signatures().len();
            (signed.checkpoint().size(), signatures)
        };
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if last.as_ref().is_none_or(|before| rank(signed) > rank(before)) {
            *last = Some(signed.clone());
        }
    }

    /// Signs the applied state with the log's key, if this node holds it.
    async fn sign_with_log_key(&self) -> Result<Option<SignedCheckpoint>, AuditError> {
        let now = |view: &dyn StateView| {
            Ok((
                control::genesis(view)?,
                control::frontier(view)?,
                control::log_key(view)?,
            ))
        };
        let (Some(genesis), frontier, current) = self.read(now).await? else {
            return Ok(None);
        };
        let Ok(keys) = self.shared.keyring.unsealed() else {
            return Ok(None);
        };
        let log_key = log_key::from_seed(&genesis, keys.log_key())?;
        if current.as_ref() != Some(log_key.verifier().public_key()) {
            // An epoch with a new key has just started, and this node is about to receive it.
            return Ok(None);
        }
        let origin = log_key.verifier().name().as_str();
        let signed = Checkpoint::new(origin, frontier.size(), frontier.root(), Vec::new())
            .ok()
            .and_then(|checkpoint| {
                let line = log_key.sign(&checkpoint).ok()?;
                SignedCheckpoint::new(checkpoint, vec![line]).ok()
            });
        let signed = signed.ok_or_else(|| Fault::broken("the transparency log has no checkpoint"))?;
        Ok(Some(signed))
    }

    /// Returns whether this node leads the control group. `None` when the node is shutting down.
    pub(super) fn leads(&self) -> Option<bool> {
        let control = self.shared.group(GroupId::CONTROL)?;
        Some(control.leadership().is_leader)
    }

    /// Returns the verification policy that this node publishes.
    pub(super) async fn own_policy(&self) -> Result<Policy, AuditError> {
        let policy = Policy::parse(self.policy().await?.as_bytes());
        Ok(policy.map_err(|_| Fault::broken("this node's verification policy is invalid"))?)
    }

    async fn propose(&self, command: &Command<'_>) -> Result<(), AuditError> {
        let groups = self.shared.groups().map_err(|_| AuditError::NotYet)?;
        let reply = groups.propose_control(command.encode().into()).await;
        match Reply::decode(&reply?).map_err(Fault::from)? {
            Reply::Done => Ok(()),
            Reply::Keys(_) | Reply::Rejected(_) | Reply::Erasure { .. } => Err(AuditError::NotYet),
        }
    }

    /// Returns the cached checkpoint if it has this size and all nodes have signed it.
    fn cosigned(&self, size: u64) -> Option<SignedCheckpoint> {
        let signers = cosign::signers(&self.shared).ok()?.len();
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let same = last.as_ref().filter(|last| last.checkpoint().size() == size);
        let all = signers + self.shared.config.audit.witnesses.len();
        same.filter(|last| last.note().signatures().len() > all).cloned()
    }
}

#[tonic::async_trait]
impl Audit for TransparencyLog {
    async fn checkpoint(&self) -> Result<String, AuditError> {
        // Signing updates the cache. Without keys, the cached checkpoint is served.
        self.sign().await?;
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        last.as_ref().map(ToString::to_string).ok_or(AuditError::NotYet)
    }

    async fn tile(&self, path: &str) -> Result<Vec<u8>, AuditError> {
        let tile = TileId::parse(path).map_err(|_| AuditError::NoSuchTile)?;
        self.read(move |view| content(view, &tile))
            .await?
            .ok_or(AuditError::NoSuchTile)
    }

    async fn policy(&self) -> Result<String, AuditError> {
        let now = |view: &dyn StateView| {
            let keys = control::genesis(view)?.zip(control::log_key(view)?);
            Ok((keys, cosign::signers_in(view)?))
        };
        let (keys, signers) = self.read(now).await?;
        let (genesis, log_key) = keys.ok_or(AuditError::NotYet)?;
        Ok(policy(&genesis, &log_key, &signers, &self.shared.config.audit)?)
    }

    async fn receipt(&self, id: &ErasureId) -> Result<String, AuditError> {
        let erasure = *id;
        let entries = self.read(move |view| receipts::entries(view, &erasure)).await?;
        let entries = entries.ok_or(AuditError::NotDestroyed)?;
        let policy = self.own_policy().await?;
        let signed = self.sign().await?.ok_or(AuditError::NotYet)?;
        // A receipt claims DESTROYED only if a verifier that trusts this policy can confirm it
        // (docs/design/erasure.md, rule R17).
        policy.verify(&signed).map_err(|_| AuditError::NotCosigned)?;
        let sha256 = *policy.sha256();
        let receipt = self.read(move |view| receipts::assemble(view, &erasure, &entries, &signed, sha256));
        match receipt.await? {
            Ok(receipt) => match eunoe_evidence::verify(&receipt, &policy, RequesterProof::default()) {
                // Under this policy, a node without an attestation has destroyed nothing, whatever evidence
                // an operator holds.
                Err(Failed::OnEvidence { .. }) => Err(AuditError::NotDestroyed),
                Ok(_) | Err(_) => Ok(receipt.to_string()),
            },
            Err(error) => {
                metrics::count(&metrics::RECEIPTS_INCOMPLETE, 1, &[]);
                tracing::error!(%erasure, %error, "the transparency log's entries do not form a receipt for a destroyed erasure");
                Err(AuditError::Incomplete)
            }
        }
    }

    async fn prove(&self, digests: Vec<[u8; 32]>) -> Result<Vec<Proof>, AuditError> {
        let policy = self.own_policy().await?;
        let signed = self.sign().await?.ok_or(AuditError::NotYet)?;
        policy.verify(&signed).map_err(|_| AuditError::NotCosigned)?;
        self.read(move |view| {
            let prove = |digest| {
                let index = control::logged(view, digest)?;
                proof(
                    view,
                    index.ok_or_else(|| Fault::broken("a logged statement has no leaf"))?,
                    &signed,
                )
            };
            digests.iter().map(prove).collect()
        })
        .await
    }

    async fn residency(&self) -> Result<ReportPart, AuditError> {
        self.propose(&Command::SummariseResidency(env::now())).await?;
        let control = self.shared.group(GroupId::CONTROL).ok_or(AuditError::NotYet)?;
        let applied = control.read_barrier(BARRIER_TIMEOUT).await;
        applied.map_err(|_| SubmitError::NoLeader)?;
        let policy = self.own_policy().await?;
        let signed = self.sign().await?.ok_or(AuditError::NotYet)?;
        policy
            .verify_exactly(&signed)
            .map_err(|_| AuditError::NotCosigned)?;
        let sha256 = *policy.sha256();
        match self
            .read(move |view| residency_report::report(view, &signed, sha256))
            .await?
        {
            Some(Ok(part)) => Ok(part),
            Some(Err(error)) => {
                tracing::error!(%error, "the transparency log's entries do not form a residency report");
                Err(AuditError::Incomplete)
            }
            None => Err(AuditError::NotYet),
        }
    }

    async fn residency_page(&self, page: ResidencyPage) -> Result<ReportPart, AuditError> {
        let control = self.shared.group(GroupId::CONTROL).ok_or(AuditError::NotYet)?;
        // Another node may have served the first page.
        let applied = control.read_barrier(BARRIER_TIMEOUT).await;
        applied.map_err(|_| SubmitError::NoLeader)?;
        let page = self.read(move |view| residency_report::page(view, page)).await?;
        page.ok_or(AuditError::NoSuchPage)
    }

    async fn replace_key(&self) -> Result<(), AuditError> {
        self.propose(&Command::ReplaceLogKey).await
    }
}

/// Returns a tile's bytes, if the log is large enough to contain it.
fn content(view: &dyn StateView, tile: &TileId) -> Result<Option<Vec<u8>>, Fault> {
    let last = tile.first() + u64::from(tile.width()) - 1;
    if TileId::holding(tile.kind(), last, control::event_count(view)?).is_none() {
        return Ok(None);
    }
    let broken = || Fault::broken("the transparency log has fewer entries than its size indicates");
    let bytes = match tile.kind() {
        TileKind::Hashes { .. } => {
            let hashes = tile_hashes(&LogTree(view), tile);
            encode_hashes(&hashes.map_err(|_| broken())?)
        }
        TileKind::Entries => {
            let entries = (tile.first()..=last).map(|index| control::event(view, index)?.ok_or_else(broken));
            let entries = entries.collect::<Result<Vec<_>, Fault>>()?;
            encode_entries(&entries).map_err(|_| broken())?
        }
    };
    Ok(Some(bytes))
}

/// Routes that serve the log over plain HTTP under `/log`.
pub(crate) fn routes(log: Arc<TransparencyLog>) -> Router {
    Router::new()
        .route("/log/checkpoint", get(checkpoint))
        .route("/log/{*path}", get(tile))
        .with_state(log)
}

async fn checkpoint(State(log): State<Arc<TransparencyLog>>) -> Response {
    match log.checkpoint().await {
        Ok(checkpoint) => ([(CONTENT_TYPE, TEXT)], checkpoint).into_response(),
        Err(error) => error_response(&error),
    }
}

async fn tile(State(log): State<Arc<TransparencyLog>>, Path(path): Path<String>) -> Response {
    match log.tile(&path).await {
        Ok(content) => ([(CONTENT_TYPE, BYTES)], content).into_response(),
        Err(error) => error_response(&error),
    }
}

fn error_response(error: &AuditError) -> Response {
    let status = match error {
        AuditError::NotYet
        | AuditError::NotDestroyed
        | AuditError::NotCosigned
        | AuditError::NoSuchPage
        | AuditError::NotAccepted(_) => StatusCode::SERVICE_UNAVAILABLE,
        AuditError::NoSuchTile => StatusCode::NOT_FOUND,
        AuditError::Incomplete | AuditError::Fault(_) => StatusCode::INTERNAL_SERVER_ERROR,
    };
    (status, error.to_string()).into_response()
}
