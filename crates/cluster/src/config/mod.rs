//! The configuration file: its settings and their validation.

mod audit;
mod backup;
mod error;
mod file;
#[cfg(test)]
pub(crate) mod fixture;
mod limits;
mod machine;
mod oidc;
pub mod permits;
pub mod placement;
mod telemetry;
mod tls;
mod vault;
mod web;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use eunoe_core::placement::{Policy, Site};
use eunoe_types::limits::{DATA_GROUPS_MAX, VOTERS_MAX};
use eunoe_types::{Grant, GrantError, NodeId, Realm};

use crate::identity::peer::{PeerEntry, SpkiHash};
use machine::Machine;

pub use audit::{AuditConfig, WitnessConfig};
pub use backup::{BackupConfig, BackupTarget, S3Config};
pub use error::ConfigError;
pub use limits::Limits;
pub use oidc::Oidc;
pub use telemetry::{Collector, TelemetryConfig};
pub use tls::{ClientAuthority, TlsConfig};
pub use vault::VaultConfig;
pub use web::WebConfig;

/// Maximum number of members in a file.
pub const MEMBERS_MAX: usize = 64;
/// Maximum number of issuers, and of client authorities.
const GRANTS_MAX: usize = 16;
/// Maximum length of an address or other text value, in bytes.
const TEXT_BYTES_MAX: usize = 256;

/// The configuration of a node. It contains the paths of keys, never the keys themselves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// This node's id. Never 0, never reused.
    pub node_id: NodeId,
    /// The identity of the data.
    pub realm: Realm,
    /// Where this node is located. Its certificate must name the same site.
    pub site: Site,
    /// The directory for all of its data.
    pub data_dir: PathBuf,
    /// Number of data groups at the bootstrap. It is the same on all members, and stays when groups split.
    pub data_groups: u32,
    /// Relaxes requirements that a developer's machine cannot meet (locked memory).
    pub development: bool,
    /// Whether this node creates the replica table when it leads.
    pub recommended: bool,
    /// Join an existing cluster instead of bootstrapping one.
    pub join: bool,
    /// Store only a share of the root. Such a node joins an existing cluster.
    pub recovery: bool,
    /// Start only after a restore into the data directory.
    pub restored: bool,
    /// The members that this node accepts as voters although its log does not list them.
    pub trusted_voters: Vec<NodeId>,
    /// Where nodes may be located. It is a new realm's initial policy, and applies on this node until the
    /// control group's policy is known.
    pub placement: Policy,
    /// Listen addresses.
    pub listen: Listen,
    /// The node's certificate and CA.
    pub tls: TlsConfig,
    /// The issuers whose tokens are accepted in addition to certificates, with `[identity.oidc]` first.
    pub issuers: Vec<Oidc>,
    /// The known nodes, including this one, sorted by id.
    pub members: Vec<Member>,
    /// Process logging.
    pub log: LogConfig,
    /// Resource limits.
    pub limits: Limits,
    /// Erasure timing.
    pub erasure: Erasure,
    /// Export of spans and metrics.
    pub telemetry: TelemetryConfig,
    /// Where shares of the root are stored.
    pub vault: VaultConfig,
    /// The witnesses that cosign checkpoints of the transparency log.
    pub audit: AuditConfig,
    /// The backup destination. If set, each epoch's key trees are exported before the shares of the previous
    /// root are destroyed.
    pub backup: Option<BackupConfig>,
    /// The web origins that may call the node.
    pub web: WebConfig,
}

/// Erasure timing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Erasure {
    /// Maximum time that a non-urgent erasure waits for a re-key to start, in seconds: 1 to 86,400.
    pub epoch_period_s: u32,
    /// Lease duration in seconds: 5 to 900. This node uses keys for at most this long without contact with
    /// the cluster, and grants leases of this length (docs/design/erasure.md, rule R3).
    pub lease_s: u32,
    /// Deadline for purging the ciphertext of erased keys from all files, in seconds after their epoch: 1 to
    /// 2,592,000. Nodes batch purges for half of it and then rewrite their files.
    pub purge_deadline_s: u32,
    /// Whether this node sets the default brake when it leads, unless one was ever set or removed.
    pub default_brake: bool,
}

impl Erasure {
    /// [`lease_s`](Self::lease_s) in milliseconds.
    pub fn lease_ms(&self) -> u64 {
        u64::from(self.lease_s) * 1_000
    }
}

impl Default for Erasure {
    fn default() -> Self {
        Self {
            epoch_period_s: 600,
            lease_s: 30,
            purge_deadline_s: 7 * 86_400,
            default_brake: true,
        }
    }
}

/// Addresses to listen on, all different.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listen {
    /// For clients.
    pub client: SocketAddr,
    /// For peers.
    pub peer: SocketAddr,
    /// For probes: plain HTTP, not for the public.
    pub admin: SocketAddr,
}

/// A known node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its id.
    pub node_id: NodeId,
    /// Host and port for clients.
    pub client: String,
    /// Host and port for peers.
    pub peer: String,
    /// The hash of the public key that it must present.
    pub spki_sha256: SpkiHash,
    /// Where it is located.
    pub site: Site,
}

/// Settings of the process's log output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// The minimum level that is logged.
    pub level: tracing::level_filters::LevelFilter,
}

fn read_text(path: &Path) -> Result<String, ConfigError> {
    eunoe_types::text_file::read(path).map_err(|source| ConfigError::Read {
        path: path.to_owned(),
        source,
    })
}

impl Config {
    /// Reads and validates the file at `path`, without opening the files that it refers to. The default
    /// limits are sized for this process.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::parse_for(&read_text(path)?, Machine::detect())
    }

    /// Parses and validates a file's text. The default limits are those of the smallest machine.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        Self::parse_for(text, Machine::SMALLEST)
    }

    fn parse_for(text: &str, machine: Machine) -> Result<Self, ConfigError> {
        let file: file::File = toml::from_str(text).map_err(|error| ConfigError::syntax(text, &error))?;
        let mut config = file.read(machine)?;
        config.check()?;
        config.members.sort_by_key(|member| member.node_id);
        Ok(config)
    }

    /// Whether backups get a copy of this node's vault.
    pub fn offers_vault_copies(&self) -> bool {
        self.backup.as_ref().is_some_and(|backup| backup.vault_copies)
    }

    /// The member with this id.
    pub fn member(&self, id: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.node_id == id)
    }

    /// Returns the members as entries for the peer directory.
    pub fn peer_entries(&self) -> impl Iterator<Item = (NodeId, PeerEntry)> + '_ {
        self.members.iter().map(|member| {
            (
                member.node_id,
                PeerEntry {
                    address: member.peer.clone(),
                    spki_sha256: member.spki_sha256,
                    other_keys: Vec::new(),
                    site: member.site,
                    suspended: false,
                },
            )
        })
    }

    /// Returns the site of every external sink, that is, every destination other than nodes and clients, with
    /// the field that sets it.
    pub fn sinks(&self) -> impl Iterator<Item = (&'static str, &Site)> {
        let backup = self.backup.as_ref().map(|backup| ("backup.site", &backup.site));
        let vault = match &self.vault {
            VaultConfig::Transit(_, Some(site)) => Some(("vault.site", site)),
            VaultConfig::Transit(_, None) | VaultConfig::Pkcs11(_) | VaultConfig::File => None,
        };
        let collector = self.telemetry.otlp.as_ref();
        let collector = collector.and_then(|collector| collector.site.as_ref());
        let collector = collector.map(|site| ("telemetry.otlp_site", site));
        [backup, vault, collector].into_iter().flatten()
    }

    fn check(&self) -> Result<(), ConfigError> {
        require(self.node_id.0 != 0, "node_id", "must not be 0")?;
        require(
            !self.data_dir.as_os_str().is_empty(),
            "data_dir",
            "must not be empty",
        )?;
        require(
            (1..=DATA_GROUPS_MAX).contains(&self.data_groups),
            "data_groups",
            "must be 1 to 64",
        )?;
        require(
            self.join || !self.recovery,
            "recovery",
            "requires `join = true`: a recovery holder cannot bootstrap a cluster",
        )?;
        let Listen { client, peer, admin } = self.listen;
        let distinct = |a: SocketAddr, b: SocketAddr| a != b || a.port() == 0;
        require(
            distinct(client, peer),
            "listen.peer",
            "must differ from listen.client",
        )?;
        require(
            distinct(client, admin) && distinct(peer, admin),
            "listen.admin",
            "must differ from the others",
        )?;
        require(
            !self.offers_vault_copies() || self.vault != VaultConfig::File,
            "backup.vault_copies",
            "needs a `transit` or `pkcs11` vault: the copy of a `file` vault would undo erasures",
        )?;
        self.check_members()?;
        self.web.check(self)?;
        self.limits.check()
    }

    fn check_members(&self) -> Result<(), ConfigError> {
        let max = if self.join { MEMBERS_MAX } else { VOTERS_MAX };
        require(
            (1..=max).contains(&self.members.len()),
            "members",
            "must be 1 to 7 (1 to 64 to join a cluster)",
        )?;
        let mut ids = BTreeSet::new();
        let mut addresses = BTreeSet::new();
        let mut keys = BTreeSet::new();
        for (index, member) in self.members.iter().enumerate() {
            let require =
                |holds, field: &str, problem| require(holds, &format!("members[{index}].{field}"), problem);
            require(member.node_id.0 != 0, "node_id", "must not be 0")?;
            require(ids.insert(member.node_id), "node_id", "is listed twice")?;
            require(is_address(&member.client), "client", "must be host:port")?;
            require(is_address(&member.peer), "peer", "must be host:port")?;
            require(
                addresses.insert(&member.client),
                "client",
                "is a duplicate address",
            )?;
            require(addresses.insert(&member.peer), "peer", "is a duplicate address")?;
            require(
                keys.insert(member.spki_sha256),
                "spki_sha256",
                "is a duplicate key",
            )?;
        }
        require(
            self.trusted_voters.iter().all(|id| ids.contains(id)),
            "trusted_voters",
            "must list only nodes in `members`",
        )?;
        let own = self.member(self.node_id);
        require(own.is_some(), "members", "must include this node")?;
        require(
            own.is_some_and(|own| own.site == self.site),
            "site",
            "must be this node's site in `members`",
        )
    }
}

fn require(holds: bool, field: &str, problem: &'static str) -> Result<(), ConfigError> {
    if holds {
        Ok(())
    } else {
        Err(ConfigError::field(field, problem))
    }
}

/// Reads the keys `roles` and `tenants`. `prefix` is the path up to their names.
fn grant(prefix: &str, roles: Option<&[String]>, tenants: Option<&[String]>) -> Result<Grant, ConfigError> {
    Grant::parse(roles, tenants).map_err(|error| match error {
        GrantError::Roles(problem) => ConfigError::field(&format!("{prefix}roles"), problem),
        GrantError::Tenants(problem) => ConfigError::field(&format!("{prefix}tenants"), problem),
    })
}

fn is_text(text: &str) -> bool {
    (1..=TEXT_BYTES_MAX).contains(&text.len()) && !text.chars().any(char::is_control)
}

fn is_address(text: &str) -> bool {
    let port = |port: &str| port.parse::<u16>().is_ok_and(|port| port != 0);
    let parts = text.rsplit_once(':');
    is_text(text) && parts.is_some_and(|(host, number)| !host.is_empty() && port(number))
}

#[cfg(test)]
mod tests;
