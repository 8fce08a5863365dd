//! etcd: ordered keys, one write per message. The few protobuf messages needed are defined here, because
//! etcd's client crates need a protobuf compiler, which may not be installed.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use eunoe_benches::cases::{CONVERSATIONS, text};
use eunoe_benches::measure::Load;
use prost::Message;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

use crate::system::{
    Failure, NODES, PAGE, Server, System, Workload, free_ports, program, run_load, wait_until_serving,
};

pub(crate) struct Etcd {
    servers: Vec<Server>,
    leader: Channel,
    /// Start time of the last append load.
    since: AtomicU64,
}

#[derive(Clone, PartialEq, Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct RangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    range_end: Vec<u8>,
    #[prost(int64, tag = "3")]
    limit: i64,
}

#[derive(Clone, PartialEq, Message)]
struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct RangeResponse {
    #[prost(message, repeated, tag = "2")]
    kvs: Vec<KeyValue>,
}

#[derive(Clone, PartialEq, Message)]
struct Header {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

#[derive(Clone, PartialEq, Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<Header>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

impl Etcd {
    pub(crate) async fn start(dir: &Path) -> Result<Self, Failure> {
        let program = program("EUNOE_ETCD")?;
        let ports: [u16; 2 * NODES] = free_ports()?;
        let (clients, peers) = ports.split_at(NODES);
        let members: Vec<String> = (0..NODES)
            .map(|node| format!("n{node}=http://127.0.0.1:{}", peers[node]))
            .collect();
        let mut servers = Vec::with_capacity(NODES);
        for node in 0..NODES {
            let client = clients[node];
            let peer = peers[node];
            let client = format!("http://127.0.0.1:{client}");
            let peer = format!("http://127.0.0.1:{peer}");
            servers.push(Server::start(
                Command::new(&program)
                    .args(["--name", &format!("n{node}"), "--data-dir"])
                    .arg(dir.join(format!("etcd-{node}")))
                    .args([
                        "--listen-client-urls",
                        &client,
                        "--advertise-client-urls",
                        &client,
                    ])
                    .args([
                        "--listen-peer-urls",
                        &peer,
                        "--initial-advertise-peer-urls",
                        &peer,
                    ])
                    .args([
                        "--initial-cluster",
                        &members.join(","),
                        "--initial-cluster-state",
                        "new",
                    ])
                    .args(["--heartbeat-interval", "200", "--election-timeout", "3000"])
                    .args(["--quota-backend-bytes", "8589934592", "--log-level", "error"]),
            )?);
        }
        let leader = wait_until_serving("etcd", || leader(clients)).await?;
        Ok(Self {
            servers,
            leader,
            since: AtomicU64::new(0),
        })
    }
}

/// Connects to the leader, which is the shortest path for clients.
async fn leader(ports: &[u16]) -> Result<Channel, Failure> {
    for port in ports {
        let channel = Endpoint::from_shared(format!("http://127.0.0.1:{port}"))?
            .connect()
            .await?;
        let status: StatusResponse = call(&channel, "/etcdserverpb.Maintenance/Status", ()).await?;
        if status.leader != 0
            && status
                .header
                .is_some_and(|header| header.member_id == status.leader)
        {
            return Ok(channel);
        }
    }
    Err("no etcd member is the leader".into())
}

async fn call<Q, A>(channel: &Channel, method: &'static str, request: Q) -> Result<A, Failure>
where
    Q: Message + 'static,
    A: Message + Default + 'static,
{
    let mut grpc = Grpc::new(channel.clone());
    grpc.ready().await?;
    let method = PathAndQuery::from_static(method);
    let response = grpc
        .unary(
            tonic::Request::new(request),
            method,
            ProstCodec::<Q, A>::default(),
        )
        .await?;
    Ok(response.into_inner())
}

/// Nanoseconds since 1970.
fn now() -> Result<u64, Failure> {
    let since = SystemTime::now().duration_since(UNIX_EPOCH)?;
    Ok(u64::try_from(since.as_nanos())?)
}

/// Builds a key that sorts newest first, because etcd reads a whole range if it has to sort it.
fn key(conversation: usize, time: u64) -> String {
    format!("{conversation:03}/{:020}", u64::MAX - time)
}

impl System for Etcd {
    fn name(&self) -> &'static str {
        "etcd"
    }

    async fn run(&self, work: Workload, length: Duration) -> Result<Option<Load>, Failure> {
        let leader = self.leader.clone();
        let load = match work {
            Workload::Append(in_flight) => {
                self.since.store(now()?, Ordering::Relaxed);
                run_load(in_flight, length, move |worker, number| {
                    let leader = leader.clone();
                    async move {
                        // Workers that share a conversation use distinct keys.
                        let key = format!("{}/{worker:03}", key(worker % CONVERSATIONS, now()?));
                        let put = PutRequest {
                            key: key.into_bytes(),
                            value: text(number).into_bytes(),
                        };
                        call::<_, ()>(&leader, "/etcdserverpb.KV/Put", put).await
                    }
                })
                .await?
            }
            Workload::Page(in_flight) => {
                // etcd counts all keys in a range, so a range that covers only the newest keys is fastest.
                let since = self.since.load(Ordering::Relaxed);
                run_load(in_flight, length, move |worker, _| {
                    let leader = leader.clone();
                    async move {
                        let conversation = worker % CONVERSATIONS;
                        let range = RangeRequest {
                            key: key(conversation, u64::MAX).into_bytes(),
                            range_end: key(conversation, since).into_bytes(),
                            limit: PAGE as i64,
                        };
                        let page: RangeResponse = call(&leader, "/etcdserverpb.KV/Range", range).await?;
                        (page.kvs.len() == PAGE)
                            .then_some(())
                            .ok_or_else(|| "a page is not full".into())
                    }
                })
                .await?
            }
        };
        Ok(Some(load))
    }

    fn pids(&self) -> Vec<u32> {
        self.servers.iter().map(Server::pid).collect()
    }
}
