//! NATS JetStream: a stream with three replicas, synced on every message. It does not run the page workload.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use async_nats::jetstream::{self, stream};
use eunoe_benches::cases::{CONVERSATIONS, text};
use eunoe_benches::measure::Load;

use crate::system::{
    Failure, NODES, Server, System, Workload, free_ports, program, run_load, wait_until_serving,
};

pub(crate) struct Nats {
    servers: Vec<Server>,
    context: jetstream::Context,
}

impl Nats {
    pub(crate) async fn start(dir: &Path) -> Result<Self, Failure> {
        let program = program("EUNOE_NATS_SERVER")?;
        let ports: [u16; 2 * NODES] = free_ports()?;
        let (clients, peers) = ports.split_at(NODES);
        let routes: Vec<String> = peers
            .iter()
            .map(|port| format!("nats://127.0.0.1:{port}"))
            .collect();
        let routes = routes.join(", ");
        let mut servers = Vec::with_capacity(NODES);
        for node in 0..NODES {
            let store = dir.join(format!("nats-{node}"));
            let config = dir.join(format!("nats-{node}.conf"));
            let text = format!(
                "server_name: n{node}\nlisten: 127.0.0.1:{}\n\
                 jetstream {{ store_dir: \"{}\", sync_interval: always }}\n\
                 cluster {{ name: bench, listen: 127.0.0.1:{}, routes: [{routes}] }}\n",
                clients[node],
                store.display(),
                peers[node],
            );
            fs::write(&config, text)?;
            servers.push(Server::start(Command::new(&program).arg("-c").arg(&config))?);
        }
        let context = wait_until_serving("nats-server", || prepare(clients)).await?;
        Ok(Self { servers, context })
    }
}

/// Creates the stream and connects to its leader, which is the shortest path for clients.
async fn prepare(ports: &[u16]) -> Result<jetstream::Context, Failure> {
    let context = connect(ports[0]).await?;
    let config = stream::Config {
        name: "messages".into(),
        subjects: vec!["messages.*".into()],
        num_replicas: NODES,
        storage: stream::StorageType::File,
        ..stream::Config::default()
    };
    let stream = context.get_or_create_stream(config).await?;
    let cluster = stream.cached_info().cluster.as_ref();
    let leader = cluster.and_then(|cluster| cluster.leader.as_deref());
    let leader = (0..NODES).find(|node| leader == Some(format!("n{node}").as_str()));
    connect(ports[leader.ok_or("the stream has no leader")?]).await
}

async fn connect(port: u16) -> Result<jetstream::Context, Failure> {
    let client = async_nats::connect(format!("127.0.0.1:{port}")).await?;
    Ok(jetstream::new(client))
}

impl System for Nats {
    fn name(&self) -> &'static str {
        "NATS JetStream"
    }

    async fn run(&self, work: Workload, length: Duration) -> Result<Option<Load>, Failure> {
        let Workload::Append(in_flight) = work else {
            return Ok(None);
        };
        let context = self.context.clone();
        let load = run_load(in_flight, length, move |worker, number| {
            let context = context.clone();
            async move {
                let subject = format!("messages.{}", worker % CONVERSATIONS);
                context.publish(subject, text(number).into()).await?.await?;
                Ok(())
            }
        });
        Ok(Some(load.await?))
    }

    fn pids(&self) -> Vec<u32> {
        self.servers.iter().map(Server::pid).collect()
    }
}
