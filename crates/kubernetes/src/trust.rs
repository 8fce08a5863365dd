//! Refuses a change of the trust bundle or of cert-manager's issuer after which nodes would refuse each other.

use eunoe_cli_common::failure::Failure;
use eunoe_types::Role;
use rustls::pki_types::CertificateDer;
use x509_parser::parse_x509_certificate;

use super::issuer::{Holder, Issuer};
use super::manager::Manager;
use super::removal::delete_certificate;
use super::secrets::{CA, Secret};

/// Changes no certificate of a node or client.
pub(super) async fn check(manager: &Manager, issuer: &Issuer) -> Result<(), Failure> {
    let Manager {
        api, release, record, ..
    } = manager;
    let is_trusted =
        |authority: &str| release.trust_bundle.is_empty() || contains(&release.trust_bundle, authority);
    let mut first = None;
    for node in release
        .nodes
        .iter()
        .filter(|node| record.member(node.id).is_some())
    {
        let name = release.object(node.id);
        let Some(secret) = Secret::read(api, &name).await? else {
            continue;
        };
        let authority = secret.file(CA)?;
        if !is_trusted(&authority) {
            return Err(Failure::usage(format!(
                "certManager.trustBundle lacks the authority of node {}. Keep it until another issuer has replaced \
                 all certificates",
                node.id
            )));
        }
        first.get_or_insert((name, authority));
    }
    let (Issuer::CertManager(wanted), Some((name, authority))) = (issuer, first) else {
        return Ok(());
    };
    let current = api.certificates().get(&name).await?;
    if current.is_some_and(|certificate| certificate.data["spec"]["issuerRef"] == *wanted) {
        return Ok(());
    }
    let next = authority_of(manager, issuer).await?;
    let loaded = if record.trust_bundle.is_empty() {
        &authority
    } else {
        &record.trust_bundle
    };
    match contains(loaded, &next) && is_trusted(&next) {
        true => Ok(()),
        false => Err(Failure::usage(
            "the nodes do not trust the authority of certManager.issuerRef. First upgrade with both authorities in \
             certManager.trustBundle, and then change the issuer",
        )),
    }
}

/// An issuer shows its authority only in what it issues. This certificate names no role, so nodes refuse it.
async fn authority_of(manager: &Manager, issuer: &Issuer) -> Result<String, Failure> {
    let name = manager.release.object("probe");
    let issued = issuer
        .issue(manager, &name, None, Holder::Client(Role::Auditor, "probe"))
        .await;
    delete_certificate(manager, &name).await?;
    issued?.file(CA)
}

/// Returns whether a bundle has the name and key of the first certificate of `chain`. A renewal keeps both.
pub(super) fn contains(bundle: &str, chain: &str) -> bool {
    let name_and_key = |der: CertificateDer<'_>| {
        let (_, cert) = parse_x509_certificate(&der).ok()?;
        Some((cert.subject().as_raw().to_vec(), cert.public_key().raw.to_vec()))
    };
    let [bundle, chain] =
        [bundle, chain].map(|text| eunoe_types::pem::certificates(text.as_bytes()).unwrap_or_default());
    let first = chain.into_iter().next().and_then(name_and_key);
    first.is_some_and(|first| {
        bundle
            .into_iter()
            .filter_map(name_and_key)
            .any(|each| each == first)
    })
}

#[cfg(test)]
mod tests {
    use eunoe_cli_common::certificates::{AUTHORITY_VALIDITY, Signer};

    use super::*;

    #[test]
    fn an_authority_is_found_anywhere_in_a_bundle() {
        let [one, two] = [(); 2].map(|()| Signer::generate("test", AUTHORITY_VALIDITY).unwrap().0);
        assert!(contains(&format!("{two}{}", one.replace('\n', "\r\n")), &one));
        assert!(!contains(&two, &one));
    }

    #[test]
    fn a_renewed_authority_is_the_one_that_nodes_trust() {
        let (cert, key) = Signer::generate("test", AUTHORITY_VALIDITY).unwrap();
        let signer = Signer::from_pem("realm", &cert, &key).unwrap();
        let renewed = signer.renew(AUTHORITY_VALIDITY).unwrap();
        assert!(renewed != cert && contains(&cert, &renewed));
    }
}
