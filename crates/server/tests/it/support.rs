//! Test fixtures: a certificate authority, various certificates, and node TLS material built from them.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use eunoe_cluster::config::Config;
use eunoe_cluster::identity::peer::PeerEntry;
use eunoe_core::placement::Site;
use eunoe_server::tls::{TlsMaterial, spki_sha256};
use eunoe_types::NodeId;
use hyper_util::rt::TokioIo;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, SanType, date_time_ymd,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};

pub(crate) const REALM: &str = "000102030405060708090a0b0c0d0e0f";

pub(crate) struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
}

/// A certificate and its key.
pub(crate) struct Credentials {
    pub(crate) cert: String,
    pub(crate) key: String,
    pub(crate) der: Vec<u8>,
}

impl Authority {
    pub(crate) fn new() -> Self {
        Self::until(4096)
    }

    /// An authority that expires at the start of `year`.
    pub(crate) fn until(year: i32) -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = date_time_ymd(year, 1, 1);
        let key = KeyPair::generate().unwrap();
        Self {
            issuer: CertifiedIssuer::self_signed(params, key).unwrap(),
        }
    }

    /// The SHA-256 of its public key.
    pub(crate) fn key_hash(&self) -> [u8; 32] {
        spki_sha256(self.issuer.der()).unwrap()
    }

    /// An intermediate authority signed by this one.
    pub(crate) fn intermediate(&self) -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "below");
        let key = KeyPair::generate().unwrap();
        Self {
            issuer: CertifiedIssuer::signed_by(params, key, &self.issuer).unwrap(),
        }
    }

    pub(crate) fn issue(&self, uris: &[String]) -> Credentials {
        self.issue_until(uris, 4096)
    }

    /// A certificate that expires at the start of `year`.
    pub(crate) fn issue_until(&self, uris: &[String], year: i32) -> Credentials {
        self.issue_for(KeyPair::generate().unwrap(), uris, 1975..year)
    }

    fn issue_for(&self, key: KeyPair, uris: &[String], years: Range<i32>) -> Credentials {
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        let uris = uris
            .iter()
            .map(|uri| SanType::URI(uri.as_str().try_into().unwrap()));
        params.subject_alt_names.extend(uris);
        params.not_before = date_time_ymd(years.start, 1, 1);
        params.not_after = date_time_ymd(years.end, 1, 1);
        let cert = params.signed_by(&key, &self.issuer).unwrap();
        Credentials {
            cert: cert.pem(),
            key: key.serialize_pem(),
            der: cert.der().to_vec(),
        }
    }

    /// A new certificate for a node's existing key that expires at the start of `year`.
    pub(crate) fn renew(&self, node: &Node, year: i32) -> Credentials {
        self.renew_as(node, node.site.as_str(), 1975..year)
    }

    /// A new certificate for a node's existing key, with this site and valid during these years.
    pub(crate) fn renew_as(&self, node: &Node, site: &str, years: Range<i32>) -> Credentials {
        let key = KeyPair::from_pem(&node.issued.key).unwrap();
        let uri = format!("spiffe://{REALM}/site/{site}/node/{}", node.id);
        self.issue_for(key, &[uri], years)
    }

    pub(crate) fn client(&self, path: &str) -> Credentials {
        self.issue(&[format!("spiffe://{REALM}/{path}")])
    }

    /// A TLS connector that presents `issued` and trusts this authority.
    pub(crate) fn tls(
        &self,
        issued: &Credentials,
        versions: &[&'static SupportedProtocolVersion],
    ) -> TlsConnector {
        let mut roots = RootCertStore::empty();
        roots.add(self.issuer.der().clone()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let chain = vec![CertificateDer::from(issued.der.clone())];
        let key = PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).unwrap();
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(versions)
            .unwrap()
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)
            .unwrap();
        config.alpn_protocols = vec![b"h2".to_vec()];
        TlsConnector::from(Arc::new(config))
    }

    /// The certificate that the server at `address` presents to the holder of `issued`.
    pub(crate) async fn server_certificate(&self, address: SocketAddr, issued: &Credentials) -> Vec<u8> {
        let tcp = TcpStream::connect(address).await.unwrap();
        let name = ServerName::try_from("localhost").unwrap();
        let stream = self.tls(issued, &[&TLS13]).connect(name, tcp).await.unwrap();
        stream.get_ref().1.peer_certificates().unwrap()[0].to_vec()
    }

    /// A channel to `address` that presents `issued` and connects on first use.
    pub(crate) fn channel(
        &self,
        address: SocketAddr,
        issued: &Credentials,
        versions: &[&'static SupportedProtocolVersion],
    ) -> Channel {
        let tls = self.tls(issued, versions);
        let connector = tower::service_fn(move |_: Uri| {
            let tls = tls.clone();
            async move {
                let tcp = TcpStream::connect(address).await?;
                let name = ServerName::try_from("localhost").unwrap();
                Ok::<_, std::io::Error>(TokioIo::new(tls.connect(name, tcp).await?))
            }
        });
        Endpoint::from_static("http://localhost").connect_with_connector_lazy(connector)
    }
}

/// A node's certificate and listener.
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) site: Site,
    pub(crate) listener: Option<TcpListener>,
    pub(crate) address: SocketAddr,
    pub(crate) issued: Credentials,
}

impl Node {
    pub(crate) async fn new(authority: &Authority, id: u64) -> Self {
        Self::at(authority, id, "de/fra/fra1").await
    }

    /// A node whose certificate names this site.
    pub(crate) async fn at(authority: &Authority, id: u64, site: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let issued = authority.issue(&[format!("spiffe://{REALM}/site/{site}/node/{id}")]);
        Self {
            site: Site::parse(site).unwrap(),
            id: NodeId(id),
            listener: Some(listener),
            address,
            issued,
        }
    }

    pub(crate) fn entry(&self) -> (NodeId, PeerEntry) {
        let spki_sha256 = spki_sha256(&self.issued.der).unwrap();
        (
            self.id,
            PeerEntry {
                address: self.address.to_string(),
                spki_sha256,
                other_keys: Vec::new(),
                site: self.site,
                suspended: false,
            },
        )
    }

    /// The node's TLS material, loaded from files as the server loads it.
    pub(crate) fn material(&self, authority: &Authority) -> TlsMaterial {
        let dir = tempfile::tempdir().unwrap();
        self.write(dir.path(), &authority.issuer.pem());
        TlsMaterial::load(&self.config(dir.path(), self.id.0)).unwrap()
    }

    pub(crate) fn write(&self, dir: &Path, ca: &str) {
        for (name, text) in [
            ("ca.pem", ca),
            ("cert.pem", &self.issued.cert),
            ("key.pem", &self.issued.key),
        ] {
            std::fs::write(dir.join(name), text).unwrap();
        }
    }

    /// A configuration for node `id` with this node's files. It allows the long validity periods of the test
    /// certificates.
    pub(crate) fn config(&self, dir: &Path, id: u64) -> Config {
        let dir = dir.display();
        let spki = hex::encode(self.entry().1.spki_sha256);
        let text = format!(
            r#"
            node_id = {id}
            realm = "{REALM}"
            site = "{site}"
            data_dir = "{dir}"
            no_backup = true
            listen = {{ client = "127.0.0.1:0", peer = "127.0.0.1:0", admin = "127.0.0.1:0" }}
            tls = {{ ca = "{dir}/ca.pem", cert = "{dir}/cert.pem", key = "{dir}/key.pem", certificate_days_max = 1000000 }}
            [[members]]
            node_id = {id}
            client = "localhost:1"
            peer = "{}"
            spki_sha256 = "{spki}"
            site = "{site}"
            "#,
            self.address,
            site = self.site
        );
        Config::parse(&text).unwrap()
    }

    pub(crate) fn ca(authority: &Authority) -> String {
        authority.issuer.pem()
    }
}
