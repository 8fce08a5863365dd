//! The node's certificate, its key and the authority that it trusts, reloaded when the files change.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use eunoe_cluster::config::{Config, TlsConfig};
use eunoe_cluster::identity::peer::{IdentityError, PeerIdentity, SpkiHash};
use eunoe_cluster::identity::trust::Trust;
use eunoe_core::placement::Site;
use eunoe_types::{NodeId, Realm};
use rustls::RootCertStore;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::sign::CertifiedKey;
use sha2::{Digest as _, Sha256};
use tokio::sync::watch;

use super::authorities::{Authorities, Authority};
use super::pem_file::{PemFile, PemFileError};
use super::verifier::verify_server;
use super::{identity, trust};
use crate::data_files;
use crate::reload::ReloadOutcome;

/// Why the TLS material cannot be used. Errors name files but never quote their contents.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read, or is not PEM.
    #[error(transparent)]
    Pem(#[from] PemFileError),
    /// rustls rejects the contents of the files.
    #[error("the certificate or its key cannot be used: {0}")]
    Unusable(#[from] rustls::Error),
    /// The key does not belong to the certificate.
    #[error("`tls.key` is not the key of the first certificate in `tls.cert`")]
    KeyMismatch,
    /// The node's own certificate does not identify a node of the realm, or its validity period is too long.
    #[error("the node's own certificate: {0}")]
    Identity(#[from] IdentityError),
    /// The node's own certificate names another node.
    #[error("the node's own certificate is for node {0}")]
    OtherNode(NodeId),
    /// The node's own certificate names another site.
    #[error("the node's own certificate is for site {0}, not for the one in `site`")]
    OtherSite(Site),
    /// The node's own certificate does not currently verify against the authority.
    #[error("the node's own certificate would fail its peers' verification: {0}")]
    VerificationFailed(rustls::Error),
    /// The node's own key is not the one that the members expect.
    #[error("the node's own key is not the one in `members`")]
    OtherKey,
    /// The files have a key that the cluster does not accept for this node.
    #[error(
        "the node's new key is not announced; run `eunoe cluster change-key` with its certificate, and restart the node if its old key is revoked"
    )]
    NotAnnounced,
}

/// The node's TLS identity. Clones share it, including updates from [`TlsMaterial::reload`]. The key is never
/// displayed.
#[derive(Clone)]
pub struct TlsMaterial {
    inner: Arc<Inner>,
}

struct Inner {
    realm: Realm,
    provider: Arc<CryptoProvider>,
    config: TlsConfig,
    current: watch::Sender<Arc<Loaded>>,
    /// The state of the files at the last reload, so that invalid files are reported only once.
    last_files: Mutex<FileState>,
}

struct FileState {
    fingerprint: [u8; 32],
    valid: bool,
}

/// The last valid contents of the files.
pub(super) struct Loaded {
    own: PeerIdentity,
    pub(super) roots: RootCertStore,
    /// Verifies the chain of an incoming connection.
    pub(super) clients: Authorities,
    pub(super) certified: Arc<CertifiedKey>,
    /// The earliest expiry in the node's own chain.
    expires: SystemTime,
    trust: Option<Trust>,
    /// The keys in `tls.ca`, and then those of each authority of clients.
    authority_keys: Vec<Vec<SpkiHash>>,
}

impl TlsMaterial {
    /// Loads the configured files and checks that they belong to this node and are currently valid. Otherwise
    /// peers would reject them, with errors that appear only in the peers' logs.
    pub fn load(config: &Config) -> Result<Self, TlsError> {
        let material = Self::load_with_any_key(config)?;
        match material.has_configured_key(config) {
            true => Ok(material),
            false => Err(TlsError::OtherKey),
        }
    }

    /// Like [`load`](Self::load), but a node that has run before may have changed its key since its
    /// configuration was written. Its peers decide whether they accept the key.
    pub fn load_for_member(config: &Config) -> Result<Self, TlsError> {
        match data_files::check_identity(config) {
            Ok(()) => Self::load_with_any_key(config),
            Err(_) => Self::load(config),
        }
    }

    /// Whether the key in use is the one in the node's own entry in `members`.
    pub fn has_configured_key(&self, config: &Config) -> bool {
        let own = self.own();
        let member = config.member(own.node);
        member.is_some_and(|member| member.spki_sha256 == own.spki_sha256)
    }

    fn load_with_any_key(config: &Config) -> Result<Self, TlsError> {
        let files = Files::read(&config.tls);
        let provider = Arc::new(aws_lc_rs::default_provider());
        let loaded = files.parse(&config.tls, config.realm, &provider)?;
        let own = loaded.own;
        if own.node != config.node_id {
            return Err(TlsError::OtherNode(own.node));
        }
        if own.site != config.site {
            return Err(TlsError::OtherSite(own.site));
        }
        let inner = Inner {
            realm: config.realm,
            provider,
            config: config.tls.clone(),
            current: watch::Sender::new(Arc::new(loaded)),
            last_files: Mutex::new(FileState {
                fingerprint: files.fingerprint(),
                valid: true,
            }),
        };
        Ok(Self {
            inner: Arc::new(inner),
        })
    }

    /// Reloads the files if they have changed since the last call. Blocks on disk I/O.
    ///
    /// Later handshakes use the new contents. A renewed certificate must identify this node at its site, keep
    /// its key or have one that `is_admitted`, be currently valid, not exceed the maximum validity period,
    /// and chain to an authority in the same files. If the files are unusable, the previous contents stay in
    /// use and the error is returned once for these contents. They are still retried, because a certificate
    /// may not be valid or announced yet.
    pub fn reload(&self, is_admitted: impl Fn(&PeerIdentity) -> bool) -> Result<ReloadOutcome, TlsError> {
        let files = Files::read(&self.inner.config);
        let fingerprint = files.fingerprint();
        let mut last_files = self
            .inner
            .last_files
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let same = last_files.fingerprint == fingerprint;
        if same && last_files.valid {
            return Ok(ReloadOutcome::Unchanged);
        }
        let parsed = self.renewed(&files, is_admitted);
        *last_files = FileState {
            fingerprint,
            valid: parsed.is_ok(),
        };
        match parsed {
            Ok(loaded) => {
                self.inner.current.send_replace(Arc::new(loaded));

                Ok(ReloadOutcome::Reloaded)
            }
            Err(_) if same => Ok(ReloadOutcome::StillInvalid),
            Err(error) => Err(error),
        }
    }

    fn renewed(
        &self,
        files: &Files,
        is_admitted: impl Fn(&PeerIdentity) -> bool,
    ) -> Result<Loaded, TlsError> {
        let Inner { config, realm, .. } = &*self.inner;
        let loaded = files.parse(config, *realm, &self.inner.provider)?;
        let own = self.own();
        let new = loaded.own;
        if new.node != own.node {
            return Err(TlsError::OtherNode(new.node));
        }
        if new.site != own.site {
            return Err(TlsError::OtherSite(new.site));
        }
        if new.spki_sha256 != own.spki_sha256 && !is_admitted(&new) {
            return Err(TlsError::NotAnnounced);
        }
        Ok(loaded)
    }

    /// Seconds until the current certificate or one of its intermediates expires. Negative once one has
    /// expired.
    pub fn seconds_left(&self, now: SystemTime) -> f64 {
        let expires = self.current().expires;
        match expires.duration_since(now) {
            Ok(left) => left.as_secs_f64(),
            Err(expired) => -expired.duration().as_secs_f64(),
        }
    }

    /// The authorities in the current files.
    pub fn trust(&self) -> Option<Trust> {
        self.current().trust.clone()
    }

    /// The keys in `tls.ca`, and then those in each file of `tls.client_authorities`, each in ascending order.
    pub(crate) fn authority_keys(&self) -> Vec<Vec<SpkiHash>> {
        self.current().authority_keys.clone()
    }

    /// This node, as identified by its certificate.
    pub fn own(&self) -> PeerIdentity {
        self.inner.current.borrow().own
    }

    /// The node that a certificate identifies, provided that its validity period is within the limit.
    pub(super) fn peer(&self, certificate: &[u8]) -> Result<PeerIdentity, IdentityError> {
        let Inner { config, realm, .. } = &*self.inner;
        identity::short_lived_peer(certificate, *realm, config.certificate_days_max)
    }

    pub(super) fn realm(&self) -> Realm {
        self.inner.realm
    }

    pub(super) fn provider(&self) -> &Arc<CryptoProvider> {
        &self.inner.provider
    }

    pub(super) fn current(&self) -> Arc<Loaded> {
        Arc::clone(&self.inner.current.borrow())
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Arc<Loaded>> {
        self.inner.current.subscribe()
    }
}

impl fmt::Debug for TlsMaterial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsMaterial")
            .field("own", &self.own().node)
            .finish_non_exhaustive()
    }
}

/// The contents of the files.
struct Files {
    ca: PemFile,
    cert: PemFile,
    key: PemFile,
    client_authorities: Vec<PemFile>,
}

impl Files {
    fn read(config: &TlsConfig) -> Self {
        Self {
            ca: PemFile::read(&config.ca),
            cert: PemFile::read(&config.cert),
            key: PemFile::read(&config.key),
            client_authorities: config
                .client_authorities
                .iter()
                .map(|it| PemFile::read(&it.ca))
                .collect(),
        }
    }

    fn fingerprint(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        let all = [&self.ca, &self.cert, &self.key]
            .into_iter()
            .chain(&self.client_authorities);
        for file in all.map(|file| &file.bytes) {
            let length = file.as_ref().map_or(u64::MAX, |bytes| bytes.len() as u64);
            hash.update(length.to_be_bytes());
            hash.update(file.as_deref().unwrap_or_default());
        }
        hash.finalize().into()
    }

    fn parse(
        &self,
        config: &TlsConfig,
        realm: Realm,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Loaded, TlsError> {
        let authorities = self.ca.certificates()?;
        let roots = root_store(&authorities)?;
        let chain = self.cert.certificates()?;
        let own = identity::short_lived_peer(
            chain.first().map(AsRef::as_ref).unwrap_or_default(),
            realm,
            config.certificate_days_max,
        )?;
        let key = self.key.key()?;
        let mut clients = Authorities {
            realm,
            own: Authority::new(roots.clone(), &config.ca_grant, provider)?,
            of_clients: Vec::new(),
        };
        let mut authority_keys = vec![trust::keys(&authorities)];
        for (file, configured) in self.client_authorities.iter().zip(&config.client_authorities) {
            let certificates = file.certificates()?;
            authority_keys.push(trust::keys(&certificates));
            let roots = root_store(&certificates)?;
            clients
                .of_clients
                .push(Authority::new(roots, &configured.grant, provider)?);
        }
        let certified = match CertifiedKey::from_der(chain, key, provider) {
            Err(rustls::Error::InconsistentKeys(_)) => return Err(TlsError::KeyMismatch),
            certified => Arc::new(certified?),
        };
        let loaded = Loaded {
            own,
            roots,
            clients,
            expires: earliest_expiry(&certified.cert)?,
            trust: trust::describe(&authorities, &certified.cert, provider),
            authority_keys,
            certified,
        };
        let checked = loaded.check(&loaded.certified.cert, provider);
        checked.map_err(TlsError::VerificationFailed)?;
        Ok(loaded)
    }
}

impl Loaded {
    /// Verifies a node's chain as peers do, both as a client and as a server certificate.
    pub(super) fn check(
        &self,
        chain: &[CertificateDer<'_>],
        provider: &CryptoProvider,
    ) -> Result<(), rustls::Error> {
        let now = UnixTime::now();
        let (node, intermediates) = chain
            .split_first()
            .ok_or(rustls::Error::NoCertificatesPresented)?;
        self.clients.verify(node, intermediates, now)?;
        let algorithms = provider.signature_verification_algorithms;
        verify_server(self, node, intermediates, now, algorithms)
    }
}

fn root_store(certificates: &[CertificateDer<'static>]) -> Result<RootCertStore, rustls::Error> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates {
        roots.add(certificate.clone())?;
    }
    Ok(roots)
}

/// The earliest expiry among these certificates.
pub(super) fn earliest_expiry(chain: &[CertificateDer<'_>]) -> Result<SystemTime, IdentityError> {
    let expires = chain.iter().map(|certificate| identity::expiry(certificate));
    let expires = expires.collect::<Result<Vec<_>, _>>()?;
    expires.into_iter().min().ok_or(IdentityError::Malformed)
}
