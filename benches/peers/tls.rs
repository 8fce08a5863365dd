//! TLS connections to PostgreSQL, with the same certificates and client library as Eunoe's.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_postgres::tls::NoTlsStream;
use tokio_postgres::{Client, Config, Connection, NoTls};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::system::Failure;

/// The SSLRequest message of PostgreSQL's protocol: its length, and the code 1234 5679.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];

/// A server's certificate and key as PEM, and a client that trusts them.
pub(crate) struct Certificates {
    pub(crate) certificate: Vec<u8>,
    pub(crate) key: Vec<u8>,
    connector: TlsConnector,
}

impl Certificates {
    /// Reads those of the first node of a development cluster.
    pub(crate) fn of_node(cluster_dir: &Path) -> Result<Self, Failure> {
        let read = |name: &str| fs::read(cluster_dir.join("tls").join(name));
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(&read("ca.pem")?)?)?;
        let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(Self {
            certificate: read("node-1.pem")?,
            key: read("node-1.key")?,
            connector: Arc::new(config).into(),
        })
    }

    pub(crate) async fn connect(
        &self,
        port: u16,
    ) -> Result<(Client, Connection<TlsStream<TcpStream>, NoTlsStream>), Failure> {
        let mut socket = TcpStream::connect(("127.0.0.1", port)).await?;
        socket.set_nodelay(true)?;
        socket.write_all(&SSL_REQUEST).await?;
        if socket.read_u8().await? != b'S' {
            return Err("PostgreSQL refused TLS".into());
        }
        let stream = self.connector.connect("localhost".try_into()?, socket).await?;
        // The stream is encrypted already, so the driver must not negotiate again.
        Ok(Config::new()
            .user("bench")
            .dbname("postgres")
            .connect_raw(stream, NoTls)
            .await?)
    }
}
