//! The workloads that all systems run, and the load driver.

use std::future::Future;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

pub(crate) use eunoe_benches::Failure;
use eunoe_benches::measure::Load;
use rustix::process::{Pid, Signal, kill_process};
use tokio::task::JoinSet;

/// Number of nodes per system.
pub(crate) const NODES: usize = 3;
/// Timeout for a server to start serving.
const START_TIMEOUT: Duration = Duration::from_mins(1);

/// A workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Workload {
    /// Durable appends, with this many unacknowledged.
    Append(usize),
    /// Up-to-date reads of the newest 50 messages of a conversation, with this many concurrent calls.
    Page(usize),
}

impl Workload {
    pub(crate) const ALL: [Workload; 5] = [
        Workload::Append(1),
        Workload::Append(16),
        Workload::Append(64),
        Workload::Append(256),
        Workload::Page(64),
    ];

    pub(crate) fn name(self) -> String {
        match self {
            Workload::Append(in_flight) => format!("append, {in_flight} in flight"),
            Workload::Page(in_flight) => format!("page of {PAGE}, {in_flight} in flight"),
        }
    }
}

/// Messages per page.
pub(crate) const PAGE: usize = 50;

/// A system of three nodes.
pub(crate) trait System {
    fn name(&self) -> &'static str;
    /// Runs a load. Returns `None` if the system does not support the workload.
    async fn run(&self, work: Workload, length: Duration) -> Result<Option<Load>, Failure>;
    /// Process ids of its servers.
    fn pids(&self) -> Vec<u32>;
}

/// Keeps `in_flight` calls in flight for `length`. Each call gets its worker's index and a unique number.
pub(crate) async fn run_load<F, C>(in_flight: usize, length: Duration, call: F) -> Result<Load, Failure>
where
    F: Fn(usize, u64) -> C + Clone + Send + 'static,
    C: Future<Output = Result<(), Failure>> + Send + 'static,
{
    let started = Instant::now();
    let mut workers: JoinSet<Result<Vec<Duration>, Failure>> = JoinSet::new();
    for worker in 0..in_flight {
        let call = call.clone();
        workers.spawn(async move {
            let mut latencies = Vec::new();
            while started.elapsed() < length {
                let number = (latencies.len() * in_flight + worker) as u64;
                let sent_at = Instant::now();
                call(worker, number).await?;
                latencies.push(sent_at.elapsed());
            }
            Ok(latencies)
        });
    }
    let mut latencies = Vec::new();
    while let Some(worker) = workers.join_next().await {
        latencies.extend(worker??);
    }
    Ok(Load {
        done: latencies.len() as u64,
        wall: started.elapsed(),
        latencies,
    })
}

/// A server process, which is stopped on drop.
pub(crate) struct Server(Child);

impl Server {
    pub(crate) fn start(command: &mut Command) -> Result<Self, Failure> {
        let started = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        let describe_error = |error| format!("failed to start {}: {error}", command.get_program().display());
        Ok(Self(started.map_err(describe_error)?))
    }

    pub(crate) fn pid(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for Server {
    /// Sends SIGINT, which all the servers treat as a request for an immediate, clean shutdown.
    fn drop(&mut self) {
        let pid = i32::try_from(self.0.id()).ok().and_then(Pid::from_raw);
        let signalled = pid.map(|pid| kill_process(pid, Signal::INT));
        if !matches!(signalled, Some(Ok(()))) || self.0.wait().is_err() {
            eprintln!("failed to stop process {}", self.0.id());
        }
    }
}

/// Retries `attempt` until the server is up.
pub(crate) async fn wait_until_serving<T, F, C>(name: &str, mut attempt: F) -> Result<T, Failure>
where
    F: FnMut() -> C,
    C: Future<Output = Result<T, Failure>>,
{
    let started = Instant::now();
    loop {
        match attempt().await {
            Ok(done) => return Ok(done),
            Err(error) if started.elapsed() > START_TIMEOUT => {
                return Err(format!("{name} did not start serving: {error}").into());
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
}

/// Returns distinct free ports.
pub(crate) fn free_ports<const N: usize>() -> Result<[u16; N], Failure> {
    let mut ports = [0; N];
    let mut held = Vec::with_capacity(N);
    for port in &mut ports {
        let listener = TcpListener::bind(("127.0.0.1", 0))?;
        *port = listener.local_addr()?.port();
        held.push(listener);
    }
    Ok(ports)
}

/// Reads a program's path from an environment variable.
pub(crate) fn program(variable: &str) -> Result<PathBuf, Failure> {
    let path = std::env::var_os(variable).map(PathBuf::from);
    path.ok_or_else(|| format!("{variable} is not set; `make bench-peers` sets it").into())
}
