//! Generates the configuration file of one `eunoed`.

use std::path::PathBuf;

use eunoe_cli_common::config_tables::{Listen, Member, Placement, Tls};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use serde::Serialize;

use super::authority::{ca_name, cert_name, key_name};
use super::issuer::{self, AUDIENCE, ISSUER};
use super::layout::{Cluster, ErasureTiming, Layout, Node};

/// The largest certificate validity that `eunoed` can be configured to accept. A development cluster's
/// certificates are never renewed, so they are valid for years.
const CERTIFICATE_DAYS_MAX: u32 = 1_000_000;

#[derive(Serialize)]
struct Config<'a> {
    node_id: u64,
    realm: &'a str,
    site: &'a str,
    data_dir: PathBuf,
    data_groups: u32,
    development: bool,
    join: bool,
    placement: Placement<'a>,
    listen: Listen<'a>,
    tls: Tls,
    identity: Identity,
    members: Vec<Member<'a>>,
    log: Log,
    erasure: Erasure,
    web: Option<Web>,
    limits: Limits,
}

#[derive(Serialize)]
struct Erasure {
    #[serde(flatten)]
    timing: ErasureTiming,
    /// Off, because tests erase in bulk.
    default_brake: bool,
}

#[derive(Serialize)]
struct Limits {
    /// Off, so that a first message needs no policy.
    require_policy: bool,
}

#[derive(Serialize)]
struct Web {
    localhost: bool,
}

#[derive(Serialize)]
struct Identity {
    oidc: Oidc,
}

#[derive(Serialize)]
struct Oidc {
    issuer: &'static str,
    audience: &'static str,
    jwks_file: PathBuf,
    roles: Vec<&'static str>,
    tenants: [&'static str; 1],
}

#[derive(Serialize)]
struct Log {
    level: &'static str,
}

/// Writes a node's configuration, first creating the token issuer's keys if necessary. A node gets the same
/// configuration at every start.
pub(super) fn write(layout: &Layout, cluster: &Cluster, node: &Node) -> Result<(), Failure> {
    issuer::ensure_created(layout)?;
    let path = layout.config_file(node.id);
    if let Some(dir) = path.parent() {
        files::create_dir(dir)?;
    }
    let text = toml::to_string(&config(layout, cluster, node))
        .map_err(|error| Failure::file("write", &path, &error))?;
    files::write(&path, &text, files::Access::Public)
}

fn config<'a>(layout: &Layout, cluster: &'a Cluster, node: &'a Node) -> Config<'a> {
    let tls = layout.tls();
    let name = format!("node-{}", node.id);
    let members = cluster
        .nodes
        .iter()
        .filter(|other| node.knows.contains(&other.id));
    Config {
        node_id: node.id,
        realm: &cluster.realm,
        site: &node.site,
        data_dir: layout.data_dir(node.id),
        data_groups: cluster.data_groups,
        development: true,
        join: node.join,
        placement: Placement {
            policy: &cluster.policy,
        },
        listen: Listen {
            client: &node.client,
            peer: &node.peer,
            admin: &node.admin,
        },
        tls: Tls {
            ca: tls.join(ca_name()),
            cert: tls.join(cert_name(&name)),
            key: tls.join(key_name(&name)),
            certificate_days_max: Some(CERTIFICATE_DAYS_MAX),
        },
        identity: Identity {
            oidc: Oidc {
                issuer: ISSUER,
                audience: AUDIENCE,
                jwks_file: issuer::key_set(layout),
                roles: eunoe_types::Role::ALL.map(|role| role.name()).into(),
                tenants: ["*"],
            },
        },
        members: members.map(member).collect(),
        log: Log { level: "info" },
        erasure: Erasure {
            timing: cluster.erasure,
            default_brake: false,
        },
        limits: Limits {
            require_policy: false,
        },
        web: cluster.browser.then_some(Web { localhost: true }),
    }
}

fn member(node: &Node) -> Member<'_> {
    Member {
        node_id: node.id,
        client: &node.client,
        peer: &node.peer,
        spki_sha256: &node.spki_sha256,
        site: &node.site,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_is_what_eunoed_reads() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        let node = |id: u64, join: bool, knows: &[u64]| Node {
            id,
            client: format!("127.0.0.1:{id}1"),
            peer: format!("127.0.0.1:{id}2"),
            admin: format!("127.0.0.1:{id}3"),
            site: format!("de/dev/dev-{id}"),
            spki_sha256: id.to_string().repeat(64),
            join,
            admitted: !join,
            knows: knows.to_vec(),
        };
        let cluster = Cluster {
            realm: "0f".repeat(16),
            data_groups: 4,
            policy: "EU27".to_owned(),
            erasure: ErasureTiming::default(),
            browser: false,
            nodes: vec![node(1, false, &[1]), node(2, true, &[1, 2])],
        };
        for node in &cluster.nodes {
            write(&layout, &cluster, node).unwrap();
        }
        let root = layout.root().display();
        let expected = format!(
            r#"node_id = 1
realm = "0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f"
site = "de/dev/dev-1"
data_dir = "{root}/node-1"
data_groups = 4
development = true
join = false

[placement]
policy = "EU27"

[listen]
client = "127.0.0.1:11"
peer = "127.0.0.1:12"
admin = "127.0.0.1:13"

[tls]
ca = "{root}/tls/ca.pem"
cert = "{root}/tls/node-1.pem"
key = "{root}/tls/node-1.key"
certificate_days_max = 1000000

[identity.oidc]
issuer = "https://issuer.eunoe.invalid"
audience = "eunoe"
jwks_file = "{root}/oidc/jwks.json"
roles = ["platform", "agent", "subject", "dpo", "auditor", "operator", "recipient"]
tenants = ["*"]

[[members]]
node_id = 1
client = "127.0.0.1:11"
peer = "127.0.0.1:12"
spki_sha256 = "{pin}"
site = "de/dev/dev-1"

[log]
level = "info"

[erasure]
epoch_period_s = 60
lease_s = 30
purge_deadline_s = 604800
default_brake = false

[limits]
require_policy = false
"#,
            pin = "1".repeat(64)
        );
        assert_eq!(std::fs::read_to_string(layout.config_file(1)).unwrap(), expected);
        let joining = std::fs::read_to_string(layout.config_file(2)).unwrap();
        assert!(joining.contains("join = true"));
        assert_eq!(joining.matches("[[members]]").count(), 2);
    }
}
