//! A certificate authority that signs the certificates of nodes and clients (EC P-256).

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use eunoe_types::pem;
use eunoe_types::{Role, TenantId};
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData, SanType, SerialNumber, SubjectPublicKeyInfo, date_time_ymd,
};
use rustls::pki_types::CertificateDer;
use rustls::server::ParsedCertificate;
use sha2::{Digest as _, Sha256};
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

use crate::encoding::{hex, random};
use crate::failure::Failure;
use crate::files::{self, Access};
use crate::output::{self, Output};

/// The file name of the authority's certificate.
pub const CA_CERT: &str = "ca.pem";
/// The file name of the authority's private key.
pub const CA_KEY: &str = "ca.key";
/// The name in the certificate of every production node, so that an address can change without a new one.
pub const SERVER_NAME: &str = "eunoe.internal";
/// The validity of a new authority.
pub const AUTHORITY_VALIDITY: Validity = Validity {
    hours_before: 1,
    days_after: 3_650,
};
/// Less than the 31 days that a node accepts. The hour allows for a clock that is behind.
pub const NODE_VALIDITY: Validity = Validity {
    hours_before: 1,
    days_after: 30,
};

/// A validity period around the time of signing.
#[derive(Clone, Copy)]
pub struct Validity {
    /// Hours before now at which it starts.
    pub hours_before: u64,
    /// Days after now at which it ends.
    pub days_after: u64,
}

/// Signs the certificates of one realm.
pub struct Signer {
    realm: String,
    issuer: Issuer<'static, KeyPair>,
    certificate: CertificateDer<'static>,
    expires: ASN1Time,
}

impl Signer {
    /// Returns the certificate and the key of a new authority, as PEM.
    pub fn generate(name: &str, validity: Validity) -> Result<(String, String), Failure> {
        let key = generate_key()?;
        Ok((self_signed(name, &key, validity)?.pem(), key.serialize_pem()))
    }

    /// Opens the authority whose certificate is the first in `cert`, or returns why it is unusable.
    pub fn from_pem(realm: &str, cert: &str, key: &str) -> Result<Self, &'static str> {
        let not_a_key = "its key is not an unencrypted private key in PEM";
        let unusable = "its certificate is not usable";
        let key = pem::private_key(key.as_bytes()).map_err(|_| not_a_key)?;
        let key = KeyPair::try_from(&key).map_err(|_| not_a_key)?;
        if pin(&public_key_in(cert).ok_or(unusable)?) != pin(&key) {
            return Err("its key is not the key of its certificate");
        }
        let certificate = pem::certificates(cert.as_bytes())
            .map_err(|_| unusable)?
            .swap_remove(0);
        let expires = parse_x509_certificate(&certificate)
            .map(|(_, parsed)| parsed.validity().not_after)
            .map_err(|_| unusable)?;
        Ok(Self {
            realm: realm.to_owned(),
            issuer: Issuer::from_ca_cert_der(&certificate, key).map_err(|_| unusable)?,
            certificate,
            expires,
        })
    }

    /// Creates an authority, and writes its certificate and key to `dir`.
    pub fn create(dir: &Path, realm: &str, name: &str, validity: Validity) -> Result<Self, Failure> {
        let (cert, key) = Self::generate(name, validity)?;
        files::write(&dir.join(CA_KEY), &key, Access::Private)?;
        files::write(&dir.join(CA_CERT), &cert, Access::Public)?;
        Self::open(dir, realm)
    }

    /// Opens the authority that was created in `dir`.
    pub fn open(dir: &Path, realm: &str) -> Result<Self, Failure> {
        let key = files::read(&dir.join(CA_KEY))?;
        let cert = files::read(&dir.join(CA_CERT))?;
        Self::from_pem(realm, &cert, &key).map_err(|problem| {
            Failure::file(
                &format!("use the authority ({CA_CERT}, {CA_KEY}) in"),
                dir,
                &problem,
            )
        })
    }

    /// Returns the start of the hash of the authority's key, by which `eunoe doctor` names it.
    pub fn id(&self) -> String {
        pin(self.issuer.key()).chars().take(16).collect()
    }

    /// Returns a new certificate of the authority as PEM. It differs from the present one only in its dates
    /// and serial number, so it verifies the same certificates.
    pub fn renew(&self, validity: Validity) -> Result<String, Failure> {
        let foreign =
            || Failure::usage("Eunoe did not create this authority: renew it with the tool that did");
        let (_, old) = parse_x509_certificate(&self.certificate).map_err(|_| foreign())?;
        let name = old.subject().iter_common_name().next();
        let name = name.and_then(|name| name.as_str().ok()).ok_or_else(foreign)?;
        let renewed = self_signed(name, self.issuer.key(), validity)?;
        let (_, new) = parse_x509_certificate(renewed.der()).map_err(|_| foreign())?;
        let is_same = old.subject().as_raw() == new.subject().as_raw()
            && old.issuer().as_raw() == new.issuer().as_raw()
            && old.extensions() == new.extensions();
        is_same.then(|| renewed.pem()).ok_or_else(foreign)
    }

    /// Warns if a certificate that is signed now would outlive the authority. That is not refused, because
    /// renewing the authority repairs it, while a node without a current certificate stops serving.
    pub fn warn_if_outlived(&self, output: Output, validity: Validity) {
        let seconds_left = self.expires.timestamp() - ASN1Time::now().timestamp();
        if u64::try_from(seconds_left).unwrap_or_default() < validity.days_after * 86_400 {
            let message = format!(
                "the authority is valid only until {}, so a new certificate outlives it: renew the authority \
                 with `eunoe setup authority renew`",
                self.expires.to_datetime().date()
            );
            output::warn(output, &message);
        }
    }

    /// Returns a node's certificate as PEM. `hosts` are the DNS names and IP addresses that callers verify.
    pub fn sign_node(
        &self,
        key: &impl PublicKeyData,
        id: u64,
        site: &str,
        hosts: &[&str],
        validity: Validity,
    ) -> Result<String, Failure> {
        let mut params = params(&format!("node {id}"), validity)?;
        for host in hosts {
            params.subject_alt_names.push(match host.parse() {
                Ok(address) => SanType::IpAddress(address),
                Err(_) => SanType::DnsName((*host).try_into().map_err(certificate_error)?),
            });
        }
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        self.sign(params, &node_identity(id, site), key)
    }

    /// Returns a client's certificate as PEM. `identity` is the path of its SPIFFE id.
    pub fn sign_client(
        &self,
        key: &impl PublicKeyData,
        role: Role,
        identity: &str,
        validity: Validity,
    ) -> Result<String, Failure> {
        let mut params = params(role.name(), validity)?;
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        self.sign(params, identity, key)
    }

    fn sign(
        &self,
        mut params: CertificateParams,
        identity: &str,
        key: &impl PublicKeyData,
    ) -> Result<String, Failure> {
        let uri = format!("spiffe://{}/{identity}", self.realm);
        let uri = SanType::URI(uri.try_into().map_err(certificate_error)?);
        params.subject_alt_names.push(uri);
        let cert = params.signed_by(key, &self.issuer).map_err(certificate_error)?;
        Ok(cert.pem())
    }
}

/// Returns the path of a node's SPIFFE id.
pub fn node_identity(id: u64, site: &str) -> String {
    format!("site/{site}/node/{id}")
}

/// Returns the path of a client's SPIFFE id. Without a tenant, it covers all tenants.
pub fn client_identity(role: Role, tenant: Option<&str>, recipient: Option<&str>) -> Result<String, Failure> {
    // An operator reads no content, and administers the cluster only with this scope.
    let tenant = tenant.or((role == Role::Operator).then_some("*"));
    let tenant =
        tenant.ok_or_else(|| Failure::usage("--tenant is missing: name a tenant, or '*' for all"))?;
    if tenant != "*" {
        TenantId::new(tenant).map_err(|error| Failure::usage(format!("--tenant: {error}")))?;
    }
    if (role == Role::Recipient) != recipient.is_some() {
        return Err(Failure::usage(
            "--role recipient and --recipient must be given together",
        ));
    }
    let suffix = recipient.map(|name| format!("/name/{name}")).unwrap_or_default();
    Ok(format!("tenant/{tenant}/role/{role}{suffix}"))
}

/// Generates a private key. It names the curve, because the library's default differs between its releases.
pub fn generate_key() -> Result<KeyPair, Failure> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(certificate_error)
}

/// Generates a private key, and writes it to a file that only its owner can read.
pub fn create_key(path: &Path) -> Result<KeyPair, Failure> {
    let key = generate_key()?;
    files::write(path, &key.serialize_pem(), Access::Private)?;
    Ok(key)
}

/// Reads the public key of the first certificate in a file, whether or not it has expired.
pub fn public_key(path: &Path) -> Result<SubjectPublicKeyInfo, Failure> {
    public_key_in(&files::read(path)?)
        .ok_or_else(|| Failure::file("read", path, &"it contains no usable certificate"))
}

/// Returns the public key in a PEM text.
pub fn public_key_in(text: &str) -> Option<SubjectPublicKeyInfo> {
    let der = pem::certificates(text.as_bytes()).ok()?.swap_remove(0);
    let key = ParsedCertificate::try_from(&der).ok()?.subject_public_key_info();
    SubjectPublicKeyInfo::from_der(key.as_ref()).ok()
}

/// Returns the SHA-256 of a public key (SPKI) in hex.
pub fn pin(key: &impl PublicKeyData) -> String {
    hex(&Sha256::digest(key.subject_public_key_info()))
}

fn self_signed(name: &str, key: &KeyPair, validity: Validity) -> Result<Certificate, Failure> {
    let mut params = params(name, validity)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.self_signed(key).map_err(certificate_error)
}

fn params(common_name: &str, validity: Validity) -> Result<CertificateParams, Failure> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    // The default is derived from the key, so a renewal would repeat it.
    params.serial_number = Some(SerialNumber::from_slice(&random::<16>()?));
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now = date_time_ymd(1970, 1, 1) + Duration::from_secs(since_epoch.as_secs());
    params.not_before = now - Duration::from_secs(validity.hours_before * 3_600);
    params.not_after = now + Duration::from_secs(validity.days_after * 86_400);
    Ok(params)
}

#[expect(clippy::needless_pass_by_value, reason = "map_err passes the error by value")]
fn certificate_error(error: rcgen::Error) -> Failure {
    Failure::io("create certificates", &error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_on_the_curve_p256() {
        assert_eq!(
            generate_key().unwrap().algorithm(),
            &rcgen::PKCS_ECDSA_P256_SHA256
        );
    }
}
