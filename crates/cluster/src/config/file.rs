//! The raw TOML structure of the file. `mod.rs` has the validated configuration.

use std::net::SocketAddr;
use std::path::PathBuf;

use eunoe_core::placement::{Policy, Site};
use eunoe_types::{NodeId, Realm, limits};
use serde::Deserialize;
use tracing::level_filters::LevelFilter;

use super::audit::AuditFile;
use super::backup::BackupFile;
use super::limits::LimitsFile;
use super::machine::Machine;
use super::oidc::IdentityFile;
use super::telemetry::TelemetryFile;
use super::tls::TlsFile;
use super::vault::VaultFile;
use super::web::WebFile;
use super::{Config, ConfigError, Erasure, Listen, LogConfig, Member};
use crate::hex_bytes::parse_hex;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    /// This node's id. It must not be 0 and is never reused.
    node_id: u64,
    /// The identity of the cluster's data, as 32 hex digits. It is the same on all nodes.
    realm: String,
    /// This node's location, as `<country>/<place>/<facility>`. Its certificate and its entry in `members`
    /// must name the same site.
    site: String,
    /// The directory for all of this node's data.
    data_dir: PathBuf,
    /// Number of data groups at the bootstrap: 1 to 64. It is the same on all members, and stays when groups split.
    #[serde(default = "default_data_groups")]
    data_groups: u32,
    /// Relaxes requirements that a developer's machine cannot meet: locked memory, and a backup destination.
    #[serde(default)]
    development: bool,
    /// Keeps three replicas of each data group: when this node leads and there are three voters, it creates a replica
    /// table. That cannot be undone.
    #[serde(default)]
    recommended: bool,
    /// Runs without a `[backup]` table, so that nothing can be restored.
    #[serde(default)]
    no_backup: bool,
    /// Joins an existing cluster instead of bootstrapping one.
    #[serde(default)]
    join: bool,
    /// Makes this node a recovery holder, which stores only a share of the root key. Requires `join = true`.
    #[serde(default)]
    recovery: bool,
    /// Lets this node start only after `eunoed restore` has completed, so that it never creates an empty cluster.
    #[serde(default)]
    restored: bool,
    /// Ids of `members` that this node accepts as voters although its log does not list them. Set it only
    /// while this node refuses a voter that was promoted in its absence.
    #[serde(default)]
    trusted_voters: Vec<u64>,
    /// Where nodes may be located.
    #[serde(default)]
    placement: PlacementFile,
    /// The addresses to listen on, which must all differ.
    listen: ListenFile,
    /// This node's certificate and certificate authority.
    tls: TlsFile,
    /// How callers authenticate in addition to certificates.
    #[serde(default)]
    identity: IdentityFile,
    /// The known nodes, including this one: 1 to 7, or 1 to 64 with `join = true`. Ids, addresses and keys
    /// must be unique.
    members: Vec<MemberFile>,
    /// The process's log output.
    #[serde(default)]
    log: LogFile,
    /// This node's resource limits.
    #[serde(default)]
    limits: LimitsFile,
    /// The timing of erasures.
    #[serde(default)]
    erasure: ErasureFile,
    /// The export of spans and metrics over OTLP.
    #[serde(default)]
    telemetry: TelemetryFile,
    /// Where this node stores its shares of the root key. Keys that belong to another kind of vault are
    /// rejected.
    #[serde(default)]
    vault: VaultFile,
    /// The witnessing of the transparency log. It is the same on all nodes.
    #[serde(default)]
    audit: AuditFile,
    /// The backup destination: either `directory` or `s3`. It is the same on all nodes. Once any node has
    /// it, each epoch's key trees are exported before the shares of the previous root are destroyed.
    backup: Option<BackupFile>,
    /// Calls from browsers over gRPC-Web.
    #[serde(default)]
    web: WebFile,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct ErasureFile {
    /// Maximum time that a non-urgent erasure waits for a re-key to start, in seconds: 1 to 86,400.
    epoch_period_s: Option<u32>,
    /// Lease duration in seconds: 5 to 900. This node uses keys for at most this long without contact with
    /// the cluster, and grants leases of this length.
    lease_s: Option<u32>,
    /// Deadline for purging the ciphertext of erased keys from all files, in seconds after their epoch: 1 to
    /// 2,592,000. Nodes batch purges for half of it and then rewrite their files.
    purge_deadline_s: Option<u32>,
    /// Whether this node, when it leads, sets a brake of 100 erasures an hour with a hold of 72 hours. It does so only if
    /// no default brake was ever set or removed.
    default_brake: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ListenFile {
    /// For clients.
    client: SocketAddr,
    /// For other nodes.
    peer: SocketAddr,
    /// For probes and metrics. It is plain HTTP and must not be public.
    admin: SocketAddr,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MemberFile {
    /// The node's id.
    node_id: u64,
    /// Its `host:port` for clients. Editing a node's own entry changes the address that the cluster stores.
    client: String,
    /// Its `host:port` for other nodes, which try it if the stored address does not answer. Editing a node's
    /// own entry changes the stored address.
    peer: String,
    /// SHA-256 of its public key (SPKI), as 64 hex digits. Once a node has joined, it follows key changes
    /// without an edit.
    spki_sha256: String,
    /// Its location.
    site: String,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct PlacementFile {
    /// `EU27`, `EEA`, `EEA+ADEQUATE(<number of a registered adequacy decision>)`, or countries of the EEA, as in
    /// `ONLY(DE,AT)`. It is a new realm's initial policy, and applies on this node until the control group's policy is
    /// known. Default: `"EU27"`.
    policy: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct LogFile {
    /// The minimum level that is logged: `error`, `warn`, `info`, `debug` or `trace`.
    level: Option<String>,
}

fn default_data_groups() -> u32 {
    4
}

impl File {
    pub(super) fn read(self, mut machine: Machine) -> Result<Config, ConfigError> {
        // A development node also uses keys that it cannot lock.
        machine.locked_bytes = machine.locked_bytes.filter(|_| !self.development);
        let realm =
            parse_hex(&self.realm).ok_or_else(|| ConfigError::field("realm", "must be 32 hex digits"))?;
        let members = self.members.into_iter().enumerate();
        let members = members
            .map(|(index, member)| member.read(index))
            .collect::<Result<Vec<_>, _>>()?;
        let ListenFile { client, peer, admin } = self.listen;
        super::require(
            self.backup.is_some() || self.no_backup || self.development || self.recovery,
            "backup",
            "is missing, so nothing could be restored: add the table, or accept that with `no_backup = true`",
        )?;
        Ok(Config {
            node_id: NodeId(self.node_id),
            realm: Realm(realm),
            site: site(&self.site, "site")?,
            data_dir: self.data_dir,
            data_groups: self.data_groups,
            development: self.development,
            recommended: self.recommended,
            join: self.join,
            recovery: self.recovery,
            restored: self.restored,
            trusted_voters: self.trusted_voters.into_iter().map(NodeId).collect(),
            placement: self.placement.read()?,
            listen: Listen { client, peer, admin },
            tls: self.tls.read()?,
            issuers: self.identity.read()?,
            members,
            log: self.log.read()?,
            limits: self.limits.read(machine),
            erasure: self.erasure.read()?,
            telemetry: self.telemetry.read()?,
            vault: self.vault.read(self.node_id)?,
            audit: self.audit.read()?,
            backup: self.backup.map(BackupFile::read).transpose()?,
            web: self.web.read()?,
        })
    }
}

impl MemberFile {
    fn read(self, index: usize) -> Result<Member, ConfigError> {
        let Some(spki_sha256) = parse_hex(&self.spki_sha256) else {
            return Err(ConfigError::field(
                &format!("members[{index}].spki_sha256"),
                "must be 64 hex digits",
            ));
        };
        let Self {
            node_id,
            client,
            peer,
            site,
            ..
        } = self;
        Ok(Member {
            node_id: NodeId(node_id),
            client,
            peer,
            spki_sha256,
            site: self::site(&site, &format!("members[{index}].site"))?,
        })
    }
}

impl PlacementFile {
    fn read(self) -> Result<Policy, ConfigError> {
        let Some(name) = self.policy else {
            return Ok(Policy::default());
        };
        Policy::from_name(&name).ok_or_else(|| {
            let rule = "must be EU27, EEA or EEA+ADEQUATE(<number of a registered adequacy decision>), or list \
                        countries of the EEA, as in ONLY(DE,AT)";
            ConfigError::field("placement.policy", rule)
        })
    }
}

pub(super) fn site(text: &str, field: &str) -> Result<Site, ConfigError> {
    Site::parse(text).map_err(|error| ConfigError::field(field, error.rule()))
}

impl LogFile {
    fn read(self) -> Result<LogConfig, ConfigError> {
        let level = match self.level.as_deref().unwrap_or("info") {
            "error" => LevelFilter::ERROR,
            "warn" => LevelFilter::WARN,
            "info" => LevelFilter::INFO,
            "debug" => LevelFilter::DEBUG,
            "trace" => LevelFilter::TRACE,
            _ => {
                return Err(ConfigError::field(
                    "log.level",
                    "must be error, warn, info, debug or trace",
                ));
            }
        };
        Ok(LogConfig { level })
    }
}

impl ErasureFile {
    fn read(self) -> Result<Erasure, ConfigError> {
        let default = Erasure::default();
        let epoch_period_s = self.epoch_period_s.unwrap_or(default.epoch_period_s);
        if !(1..=86_400).contains(&epoch_period_s) {
            return Err(ConfigError::field("erasure.epoch_period_s", "must be 1 to 86400"));
        }
        let lease_s = self.lease_s.unwrap_or(default.lease_s);
        if !(5..=limits::LEASE_S_MAX).contains(&lease_s) {
            return Err(ConfigError::field("erasure.lease_s", "must be 5 to 900"));
        }
        let purge_deadline_s = self.purge_deadline_s.unwrap_or(default.purge_deadline_s);
        if !(1..=2_592_000).contains(&purge_deadline_s) {
            return Err(ConfigError::field(
                "erasure.purge_deadline_s",
                "must be 1 to 2592000",
            ));
        }
        Ok(Erasure {
            epoch_period_s,
            lease_s,
            purge_deadline_s,
            default_brake: self.default_brake.unwrap_or(default.default_brake),
        })
    }
}
