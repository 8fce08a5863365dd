//! Links between nodes that a test can cut. Nodes reach each other through a proxy in the test process, which
//! forwards their connections and identifies the node that opened each.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::Cluster;
use crate::delay;

/// A shell command that prints a node's configuration with the peer addresses moved to [`PROXY_IP`].
/// `listen.peer` is unchanged.
pub(super) const EDIT: &str =
    "sed '/^\\[\\[members\\]\\]/,/^\\[[^[]/s/^peer = \"127.0.0.1:/peer = \"127.0.0.2:/'";
/// The address on which the proxy listens, using the ports that the nodes have on 127.0.0.1.
const PROXY_IP: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// The state of an open connection in `/proc/net/tcp`.
const ESTABLISHED: &str = "01";
/// Polling interval while waiting for a configuration file.
const POLL: Duration = Duration::from_millis(20);

/// The part of a node's configuration that the proxy reads.
#[derive(Deserialize)]
struct Config {
    listen: Listen,
}

#[derive(Deserialize)]
struct Listen {
    peer: SocketAddr,
}

/// The faults currently injected into the links.
#[derive(Clone, Copy, Default)]
struct LinkFaults {
    /// The node whose links are cut.
    cut: Option<u64>,
    /// The node that no other node can call.
    uncallable: Option<u64>,
    /// The node to which no new connection can be opened.
    unconnectable: Option<u64>,
    /// The node whose links are slow, and the delay added in each direction.
    delayed: Option<(u64, Duration)>,
    /// The delay of all other links.
    common_delay: Duration,
}

impl LinkFaults {
    fn delay_between(&self, ends: [u64; 2]) -> Duration {
        let delayed = self.delayed.filter(|(node, _)| ends.contains(node));
        delayed.map_or(self.common_delay, |(_, delay)| delay)
    }
}

/// All links of a cluster. Dropping this closes them.
pub(super) struct Links {
    faults: watch::Sender<LinkFaults>,
    _tasks: JoinSet<()>,
}

impl Links {
    /// Creates proxies for nodes 1 to `nodes` of the cluster in `dir`. Each starts once its node's
    /// configuration exists.
    pub(super) fn new(dir: PathBuf, nodes: u64) -> Self {
        let (faults, _) = watch::channel(LinkFaults::default());
        let mut tasks = JoinSet::new();
        for node in 1..=nodes {
            tasks.spawn(serve(dir.clone(), node, faults.clone()));
        }
        Self {
            faults,
            _tasks: tasks,
        }
    }

    /// Cuts the links of one node and heals all others.
    fn cut(&self, node: Option<u64>) {
        self.faults.send_modify(|faults| {
            faults.cut = node;
            faults.uncallable = None;
            faults.unconnectable = None;
        });
    }
}

impl Cluster {
    /// Partitions a node from all others in both directions. Traffic between them is held back. Clients can
    /// still reach the node.
    ///
    /// # Panics
    ///
    /// If the cluster was not started as [`Setup::cuttable`](super::Setup::cuttable).
    pub fn cut_off(&self, node: u64) {
        let links = self.links.as_ref().expect("the cluster is cuttable");
        links.cut(Some(node));
    }

    /// Holds back the traffic on all connections that other nodes open to `node`. Its own connections work.
    ///
    /// # Panics
    ///
    /// If the cluster was not started as [`Setup::cuttable`](super::Setup::cuttable).
    pub fn block_calls_to(&self, node: u64) {
        let links = self.links.as_ref().expect("the cluster is cuttable");
        links.faults.send_modify(|faults| faults.uncallable = Some(node));
    }

    /// Closes each new connection to `node`, as an expired certificate would. The open ones keep working.
    ///
    /// # Panics
    ///
    /// If the cluster was not started as [`Setup::cuttable`](super::Setup::cuttable).
    pub fn refuse_new_connections_to(&self, node: u64) {
        let links = self.links.as_ref().expect("the cluster is cuttable");
        links
            .faults
            .send_modify(|faults| faults.unconnectable = Some(node));
    }

    /// Ends the faults above, and delivers the traffic that was held back.
    ///
    /// # Panics
    ///
    /// If the cluster was not started as [`Setup::cuttable`](super::Setup::cuttable).
    pub fn heal(&self) {
        let links = self.links.as_ref().expect("the cluster is cuttable");
        links.cut(None);
    }

    /// Simulates a distant node: adds `delay` in each direction to all traffic between it and the other
    /// nodes.
    ///
    /// # Panics
    ///
    /// If the cluster was not started as [`Setup::cuttable`](super::Setup::cuttable).
    pub fn add_latency(&self, node: u64, delay: Duration) {
        let links = self.links.as_ref().expect("the cluster is cuttable");
        let delayed = Some((node, delay));
        links.faults.send_modify(|faults| faults.delayed = delayed);
    }

    /// Puts each node into a city of its own: adds `delay` in each direction to all traffic between nodes.
    ///
    /// # Panics
    ///
    /// If the cluster was not started as [`Setup::cuttable`](super::Setup::cuttable).
    pub fn delay_all_links(&self, delay: Duration) {
        let links = self.links.as_ref().expect("the cluster is cuttable");
        links.faults.send_modify(|faults| faults.common_delay = delay);
    }
}

/// Waits until `eunoe dev` has written a node's configuration, and returns its peer address.
pub(super) async fn until_configured(dir: &Path, node: u64) -> SocketAddr {
    let file = dir.join(format!("conf/node-{node}.toml"));
    // Needs no timeout: no test waits for a proxy.
    loop {
        if let Some(address) = peer_address(&file) {
            return address;
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn serve(dir: PathBuf, node: u64, faults: watch::Sender<LinkFaults>) {
    let conf = dir.join("conf");
    let node_address = until_configured(&dir, node).await;
    let listener = TcpListener::bind((PROXY_IP, node_address.port())).await;
    let listener = listener.expect("the node's port is free on the proxy address");
    let mut connections = JoinSet::new();
    loop {
        let (stream, from) = listener.accept().await.expect("accept a connection");
        while connections.try_join_next().is_some() {}
        // If the caller has already gone, there is nothing to forward.
        if let Some(caller) = caller(from, (PROXY_IP, node_address.port()).into(), &conf) {
            connections.spawn(connect(stream, node_address, [caller, node], faults.subscribe()));
        }
    }
}

impl Cluster {
    /// The address on which a node listens for its peers.
    ///
    /// # Panics
    ///
    /// If the cluster has no such node.
    pub fn peer_listener(&self, node: u64) -> SocketAddr {
        let config = self.dir().join(format!("conf/node-{node}.toml"));
        peer_address(&config).expect("a node that was started has a configuration")
    }

    /// The (caller, listener) pairs of all open connections to the peer listeners of running nodes, from
    /// `/proc/net/tcp`. The caller is `None` if it is not a node.
    ///
    /// # Panics
    ///
    /// If `/proc` cannot be read.
    pub fn connected_peers(&self) -> BTreeSet<(Option<u64>, u64)> {
        self.peer_connections().into_values().collect()
    }

    /// Like [`Self::connected_peers`], with one entry per connection, keyed by its source address.
    ///
    /// # Panics
    ///
    /// If `/proc` cannot be read.
    pub fn peer_connections(&self) -> BTreeMap<SocketAddr, (Option<u64>, u64)> {
        let conf = self.dir().join("conf");
        let listener = |node: u64| Some((peer_address(&conf.join(format!("node-{node}.toml")))?, node));
        let nodes = processes(&conf).into_keys();
        let listeners: BTreeMap<SocketAddr, u64> = nodes.filter_map(listener).collect();
        let table = fs::read_to_string("/proc/net/tcp").expect("read /proc/net/tcp");
        let connection = |row: &str| {
            let row: Vec<&str> = row.split_ascii_whitespace().collect();
            let to = address(row.get(1)?)?;
            let node = *listeners.get(&to)?;
            let from = address(row.get(2)?)?;
            let is_open = row.get(3) == Some(&ESTABLISHED);
            is_open.then(|| (from, (caller(from, to, &conf), node)))
        };
        table.lines().filter_map(connection).collect()
    }
}

/// Parses an address in the format of `/proc/net/tcp`.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let ip = u32::from_str_radix(ip, 16).ok()?.to_ne_bytes();
    Some((ip, u16::from_str_radix(port, 16).ok()?).into())
}

/// Reads the peer listener address from a configuration file. Returns `None` while the file is missing or
/// incomplete.
fn peer_address(file: &Path) -> Option<SocketAddr> {
    let text = fs::read_to_string(file).ok()?;
    let config: Config = toml::from_str(&text).ok()?;
    Some(config.listen.peer)
}

async fn connect(stream: TcpStream, to: SocketAddr, ends: [u64; 2], faults: watch::Receiver<LinkFaults>) {
    if faults.borrow().unconnectable == Some(ends[1]) {
        return;
    }
    wait_until_healed(&faults, ends).await;
    // If the node is not listening, the caller sees its connection close.
    let Ok(onward) = TcpStream::connect(to).await else {
        return;
    };
    for stream in [&stream, &onward] {
        stream.set_nodelay(true).expect("set TCP_NODELAY");
    }
    let (from_caller, to_caller) = stream.into_split();
    let (from_node, to_node) = onward.into_split();
    tokio::join!(
        forward(from_caller, to_node, ends, faults.clone()),
        forward(from_node, to_caller, ends, faults),
    );
}

async fn wait_until_healed(faults: &watch::Receiver<LinkFaults>, ends: [u64; 2]) {
    let mut faults = faults.clone();
    let is_connected = |faults: &LinkFaults| {
        faults.cut.is_none_or(|node| !ends.contains(&node)) && faults.uncallable != Some(ends[1])
    };
    faults.wait_for(is_connected).await.map(drop).unwrap_or_default();
}

/// Forwards one direction of a connection. As in a real network, data sent while the link is cut arrives once
/// it is healed, and so does the close.
async fn forward(
    from: OwnedReadHalf,
    to: OwnedWriteHalf,
    ends: [u64; 2],
    faults: watch::Receiver<LinkFaults>,
) {
    let delay = || faults.borrow().delay_between(ends);
    delay::forward(from, to, delay, || wait_until_healed(&faults, ends)).await;
}

/// The node whose process owns the end `from` of a connection.
fn caller(from: SocketAddr, to: SocketAddr, conf: &Path) -> Option<u64> {
    let socket = format!("socket:[{}]", inode(from, to)?);
    let mut nodes = processes(conf).into_iter();
    nodes.find_map(|(node, process)| {
        let files = fs::read_dir(process.join("fd")).ok()?;
        let mut links = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok());
        links
            .any(|link| link.as_os_str() == socket.as_str())
            .then_some(node)
    })
}

/// Looks up the inode of a connection's end `from` in `/proc/net/tcp`. Connections to different addresses can
/// have the same local port.
fn inode(from: SocketAddr, to: SocketAddr) -> Option<String> {
    let table = fs::read_to_string("/proc/net/tcp").expect("read /proc/net/tcp");
    table.lines().find_map(|row| {
        let row: Vec<&str> = row.split_ascii_whitespace().collect();
        let is_match = (address(row.get(1)?)?, address(row.get(2)?)?) == (from, to);
        row.get(9).filter(|_| is_match).map(|inode| (*inode).to_owned())
    })
}

/// The `/proc` directories of the running nodes whose configurations are in `conf`.
pub(super) fn processes(conf: &Path) -> BTreeMap<u64, PathBuf> {
    let entries = fs::read_dir("/proc").expect("list /proc");
    let dirs = entries.filter_map(|entry| Some(entry.ok()?.path()));
    let node_of = |dir: &PathBuf| {
        let line = fs::read(dir.join("cmdline")).ok()?;
        let line = String::from_utf8_lossy(&line).into_owned();
        let (_, name) = line.split_once(&format!("{}/node-", conf.display()))?;
        name.split_once('.')?.0.parse().ok()
    };
    dirs.filter_map(|dir| Some((node_of(&dir)?, dir))).collect()
}
