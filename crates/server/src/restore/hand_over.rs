//! The last thing that a node does for its realm, when its cluster is lost and the realm is restored elsewhere: it gives its
//! share of the root to the first node of the new life, destroys what it has, and says so (erasure.md §4.10).
//!
//! Shares are moved, not copied. Before it gives one away the node notes durably that it never runs again: a restore takes that of
//! half of the voters at least, or a person's word that they are lost, so that the former cluster cannot go on beside the new one.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use bytes::Bytes;
use eunoe_core::control::{Command, HOLDS_NONE};
use eunoe_crypto::{Entropy as _, HandOver};
use eunoe_node::config::{Config, Member};
use eunoe_node::custody::attester::Signer;
use eunoe_node::custody::vaults;
use eunoe_node::env::SystemEntropy;
use eunoe_node::error::NodeError;
use eunoe_node::identity::directory::PeerDirectory;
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
use crate::serve::{GRACE, peer_server, serve};
use crate::tls::{Acceptor, HandshakeLimits, TlsMaterial};

/// The file that says that a node gave its share away.
const MARK_FILE: &str = "handed-over";

/// Refuses a data directory whose node gave its share away.
pub(crate) fn check(data_dir: &Path) -> Result<(), NodeError> {
    let mark = data_dir.join(MARK_FILE);
    if mark.exists() {
        return Err(NodeError::HandedOver(mark));
    }
    Ok(())
}

/// Waits for the first node of the realm's new life, `founder`, and gives it what it asks for. Ends when this node has
/// forgotten all that it had. It can be repeated as long as it has not, for the same founder.
pub async fn hand_over(config: Config, founder: &Config) -> Result<(), NodeError> {
    let to = founder
        .member(founder.node_id)
        .filter(|_| founder.realm == config.realm);
    let to = to.ok_or(NodeError::OtherRealm)?.clone();
    let material = TlsMaterial::load(&config)?;
    let directory = PeerDirectory::new(
        config.placement,
        founder.peer_entries().filter(|(node, _)| *node == to.node_id),
    );
    let address = config.listen.peer;
    let listener = TcpListener::bind(address).await;
    let listener = listener.map_err(|source| NodeError::Listen { address, source })?;
    let forgotten = CancellationToken::new();
    let done = forgotten.clone();
    let opened = tokio::task::spawn_blocking(move || Holder::open(&config, &to, forgotten)).await;
    let holder = opened.map_err(|_| NodeError::Panicked)??;
    let acceptor = Acceptor::peers(&material, directory, HandshakeLimits::default())?;
    tracing::info!(
        founder = %founder.node_id,
        %address,
        "this node waits to give its share of the root away; it never runs again after that"
    );
    let router = peer_server().add_service(HolderServiceServer::new(holder));
    Ok(serve(listener, acceptor, router, GRACE, done.cancelled_owned()).await?)
}

/// A node that has nothing left but its vault and its word.
struct Holder {
    inner: Arc<Inner>,
    forgotten: CancellationToken,
}

struct Inner {
    vault: Arc<dyn ErasableVault>,
    signer: Signer,
    boot: BootId,
    mark: PathBuf,
    /// Whom it gives its share, as the mark says it.
    line: String,
}

impl Holder {
    /// Opens what is left of a node. Its vault is locked by whoever has it open: the node does not run.
    fn open(config: &Config, to: &Member, forgotten: CancellationToken) -> Result<Self, NodeError> {
        data_files::check_identity(config)?;
        let mark = config.data_dir.join(MARK_FILE);
        let key: String = to.spki_sha256.iter().map(|byte| format!("{byte:02x}")).collect();
        let line = format!("eunoe hand-over 1: to node {} with key {key}\n", to.node_id);
        match fs::read_to_string(&mark) {
            Ok(given) if given != line => return Err(NodeError::HandedOver(mark)),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(Fault::io("read whom the share was given to", error).into());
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
            forgotten,
        })
    }

    /// Runs what asks the vault.
    async fn ask<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&Inner) -> Result<T, VaultError> + Send + 'static,
    ) -> Result<T, Status> {
        let inner = Arc::clone(&self.inner);
        let asked = tokio::task::spawn_blocking(move || ask(&inner)).await;
        match asked {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error)) => {
                tracing::error!(%error, "the vault does not do what it is asked");
                Err(Status::failed_precondition(
                    "the vault does not do what it is asked",
                ))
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
        let held = self.ask(|holder| {
            // A key server may still have what a destroyed share was sealed under: nobody gets that share.
            let (mut slots, pending) = (holder.vault.list()?, holder.vault.pending()?);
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
            share.ok_or_else(|| Status::invalid_argument("no share is named"))?;
        let public = public_key[..].try_into();
        let public = public.map_err(|_| Status::invalid_argument("a public key is 32 bytes"))?;
        let share = self
            .ask(move |holder| holder.vault.get(Slot { epoch, attempt }))
            .await?;
        let noted = data_files::write_durably(&self.inner.mark, self.inner.line.as_bytes());
        noted.map_err(|error| {
            tracing::error!(%error, "that the share is given away cannot be noted");
            Status::internal("that the share is given away cannot be noted")
        })?;
        let sealed = HandOver::seal_to(public, &share);
        let share = sealed.map_err(|_| Status::invalid_argument("nothing is sealed to this public key"))?;
        tracing::info!(epoch, "the share of the root is given away");
        Ok(Response::new(GiveShareResponse { share: share.into() }))
    }

    async fn forget_shares(
        &self,
        request: Request<ForgetSharesRequest>,
    ) -> Result<Response<ForgetSharesResponse>, Status> {
        if !self.inner.mark.exists() {
            return Err(Status::failed_precondition("the share was not given away"));
        }
        let is_empty = self.ask(|holder| {
            for slot in holder.vault.list()? {
                holder.vault.destroy(slot)?;
            }
            Ok(holder.vault.list()?.is_empty())
        });
        if !is_empty.await? {
            return Err(Status::unavailable("the vault deletes later; ask again"));
        }
        let word = Command::AttestDestroyed(self.inner.signer.word(self.inner.boot, HOLDS_NONE));
        // Whoever restores may break off before the word is written down: until then it is given again.
        if request.get_ref().recorded {
            self.forgotten.cancel();
        } else {
            tracing::info!(
                "every share of this node is destroyed; it waits until the new node has written that down"
            );
        }
        Ok(Response::new(ForgetSharesResponse {
            word: Bytes::from(word.encode()),
        }))
    }
}
