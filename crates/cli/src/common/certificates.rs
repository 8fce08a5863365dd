//! A certificate authority in a directory, which signs the certificates of nodes and clients (EC P-256).

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use eunoe_types::Role;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData, SanType, SerialNumber, SubjectPublicKeyInfo, date_time_ymd,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::server::ParsedCertificate;
use sha2::{Digest as _, Sha256};

use super::encoding::{hex, random};
use super::failure::Failure;
use super::files::{self, Access};

pub(crate) const CA_CERT: &str = "ca.pem";
pub(crate) const CA_KEY: &str = "ca.key";

/// A validity period around the time of signing.
#[derive(Clone, Copy)]
pub(crate) struct Validity {
    pub(crate) hours_before: u64,
    pub(crate) days_after: u64,
}

/// Signs the certificates of one realm.
pub(crate) struct Signer {
    realm: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Signer {
    /// Creates an authority, and writes its certificate and key to `dir`.
    pub(crate) fn create(dir: &Path, realm: &str, name: &str, validity: Validity) -> Result<Self, Failure> {
        let mut params = params(name, validity)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = create_key(&dir.join(CA_KEY))?;
        let cert = params.self_signed(&key).map_err(certificate_error)?;
        files::write(&dir.join(CA_CERT), &cert.pem(), Access::Public)?;
        Ok(Self {
            realm: realm.to_owned(),
            issuer: Issuer::new(params, key),
        })
    }

    /// Opens the authority that was created in `dir`.
    pub(crate) fn open(dir: &Path, realm: &str) -> Result<Self, Failure> {
        let (key_path, cert_path) = (dir.join(CA_KEY), dir.join(CA_CERT));
        let key = KeyPair::from_pem(&files::read(&key_path)?);
        let key = key.map_err(|error| Failure::file("read", &key_path, &error))?;
        if pin(&public_key(&cert_path)?) != pin(&key) {
            return Err(Failure::file("use", &key_path, &"it is not the key of ca.pem"));
        }
        let issuer = Issuer::from_ca_cert_pem(&files::read(&cert_path)?, key);
        Ok(Self {
            realm: realm.to_owned(),
            issuer: issuer.map_err(|error| Failure::file("read", &cert_path, &error))?,
        })
    }

    /// Returns a node's certificate as PEM. `hosts` are the DNS names and IP addresses that callers verify.
    pub(crate) fn sign_node(
        &self,
        key: &impl PublicKeyData,
        (id, site): (u64, &str),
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
        self.sign(params, &format!("site/{site}/node/{id}"), key)
    }

    /// Returns a client's certificate as PEM. `identity` is the path of its SPIFFE id.
    pub(crate) fn sign_client(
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

/// Generates a private key, and writes it to a file that only its owner can read.
pub(crate) fn create_key(path: &Path) -> Result<KeyPair, Failure> {
    let key = KeyPair::generate().map_err(certificate_error)?;
    files::write(path, &key.serialize_pem(), Access::Private)?;
    Ok(key)
}

/// Reads the public key of the first certificate in a file, whether or not it has expired.
pub(crate) fn public_key(path: &Path) -> Result<SubjectPublicKeyInfo, Failure> {
    let malformed = || Failure::file("read", path, &"it contains no usable certificate");
    let der = CertificateDer::from_pem_slice(files::read(path)?.as_bytes()).map_err(|_| malformed())?;
    let parsed = ParsedCertificate::try_from(&der).map_err(|_| malformed())?;
    let key = parsed.subject_public_key_info();
    SubjectPublicKeyInfo::from_der(key.as_ref()).map_err(|_| malformed())
}

/// Returns the SHA-256 of a public key (SPKI) in hex.
pub(crate) fn pin(key: &impl PublicKeyData) -> String {
    hex(&Sha256::digest(key.subject_public_key_info()))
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
