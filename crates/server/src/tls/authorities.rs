//! The authorities that certify clients, each for the roles and tenants of its grant.

use std::sync::Arc;

use eunoe_types::{Grant, Realm};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{AlertDescription, CertificateError, DistinguishedName, Error, RootCertStore};

use super::identity;

/// The authorities of one file.
pub(super) struct Authority {
    verifier: Arc<dyn ClientCertVerifier>,
    roots: Arc<RootCertStore>,
    grant: Grant,
}

impl Authority {
    pub(super) fn new(
        roots: RootCertStore,
        grant: &Grant,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Self, Error> {
        let roots = Arc::new(roots);
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(provider)).build();
        Ok(Self {
            verifier: verifier.map_err(|error| Error::General(error.to_string()))?,
            roots,
            grant: grant.clone(),
        })
    }

    /// Whether one of its certificates has the key of this one.
    fn has_key_of(&self, certificate: &CertificateDer<'_>) -> bool {
        let mut other = RootCertStore::empty();
        other.add_parsable_certificates([certificate.clone()]);
        let mut keys = other.roots.iter().map(|it| &it.subject_public_key_info);
        keys.any(|key| {
            self.roots
                .roots
                .iter()
                .any(|own| own.subject_public_key_info == *key)
        })
    }
}

/// Everything that may certify the other end of an incoming connection.
pub(super) struct Authorities {
    pub(super) realm: Realm,
    /// `tls.ca`, which alone certifies nodes.
    pub(super) own: Authority,
    pub(super) of_clients: Vec<Authority>,
}

fn is_from_another_authority(error: &Error) -> bool {
    matches!(error, Error::InvalidCertificate(problem)
        if matches!(problem.clone().into(), AlertDescription::UnknownCA | AlertDescription::DecryptError))
}

impl Authorities {
    /// Verifies that a chain leads to an authority that may certify its identity.
    pub(super) fn verify(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let client = identity::client(end_entity, self.realm).ok();
        // A listed authority ends a chain. Otherwise one below another would have that one's grant.
        let is_listed = |certificate| self.of_clients.iter().any(|it| it.has_key_of(certificate));
        let intermediates = Vec::from_iter(intermediates.iter().filter(|it| !is_listed(it)).cloned());
        let mut refusal = None;
        for (index, authority) in self.all().enumerate() {
            let is_granted = client
                .as_ref()
                .map_or(index == 0, |it| it.is_within(&authority.grant));
            match authority
                .verifier
                .verify_client_cert(end_entity, &intermediates, now)
            {
                Ok(verified) if is_granted => return Ok(verified),
                Ok(_) => refusal = Some(CertificateError::ApplicationVerificationFailure.into()),
                Err(error) if refusal.as_ref().is_none_or(is_from_another_authority) => refusal = Some(error),
                Err(_) => {}
            }
        }
        Err(refusal.unwrap_or(CertificateError::UnknownIssuer.into()))
    }

    /// Returns the authorities' names, by which a client chooses its certificate.
    pub(super) fn names(&self) -> Vec<DistinguishedName> {
        self.all()
            .flat_map(|it| it.verifier.root_hint_subjects())
            .cloned()
            .collect()
    }

    fn all(&self) -> impl Iterator<Item = &Authority> {
        [&self.own].into_iter().chain(&self.of_clients)
    }
}
