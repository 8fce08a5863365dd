//! A cluster of one node whose process the benchmark starts itself, optionally under Callgrind.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use eunoe_client::Client;
use eunoe_harness::cluster::{Process, Setup};
use rustix::process::Signal;

use crate::cluster::{Cluster, binaries, end, setup};

/// The id of the only node.
const NODE: u64 = 1;
/// Longest wait for a node to become ready. Callgrind slows it down about fifty times.
const START_TIMEOUT: Duration = Duration::from_mins(3);
/// How long the idle work of a node is counted.
const IDLE: Duration = Duration::from_secs(2);

/// A stopped cluster of one node.
pub struct SingleNode {
    cluster: Cluster,
}

/// The process of a [`SingleNode`], which is killed on drop.
pub struct NodeProcess<'a> {
    cluster: &'a Cluster,
    process: Process,
    _child: tokio::process::Child,
    dumps: u32,
}

impl SingleNode {
    /// Creates the node in a temporary directory, with these lines in its configuration's `[limits]` table.
    pub async fn create(limits: &'static str) -> Self {
        let single = Setup {
            nodes: 1,
            limits,
            ..setup()
        };
        let cluster = Cluster::start(single).await;
        cluster.harness.stop().await;
        Self { cluster }
    }

    /// The file of its configuration.
    pub fn config(&self) -> PathBuf {
        self.cluster.harness.config(NODE)
    }

    /// Starts the node and waits until it is ready.
    pub async fn start(&self) -> Result<NodeProcess<'_>, Box<dyn Error>> {
        self.spawn(Command::new(binaries().join("eunoed"))).await
    }

    /// Starts the node under Callgrind, for [`NodeProcess::instructions`].
    pub async fn start_counted(&self) -> Result<NodeProcess<'_>, Box<dyn Error>> {
        let counts = self.cluster.dir().join("counts");
        let mut valgrind = Command::new("valgrind");
        valgrind
            .args(["--tool=callgrind", "--fair-sched=yes", "--dump-line=no"])
            .arg(format!("--callgrind-out-file={}", counts.display()))
            .arg(binaries().join("eunoed"));
        self.spawn(valgrind).await
    }

    async fn spawn(&self, command: Command) -> Result<NodeProcess<'_>, Box<dyn Error>> {
        let harness = &self.cluster.harness;
        let (child, process) = harness.spawn(NODE, command.into());
        let node = NodeProcess {
            cluster: &self.cluster,
            process,
            _child: child,
            dumps: 0,
        };
        let started = Instant::now();
        loop {
            if matches!(harness.try_admin_get(NODE, "/readyz").await, Ok((200, _))) {
                return Ok(node);
            }
            if !node.process.is_alive() || started.elapsed() > START_TIMEOUT {
                eprintln!("{}", harness.log(NODE));
                return Err("the node did not become ready".into());
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}

impl NodeProcess<'_> {
    /// The process id.
    pub fn pid(&self) -> u32 {
        self.process.id().unsigned_abs()
    }

    /// The cluster's directory.
    pub fn dir(&self) -> &Path {
        self.cluster.dir()
    }

    /// Connects a client with a role's certificate.
    pub async fn client(&self, role: &str, tenant: &str) -> Result<Client, Box<dyn Error>> {
        let mut context = self.cluster.context_of(role, tenant);
        // A retry would be counted as part of the call.
        context.timeouts.connect = Duration::from_secs(30);
        context.timeouts.attempt = Duration::from_mins(1);
        context.timeouts.call = Duration::from_mins(2);
        Ok(Client::connect(context).await?)
    }

    /// Bytes in RocksDB's block cache.
    pub async fn block_cache_bytes(&self) -> Result<u64, Box<dyn Error>> {
        self.metric("eunoe_block_cache_bytes").await
    }

    /// The value of a metric.
    pub async fn metric(&self, name: &str) -> Result<u64, Box<dyn Error>> {
        let [value] = self.cluster.metrics([name]).await?;
        Ok(value)
    }

    /// The instructions that all threads executed since the previous call, excluding the kernel's.
    pub fn instructions(&mut self) -> Result<u64, Box<dyn Error>> {
        let status = Command::new("vgdb")
            .arg(format!("--pid={}", self.pid()))
            // The node's timers keep it running, so it sees the command without being interrupted.
            .args(["--max-invoke-ms=0", "dump"])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()?;
        if !status.success() {
            return Err(format!("vgdb failed: {status}").into());
        }
        self.dumps += 1;
        let file = self.dir().join(format!("counts.{}", self.dumps));
        let dump = fs::read_to_string(&file)?;
        fs::remove_file(file)?;
        let total = dump.lines().find_map(|line| line.strip_prefix("totals:"));
        Ok(total.ok_or("Callgrind's dump has no total")?.trim().parse()?)
    }

    /// Waits, and returns the instructions per second that the node executes without calls.
    pub async fn idle_rate(&mut self) -> Result<f64, Box<dyn Error>> {
        self.instructions()?;
        let started = Instant::now();
        tokio::time::sleep(IDLE).await;
        Ok(self.instructions()? as f64 / started.elapsed().as_secs_f64())
    }

    /// The instructions that the node executes for `work`, without its idle work. The count starts at the
    /// previous one, so call it directly after that or after [`Self::idle_rate`].
    pub async fn instructions_of(
        &mut self,
        idle_rate: f64,
        work: impl Future<Output = Result<(), Box<dyn Error>>>,
    ) -> Result<f64, Box<dyn Error>> {
        let started = Instant::now();
        work.await?;
        let all = self.instructions()? as f64;
        Ok(all - idle_rate * started.elapsed().as_secs_f64())
    }

    /// Stops the node gracefully.
    pub fn stop(self) {
        end(&[&self.process], Signal::TERM);
    }
}

impl Drop for NodeProcess<'_> {
    fn drop(&mut self) {
        end(&[&self.process], Signal::KILL);
    }
}
