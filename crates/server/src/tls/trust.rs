//! Finds out which of the trusted authorities a node's own certificate depends on.

use std::collections::BTreeSet;
use std::time::UNIX_EPOCH;

use eunoe_cluster::identity::peer::SpkiHash;
use eunoe_cluster::identity::trust::{TRUSTED_MAX, Trust};
use eunoe_types::TimeMs;
use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;

use super::identity;

/// Returns the keys of authorities in ascending order.
pub(super) fn keys(authorities: &[CertificateDer<'_>]) -> Vec<SpkiHash> {
    let keys = authorities
        .iter()
        .map(|authority| identity::spki_sha256(authority));
    Vec::from_iter(BTreeSet::from_iter(keys.flatten()))
}

/// Describes `authorities`. If several of them verify `chain`, as an authority's old and renewed certificates
/// do, the issuer is the one that expires last. Returns `None` if none does.
pub(super) fn describe(
    authorities: &[CertificateDer<'_>],
    chain: &[CertificateDer<'_>],
    provider: &CryptoProvider,
) -> Option<Trust> {
    let (own, intermediates) = chain.split_first()?;
    let own = ParsedCertificate::try_from(own).ok()?;
    let now = UnixTime::now();
    let algorithms = provider.signature_verification_algorithms.all;
    let issuers = authorities.iter().filter_map(|authority| {
        let mut alone = RootCertStore::empty();
        alone.add(authority.clone()).ok()?;
        verify_server_cert_signed_by_trust_anchor(&own, &alone, intermediates, now, algorithms).ok()?;
        Some((
            identity::expiry(authority).ok()?,
            identity::spki_sha256(authority).ok()?,
        ))
    });
    let (expires, issuer) = issuers.max()?;
    let in_ms = |time: std::time::SystemTime| {
        let seconds = time.duration_since(UNIX_EPOCH).ok()?.as_secs();
        Some(TimeMs(seconds.saturating_mul(1_000)))
    };

    Some(Trust {
        issuer,
        expires: in_ms(expires)?,
        own_expires: super::material::earliest_expiry(chain).ok().and_then(in_ms),
        trusted: keys(authorities).into_iter().take(TRUSTED_MAX).collect(),
    })
}
