//! The transparency log as everybody may see it: checkpoints that this node signs, tiles and entries (erasure.md §6.2).

use std::sync::{Arc, Mutex, PoisonError};

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use eunoe_core::StateView;
use eunoe_core::control::{self, Command, LogTree, Reply};
use eunoe_evidence::{
    Checkpoint, Failed, Kept, Policy, ResidencyError, SignedCheckpoint, TileId, TileKind, encode_entries,
    encode_hashes, tile_hashes,
};
use eunoe_node::context::Shared;
use eunoe_node::custody::keys::BARRIER_TIMEOUT;
use eunoe_node::env;
use eunoe_node::error::NodeError;
use eunoe_node::groups::SubmitError;
use eunoe_node::telemetry::metrics;
use eunoe_node::transparency::{cosign, log_key};
use eunoe_types::{ErasureId, Fault, GroupId};

use super::audit::{Audit, Unpublished};
use super::policy::policy;
use super::witnesses::Witnesses;
use super::{receipts, residency_report};

/// Checkpoints that the nodes are asked to sign, one after the other, until enough do.
const ATTEMPTS: u32 = 3;

const TEXT: &str = "text/plain; charset=utf-8";
const BYTES: &str = "application/octet-stream";

/// The log of this node.
pub(crate) struct PublicLog {
    shared: Arc<Shared>,
    witnesses: Witnesses,
    /// Served while the node signs nothing, and while nothing new is to be signed.
    last: Mutex<Option<SignedCheckpoint>>,
}

impl PublicLog {
    pub(crate) fn new(shared: Arc<Shared>) -> Result<Self, NodeError> {
        Ok(Self {
            witnesses: Witnesses::new(&shared.config.audit.witnesses)?,
            shared,
            last: Mutex::default(),
        })
    }

    /// Reads the control group's state as far as it is applied here: what is applied is committed, and stays.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn StateView) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, Unpublished> {
        let control = self.shared.group(GroupId::CONTROL).ok_or(Unpublished::NotYet)?;
        let done = self.shared.blocking(move || control.with_view(read)).await;
        match done {
            Ok(Ok(Ok(read))) => Ok(read),
            Ok(Ok(Err(fault)) | Err(fault)) => Err(fault.into()),
            Err(_) => Err(Unpublished::NotYet),
        }
    }

    /// A checkpoint of what is applied now that more than half of the nodes sign, if there is one: a node that has signed a
    /// larger one meanwhile does not sign a smaller one.
    pub(super) async fn sign(&self) -> Result<Option<SignedCheckpoint>, Unpublished> {
        let signers = cosign::signers(&self.shared)?.len();
        for attempt in 1.. {
            let Some(mut signed) = self.sign_alone().await? else {
                return Ok(None);
            };
            if let Some(last) = self.cosigned(signed.checkpoint().size()) {
                return Ok(Some(last));
            }
            cosign::gather(&self.shared, &mut signed).await?;
            let cosigned = signed.note().signatures().len() - 1;
            if 2 * cosigned > signers || attempt == ATTEMPTS {
                self.witnesses.gather(&self.shared, &mut signed).await?;
                self.remember(&signed);
                return Ok(Some(signed));
            }
        }
        Ok(None)
    }

    /// Keeps a checkpoint to be served again, unless there is a larger one, or as large a one with more signatures: one that
    /// was asked for earlier may be ready later.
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

    /// Signs what is applied now with the log's key, if this node holds it.
    async fn sign_alone(&self) -> Result<Option<SignedCheckpoint>, Unpublished> {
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
        let log_key = log_key::of(&genesis, keys.log_key())?;
        if current.as_ref() != Some(log_key.verifier().public_key()) {
            // An epoch has just begun with another key, and this node is about to have it.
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

    /// Whether this node leads the group whose log it is; none when the node ends.
    pub(super) fn leads(&self) -> Option<bool> {
        let control = self.shared.group(GroupId::CONTROL)?;
        Some(control.leadership().is_leader)
    }

    /// What this node says that a verifier may trust.
    pub(super) async fn own_policy(&self) -> Result<Policy, Unpublished> {
        let policy = Policy::parse(self.policy().await?.as_bytes());
        Ok(policy.map_err(|_| Fault::broken("this node's policy is none"))?)
    }

    async fn propose(&self, command: &Command<'_>) -> Result<(), Unpublished> {
        let groups = self.shared.groups().map_err(|_| Unpublished::NotYet)?;
        let reply = groups.propose_control(command.encode().into()).await;
        match Reply::decode(&reply?).map_err(Fault::from)? {
            Reply::Done => Ok(()),
            Reply::Keys(_) | Reply::Rejected(_) | Reply::Erasure { .. } => Err(Unpublished::NotYet),
        }
    }

    /// The last checkpoint, if it is of this size and all nodes have signed it.
    fn cosigned(&self, size: u64) -> Option<SignedCheckpoint> {
        let signers = cosign::signers(&self.shared).ok()?.len();
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let same = last.as_ref().filter(|last| last.checkpoint().size() == size);
        let all = signers + self.shared.config.audit.witnesses.len();
        same.filter(|last| last.note().signatures().len() > all).cloned()
    }
}

#[tonic::async_trait]
impl Audit for PublicLog {
    async fn checkpoint(&self) -> Result<String, Unpublished> {
        // What it signs is remembered; without keys, the last one is served.
        self.sign().await?;
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        last.as_ref().map(ToString::to_string).ok_or(Unpublished::NotYet)
    }

    async fn tile(&self, path: &str) -> Result<Vec<u8>, Unpublished> {
        let tile = TileId::parse(path).map_err(|_| Unpublished::NoSuchTile)?;
        self.read(move |view| content(view, &tile))
            .await?
            .ok_or(Unpublished::NoSuchTile)
    }

    async fn policy(&self) -> Result<String, Unpublished> {
        let now = |view: &dyn StateView| {
            let keys = control::genesis(view)?.zip(control::log_key(view)?);
            Ok((keys, cosign::signers_in(view)?))
        };
        let (keys, signers) = self.read(now).await?;
        let (genesis, log_key) = keys.ok_or(Unpublished::NotYet)?;
        Ok(policy(&genesis, &log_key, &signers, &self.shared.config.audit)?)
    }

    async fn receipt(&self, id: &ErasureId) -> Result<String, Unpublished> {
        let erasure = *id;
        let entries = self.read(move |view| receipts::entries(view, &erasure)).await?;
        let entries = entries.ok_or(Unpublished::NotDestroyed)?;
        let policy = self.own_policy().await?;
        let signed = self.sign().await?.ok_or(Unpublished::NotYet)?;
        // It says DESTROYED only where whoever trusts that policy can see it (erasure.md R17).
        policy.verify(&signed).map_err(|_| Unpublished::NotCosigned)?;
        let sha256 = *policy.sha256();
        let receipt = self.read(move |view| receipts::assemble(view, (&erasure, &entries), &signed, sha256));
        match receipt.await? {
            Ok(receipt) => match eunoe_evidence::verify(&receipt, &policy, Kept::default()) {
                // By this policy a node that did not speak has destroyed nothing, whatever an operator has in his hands.
                Err(Failed::OnEvidence { .. }) => Err(Unpublished::NotDestroyed),
                Ok(_) | Err(_) => Ok(receipt.to_string()),
            },
            Err(error) => {
                metrics::count(&metrics::RECEIPTS_INCOMPLETE, 1, &[]);
                tracing::error!(%erasure, %error, "the log's entries make no receipt of a destroyed erasure");
                Err(Unpublished::Incomplete)
            }
        }
    }

    async fn residency(&self) -> Result<String, Unpublished> {
        self.propose(&Command::SumUpPlaces(env::now())).await?;
        let control = self.shared.group(GroupId::CONTROL).ok_or(Unpublished::NotYet)?;
        let applied = control.read_barrier(BARRIER_TIMEOUT).await;
        applied.map_err(|_| SubmitError::NoLeader)?;
        let policy = self.own_policy().await?;
        let signed = self.sign().await?.ok_or(Unpublished::NotYet)?;
        policy
            .verify_exactly(&signed)
            .map_err(|_| Unpublished::NotCosigned)?;
        let sha256 = *policy.sha256();
        match self
            .read(move |view| residency_report::report(view, &signed, sha256))
            .await?
        {
            Some(Ok(report)) => Ok(report.to_string()),
            Some(Err(ResidencyError::TooLong)) => Err(Unpublished::TooManyPlaces),
            Some(Err(error)) => {
                tracing::error!(%error, "the log's entries make no residency report");
                Err(Unpublished::Incomplete)
            }
            None => Err(Unpublished::NotYet),
        }
    }

    async fn replace_key(&self) -> Result<(), Unpublished> {
        self.propose(&Command::ReplaceLogKey).await
    }
}

/// The bytes of a tile, if the log has it already.
fn content(view: &dyn StateView, tile: &TileId) -> Result<Option<Vec<u8>>, Fault> {
    let last = tile.first() + u64::from(tile.width()) - 1;
    if TileId::holding(tile.kind(), last, control::event_count(view)?).is_none() {
        return Ok(None);
    }
    let broken = || Fault::broken("the transparency log lacks what its size promises");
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

/// The log over plain HTTP, below `/log`.
pub(crate) fn routes(log: Arc<PublicLog>) -> Router {
    Router::new()
        .route("/log/checkpoint", get(checkpoint))
        .route("/log/{*path}", get(tile))
        .with_state(log)
}

async fn checkpoint(State(log): State<Arc<PublicLog>>) -> Response {
    match log.checkpoint().await {
        Ok(checkpoint) => ([(CONTENT_TYPE, TEXT)], checkpoint).into_response(),
        Err(error) => refused(&error),
    }
}

async fn tile(State(log): State<Arc<PublicLog>>, Path(path): Path<String>) -> Response {
    match log.tile(&path).await {
        Ok(content) => ([(CONTENT_TYPE, BYTES)], content).into_response(),
        Err(error) => refused(&error),
    }
}

fn refused(error: &Unpublished) -> Response {
    let status = match error {
        Unpublished::NotYet
        | Unpublished::NotDestroyed
        | Unpublished::NotCosigned
        | Unpublished::TooManyPlaces
        | Unpublished::NotTaken(_) => StatusCode::SERVICE_UNAVAILABLE,
        Unpublished::NoSuchTile => StatusCode::NOT_FOUND,
        Unpublished::Incomplete | Unpublished::Fault(_) => StatusCode::INTERNAL_SERVER_ERROR,
    };
    (status, error.to_string()).into_response()
}
