//! Connects to a telemetry collector over TLS, using the node's certificate. The collector receives the
//! node's metrics and traces, so its host name must be certified by the cluster's authority, like a peer.

use std::sync::Arc;
use std::task::{Context, Poll};

use eunoe_cluster::config::Collector;
use futures::future::{BoxFuture, FutureExt as _};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::Uri;
use tower::Service;

use super::connector::CONNECT_DEADLINE;
use super::verifier::OwnCertificate;
use super::{ConnectError, TlsError, TlsMaterial};

/// A tonic connector for the collector. It ignores the URI and uses its configured address.
#[derive(Clone)]
pub(crate) struct CollectorConnector {
    address: (Arc<str>, u16),
    name: ServerName<'static>,
    material: TlsMaterial,
}

impl CollectorConnector {
    pub(crate) fn new(material: &TlsMaterial, collector: &Collector) -> Result<Self, TlsError> {
        let name = ServerName::try_from(collector.host.clone()).map_err(|_| {
            rustls::Error::General("the collector's name is neither a host name nor an IP address".into())
        })?;
        Ok(Self {
            address: (collector.host.as_str().into(), collector.port),
            name,
            material: material.clone(),
        })
    }

    /// Builds a connector from the current certificates, which may have been renewed. Connections are rare,
    /// so it is not cached.
    fn tls(&self) -> Result<TlsConnector, rustls::Error> {
        let mut config = ClientConfig::builder_with_provider(Arc::clone(self.material.provider()))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_root_certificates(self.material.current().roots.clone())
            .with_client_cert_resolver(Arc::new(OwnCertificate(self.material.clone())));
        config.alpn_protocols = vec![b"h2".to_vec()];
        config.resumption = Resumption::disabled();
        Ok(TlsConnector::from(Arc::new(config)))
    }

    async fn connect(self) -> Result<TokioIo<TlsStream<TcpStream>>, ConnectError> {
        let (host, port) = &self.address;
        let tcp = TcpStream::connect((&**host, *port))
            .await
            .map_err(ConnectError::Tcp)?;
        let unusable = |error| ConnectError::Tls(std::io::Error::other(error));
        let stream = self
            .tls()
            .map_err(unusable)?
            .connect(self.name, tcp)
            .await
            .map_err(ConnectError::Tls)?;
        Ok(TokioIo::new(stream))
    }
}

impl Service<Uri> for CollectorConnector {
    type Response = TokioIo<TlsStream<TcpStream>>;
    type Error = ConnectError;
    type Future = BoxFuture<'static, Result<Self::Response, ConnectError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let connect = self.clone().connect();
        async move {
            tokio::time::timeout(CONNECT_DEADLINE, connect)
                .await
                .unwrap_or(Err(ConnectError::Deadline))
        }
        .boxed()
    }
}
