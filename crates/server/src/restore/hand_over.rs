//! A node's final step when its cluster is lost and the realm is restored elsewhere. It hands its root share
//! over to the first node of the new incarnation, destroys what it holds, and attests to that
//! (docs/design/erasure.md#backup-and-restore).
//!
//! Shares are moved, not copied. Before it releases one, the node durably records that it will never run
//! again. A restore requires this from at least half of the voters, or an operator's claim that they are
//! lost, so that the old cluster cannot continue alongside the new one.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use bytes::Bytes;
use eunoe_cluster::config::{Config, Member};
use eunoe_cluster::env::SystemEntropy;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::signing::attester::Signer;
use eunoe_cluster::vaults;
use eunoe_core::control::{Command, HOLDS_NONE};
use eunoe_crypto::{Entropy as _, HandOver};
use eunoe_proto::peer::holder_service_server::{HolderService, HolderServiceServer};
use eunoe_proto::peer::{
    ForgetSharesRequest, ForgetSharesResponse, GiveShareRequest, GiveShareResponse, ListSharesRequest,
    ListSharesResponse, ShareName,
};
use eunoe_types::{BootId, Fault};
use eunoe_vault::{ErasableVault, Slot, VaultError};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use crate::data_files;
use crate::revocation::RevokedFile;
use crate::serve::{GRACE, peer_server, serve};
use crate::tls::{Acceptor, HandshakeLimits, TlsMaterial};

/// The marker file of a node that handed its share over.
const MARK_FILE: &str = "handed-over";

/// Rejects the data directory of a node that handed its share over.
pub(crate) fn check(data_dir: &Path) -> Result<(), NodeError> {
    let mark = data_dir.join(MARK_FILE);
    if mark.exists() {
        return Err(NodeError::HandedOver(mark));
    }
    Ok(())
}

/// Waits for `bootstrap_node`, the first node of the realm's new incarnation, and serves its requests for
/// shares. Returns when this node has destroyed all its shares. Until then it can be repeated, for the same
/// bootstrap node.
pub async fn hand_over(config: Config, bootstrap_node: &Config) -> Result<(), NodeError> {
    // The nodes that will join list the first one too, and `eunoe setup restore` gives it the lowest id.
    let to = match bootstrap_node.join {
        true => bootstrap_node.members.iter().min_by_key(|member| member.node_id),
        false => bootstrap_node.member(bootstrap_node.node_id),
    };
    let to = to.filter(|_| bootstrap_node.realm == config.realm);
    let to = to.ok_or(NodeError::OtherRealm)?.clone();
    let to_id = to.node_id;
    let material = TlsMaterial::load_for_member(&config)?;
    let directory = PeerDirectory::new(
        config.placement,
        bootstrap_node
            .peer_entries()
            .filter(|(node, _)| *node == to.node_id),
    );
    RevokedFile::load(&config.tls, directory.revocations())?;
    let address = config.listen.peer;
    let listener = TcpListener::bind(address).await;
    let listener = listener.map_err(|source| NodeError::Listen { address, source })?;
    let destroyed = CancellationToken::new();
    let done = destroyed.clone();
    let opened = tokio::task::spawn_blocking(move || Holder::open(&config, &to, destroyed)).await;
    let holder = opened.map_err(|_| NodeError::Panicked)??;
    let acceptor = Acceptor::peers(&material, directory, HandshakeLimits::default())?;
    tracing::info!(
        bootstrap_node = %to_id,
        %address,
        "waiting to hand over this node's root share; the node can never run again afterwards"
    );
    let router = peer_server().add_service(HolderServiceServer::new(holder));
    Ok(serve(listener, acceptor, router, GRACE, done.cancelled_owned()).await?)
}

/// A stopped node reduced to its vault and its attestation key.
struct Holder {
    inner: Arc<Inner>,
    destroyed: CancellationToken,
}

struct Inner {
    vault: Arc<dyn ErasableVault>,
    signer: Signer,
    boot: BootId,
    mark: PathBuf,
    /// The marker file's content, which names the share's recipient.
    line: String,
}

impl Holder {
    /// Opens the node's vault and signing keys. An open vault is locked, which ensures that the node is not
    /// running.
    fn open(config: &Config, to: &Member, destroyed: CancellationToken) -> Result<Self, NodeError> {
        data_files::check_identity(config)?;
        let mark = config.data_dir.join(MARK_FILE);
        let key = hex::encode(to.spki_sha256);
        let line = format!("eunoe hand-over 1: to node {} with key {key}\n", to.node_id);
        match fs::read_to_string(&mark) {
            Ok(given) if given != line => return Err(NodeError::HandedOver(mark)),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(Fault::io("read the recipient of the share", error).into());
            }
            Ok(_) | Err(_) => {}
        }
        let vault = vaults::open(config, false)?;
        let signing = data_files::signing(&config.data_dir)?;
        let signer = Signer::new(config, &*vault, signing)?;
        let mut boot = BootId::default();
        SystemEntropy.fill(&mut boot.0).map_err(|_| NodeError::Entropy)?;
        let inner = Inner {
            vault,
            signer,
            boot,
            mark,
            line,
        };
        Ok(Self {
            inner: Arc::new(inner),
            destroyed,
        })
    }

    /// Runs a blocking vault operation.
    async fn with_vault<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&Inner) -> Result<T, VaultError> + Send + 'static,
    ) -> Result<T, Status> {
        let inner = Arc::clone(&self.inner);
        let result = tokio::task::spawn_blocking(move || operation(&inner)).await;
        match result {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) => {
                tracing::error!(%error, "vault operation failed");
                Err(Status::failed_precondition("vault operation failed"))
            }
            Err(_) => Err(Status::internal("the vault panicked")),
        }
    }
}

#[tonic::async_trait]
impl HolderService for Holder {
    async fn list_shares(
        &self,
        _: Request<ListSharesRequest>,
    ) -> Result<Response<ListSharesResponse>, Status> {
        let held = self.with_vault(|holder| {
            // A key server may still have the key that encrypted a destroyed share. Never offer that share.
            let mut slots = holder.vault.list()?;
            let pending = holder.vault.pending()?;
            slots.retain(|slot| !pending.contains(slot));
            Ok(slots)
        });
        let shares = held.await?.into_iter();
        let shares = shares.map(|slot| ShareName {
            epoch: slot.epoch,
            attempt: slot.attempt,
        });
        Ok(Response::new(ListSharesResponse {
            shares: shares.collect(),
        }))
    }

    async fn give_share(
        &self,
        request: Request<GiveShareRequest>,
    ) -> Result<Response<GiveShareResponse>, Status> {
        let GiveShareRequest { share, public_key } = request.into_inner();
        let ShareName { epoch, attempt } =
            share.ok_or_else(|| Status::invalid_argument("no share is specified"))?;
        let public = public_key[..].try_into();
        let public = public.map_err(|_| Status::invalid_argument("the public key must be 32 bytes"))?;
        let share = self
            .with_vault(move |holder| holder.vault.get(Slot { epoch, attempt }))
            .await?;
        let marked = data_files::write_durably(&self.inner.mark, self.inner.line.as_bytes());
        marked.map_err(|error| {
            tracing::error!(%error, "failed to record the hand-over of the share");
            Status::internal("failed to record the hand-over of the share")
        })?;
        let encrypted = HandOver::seal_to(public, &share);
        let share = encrypted.map_err(|_| Status::invalid_argument("cannot encrypt to this public key"))?;
        tracing::info!(epoch, "the root share was handed over");
        Ok(Response::new(GiveShareResponse { share: share.into() }))
    }

    async fn forget_shares(
        &self,
        request: Request<ForgetSharesRequest>,
    ) -> Result<Response<ForgetSharesResponse>, Status> {
        if !self.inner.mark.exists() {
            return Err(Status::failed_precondition("the share was not handed over"));
        }
        let is_empty = self.with_vault(|holder| {
            for slot in holder.vault.list()? {
                holder.vault.destroy(slot)?;
            }
            Ok(holder.vault.list()?.is_empty())
        });
        if !is_empty.await? {
            return Err(Status::unavailable("the vault's deletion is deferred; try again"));
        }
        let attestation =
            Command::AttestDestroyed(self.inner.signer.attest_destroyed(self.inner.boot, HOLDS_NONE));
        // The restore may be interrupted before it persists the attestation, so keep serving it until then.
        if request.get_ref().recorded {
            self.destroyed.cancel();
        } else {
            tracing::info!("all shares of this node are destroyed; waiting for the new node to record that");
        }
        Ok(Response::new(ForgetSharesResponse {
            word: Bytes::from(attestation.encode()),
        }))
    }
}
