//! Serves the console over TLS.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::serve::Listener;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_types::pem;
use rustls::ServerConfig;

use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the files are used before they are read again, so that a renewal needs no restart.
const RELOAD_INTERVAL: Duration = Duration::from_mins(1);

/// A listener whose handshakes run concurrently, so that a slow one delays no other.
pub(crate) struct TlsListener<Inner: Listener> {
    inner: Inner,
    /// The certificate chain and the key.
    files: [PathBuf; 2],
    acceptor: (TlsAcceptor, Instant),
    handshakes: JoinSet<Option<(TlsStream<Inner::Io>, SocketAddr)>>,
}

fn acceptor([cert, key]: &[PathBuf; 2]) -> Result<TlsAcceptor, Failure> {
    let unusable = |path: &PathBuf, problem: &dyn std::fmt::Display| {
        Failure::usage(format!("{} {problem}", path.display()))
    };
    let chain = pem::certificates(&files::read_bytes(cert)?).map_err(|problem| unusable(cert, &problem))?;

    let secret = pem::private_key(&files::read_bytes(key)?).map_err(|problem| unusable(key, &problem))?;

    let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, secret));
    let config = config
        .map_err(|error| Failure::usage(format!("--tls-key cannot be used with --tls-cert: {error}")))?;
    Ok(Arc::new(config).into())
}

impl<Inner: Listener> TlsListener<Inner> {
    pub(crate) fn new(inner: Inner, files: [PathBuf; 2]) -> Result<Self, Failure> {
        Ok(Self {
            inner,
            acceptor: (acceptor(&files)?, Instant::now()),
            files,
            handshakes: JoinSet::new(),
        })
    }
}

impl<Inner: Listener<Addr = SocketAddr>> Listener for TlsListener<Inner> {
    type Io = TlsStream<Inner::Io>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            let (stream, address) = tokio::select! {
                Some(ended) = self.handshakes.join_next() => match ended {
                    Ok(Some(done)) => return done,
                    Ok(None) | Err(_) => continue,
                },
                accepted = self.inner.accept() => accepted,
            };
            if self.acceptor.1.elapsed() >= RELOAD_INTERVAL {
                // The files may be in the middle of a renewal.
                self.acceptor = (
                    acceptor(&self.files).unwrap_or_else(|_| self.acceptor.0.clone()),
                    Instant::now(),
                );
            }
            let handshake = tokio::time::timeout(HANDSHAKE_TIMEOUT, self.acceptor.0.accept(stream));
            self.handshakes
                .spawn(async move { Some((handshake.await.ok()?.ok()?, address)) });
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }
}
