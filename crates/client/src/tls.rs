//! TLS 1.3 client configuration. A rustls feature makes X25519MLKEM768 the preferred key exchange.

use std::sync::Arc;

use rustls::ClientConfig;
use rustls::RootCertStore;
use rustls::crypto::aws_lc_rs;

use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};

use crate::ClientError;
use crate::certificate::ValidityError;
use crate::context::{AUTHORITIES, CHAIN, ClientCertificate, Pem};

/// The PEM data as it was read, kept to detect changes.
#[derive(PartialEq)]
pub(crate) struct Files {
    ca: Vec<CertificateDer<'static>>,
    /// Chain and key.
    certificate: Option<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)>,
}

impl Files {
    pub(crate) fn read(ca: &Pem, certificate: Option<&ClientCertificate>) -> Result<Self, ClientError> {
        let certificate = match certificate {
            None => None,
            Some(own) => Some((own.cert.certificates(CHAIN)?, own.key.key()?)),
        };
        Ok(Self {
            ca: ca.certificates(AUTHORITIES)?,
            certificate,
        })
    }

    /// Returns why the caller's certificate is invalid at `time`, or `None` if it is valid.
    pub(crate) fn validity_error(&self, time: UnixTime) -> Option<ValidityError> {
        let (chain, _) = self.certificate.as_ref()?;
        ValidityError::of(chain.first()?, time)
    }

    /// Builds the configuration that connections share.
    pub(crate) fn config(&self) -> Result<Arc<ClientConfig>, ClientError> {
        let mut roots = RootCertStore::empty();
        for certificate in self.ca.iter().cloned() {
            roots
                .add(certificate)
                .map_err(|error| unusable(AUTHORITIES, &error))?;
        }
        let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|error| unusable("TLS 1.3", &error))?
            .with_root_certificates(roots);
        let mut config = match &self.certificate {
            None => builder.with_no_client_auth(),
            Some((chain, key)) => builder
                .with_client_auth_cert(chain.clone(), key.clone_key())
                .map_err(|error| unusable(CHAIN, &error))?,
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Arc::new(config))
    }
}

fn unusable(what: &str, error: &rustls::Error) -> ClientError {
    ClientError::bad_context(format!("{what} cannot be used: {error}"))
}
