//! A node's listeners: peers, clients and probes.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::SystemTime;

use eunoe_chat::gate::PolicyGate;
use eunoe_cluster::backup::{Backups, archive, comparison, key_export, schedule};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::health::HealthState;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::telemetry::metrics::{self, observe};
use eunoe_node::membership::tls_key;
use eunoe_node::node::Node;
use eunoe_node::readiness;
use eunoe_node::residency::egress;
use eunoe_node::services::Services;
use eunoe_proto::cluster::cluster_service_server::SERVICE_NAME as CLUSTER;
use eunoe_store::LogEngine;
use futures::future::{BoxFuture, FutureExt};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use super::ledger_run;
use super::network::NetworkStack;
use crate::audit_trail::Trail;
use crate::grpc::{self, Accountability, Api, Audits, Chat, Cluster, Desk, Erasures, Gate, Policies, Rights};
use crate::peer::PeerServer;
use crate::revocation::RevokedCallers;
use crate::serve::{GRACE, client_server, peer_server, serve};
use crate::telemetry::load;
use crate::tls::{Acceptor, ClientConnection, HandshakeLimits};
use crate::transparency::audit::Audit;
use crate::transparency::log::{self, TransparencyLog};
use crate::transparency::publisher;
use crate::web::web_server;
use crate::{admin, reload};

type Service = BoxFuture<'static, Result<(), NodeError>>;

async fn listen(address: SocketAddr) -> Result<TcpListener, NodeError> {
    TcpListener::bind(address)
        .await
        .map_err(|source| NodeError::Listen { address, source })
}

/// Serves the probes, which respond from the start, and the transparency log once it exists.
pub(super) async fn admin(
    core: &Node,
    log: &Arc<TransparencyLog>,
    stop: &CancellationToken,
) -> Result<Service, NodeError> {
    let shared = &core.shared;
    let address = shared.config.listen.admin;
    let listener = listen(address).await?;
    let health = shared.health.clone();
    let stop = stop.clone().cancelled_owned();
    let routes = log::routes(Arc::clone(log)).merge(super::stop_check::routes(core));
    let served = async move {
        let served = admin::serve(listener, health, routes, stop).await;
        served.map_err(|source| NodeError::Listen { address, source })
    };
    Ok(served.boxed())
}

/// Reloads the files that platforms replace while the node runs, and reports the certificate's key and
/// remaining validity.
fn watch_files(shared: &Arc<NodeContext>, network: &NetworkStack) {
    let material = network.material.clone();
    let observed_material = material.clone();
    observe(&metrics::CERTIFICATE_LEFT, move |observed| {
        observed.set(observed_material.seconds_left(SystemTime::now()), &[]);
    });
    let described = material.clone();
    observe(&metrics::AUTHORITY_LEFT, move |observed| {
        if let Some(trust) = described.trust() {
            observed.set(trust.seconds_left(env::now()) as f64, &[]);
        }
    });
    let presented = material.clone();
    let directory = network.directory.clone();
    shared.spawn(tls_key::follow_keys(Arc::clone(shared), move || presented.own()));
    let certificates = reload::poll_files("certificates", move || {
        material.reload(|own| directory.admits(own))
    });
    shared.spawn(certificates.map(Ok));
    // Each has its own task, so that an issuer that does not respond delays no other.
    for issuer in network.issuers.all() {
        let issuer = issuer.clone();
        let keys = reload::poll_files("issuer_keys", move || issuer.reload());
        shared.spawn(keys.map(Ok));
    }
    if let Some(file) = network.revoked_file.clone() {
        shared.spawn(reload::poll_files("revoked_keys", move || file.reload()).map(Ok));
    }
}

/// Serves other nodes. It responds before the groups run, so that the members of a new cluster can find each
/// other.
pub(super) async fn peers(
    core: &Node,
    network: &NetworkStack,
    stop: &CancellationToken,
) -> Result<Service, NodeError> {
    let shared = &core.shared;
    let directory = &network.directory;
    watch_files(shared, network);
    let listener = listen(shared.config.listen.peer).await?;
    let acceptor = Acceptor::peers(&network.material, directory.clone(), HandshakeLimits::default())?;
    let id = shared.config.node_id;
    let raft = core.raft.clone();
    let service = PeerServer::new(id, raft, core.handler(), directory.clone());
    let router = peer_server().add_service(service);
    let stop = stop.clone().cancelled_owned();
    Ok(async move { Ok(serve(listener, acceptor, router, GRACE, stop).await?) }.boxed())
}

/// Runs a recovery holder, which serves no clients and stores its share until shutdown is requested.
pub(super) async fn recovery_holder(core: &Node) -> Result<(), NodeError> {
    let shared = &core.shared;
    shared.spawn(readiness::watch(Arc::clone(shared)));
    core.join().await?;
    core.unseal().await?;
    shared.spawn(egress::report_egress(Arc::clone(shared), core.readers.clone()));
    shared.health.set(HealthState::Serving);
    tracing::info!("the node is a recovery holder and stores only a share of the root");
    let mut health = shared.health.watch();
    let draining = health.wait_for(|state| matches!(state, HealthState::Draining));
    draining.await.map(drop).map_err(|_| NodeError::Panicked)
}

/// Serves clients. Operators are served once the node has joined, because a sealed cluster waits for one.
/// Other callers are served once the node has the root. Returns after it is stopped and the calls in progress
/// have finished.
pub(super) async fn clients(
    core: &Node,
    network: &NetworkStack,
    log: &Arc<dyn LogEngine>,
    transparency_log: &Arc<TransparencyLog>,
    stop: &CancellationToken,
) -> Result<(), NodeError> {
    let shared = &core.shared;
    let backups = core.open_backups()?;
    shared.spawn(readiness::watch(Arc::clone(shared)));
    let Some(joined) = stop.run_until_cancelled(core.join()).await else {
        return Ok(());
    };
    joined?;
    shared.spawn(load::sample(Arc::clone(shared), Arc::clone(log)));
    let services = core.services(stop.clone())?;
    ledger_run::close_earlier(shared, &services.ledger, stop);
    let trail = Trail::open(shared, Arc::clone(&services.gate)).await?;
    // Before the first client is served, so that a short run with another issuer leaves a trace too.
    trail.record_trust(&network.trusted).await?;
    shared.spawn(Arc::clone(&trail).follow_trust(Arc::clone(&network.trusted)));
    shared.spawn(Arc::clone(&trail).run());
    let stores = Stores {
        log,
        transparency_log,
        trail: &trail,
        backups: backups.clone(),
    };
    let served = client_service(core, services.clone(), network, stores, stop).await?;
    let last_backups = backups.clone();
    let service = async move {
        served.await?;
        let last_decisions = async {
            if let Some(backups) = last_backups {
                archive::finish(&backups, ledger_run::LAST_FLUSH).await;
            }
        };
        let last_events = trail.stop(ledger_run::LAST_PROPOSAL);
        tokio::join!(
            ledger_run::finish(shared, &services.ledger),
            last_events,
            last_decisions
        )
        .0
    };
    let content = async {
        let Some(unsealed) = stop.run_until_cancelled(core.unseal()).await else {
            return Ok(());
        };
        unsealed?;
        if let Some(backups) = backups {
            shared.spawn(comparison::look_for_exports(
                Arc::clone(shared),
                Arc::clone(&backups),
            ));
            shared.spawn(schedule::run(Arc::clone(&backups)));
            shared.spawn(archive::run(Arc::clone(&backups)));
            shared.spawn(key_export::export(Arc::clone(shared), backups));
        }
        shared.spawn(publisher::publish(Arc::clone(transparency_log)));
        shared.spawn(egress::report_egress(Arc::clone(shared), core.readers.clone()));
        shared.health.set(HealthState::Serving);
        tracing::info!("the node serves");
        Ok(())
    };
    tokio::try_join!(service, content).map(drop)
}

fn gate(core: &Node, network: &NetworkStack, people: Arc<PolicyGate>) -> Gate {
    let shared = &core.shared;
    let revocations = shared.directory.revocations().clone();
    let health = shared.health.clone();
    let readers = core.readers.clone();
    Gate::new(network.issuers.clone(), grpc::roles, health, readers).refusing(RevokedCallers::new(
        revocations,
        Arc::clone(&shared.keyring),
        people,
    ))
}

fn client_acceptor(
    shared: &NodeContext,
    network: &NetworkStack,
    trail: Arc<Trail>,
) -> Result<Acceptor<ClientConnection>, NodeError> {
    let limits = &shared.config.limits;
    let handshakes = HandshakeLimits {
        connections_max: limits.client_connections,
        connections_per_address: limits.client_connections_per_address,
        ..HandshakeLimits::default()
    };
    let revocations = shared.directory.revocations();
    let tokens = !network.issuers.all().is_empty();
    let acceptor = Acceptor::clients(&network.material, revocations, tokens, handshakes)?;
    Ok(acceptor.on_refusal(move |reason| trail.count_handshake(reason)))
}

/// What the services for clients read and write, apart from the groups.
struct Stores<'a> {
    log: &'a Arc<dyn LogEngine>,
    transparency_log: &'a Arc<TransparencyLog>,
    trail: &'a Arc<Trail>,
    backups: Option<Arc<Backups>>,
}

/// Builds the gRPC services for clients, and starts to report their health.
fn client_routes(core: &Node, node: &Services, stores: Stores<'_>) -> Result<Routes, NodeError> {
    let shared = &core.shared;
    let audit: Arc<dyn Audit> = Arc::<TransparencyLog>::clone(stores.transparency_log);
    let faults = &shared.faults;
    let cluster = Cluster::new(super::cluster_context(
        core,
        &node.gate,
        stores.log,
        stores.backups,
    )?);
    shared.spawn(cluster.clone().record_history());
    let api = Api {
        accountability: Accountability::new(
            Arc::clone(&node.accountability),
            Arc::clone(&audit),
            faults.clone(),
        ),
        audits: Audits::new(Arc::clone(&audit), Arc::clone(stores.trail), faults.clone()),
        chat: Chat::new(Arc::clone(&node.chat), faults.clone()),
        cluster,
        desk: Desk::new(
            Arc::clone(&node.desk),
            Arc::clone(&node.watches),
            Arc::clone(&node.chat),
            faults.clone(),
        ),
        erasures: Erasures::new(node, audit, faults.clone()),
        policies: Policies::new(node, faults.clone()),
        rights: Rights::new(node, faults.clone()),
    };
    let reflection_v1 = grpc::reflection().build_v1().map_err(|_| NodeError::Panicked)?;
    let reflection_v1alpha = grpc::reflection()
        .build_v1alpha()
        .map_err(|_| NodeError::Panicked)?;
    let (reporter, health) = tonic_health::server::health_reporter();
    shared.spawn(report_health(Arc::clone(shared), reporter));
    Ok(api
        .routes()
        .add_service(health)
        .add_service(reflection_v1)
        .add_service(reflection_v1alpha))
}

/// Opens the client listener.
async fn client_service(
    core: &Node,
    node: Services,
    network: &NetworkStack,
    stores: Stores<'_>,
    stop: &CancellationToken,
) -> Result<Service, NodeError> {
    let shared = &core.shared;
    let trail = Arc::clone(stores.trail);
    let services = client_routes(core, &node, stores)?;
    let acceptor = client_acceptor(shared, network, Arc::clone(&trail))?;
    let listener = listen(shared.config.listen.client).await?;
    let gate = gate(core, network, node.gate)
        .with_links(node.requests)
        .auditing(trail);
    let stop = stop.clone().cancelled_owned();
    let streams = shared.config.limits.streams_per_connection;
    let web = &shared.config.web;
    if web.is_open() {
        let router = web_server(web, streams, gate).add_routes(services);
        let served = serve(
            listener,
            acceptor.for_browsers(web.localhost),
            router,
            GRACE,
            stop,
        );
        return Ok(async move { Ok(served.await?) }.boxed());
    }
    let router = client_server(streams, gate).add_routes(services);
    Ok(async move { Ok(serve(listener, acceptor, router, GRACE, stop).await?) }.boxed())
}

/// Reports each service's health for as long as the node runs. Draining is reported before calls are
/// rejected, so that clients can move to another node in time.
async fn report_health(shared: Arc<NodeContext>, reporter: HealthReporter) -> Result<(), NodeError> {
    reporter.set_service_status(CLUSTER, ServingStatus::Serving).await;
    // The empty name is the node as a whole.
    let content = grpc::services()
        .filter(|name| name.starts_with("eunoe.") && *name != CLUSTER)
        .chain([""]);
    let content = Vec::from_iter(content);
    let mut health = shared.health.watch();
    loop {
        let status = match *health.borrow_and_update() {
            HealthState::Serving => ServingStatus::Serving,
            HealthState::Starting(_) | HealthState::Draining | HealthState::Faulted(_) => {
                ServingStatus::NotServing
            }
        };
        for service in &content {
            reporter.set_service_status(service, status).await;
        }
        if health.changed().await.is_err() {
            return Ok(());
        }
    }
}
