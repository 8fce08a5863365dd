//! `[tls]`: this node's identity, and the maximum lifetime of node certificates.

use std::path::PathBuf;

use serde::Deserialize;

use super::{ConfigError, require};

/// A month plus a day, because CAs backdate certificates slightly.
const CERTIFICATE_DAYS: u32 = 31;

/// The PEM files, and the requirements for node certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsConfig {
    /// The CA of clients and nodes.
    pub ca: PathBuf,
    /// This node's certificate and its chain to the CA.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// A file with the hashes of keys that this node refuses.
    pub revoked: Option<PathBuf>,
    /// Maximum lifetime in days of any node's certificate, including this node's: 1 to 1,000,000. Client
    /// certificates may last longer.
    pub certificate_days_max: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TlsFile {
    /// PEM file with the certificate authority of clients and nodes.
    ca: PathBuf,
    /// PEM file with this node's certificate, followed by any intermediates.
    cert: PathBuf,
    /// PEM file with this node's private key.
    key: PathBuf,
    /// File with the keys of clients and nodes that this node refuses, in addition to those revoked with
    /// `eunoe cluster revoke`. Each line has the SHA-256 of a public key in hex, and `#` starts a comment. The
    /// node reloads the file when it changes.
    revoked: Option<PathBuf>,
    /// Longest validity of a node's certificate, including this node's, in days: 1 to 1,000,000. Client
    /// certificates may be valid for longer.
    certificate_days_max: Option<u32>,
}

impl TlsFile {
    pub(super) fn read(self) -> Result<TlsConfig, ConfigError> {
        let certificate_days_max = self.certificate_days_max.unwrap_or(CERTIFICATE_DAYS);
        require(
            (1..=1_000_000).contains(&certificate_days_max),
            "tls.certificate_days_max",
            "must be 1 to 1000000",
        )?;
        Ok(TlsConfig {
            ca: self.ca,
            cert: self.cert,
            key: self.key,
            revoked: self.revoked,
            certificate_days_max,
        })
    }
}
