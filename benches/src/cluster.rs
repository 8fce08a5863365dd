//! A development cluster of real processes, and their resource usage.

use std::error::Error;
use std::ops::Sub;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use eunoe_client::{Context, Pem};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::processes;

/// Number of nodes in the cluster.
pub const NODES: usize = 3;
/// Longest wait for nodes to become ready.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// A development cluster, which is stopped on drop.
pub struct Cluster {
    dir: PathBuf,
    /// Deletes the cluster's directory on drop. `None` if the directory is kept.
    _temp_dir: Option<tempfile::TempDir>,
    eunoe: PathBuf,
    nodes: usize,
    arguments: Vec<String>,
    pids: Vec<u32>,
    endpoints: Vec<String>,
    /// The nodes, if `eunoe dev` did not start them.
    children: Vec<Child>,
}

/// Cumulative resource usage of all nodes.
#[derive(Clone, Copy)]
pub struct Counters {
    /// Time on all CPUs.
    pub cpu: Duration,
    /// Raft log syncs.
    pub syncs: u64,
    /// Bytes written to the Raft logs.
    pub written: u64,
    /// Write system calls, to sockets and files.
    pub write_calls: u64,
}

impl Sub for Counters {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        Self {
            cpu: self.cpu - earlier.cpu,
            syncs: self.syncs.saturating_sub(earlier.syncs),
            written: self.written.saturating_sub(earlier.written),
            write_calls: self.write_calls.saturating_sub(earlier.write_calls),
        }
    }
}

/// The counters at one instant. The difference of two readings is the usage between them.
#[derive(Clone, Copy)]
pub struct Reading {
    at: Instant,
    counters: Counters,
}

/// Resource usage over an interval.
#[derive(Clone, Copy)]
pub struct IntervalUsage {
    /// The usage.
    pub counters: Counters,
    /// The length of the interval.
    pub elapsed: Duration,
}

impl Sub for Reading {
    type Output = IntervalUsage;

    fn sub(self, earlier: Self) -> IntervalUsage {
        IntervalUsage {
            counters: self.counters - earlier.counters,
            elapsed: self.at - earlier.at,
        }
    }
}

impl IntervalUsage {
    /// Subtracts idle usage at the rate measured in `idle`.
    pub fn without(self, idle: Self) -> Counters {
        let share = self.elapsed.as_secs_f64() / idle.elapsed.as_secs_f64();
        let of = |count: u64| (count as f64 * share) as u64;
        let (all, idle) = (self.counters, idle.counters);
        Counters {
            cpu: all.cpu.saturating_sub(idle.cpu.mul_f64(share)),
            syncs: all.syncs.saturating_sub(of(idle.syncs)),
            written: all.written.saturating_sub(of(idle.written)),
            write_calls: all.write_calls.saturating_sub(of(idle.write_calls)),
        }
    }
}

impl Cluster {
    /// Starts a cluster, passing extra `arguments` to `eunoe dev`. If `EUNOE_BENCH_DIR` is set, uses the
    /// cluster in that directory and keeps its data afterwards.
    pub fn start(arguments: &[&str]) -> Result<Self, Box<dyn Error>> {
        Self::start_in(
            std::env::var_os("EUNOE_BENCH_DIR").map(PathBuf::from),
            NODES,
            arguments,
        )
    }

    /// Starts an empty cluster in a temporary directory.
    pub fn start_empty() -> Result<Self, Box<dyn Error>> {
        Self::start_in(None, NODES, &[])
    }

    /// Starts an empty cluster with `settings` appended to the nodes' configuration files. It cannot be
    /// restarted, because `eunoe dev` would overwrite them.
    pub async fn start_configured(data_groups: usize, settings: &str) -> Result<Self, Box<dyn Error>> {
        let mut cluster = Self::start_in(None, NODES, &["--data-groups", &data_groups.to_string()])?;
        cluster.stop()?;
        for node in 1..=NODES {
            let file = cluster.configure(node, settings)?;
            let log = std::fs::File::create(cluster.dir.join(format!("process-{node}.log")))?;
            let mut command = Command::new(binaries()?.join("eunoed"));
            command
                .arg("--config")
                .arg(file)
                .stdout(log.try_clone()?)
                .stderr(log);
            cluster.children.push(command.spawn()?);
        }
        cluster.pids = cluster.children.iter().map(Child::id).collect();
        let started = Instant::now();
        for node in 1..=NODES {
            while !cluster.is_ready(node).await {
                if started.elapsed() > START_TIMEOUT {
                    let log = std::fs::read_to_string(cluster.dir.join(format!("process-{node}.log")))?;
                    return Err(format!("node {node} did not become ready:\n{log}").into());
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
        Ok(cluster)
    }

    /// Appends `settings` to a node's configuration file, and returns its path.
    pub(crate) fn configure(&self, node: usize, settings: &str) -> std::io::Result<PathBuf> {
        let file = self.dir.join(format!("conf/node-{node}.toml"));
        std::fs::write(&file, format!("{}\n{settings}", std::fs::read_to_string(&file)?))?;
        Ok(file)
    }

    pub(crate) async fn is_ready(&self, node: usize) -> bool {
        let response = self.get(node, "/readyz").await.unwrap_or_default();
        response.starts_with("HTTP/1.1 200")
    }

    /// Starts a cluster of one node in a temporary directory.
    pub(crate) fn start_single() -> Result<Self, Box<dyn Error>> {
        Self::start_in(None, 1, &[])
    }

    fn start_in(kept_dir: Option<PathBuf>, nodes: usize, arguments: &[&str]) -> Result<Self, Box<dyn Error>> {
        let (dir, temp_dir) = match kept_dir {
            Some(kept_dir) => (kept_dir, None),
            None => {
                let temp_dir = tempfile::tempdir()?;
                (temp_dir.path().to_owned(), Some(temp_dir))
            }
        };
        let mut cluster = Self {
            dir,
            _temp_dir: temp_dir,
            eunoe: binaries()?.join("eunoe"),
            nodes,
            arguments: arguments.iter().map(|argument| (*argument).to_owned()).collect(),
            pids: Vec::new(),
            endpoints: Vec::new(),
            children: Vec::new(),
        };
        cluster.run()?;
        Ok(cluster)
    }

    fn run(&mut self) -> Result<(), Box<dyn Error>> {
        succeed(
            Command::new(&self.eunoe)
                .args(["dev", "--nodes", &self.nodes.to_string(), "--detach", "--dir"])
                .arg(&self.dir)
                .args(&self.arguments),
        )?;
        let ready: serde_json::Value = serde_json::from_slice(&std::fs::read(self.dir.join("ready.json"))?)?;
        let list = |key: &str| ready[key].as_array().cloned().unwrap_or_default();
        let pids = list("pids").into_iter().filter_map(|pid| pid.as_u64());
        self.pids = pids.map(u32::try_from).collect::<Result<_, _>>()?;
        let endpoints = list("endpoints").into_iter();
        self.endpoints = endpoints
            .filter_map(|value| value.as_str().map(str::to_owned))
            .collect();
        Ok(())
    }

    /// Kills all nodes simultaneously, as `kill -9` does, and restarts them.
    pub fn kill_and_start(&mut self) -> Result<(), Box<dyn Error>> {
        for pid in &self.pids {
            let pid = i32::try_from(*pid).ok().and_then(Pid::from_raw);
            kill_process(pid.ok_or("invalid process id")?, Signal::KILL)?;
        }
        // A node holds its directory and its ports until its process is gone.
        while self.pids.iter().any(|pid| processes::is_running(*pid)) {
            std::thread::sleep(Duration::from_millis(10));
        }
        self.run()
    }

    /// Stops all nodes gracefully, calls `inspect` to examine their files, and restarts them.
    pub fn while_stopped<T>(
        &mut self,
        inspect: impl FnOnce(&Self) -> Result<T, Box<dyn Error>>,
    ) -> Result<T, Box<dyn Error>> {
        self.stop()?;
        let result = inspect(self)?;
        self.run()?;
        Ok(result)
    }

    /// Gracefully stops the nodes of [`Self::start_configured`], which a drop would kill.
    pub fn terminate(&mut self) -> Result<(), Box<dyn Error>> {
        for child in &self.children {
            kill_process(Pid::from_child(child), Signal::TERM)?;
        }
        for child in &mut self.children {
            child.wait()?;
        }
        self.children.clear();
        Ok(())
    }

    pub(crate) fn stop(&self) -> Result<(), Box<dyn Error>> {
        succeed(
            Command::new(&self.eunoe)
                .args(["dev", "stop", "--dir"])
                .arg(&self.dir),
        )
    }

    /// The nodes' processes.
    pub fn pids(&self) -> &[u32] {
        &self.pids
    }

    /// The cluster's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The client context for the cluster.
    pub fn context(&self) -> Result<Context, Box<dyn Error>> {
        self.context_of("platform", "bench")
    }

    /// Returns the context of a role that acts for a tenant.
    pub fn context_of(&self, role_name: &str, tenant: &str) -> Result<Context, Box<dyn Error>> {
        let text = std::fs::read_to_string(self.dir.join("context.toml"))?;
        let context: toml::Table = toml::from_str(&text)?;
        let path = |value: Option<&toml::Value>| {
            let value = value
                .and_then(toml::Value::as_str)
                .ok_or("context.toml has an unexpected format")?;
            Ok::<_, Box<dyn Error>>(Pem::Path(self.dir.join(value)))
        };
        let role = |key: &str| {
            context
                .get("roles")
                .and_then(|roles| roles.get(role_name))
                .and_then(|r| r.get(key))
        };
        Ok(Context::new(
            self.endpoints.clone(),
            path(context.get("ca"))?,
            path(role("cert"))?,
            path(role("key"))?,
            tenant,
        ))
    }

    /// The current counters, with a timestamp.
    pub async fn reading(&self) -> Result<Reading, Box<dyn Error>> {
        let at = Instant::now();
        let counters = self.counters().await?;
        Ok(Reading { at, counters })
    }

    /// Measures the nodes' usage over `length` with no client requests.
    pub async fn idle(&self, length: Duration) -> Result<IntervalUsage, Box<dyn Error>> {
        let before = self.reading().await?;
        tokio::time::sleep(length).await;
        Ok(self.reading().await? - before)
    }

    /// The nodes' cumulative usage.
    pub async fn counters(&self) -> Result<Counters, Box<dyn Error>> {
        let cpu = self
            .pids
            .iter()
            .map(|pid| processes::cpu(*pid))
            .sum::<Result<Duration, _>>()?;
        let [syncs, written] = self
            .metrics(["eunoe_log_syncs_total", "eunoe_log_written_bytes_total"])
            .await?;
        let write_calls = self.pids.iter().map(|pid| processes::io_count(*pid, "syscw"));
        Ok(Counters {
            cpu,
            syncs,
            written,
            write_calls: write_calls.sum::<Result<_, _>>()?,
        })
    }

    /// Reads unlabelled metrics, each summed over the nodes.
    pub async fn metrics<const N: usize>(&self, names: [&str; N]) -> Result<[u64; N], Box<dyn Error>> {
        let mut sums = [0; N];
        for node in 1..=self.nodes {
            let all = self.get(node, "/metrics").await?;
            for (sum, name) in sums.iter_mut().zip(names) {
                let value = all
                    .lines()
                    .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
                *sum += value.ok_or_else(|| format!("no metric {name}"))?.parse::<u64>()?;
            }
        }
        Ok(sums)
    }

    /// Returns the whole HTTP response of a node's admin listener.
    pub(crate) async fn get(&self, node: usize, path: &str) -> Result<String, Box<dyn Error>> {
        let config = std::fs::read_to_string(self.dir.join(format!("conf/node-{node}.toml")))?;
        let config: toml::Table = toml::from_str(&config)?;
        let admin = config["listen"]["admin"].as_str().ok_or("no admin address")?;
        let mut stream = TcpStream::connect(admin).await?;
        let request = format!("GET {path} HTTP/1.1\r\nHost: {admin}\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        Ok(response)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in &mut self.children {
            if let Err(error) = child.kill().and_then(|()| child.wait()) {
                eprintln!("failed to stop a node: {error}");
            }
        }
        if let Err(error) = self.stop() {
            eprintln!("failed to stop the cluster: {error}");
        }
    }
}

fn succeed(dev: &mut Command) -> Result<(), Box<dyn Error>> {
    let output = dev.output()?;
    if !output.status.success() {
        return Err(format!("eunoe dev failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(())
}

/// The directory of `eunoe` and `eunoed`.
pub fn binaries() -> Result<PathBuf, Box<dyn Error>> {
    if let Some(dir) = std::env::var_os("EUNOE_BENCH_BIN") {
        return Ok(dir.into());
    }
    // target/release/deps/end_to_end-… → target/release
    let own = std::env::current_exe()?;
    Ok(own
        .parent()
        .and_then(|deps| deps.parent())
        .ok_or("no target directory")?
        .to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_usage_is_subtracted_in_proportion_to_elapsed_time() {
        let spent = |cpu_ms, syncs, written, seconds| IntervalUsage {
            counters: Counters {
                cpu: Duration::from_millis(cpu_ms),
                syncs,
                written,
                write_calls: 0,
            },
            elapsed: Duration::from_secs(seconds),
        };
        let left = spent(500, 60, 7_000, 20).without(spent(100, 10, 1_000, 10));
        assert_eq!(
            (left.cpu, left.syncs, left.written),
            (Duration::from_millis(300), 40, 5_000)
        );
        let none = spent(50, 1, 10, 10).without(spent(100, 10, 1_000, 10));
        assert_eq!((none.cpu, none.syncs, none.written), (Duration::ZERO, 0, 0));
    }
}
