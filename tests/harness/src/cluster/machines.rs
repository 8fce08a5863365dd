//! Simulates one machine per node at the network level: each node has its own network namespace, and a bridge
//! connects them. A test can drop, delay or cut off the traffic that the bridge sends to a node. This
//! requires root, `ip` and `tc`, but no module that a minimal kernel lacks: packets are dropped by sending
//! them to a zero-length queue.

use std::fs;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::net::TcpStream;

use super::distance::Distance;
use super::{Cluster, TURN};

/// Environment variable that is set when a test already runs in its own network namespace.
const INSIDE: &str = "EUNOE_TEST_OWN_NETWORK";
/// The address at which the nodes see the test process.
const HUB: &str = "10.77.0.254/24";
/// A port's zero-length queue, which drops every packet.
const DROP_QUEUE: &str = "flowid 1:2";
/// How long traffic to a node is measured before it is throttled.
const MEASUREMENT_TIME: Duration = Duration::from_secs(1);
/// Minimum rate of a throttled link. Without it, a link that was idle during the measurement would let
/// nothing through.
const KBIT_MIN: u64 = 1_000;
/// A port on which no machine listens.
const CLOSED_PORT: u16 = 9;
/// A packet that gets no reply within this time counts as lost.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Re-runs the named test in a new, empty network namespace that is removed when the test ends. Returns true
/// if this process is already inside that namespace, and the test should continue. Otherwise the test has
/// already run, and the caller should return.
///
/// # Panics
///
/// If the test fails in the namespace, or the user is not allowed to create namespaces.
pub async fn is_in_own_network(test: &str) -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    let _turn = TURN.lock().await;
    let program = std::env::current_exe().expect("get the path of the test executable");
    // Namespace names are files in a directory shared by all processes, so mount a private one over it.
    let script =
        "mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns && ip link set lo up && exec \"$0\" \"$@\"";
    let status = tokio::process::Command::new("unshare")
        .args(["--net", "--mount", "sh", "-c", script])
        .arg(program)
        .args(["--exact", test, "--include-ignored", "--nocapture"])
        .env(INSIDE, "1")
        .kill_on_drop(true)
        .status()
        .await;
    let status = status.expect("run unshare");
    assert!(
        status.success(),
        "{test} failed in its own network namespace, which requires root"
    );
    false
}

/// The machines of a cluster.
pub struct Machines {
    last: AtomicU64,
    distance: Distance,
}

impl Machines {
    /// Creates a bridge with `count` machines.
    pub(super) fn new(count: u64, distance: Distance) -> Self {
        run("ip link add hub type bridge");
        run(&format!("ip address add {HUB} dev hub"));
        run("ip link set hub up");
        let machines = Self {
            last: AtomicU64::new(0),
            distance,
        };
        (0..count).for_each(|_| drop(machines.add()));
        machines
    }

    /// Adds a machine for the next node and returns its address.
    pub(super) fn add(&self) -> String {
        let node = self.last.fetch_add(1, Ordering::Relaxed) + 1;
        let name = namespace(node);
        let address = address(node);
        run(&format!("ip netns add {name}"));
        run(&format!(
            "ip link add port{node} type veth peer name uplink netns {name}"
        ));
        run(&format!("ip link set port{node} master hub up"));
        run(&format!("ip -n {name} address add {address}/24 dev uplink"));
        run(&format!("ip -n {name} link set uplink up"));
        run(&format!("ip -n {name} link set lo up"));
        self.distance.start_proxy(node);
        address
    }

    /// Drops all packets from `from` to `to`. The reverse direction still works.
    pub fn cut_one_way(&self, from: u64, to: u64) {
        drop_matching(to, &format!("match ip src {}/32", address(from)));
    }

    /// Drops one in 32 packets to a node, from any sender.
    pub fn drop_some_packets(&self, node: u64) {
        // Match on the IP identification field. A connection's first reply always has id 0 and must get
        // through.
        drop_matching(node, "match u16 0x0007 0x001f at 4");
    }

    /// Delays traffic to a node by 40 ms. If the kernel lacks netem, throttles the link instead to four
    /// fifths of the node's recent inbound rate, so that packets queue for up to 100 ms.
    pub async fn delay_traffic(&self, node: u64) {
        let queue = format!("tc qdisc add dev port{node} root");
        if succeeds(&format!("{queue} netem delay 40ms 10ms")) {
            return;
        }
        let before = sent_to(node);
        tokio::time::sleep(MEASUREMENT_TIME).await;
        let kbit = (sent_to(node) - before) * 8 / 1_000 / MEASUREMENT_TIME.as_secs();
        let kbit = (kbit * 4 / 5).max(KBIT_MIN);
        run(&format!("{queue} tbf rate {kbit}kbit burst 16kb latency 100ms"));
    }

    /// Round-trip time to a node's machine, regardless of the node's state. Returns one second if the packet
    /// or its reply is lost.
    pub async fn round_trip(&self, node: u64) -> Duration {
        let host = address(node);
        let started = Instant::now();
        let refused = TcpStream::connect((host.as_str(), CLOSED_PORT));
        let _reply = tokio::time::timeout(REPLY_TIMEOUT, refused).await;
        started.elapsed()
    }

    /// Disconnects a machine in both directions.
    pub fn unplug(&self, node: u64) {
        run(&format!("ip link set port{node} down"));
    }

    /// Removes all faults from the link to a node.
    pub fn heal(&self, node: u64) {
        run(&format!("ip link set port{node} up"));
        // The queueing discipline exists only if packets were dropped or delayed.
        succeeds(&format!("tc qdisc del dev port{node} root"));
    }
}

impl Cluster {
    /// The machines of the nodes.
    ///
    /// # Panics
    ///
    /// If the cluster was not started with [`Setup::machines`](super::Setup::machines).
    pub fn machines(&self) -> &Machines {
        self.machines.as_ref().expect("every node has a machine")
    }
}

/// The address of a node's machine.
pub(super) fn address(node: u64) -> String {
    format!("10.77.0.{node}")
}

/// The name of a node's namespace, which is also the stem of its configuration file.
pub(super) fn namespace(node: u64) -> String {
    format!("node-{node}")
}

/// Bytes sent to a node so far.
fn sent_to(node: u64) -> u64 {
    let table = fs::read_to_string("/proc/net/dev").expect("read /proc/net/dev");
    sent_through(&format!("port{node}"), &table).expect("every node has a port")
}

/// Bytes sent through a port, according to the contents of `/proc/net/dev`.
fn sent_through(port: &str, table: &str) -> Option<u64> {
    let row = table
        .lines()
        .find_map(|row| row.trim_start().strip_prefix(port)?.strip_prefix(':'))?;
    // The first eight columns are receive counters.
    row.split_ascii_whitespace().nth(8)?.parse().ok()
}

/// Drops the packets to a node that match `filter`.
fn drop_matching(node: u64, filter: &str) {
    let port = format!("dev port{node}");
    run(&format!("tc qdisc add {port} root handle 1: htb"));
    run(&format!(
        "tc class add {port} parent 1: classid 1:2 htb rate 1gbit quantum 60000"
    ));
    run(&format!("tc qdisc add {port} parent 1:2 pfifo limit 0"));
    run(&format!(
        "tc filter add {port} parent 1: protocol ip u32 {filter} {DROP_QUEUE}"
    ));
}

fn run(command: &str) {
    assert!(succeeds(command), "{command} failed");
}

fn succeeds(command: &str) -> bool {
    let mut words = command.split_ascii_whitespace();
    let program = words.next().expect("a command has a name");
    let mut command = Command::new(program);
    let status = command
        .args(words)
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .status();
    status.expect("ip and tc are installed").success()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sent_through_reads_the_transmit_column_of_the_right_port() {
        let table = "Inter-|   Receive  |  Transmit
 face |bytes packets errs drop fifo frame compressed multicast|bytes packets errs drop fifo colls carrier compressed
port10:    1000       2    0    0    0     0          0         0     3000       4    0    0    0     0       0          0
 port1:      10       2    0    0    0     0          0         0       30       4    0    0    0     0       0          0";
        assert_eq!(sent_through("port1", table), Some(30));
        assert_eq!(sent_through("port10", table), Some(3_000));
        assert_eq!(sent_through("port2", table), None);
    }
}
