//! The harness's cluster as the benchmarks set it up, and its resource usage.

use std::collections::BTreeMap;
use std::error::Error;
use std::ops::Sub;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use eunoe_client::{Context, Timeouts, Token};
use eunoe_harness::cluster::{self as harness, Process, Setup, programs};
use eunoe_harness::processes;
use eunoe_harness::wait::until_true;
use rustix::process::Signal;

use crate::Failure;

/// Number of nodes in the cluster.
pub const NODES: usize = 3;
/// A cluster counts as balanced once nothing has changed for this long.
const BALANCED_FOR: Duration = Duration::from_secs(5);
/// Interval between checks whether processes have exited. It is short because restarts are timed.
const EXIT_POLL: Duration = Duration::from_millis(10);

/// A development cluster, which is stopped gracefully on drop.
pub struct Cluster {
    pub(crate) harness: harness::Cluster,
    dir: PathBuf,
    pids: Vec<u32>,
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
        let all = self.counters;
        let idle = idle.counters;
        Counters {
            cpu: all.cpu.saturating_sub(idle.cpu.mul_f64(share)),
            syncs: all.syncs.saturating_sub(of(idle.syncs)),
            written: all.written.saturating_sub(of(idle.written)),
            write_calls: all.write_calls.saturating_sub(of(idle.write_calls)),
        }
    }
}

/// The setup that all benchmarks start from. `EUNOE_EUNOED` overrides the nodes' program.
pub fn setup() -> Setup {
    let dir = binaries();
    let eunoed = std::env::var_os("EUNOE_EUNOED").map_or_else(|| dir.join("eunoed"), PathBuf::from);
    Setup {
        nodes: NODES as u64,
        // Some benchmarks alternate between two clusters.
        exclusive: false,
        // A killed process writes no profile for the compiler.
        kill_on_drop: false,
        ..Setup::with_programs(dir.join("eunoe"), eunoed)
    }
}

/// Like [`setup`]. If `EUNOE_BENCH_DIR` is set, uses the cluster in that directory and keeps its data.
pub fn reusable_setup() -> Setup {
    Setup {
        kept_dir: std::env::var_os("EUNOE_BENCH_DIR").map(PathBuf::from),
        ..setup()
    }
}

impl Cluster {
    /// Starts the nodes and waits until all of them serve.
    pub async fn start(setup: Setup) -> Self {
        let harness = Box::pin(harness::Cluster::start_with(setup)).await;
        Self {
            dir: harness.dir(),
            pids: pids_of(&harness),
            harness,
        }
    }

    /// Starts three nodes with three replicas of each group, adds learners until there are `nodes`, and waits until
    /// the balancer has stopped.
    pub async fn start_balanced(setup: Setup, nodes: u64) -> Self {
        let mut cluster = Self::start(setup).await;
        let harness = &mut cluster.harness;
        harness.until_newest_version(1).await;
        harness
            .cli(&["cluster", "set-replicas", "3", "--role", "operator"])
            .await;
        for _ in NODES as u64..nodes {
            harness.add_learner().await;
        }
        let mut before = Vec::new();
        let mut since = Instant::now();
        while since.elapsed() < BALANCED_FOR {
            let status = harness.status_of(1).await;
            let is_moving = status.replication.is_none_or(|it| it.moving_groups > 0)
                || status.groups[1..]
                    .iter()
                    .any(|it| it.leader != it.preferred_leader);
            let now = Vec::from_iter(status.groups.into_iter().map(|it| (it.replicas, it.leader)));
            if is_moving || now != before {
                before = now;
                since = Instant::now();
            }
            tokio::time::sleep(BALANCED_FOR / 5).await;
        }
        cluster.pids = pids_of(&cluster.harness);
        cluster
    }

    /// Waits until every group has its preferred leader, which takes some seconds after a start. Without a replica
    /// table, that is node 1.
    pub async fn until_leaders_are_settled(&self) {
        until_true("every group has its preferred leader", async || {
            let groups = self.harness.status_of(1).await.groups;
            groups
                .iter()
                .all(|it| it.leader == it.preferred_leader.or(Some(1)))
        })
        .await;
    }

    /// Adds a delay to each direction of every link between the nodes. The set-up must be `cuttable`.
    pub fn delay_all_links(&self, delay: Duration) {
        self.harness.delay_all_links(delay);
    }

    /// Kills all nodes simultaneously, as `kill -9` does, and restarts them.
    pub async fn kill_and_start(&mut self) {
        self.end_all(Signal::KILL);
        self.start_again().await;
    }

    /// Stops all nodes gracefully, calls `inspect` to examine their files, and restarts them.
    pub async fn while_stopped<T>(&mut self, inspect: impl FnOnce(&Self) -> T) -> T {
        self.stop().await;
        let result = inspect(self);
        self.start_again().await;
        result
    }

    /// Stops all nodes gracefully, however long that takes. A drop kills the nodes that are slow to stop.
    pub fn terminate(&self) {
        self.end_all(Signal::TERM);
    }

    fn end_all(&self, signal: Signal) {
        let nodes = self.harness.nodes().into_iter();
        let all: Vec<&Process> = nodes.map(|node| self.harness.process(node)).collect();
        end(&all, signal);
    }

    /// Stops all nodes gracefully, and keeps their data.
    pub async fn stop(&mut self) {
        self.harness.stop().await;
        self.pids.clear();
    }

    /// Starts the stopped nodes, and waits until all of them serve.
    pub async fn start_again(&mut self) {
        self.harness.start_again().await;
        self.pids = pids_of(&self.harness);
    }

    /// Gives every node these tables, from its next start on.
    pub fn set_tables(&self, tables: &str) {
        for node in self.harness.nodes() {
            self.harness.set_tables_of(node, tables);
        }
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
    pub fn context(&self) -> Context {
        self.context_of("platform", "bench")
    }

    /// Returns the context of a role that acts for a tenant, with the SDK's default timeouts.
    pub fn context_of(&self, role: &str, tenant: &str) -> Context {
        let mut context = self.harness.context(role, tenant, None);
        context.timeouts = Timeouts::default();
        context
    }

    /// Returns the context of an agent of the benchmarks' tenant, with a token. It blocks, so that no simulated time passes.
    pub fn context_of_agent(&self, agent: &str) -> Result<Context, Failure> {
        let mut command = self.harness.eunoe(&["dev", "--dir"]).into_std();
        command
            .arg(&self.dir)
            .args(["token", "--tenant", "bench", "--role", "agent"]);
        command.args(["--ttl", "3600", "--subject", agent]);
        let printed: serde_json::Value = serde_json::from_slice(&command.output()?.stdout)?;
        let mut context = self.context();
        context.certificate = None;
        context.token = printed["token"]
            .as_str()
            .map(|token| Token::Text(token.to_owned()));
        Ok(context)
    }

    /// The files with the nodes' configurations.
    pub fn configs(&self) -> Vec<PathBuf> {
        let nodes = self.harness.nodes().into_iter();
        nodes.map(|node| self.harness.config(node)).collect()
    }

    /// A node's process log.
    pub fn log(&self, node: u64) -> String {
        self.harness.log(node)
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
        for node in self.harness.nodes() {
            for (sum, value) in sums.iter_mut().zip(self.metrics_of(node, names).await?) {
                *sum += value;
            }
        }
        Ok(sums)
    }

    /// Reads all series, each summed over the nodes. A name includes the labels.
    pub async fn series(&self) -> Result<BTreeMap<String, f64>, Box<dyn Error>> {
        let mut sums = BTreeMap::new();
        for node in self.harness.nodes() {
            let text = String::from_utf8(self.harness.try_admin_get(node, "/metrics").await?.1)?;
            let samples = text.lines().filter(|line| !line.starts_with('#'));
            for (name, value) in samples.filter_map(|line| line.rsplit_once(' ')) {
                *sums.entry(name.to_owned()).or_default() += value.parse::<f64>()?;
            }
        }
        Ok(sums)
    }

    /// Reads unlabelled metrics of one node.
    pub async fn metrics_of<const N: usize>(
        &self,
        node: u64,
        names: [&str; N],
    ) -> Result<[u64; N], Box<dyn Error>> {
        let (_, body) = self.harness.try_admin_get(node, "/metrics").await?;
        let all = String::from_utf8(body)?;
        let mut values = [0; N];
        for (value, name) in values.iter_mut().zip(names) {
            let text = all
                .lines()
                .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
            *value = text.ok_or_else(|| format!("no metric {name}"))?.parse()?;
        }
        Ok(values)
    }
}

fn pids_of(cluster: &harness::Cluster) -> Vec<u32> {
    let nodes = cluster.nodes().into_iter();
    nodes
        .map(|node| cluster.process(node).id().unsigned_abs())
        .collect()
}

/// Signals all processes, and then blocks until they are gone and have released their files and ports.
pub(crate) fn end(all: &[&Process], signal: Signal) {
    for process in all {
        process.signal(signal);
    }
    while !all.iter().all(|process| process.is_gone()) {
        std::thread::sleep(EXIT_POLL);
    }
}

/// The directory of `eunoe` and `eunoed`.
pub fn binaries() -> PathBuf {
    std::env::var_os("EUNOE_BENCH_BIN").map_or_else(programs::build_dir, PathBuf::from)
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
