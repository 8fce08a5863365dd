//! Client certificates from a development cluster's authority.

use std::fs;
use std::path::Path;

use rcgen::{CertificateParams, Issuer as Authority, KeyPair, SanType, date_time_ymd};

/// A certificate and its key, in PEM.
#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) cert: Vec<u8>,
    pub(crate) key: Vec<u8>,
}

impl Identity {
    /// Loads the development cluster's identity for a role or a node.
    pub(crate) fn of_cluster(tls: &Path, name: &str) -> Self {
        let read = |extension: &str| fs::read(tls.join(format!("{name}.{extension}"))).unwrap();
        Self {
            cert: read("pem"),
            key: read("key"),
        }
    }
}

/// The cluster's certificate authority.
pub(crate) fn authority(tls: &Path) -> Authority<'static, KeyPair> {
    let read = |name: &str| fs::read_to_string(tls.join(name)).unwrap();
    let key = KeyPair::from_pem(&read("ca.key")).unwrap();
    Authority::from_ca_cert_pem(&read("ca.pem"), key).unwrap()
}

/// Issues a certificate that expires at the start of `year`.
pub(crate) fn issue(authority: &Authority<'_, KeyPair>, uri: &str, year: i32) -> Identity {
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![SanType::URI(uri.try_into().unwrap())];
    params.not_after = date_time_ymd(year, 1, 1);
    let key = KeyPair::generate().unwrap();
    Identity {
        cert: params.signed_by(&key, authority).unwrap().pem().into_bytes(),
        key: key.serialize_pem().into_bytes(),
    }
}
