//! Reads certificates and keys from the PEM files that a node's configuration names.

use std::path::{Path, PathBuf};

use eunoe_cluster::config::{Config, VaultConfig};
use eunoe_types::pem::{self, PemError};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::reload::{self, Unreadable};

/// Maximum size of a PEM file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why a file cannot be used. It never quotes the contents.
#[derive(Debug, thiserror::Error)]
pub enum PemFileError {
    /// The file cannot be read.
    #[error("{0} {1}")]
    Unreadable(PathBuf, Unreadable),
    /// The file does not contain what it should.
    #[error("{0} {1}")]
    Contents(PathBuf, PemError),
}

/// A file as it was read.
pub(super) struct PemFile {
    path: PathBuf,
    pub(super) bytes: Result<Vec<u8>, Unreadable>,
}

impl PemFile {
    pub(super) fn read(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            bytes: reload::read(path, FILE_BYTES_MAX),
        }
    }

    pub(super) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, PemFileError> {
        self.parse(pem::certificates)
    }

    pub(super) fn key(&self) -> Result<PrivateKeyDer<'static>, PemFileError> {
        self.parse(pem::private_key)
    }

    fn parse<T>(&self, parse: fn(&[u8]) -> Result<T, PemError>) -> Result<T, PemFileError> {
        match &self.bytes {
            Ok(bytes) => parse(bytes).map_err(|problem| PemFileError::Contents(self.path.clone(), problem)),
            Err(problem) => Err(PemFileError::Unreadable(self.path.clone(), *problem)),
        }
    }
}

/// The CA files for clients, the witnesses and the key server.
pub(crate) fn other_authorities(config: &Config) -> Vec<&PathBuf> {
    let witnesses = config.audit.witnesses.iter();
    let mut files = Vec::from_iter(witnesses.filter_map(|witness| witness.ca.as_ref()));
    files.extend(config.tls.client_authorities.iter().map(|it| &it.ca));
    if let VaultConfig::Transit(options, _) = &config.vault {
        files.extend(&options.ca_file);
    }
    files
}

/// Fails if a CA file for clients, a witness or the key server is unusable.
pub fn check_other_authorities(config: &Config) -> Result<(), PemFileError> {
    let mut files = other_authorities(config).into_iter();
    files.try_for_each(|path| PemFile::read(path).certificates().map(drop))
}
