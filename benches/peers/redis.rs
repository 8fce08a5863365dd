//! Redis: a primary and two replicas, which all sync each write to their logs. A write is acknowledged once
//! one replica has it. Redis also keeps its messages in memory. It does not run the page workload.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_benches::cases::{CONVERSATIONS, text};
use eunoe_benches::measure::Load;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use crate::system::{
    Failure, NODES, Server, System, Workload, free_ports, program, run_load, wait_until_serving,
};

/// Maximum number of connections that a load uses. Each has one call in flight.
const CONNECTIONS: usize = 256;
/// The run fails if no replica has a write within this time.
const WAIT_TIMEOUT_MS: &str = "30000";

pub(crate) struct Redis {
    servers: Vec<Server>,
    connections: Arc<[Mutex<Connection>]>,
    /// Number of loads so far. It is part of each key, so that no key is reused.
    loads: AtomicU64,
}

struct Connection(BufReader<TcpStream>);

impl Redis {
    pub(crate) async fn start(dir: &Path) -> Result<Self, Failure> {
        let program = program("EUNOE_REDIS_SERVER")?;
        let ports: [u16; NODES] = free_ports()?;
        let mut servers = Vec::with_capacity(NODES);
        for (node, port) in ports.iter().enumerate() {
            let data = dir.join(format!("redis-{node}"));
            let config = dir.join(format!("redis-{node}.conf"));
            fs::create_dir(&data)?;
            // Disable snapshots and log rewrites, which would take time from all systems under test.
            let mut text = format!(
                "bind 127.0.0.1\nport {port}\ndir \"{}\"\nappendonly yes\nappendfsync always\n\
                 save \"\"\nauto-aof-rewrite-percentage 0\n",
                data.display()
            );
            if node > 0 {
                text.push_str(&format!("replicaof 127.0.0.1 {}\n", ports[0]));
            }
            fs::write(&config, text)?;
            servers.push(Server::start(Command::new(&program).arg(&config))?);
        }
        wait_until_serving("redis-server", || store_first(ports[0])).await?;
        let mut connections = Vec::with_capacity(CONNECTIONS);
        for _ in 0..CONNECTIONS {
            connections.push(Mutex::new(Connection::open(ports[0]).await?));
        }
        Ok(Self {
            servers,
            connections: connections.into(),
            loads: AtomicU64::new(0),
        })
    }
}

/// Stores a first value on all nodes.
async fn store_first(port: u16) -> Result<(), Failure> {
    let mut connection = Connection::open(port).await?;
    connection.store("first", "", NODES - 1).await
}

impl Connection {
    async fn open(port: u16) -> Result<Self, Failure> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        Ok(Self(BufReader::new(stream)))
    }

    /// Stores a value and waits until `replicas` replicas have it.
    async fn store(&mut self, key: &str, value: &str, replicas: usize) -> Result<(), Failure> {
        let replica_count = replicas.to_string();
        let both = command(["SET", key, value]) + &command(["WAIT", &replica_count, WAIT_TIMEOUT_MS]);
        self.0.write_all(both.as_bytes()).await?;
        let stored = self.read_reply().await?;
        let replicated = self.read_reply().await?;
        let replicated: usize = replicated.strip_prefix(':').unwrap_or_default().parse()?;
        if stored == "+OK" && replicated >= replicas {
            return Ok(());
        }
        Err(format!("Redis replied {stored}, and {replicated} replicas have the value").into())
    }

    async fn read_reply(&mut self) -> Result<String, Failure> {
        let mut line = String::new();
        self.0.read_line(&mut line).await?;
        line.truncate(line.trim_end().len());
        Ok(line)
    }
}

/// Encodes a command in the Redis protocol: the number of arguments, then each argument with its length.
fn command(args: [&str; 3]) -> String {
    let args = args.map(|arg| format!("${}\r\n{arg}\r\n", arg.len()));
    format!("*{}\r\n{}", args.len(), args.concat())
}

impl System for Redis {
    fn name(&self) -> &'static str {
        "Redis"
    }

    async fn run(&self, work: Workload, length: Duration) -> Result<Option<Load>, Failure> {
        let Workload::Append(in_flight) = work else {
            return Ok(None);
        };
        let connections = Arc::clone(&self.connections);
        let before = self.loads.fetch_add(1, Ordering::Relaxed);
        let load = run_load(in_flight, length, move |worker, number| {
            let connections = Arc::clone(&connections);
            async move {
                let key = format!("{}/{before}/{number}", worker % CONVERSATIONS);
                let mut connection = connections[worker].lock().await;
                connection.store(&key, &text(number), 1).await
            }
        });
        Ok(Some(load.await?))
    }

    fn pids(&self) -> Vec<u32> {
        self.servers.iter().map(Server::pid).collect()
    }
}
