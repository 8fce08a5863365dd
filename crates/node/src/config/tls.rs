//! `[tls]`: who this node is to others, and how long a node's certificate may last.

use std::path::PathBuf;

use serde::Deserialize;

use super::{ConfigError, require};

/// A month, and a day more: authorities date certificates back a little.
const CERTIFICATE_DAYS: u32 = 31;

/// PEM files, and what is asked of nodes' certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsConfig {
    /// The authority of clients and nodes.
    pub ca: PathBuf,
    /// This node's certificate, and what leads to the authority.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// Days that a node's certificate may last, this one's too: 1 to 1,000,000. Clients' certificates may last longer.
    pub certificate_days_max: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TlsFile {
    ca: PathBuf,
    cert: PathBuf,
    key: PathBuf,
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
            certificate_days_max,
        })
    }
}
