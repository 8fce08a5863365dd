//! The configuration of simulated nodes: as in production, but with shorter timeouts.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use eunoe_cluster::config::{
    AuditConfig, Config, Erasure, Limits, Listen, LogConfig, Member, TelemetryConfig, TlsConfig, VaultConfig,
    WebConfig,
};
use eunoe_cluster::identity::candidate::{Candidate, CertificateRejection};
use eunoe_cluster::identity::peer::{IdentityError, PeerIdentity};
use eunoe_core::placement::{Policy, Site};
use eunoe_raft::RaftConfig;
use eunoe_types::{NodeId, Realm};
use tokio::runtime::{Builder, Runtime};
use tracing::level_filters::LevelFilter;

/// Number of data groups.
pub(super) const DATA_GROUPS: u32 = 2;
/// No run splits them into more than these, because it has at most as many nodes.
pub(super) const GROUPS_MAX: u32 = 8;
/// The key lease duration in seconds: the shortest that a configuration allows.
pub(super) const LEASE_S: u32 = 3;
/// How long a non-urgent erasure waits for a re-key, in seconds.
const EPOCH_PERIOD_S: u32 = 3;
const PURGE_DEADLINE_S: u32 = 6;

/// A single-threaded runtime whose clock is paused until it is advanced.
pub(super) fn runtime() -> Runtime {
    paused(Builder::new_current_thread().enable_time())
}

/// Like [`runtime`], with real sockets. Polling them costs system calls at every step.
pub(super) fn runtime_with_sockets() -> Runtime {
    paused(Builder::new_current_thread().enable_all())
}

fn paused(builder: &mut Builder) -> Runtime {
    builder
        .start_paused(true)
        .build()
        .expect("a single-threaded runtime")
}

/// Short timeouts and small logs, so that a short run exercises a lot.
pub(super) fn raft() -> RaftConfig {
    RaftConfig {
        snapshot_log_bytes: 48 << 10,
        log_tail_bytes: 8 << 10,
        snapshot_timeout: Duration::from_secs(5),
        maintenance_interval: Duration::from_millis(100),
        snapshot_chunk_bytes: 16 << 10,
        ..RaftConfig::fast()
    }
}

/// The configuration of a node in a cluster bootstrapped by `bootstrap_nodes`. Any other node joins it. With
/// `moves`, purges are due during the run.
pub(super) fn node(id: NodeId, bootstrap_nodes: &[NodeId], moves: bool) -> Config {
    let unused = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    let mut members: Vec<Member> = bootstrap_nodes.iter().map(|id| member(*id)).collect();
    let join = !bootstrap_nodes.contains(&id);
    if join {
        members.push(member(id));
    }
    Config {
        node_id: id,
        realm: Realm([7; 16]),
        site: site(id),
        data_dir: PathBuf::new(),
        data_groups: DATA_GROUPS,
        development: true,
        recommended: false,
        join,
        recovery: false,
        restored: false,
        trusted_voters: Vec::new(),
        placement: Policy::Eu27,
        listen: Listen {
            client: unused,
            peer: unused,
            admin: unused,
        },
        tls: TlsConfig {
            ca: PathBuf::new(),
            ca_grant: eunoe_types::Grant::all(),
            client_authorities: Vec::new(),
            cert: PathBuf::new(),
            key: PathBuf::new(),
            revoked: None,
            accept_configured_keys: false,
            certificate_days_max: 31,
        },
        issuers: Vec::new(),
        members,
        log: LogConfig {
            level: LevelFilter::OFF,
        },
        limits: Limits {
            require_policy: false,
            ..Limits::default()
        },
        erasure: Erasure {
            epoch_period_s: EPOCH_PERIOD_S,
            lease_s: LEASE_S,
            purge_deadline_s: if moves {
                PURGE_DEADLINE_S
            } else {
                Erasure::default().purge_deadline_s
            },
            default_brake: false,
        },
        telemetry: TelemetryConfig {
            otlp: None,
            trace_sample_millionths: 0,
            metrics_interval: Duration::from_mins(1),
        },
        vault: VaultConfig::File,
        audit: AuditConfig::default(),
        backup: None,
        web: WebConfig::default(),
    }
}

/// The nodes take turns among three facilities.
fn site(id: NodeId) -> Site {
    Site::parse(&format!("de/fra/fra{}", 1 + (id.0 + 2) % 3)).expect("a site")
}

/// A node's entry in the member list.
pub(super) fn member(id: NodeId) -> Member {
    let [.., last] = id.0.to_be_bytes();
    Member {
        node_id: id,
        client: format!("node-{id}:1"),
        peer: format!("node-{id}:2"),
        spki_sha256: [last; 32],
        site: site(id),
    }
}

/// A simulated certificate, which contains only the node's id.
pub(super) fn certificate(id: NodeId) -> String {
    id.to_string()
}

/// The identity in a simulated certificate. Every node trusts its authority.
pub(super) fn candidate(certificate: &str) -> Result<Candidate, CertificateRejection> {
    let id = certificate.parse().map_err(|_| IdentityError::Malformed)?;
    let member = member(NodeId(id));
    Ok(Candidate {
        identity: PeerIdentity {
            node: member.node_id,
            spki_sha256: member.spki_sha256,
            site: member.site,
        },
        sha256: member.spki_sha256,
    })
}
