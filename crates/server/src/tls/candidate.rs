//! Checks the certificate of a joining node: which node it identifies, and whether a handshake with it would
//! succeed here.

use eunoe_cluster::identity::candidate::{Candidate, CertificateRejection};
use eunoe_cluster::identity::peer::{IdentityError, PeerIdentity};
use eunoe_types::Realm;
use rustls::CertificateError;
use rustls::pki_types::CertificateDer;

use sha2::{Digest as _, Sha256};

use super::{TlsMaterial, identity};

/// Maximum size of a node's PEM certificate, including intermediates.
pub const CERTIFICATE_BYTES_MAX: usize = 64 << 10;

/// Parses the identity in a certificate without verifying its chain.
pub fn read_candidate(pem: &str, realm: Realm) -> Result<Candidate, IdentityError> {
    candidate_of(&chain(pem)?, |certificate| identity::peer(certificate, realm))
}

fn candidate_of(
    chain: &[CertificateDer<'_>],
    identify: impl FnOnce(&[u8]) -> Result<PeerIdentity, IdentityError>,
) -> Result<Candidate, IdentityError> {
    let certificate = chain.first().ok_or(IdentityError::Malformed)?;
    Ok(Candidate {
        identity: identify(certificate)?,
        sha256: Sha256::digest(certificate).into(),
    })
}

impl TlsMaterial {
    /// Returns the identity in a certificate if it currently chains to an authority that this node trusts.
    /// Every peer handshake makes the same checks.
    pub fn verify_candidate(&self, pem: &str) -> Result<Candidate, CertificateRejection> {
        let chain = chain(pem)?;
        let candidate = candidate_of(&chain, |certificate| self.peer(certificate))?;
        let checked = self.current().check(&chain, self.provider());
        checked.map(|()| candidate).map_err(|error| {
            let is_expired = matches!(
                error,
                rustls::Error::InvalidCertificate(
                    CertificateError::Expired
                        | CertificateError::ExpiredContext { .. }
                        | CertificateError::NotValidYet
                        | CertificateError::NotValidYetContext { .. }
                )
            );
            match is_expired {
                true => CertificateRejection::Expired,
                false => CertificateRejection::NotTrusted,
            }
        })
    }
}

fn chain(pem: &str) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    if pem.len() > CERTIFICATE_BYTES_MAX {
        return Err(IdentityError::Malformed);
    }
    eunoe_types::pem::certificates(pem.as_bytes()).map_err(|_| IdentityError::Malformed)
}
