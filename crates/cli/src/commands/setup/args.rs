//! The arguments of `eunoe setup`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use eunoe_types::limits::{DATA_GROUPS_MAX, TOKEN_DAYS_MAX};
use eunoe_views::page::country::{is_in_eea, listed_countries};
use serde::{Deserialize, Serialize};

use super::location::Location;

/// Maximum length of a client's or a recipient's name, in bytes.
const NAME_BYTES_MAX: usize = 200;

/// `eunoe setup …`
#[derive(Subcommand)]
pub(crate) enum SetupCommand {
    /// Create a certificate authority, the files of each initial node, and an operator's context
    Cluster(ClusterArgs),
    /// Create a key, a certificate and a context for --role and --tenant, which is '*' for all tenants
    Client(ClientArgs),
    /// Create the files of a node that joins the running cluster
    Node {
        /// Directory that `eunoe setup cluster` created
        dir: PathBuf,
        /// The node's IP address and site. It listens on PORT (default 7400) and the next two ports
        #[arg(value_name = "ADDRESS[:PORT]=SITE", value_parser = Location::parse)]
        location: Location,
    },
    /// Create the files of the nodes onto which a backup is restored. They get new ids and keys
    Restore(RestoreArgs),
    /// Stop renewing a lost or removed node's certificate, and omit the node from new files
    Forget {
        /// Directory that `eunoe setup cluster` created
        dir: PathBuf,
        /// Id of the node
        #[arg(required_unless_present = "client")]
        id: Option<u64>,
        /// Forget this client instead, so that a new authority gives it no certificate
        #[arg(long, value_name = "NAME", value_parser = name, conflicts_with = "id")]
        client: Option<String>,
    },
    /// Issue new certificates for the nodes' existing keys. The private keys are not needed
    Renew {
        /// Directory that `eunoe setup cluster` created
        dir: PathBuf,
        /// Renew this client's certificate instead
        #[arg(long, value_name = "NAME", value_parser = name)]
        client: Option<String>,
        /// Create a new key and certificate for this node instead, for `eunoe cluster change-key`
        #[arg(long, value_name = "NODE", conflicts_with = "client")]
        new_key: Option<u64>,
    },
    /// Renew the certificate authority, or replace it in the stages trust, reissue and finish
    #[command(subcommand)]
    Authority(AuthorityCommand),
    /// Let the nodes trust an issuer of tokens or an authority of clients, for some roles and tenants
    #[command(subcommand)]
    Grant(GrantCommand),
}

/// `eunoe setup authority …`
#[derive(Subcommand)]
pub(crate) enum AuthorityCommand {
    /// Extend the authority to ten years from now, with the same key. Issued certificates stay valid
    Renew {
        /// Directory that `eunoe setup cluster` created
        dir: PathBuf,
    },
    /// Stage 1 of a replacement: create a new authority, and write a ca.pem that trusts both
    Trust {
        /// Directory that `eunoe setup cluster` created
        dir: PathBuf,
    },
    /// Stage 2: let the new authority certify the existing keys of all nodes and clients
    Reissue {
        /// Directory that `eunoe setup cluster` created
        dir: PathBuf,
    },
    /// Stage 3: write a ca.pem that trusts only the new authority, and delete the old one's key
    Finish {
        /// Directory that `eunoe setup cluster` created
        dir: PathBuf,
    },
}

/// `eunoe setup grant …`
#[derive(Subcommand)]
pub(crate) enum GrantCommand {
    /// Trust an OpenID Connect issuer, or replace the entry with this name
    Issuer {
        #[command(flatten)]
        entry: EntryArgs,
        /// File with the issuer's public keys, which is copied to each node's directory
        #[arg(
            long,
            value_name = "FILE",
            required_unless_present = "jwks_url",
            conflicts_with = "jwks_url"
        )]
        jwks_file: Option<PathBuf>,
        #[command(flatten)]
        settings: Box<IssuerSettings>,
    },
    /// Trust an authority that certifies only clients, or replace the entry with this name
    Authority {
        #[command(flatten)]
        entry: EntryArgs,
        /// PEM file with the authority's certificates, which are copied to each node's directory
        #[arg(long, value_name = "FILE")]
        ca: PathBuf,
        #[command(flatten)]
        scope: Scope,
    },
    /// Limit the roles that the cluster's own authority may certify
    Own {
        /// Directory that `eunoe setup cluster` created
        dir: PathBuf,
        /// The roles, separated by commas
        #[arg(long, required = true, value_delimiter = ',', value_parser = trimmed)]
        roles: Vec<String>,
    },
    /// Stop trusting an issuer or an authority
    Remove(EntryArgs),
}

/// Names an issuer or an authority.
#[derive(Args)]
pub(crate) struct EntryArgs {
    /// Directory that `eunoe setup cluster` created
    pub(super) dir: PathBuf,
    /// Your name for the issuer or the authority
    #[arg(value_parser = name)]
    pub(super) name: String,
}

/// What an issuer or an authority is trusted for.
#[derive(Args, Clone, Serialize, Deserialize)]
pub(crate) struct Scope {
    /// The roles that it may issue, separated by commas
    #[arg(long, required = true, value_delimiter = ',', value_parser = trimmed)]
    pub(super) roles: Vec<String>,
    /// The tenants for which it may issue them, separated by commas, or '*'
    #[arg(long, required = true, value_delimiter = ',', value_parser = trimmed)]
    pub(super) tenants: Vec<String>,
}

/// The keys of an entry of `[[identity.issuers]]`.
#[derive(Args, Clone, Serialize, Deserialize)]
pub(crate) struct IssuerSettings {
    /// The exact value of its tokens' iss
    #[arg(long, value_name = "URL", value_parser = text)]
    pub(super) issuer: String,
    /// A value that its tokens' aud must include
    #[arg(long, value_parser = text)]
    audience: String,
    /// The address from which nodes fetch its public keys
    #[arg(long, value_name = "URL", value_parser = https)]
    jwks_url: Option<String>,
    #[command(flatten)]
    #[serde(flatten)]
    pub(super) scope: Scope,
    /// The tenant of a token that has no tenant claim
    #[arg(long, value_name = "TENANT")]
    pub(super) default_tenant: Option<String>,
    /// The claim that names the tenant [default: tenant]
    #[arg(long, value_name = "CLAIM", value_parser = text)]
    tenant_claim: Option<String>,
    /// The claim that names the role [default: role]
    #[arg(long, value_name = "CLAIM", value_parser = text)]
    role_claim: Option<String>,
    /// The claim that names the person [default: sub]
    #[arg(long, value_name = "CLAIM", value_parser = text)]
    subject_claim: Option<String>,
    /// Refuse a token whose subject does not start with this text
    #[arg(long, value_name = "TEXT", value_parser = text)]
    pub(super) subject_prefix: Option<String>,
    /// Refuse a token whose claim eunoe_agent does not start with this text [default: --subject-prefix]
    #[arg(long, value_name = "TEXT", value_parser = text)]
    agent_prefix: Option<String>,
    /// A subject means the same person as in the other issuers that have this flag
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) shared_references: bool,
    /// Refuse a token that lasts longer [default: 90]
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(1..=i64::from(TOKEN_DAYS_MAX)))]
    token_days_max: Option<u32>,
}

/// `eunoe setup cluster`
#[derive(Args)]
pub(crate) struct ClusterArgs {
    /// Directory to create; it must not exist
    pub(super) dir: PathBuf,
    /// IP address and site (<country>/<place>/<facility>) of each of 1 to 7 nodes. A node listens for
    /// clients on PORT (default 7400), and for peers and probes on the next two ports
    #[arg(required = true, value_name = "ADDRESS[:PORT]=SITE", value_parser = Location::parse)]
    pub(super) locations: Vec<Location>,
    /// Keep three replicas of each data group. The first three nodes vote, and further ones are spares
    #[arg(long)]
    pub(super) recommended: bool,
    /// TOML file with the [backup] table that every node gets
    #[arg(long, value_name = "FILE", required_unless_present = "no_backup")]
    pub(super) backup: Option<PathBuf>,
    /// Do without backups, so that nothing can be restored until the nodes get a [backup] table
    #[arg(long, conflicts_with = "backup")]
    pub(super) no_backup: bool,
    /// Permanent identity of the data, as 32 hex digits [default: random]
    #[arg(long, value_parser = realm)]
    pub(super) realm: Option<String>,
    /// Placement policy: EU27, EEA, EEA+ADEQUATE(<number of an adequacy decision>), or a list of countries such as
    /// ONLY(DE,AT)
    #[arg(long, default_value = "EU27", value_parser = policy)]
    pub(super) policy: String,
    /// Number of data groups at the bootstrap [default: 4]. They can be split later, but never merged
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(DATA_GROUPS_MAX)))]
    pub(super) data_groups: Option<u32>,
    /// Where a node's files will be on its machine; {id} stands for the node's id
    #[arg(long, value_name = "PATH", default_value = "/etc/eunoe", value_parser = absolute)]
    pub(super) config_dir: String,
    /// A node's data directory on its machine; {id} stands for the node's id
    #[arg(long, value_name = "PATH", default_value = "/var/lib/eunoe", value_parser = absolute)]
    pub(super) data_dir: String,
}

/// `eunoe setup restore`
#[derive(Args)]
pub(crate) struct RestoreArgs {
    /// Directory that `eunoe setup cluster` created
    pub(super) dir: PathBuf,
    /// IP address and site of each of 1 to 64 new nodes. The first one restores the backup
    #[arg(required = true, num_args = 1..=64, value_name = "ADDRESS[:PORT]=SITE", value_parser = Location::parse)]
    pub(super) locations: Vec<Location>,
    /// An old node's eunoed.toml. The new nodes get its [backup] and its other settings
    #[arg(long, value_name = "FILE")]
    pub(super) like: PathBuf,
    /// Where a node's files will be on its machine; {id} stands for the node's id [default: as for the old nodes]
    #[arg(long, value_name = "PATH", value_parser = absolute)]
    pub(super) config_dir: Option<String>,
    /// A node's data directory on its machine, which must be empty [default: as for the old nodes]
    #[arg(long, value_name = "PATH", value_parser = absolute)]
    pub(super) data_dir: Option<String>,
}

/// `eunoe setup client`
#[derive(Args)]
pub(crate) struct ClientArgs {
    /// Directory that `eunoe setup cluster` created
    pub(super) dir: PathBuf,
    /// Name of the client's directory [default: the role, tenant and recipient, joined by hyphens]
    #[arg(long, value_parser = name)]
    pub(super) name: Option<String>,
    /// For the role recipient: its name in the tenant's policy
    #[arg(long, value_name = "NAME", value_parser = name)]
    pub(super) recipient: Option<String>,
}

/// Accepts only what is one segment of both a file path and a SPIFFE id.
fn name(text: &str) -> Result<String, String> {
    let is_valid = text.len() <= NAME_BYTES_MAX
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    is_valid.then(|| text.to_owned()).ok_or_else(|| {
        format!(
            "expected up to {NAME_BYTES_MAX} letters, digits, '-', '_' and '.', starting with a \
             letter or digit"
        )
    })
}

fn text(text: &str) -> Result<String, &'static str> {
    let is_valid = (1..=256).contains(&text.len()) && !text.contains(char::is_control);
    is_valid
        .then(|| text.to_owned())
        .ok_or("expected 1 to 256 printable characters")
}

fn https(url: &str) -> Result<String, &'static str> {
    text(url)
        .ok()
        .filter(|url| url.starts_with("https://"))
        .ok_or("expected an https URL")
}

fn realm(text: &str) -> Result<String, &'static str> {
    let is_valid = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_valid
        .then(|| text.to_ascii_lowercase())
        .ok_or("expected 32 hex digits")
}

fn policy(text: &str) -> Result<String, &'static str> {
    let is_valid = matches!(text, "EU27" | "EEA")
        || (text.starts_with("EEA+ADEQUATE(") && text.ends_with(')'))
        || listed_countries(text).is_some_and(|countries| countries.iter().all(|it| is_in_eea(it)));
    is_valid
        .then(|| text.to_owned())
        .ok_or("expected EU27, EEA or EEA+ADEQUATE(<number>), or countries of the EEA, as in ONLY(DE,AT)")
}

/// Reads a member of a list such as `dpo, auditor`.
fn trimmed(text: &str) -> Result<String, std::convert::Infallible> {
    Ok(text.trim().to_owned())
}

fn absolute(text: &str) -> Result<String, &'static str> {
    Path::new(text)
        .is_absolute()
        .then(|| text.to_owned())
        .ok_or("expected an absolute path")
}
