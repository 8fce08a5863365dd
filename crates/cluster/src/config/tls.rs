//! `[tls]`: this node's identity, the authorities that it trusts, and the maximum lifetime of node certificates.

use std::path::PathBuf;

use eunoe_types::Grant;
use serde::Deserialize;

use super::{ConfigError, GRANTS_MAX, grant, require};

/// A month plus a day, because CAs backdate certificates slightly.
const CERTIFICATE_DAYS: u32 = 31;

/// The PEM files, and the requirements for node certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsConfig {
    /// The CA of clients and nodes.
    pub ca: PathBuf,
    /// The clients that it may certify.
    pub ca_grant: Grant,
    /// Further authorities, which certify no node.
    pub client_authorities: Vec<ClientAuthority>,
    /// This node's certificate and its chain to the CA.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// A file with the hashes of keys that this node refuses.
    pub revoked: Option<PathBuf>,
    /// Maximum lifetime in days of any node's certificate, including this node's: 1 to 1,000,000. Client
    /// certificates may last longer.
    pub certificate_days_max: u32,
    /// Whether the keys in `members` are accepted even though the cluster has recorded others.
    pub accept_configured_keys: bool,
}

/// An authority that certifies only some clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientAuthority {
    /// Its certificates.
    pub ca: PathBuf,
    /// The clients that it may certify.
    pub grant: Grant,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ClientAuthorityFile {
    /// PEM file with the authority's certificates. The node reloads the file when it changes.
    ca: PathBuf,
    /// The roles that its certificates may have.
    roles: Vec<String>,
    /// The tenants that its certificates may be for. Only `["*"]` permits a certificate for all tenants, and the role
    /// `operator`.
    tenants: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TlsFile {
    /// PEM file with the certificate authority of clients and nodes.
    ca: PathBuf,
    /// The roles of the clients that `ca` may certify. Default: all.
    ca_roles: Option<Vec<String>>,
    /// Up to 16 further authorities, which certify only clients.
    #[serde(default)]
    client_authorities: Vec<ClientAuthorityFile>,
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
    /// Accepts the keys in `members` although the cluster has recorded others, unless it has retired them. Set it only
    /// after the nodes' keys were lost, until `eunoe cluster change-key` has recorded the new ones.
    #[serde(default)]
    accept_configured_keys: bool,
}

impl TlsFile {
    pub(super) fn read(self) -> Result<TlsConfig, ConfigError> {
        let certificate_days_max = self.certificate_days_max.unwrap_or(CERTIFICATE_DAYS);
        require(
            (1..=1_000_000).contains(&certificate_days_max),
            "tls.certificate_days_max",
            "must be 1 to 1000000",
        )?;
        require(
            self.client_authorities.len() <= GRANTS_MAX,
            "tls.client_authorities",
            "must have at most 16 entries",
        )?;
        let authorities = self
            .client_authorities
            .into_iter()
            .enumerate()
            .map(|(index, file)| {
                let prefix = format!("tls.client_authorities[{index}].");
                require(
                    !file.roles.is_empty(),
                    &format!("{prefix}roles"),
                    "must not be empty",
                )?;
                let grant = grant(&prefix, Some(&file.roles), Some(&file.tenants))?;
                Ok(ClientAuthority { ca: file.ca, grant })
            });
        Ok(TlsConfig {
            ca: self.ca,
            ca_grant: grant("tls.ca_", self.ca_roles.as_deref(), None)?,
            client_authorities: authorities.collect::<Result<_, _>>()?,
            cert: self.cert,
            key: self.key,
            revoked: self.revoked,
            certificate_days_max,
            accept_configured_keys: self.accept_configured_keys,
        })
    }
}
