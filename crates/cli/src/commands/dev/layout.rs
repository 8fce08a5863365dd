//! The directory layout and node list of a development cluster.
//!
//! `cluster.toml` is written last when a cluster is created, so a directory without it has never been
//! started.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use serde::{Deserialize, Serialize};

use super::NODES_DEFAULT;
use super::authority::Authority;
use super::ports::{free_addresses, with_host};

/// Number of data Raft groups. It is fixed when the cluster is created.
const DATA_GROUPS: u32 = 4;
/// The default placement policy.
const POLICY_DEFAULT: &str = "EU27";

/// The paths within a cluster's directory.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    root: PathBuf,
}

impl Layout {
    /// Opens `dir`, creating it if necessary.
    pub(super) fn at(dir: &Path) -> Result<Self, Failure> {
        files::create_dir(dir)?;
        let root = dir
            .canonicalize()
            .map_err(|error| Failure::file("enter", dir, &error))?;
        Ok(Self { root })
    }

    pub(super) fn has_cluster(dir: &Path) -> bool {
        dir.is_dir() && dir.join("cluster.toml").is_file()
    }

    /// Opens the directory of an existing cluster.
    pub(super) fn existing(dir: &Path) -> Result<(Self, Cluster), Failure> {
        if !Self::has_cluster(dir) {
            let dir = dir.display();
            return Err(Failure::usage(format!(
                "{dir} contains no cluster: create one with `eunoe dev --dir {dir}`"
            )));
        }
        let layout = Self::at(dir)?;
        let cluster = Cluster::read(&layout)?;
        Ok((layout, cluster))
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    pub(super) fn cluster_file(&self) -> PathBuf {
        self.root.join("cluster.toml")
    }

    pub(super) fn context_file(&self) -> PathBuf {
        self.root.join("context.toml")
    }

    pub(super) fn ready_file(&self) -> PathBuf {
        self.root.join("ready.json")
    }

    pub(super) fn processes_file(&self) -> PathBuf {
        self.root.join("processes.json")
    }

    pub(super) fn lock_file(&self) -> PathBuf {
        self.root.join(".lock")
    }

    /// Returns the directory for certificates and keys.
    pub(super) fn tls(&self) -> PathBuf {
        self.root.join("tls")
    }

    /// Returns the token issuer's directory.
    pub(super) fn oidc(&self) -> PathBuf {
        self.root.join("oidc")
    }

    pub(super) fn data_dir(&self, id: u64) -> PathBuf {
        self.root.join(format!("node-{id}"))
    }

    /// Returns whether the node has recorded on disk that it was removed from the cluster.
    fn was_removed(&self, id: u64) -> bool {
        self.data_dir(id).join("removed").exists()
    }

    pub(super) fn log_file(&self, id: u64) -> PathBuf {
        self.data_dir(id).join("eunoed.log")
    }

    pub(super) fn config_file(&self, id: u64) -> PathBuf {
        self.root.join("conf").join(format!("node-{id}.toml"))
    }
}

/// The cluster options given on the command line.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ClusterOptions {
    pub(super) nodes: Option<u64>,
    pub(super) data_groups: Option<u32>,
    /// One site per node, or empty.
    pub(super) sites: Vec<String>,
    /// One host per node, or empty.
    pub(super) hosts: Vec<Ipv4Addr>,
    pub(super) policy: Option<String>,
    pub(super) epoch_period_s: Option<u32>,
    pub(super) lease_s: Option<u32>,
    pub(super) purge_deadline_s: Option<u32>,
    pub(super) browser: bool,
}

/// Returns a node's default site.
fn default_site(id: u64) -> String {
    format!("de/dev/dev-{id}")
}

/// Erasure timing, which is the same in every node's configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ErasureTiming {
    /// Seconds between re-keys.
    pub(super) epoch_period_s: u32,
    /// Seconds for which a node may use keys without contact with the others.
    pub(super) lease_s: u32,
    /// Seconds after a re-key by which the ciphertext of erased keys must be purged from all files.
    #[serde(default = "purge_deadline_s")]
    pub(super) purge_deadline_s: u32,
}

fn purge_deadline_s() -> u32 {
    7 * 86_400
}

impl Default for ErasureTiming {
    fn default() -> Self {
        Self {
            epoch_period_s: 60,
            lease_s: 30,
            purge_deadline_s: purge_deadline_s(),
        }
    }
}

/// The contents of `cluster.toml`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cluster {
    /// Identity of the data, 32 hex digits.
    pub(super) realm: String,
    pub(super) data_groups: u32,
    /// Name of the placement policy, which limits where nodes may be located.
    pub(super) policy: String,
    #[serde(default)]
    pub(super) erasure: ErasureTiming,
    /// Whether pages on this machine may call the nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) browser: bool,
    /// Nodes ordered by id. Ids are never reused.
    pub(super) nodes: Vec<Node>,
}

/// One node. Its addresses are stable across restarts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Node {
    pub(super) id: u64,
    pub(super) client: String,
    pub(super) peer: String,
    pub(super) admin: String,
    pub(super) site: String,
    pub(super) spki_sha256: String,
    /// Whether the node waits to be added, and never bootstraps a cluster.
    pub(super) join: bool,
    /// Whether the node has been admitted and not removed.
    pub(super) admitted: bool,
    /// Ids of the members listed in the node's configuration.
    pub(super) knows: Vec<u64>,
}

impl Cluster {
    /// Reads the cluster, marking removed nodes as not admitted.
    fn read(layout: &Layout) -> Result<Self, Failure> {
        let path = layout.cluster_file();
        let cluster = toml::from_str(&files::read(&path)?);
        let mut cluster: Self = cluster.map_err(|error| Failure::file("read", &path, &error.message()))?;
        for node in &mut cluster.nodes {
            node.admitted &= !layout.was_removed(node.id);
        }
        Ok(cluster)
    }

    pub(super) fn write(&self, layout: &Layout) -> Result<(), Failure> {
        let path = layout.cluster_file();
        let text = toml::to_string(self).map_err(|error| Failure::file("write", &path, &error))?;
        files::write(&path, &text, files::Access::Public)
    }

    /// Opens the cluster in this directory, or creates one. The options must be compatible with an existing
    /// cluster.
    pub(super) fn open_or_create(layout: &Layout, options: &ClusterOptions) -> Result<Self, Failure> {
        if layout.cluster_file().is_file() {
            let cluster = Self::read(layout)?;
            if !(options.sites.is_empty() && options.hosts.is_empty()) || options.policy.is_some() {
                return Err(Failure::usage(
                    "--site, --host and --policy apply only when a cluster is created",
                ));
            }
            if let Some(groups) = options.data_groups.filter(|it| *it != cluster.data_groups) {
                let root = layout.root().display();
                let present = cluster.data_groups;
                return Err(Failure::usage(format!(
                    "the cluster in {root} has {present} data groups, not {groups}"
                )));
            }
            let present = cluster.admitted().count();
            return match options.nodes {
                Some(nodes) if usize::try_from(nodes).ok() != Some(present) => Err(Failure::usage(format!(
                    "the cluster in {} has {present} nodes, not {nodes}",
                    layout.root().display()
                ))),
                _ => Ok(cluster),
            };
        }
        Self::create(layout, options)
    }

    fn create(layout: &Layout, options: &ClusterOptions) -> Result<Self, Failure> {
        let count = options.nodes.unwrap_or(NODES_DEFAULT);
        for (named, what) in [(options.sites.len(), "site"), (options.hosts.len(), "host")] {
            if named != 0 && u64::try_from(named).ok() != Some(count) {
                return Err(Failure::usage(format!(
                    "there are {count} nodes and {named} {what}s: give a {what} for each node, or none"
                )));
            }
        }
        if let Some(id) = (1..=count).find(|id| layout.data_dir(*id).exists()) {
            let data = layout.data_dir(id);
            return Err(Failure::local(format!(
                "{} holds data, but there is no cluster.toml to identify its cluster",
                data.display()
            )));
        }
        let realm = hex(&random::<16>()?);
        let authority = Authority::create(&layout.tls(), &realm)?;
        let ids: Vec<u64> = (1..=count).collect();
        let addresses = free_addresses(ids.len() * 3)?;
        let mut named = options.sites.iter();
        let mut hosts = options.hosts.iter().copied();
        let nodes = ids.iter().zip(addresses.as_chunks::<3>().0);
        let nodes = nodes
            .map(|(id, addresses)| {
                let site = named.next().cloned().unwrap_or_else(|| default_site(*id));
                let addresses = with_host(hosts.next(), addresses);
                Node::create(&authority, *id, site, &addresses, false, ids.clone())
            })
            .collect::<Result<_, _>>()?;
        let cluster = Self {
            realm,
            data_groups: options.data_groups.unwrap_or(DATA_GROUPS),
            policy: options
                .policy
                .clone()
                .unwrap_or_else(|| POLICY_DEFAULT.to_owned()),
            erasure: ErasureTiming::default(),
            browser: false,
            nodes,
        };
        cluster.write(layout)?;
        Ok(cluster)
    }

    /// Stores the options that an existing cluster may change.
    pub(super) fn keep_options(&mut self, layout: &Layout, options: &ClusterOptions) -> Result<(), Failure> {
        let timing = ErasureTiming {
            epoch_period_s: options.epoch_period_s.unwrap_or(self.erasure.epoch_period_s),
            lease_s: options.lease_s.unwrap_or(self.erasure.lease_s),
            purge_deadline_s: options.purge_deadline_s.unwrap_or(self.erasure.purge_deadline_s),
        };
        if timing == self.erasure && (self.browser || !options.browser) {
            return Ok(());
        }
        self.erasure = timing;
        self.browser = self.browser || options.browser;
        self.write(layout)
    }

    /// Assigns a new node an id, addresses and a certificate for its site. The file is written immediately,
    /// so that the id is never reused.
    pub(super) fn prepare_node(
        &mut self,
        layout: &Layout,
        site: Option<String>,
        host: Option<Ipv4Addr>,
    ) -> Result<Node, Failure> {
        let id = self.nodes.iter().map(|node| node.id).max().unwrap_or(0) + 1;
        let authority = Authority::open(&layout.tls(), &self.realm)?;
        let addresses = with_host(host, &free_addresses(3)?);
        let mut knows: Vec<u64> = self.admitted().map(|node| node.id).collect();
        knows.push(id);
        let site = site.unwrap_or_else(|| default_site(id));
        let node = Node::create(&authority, id, site, &addresses, true, knows)?;
        self.nodes.push(node.clone());
        self.write(layout)?;
        Ok(node)
    }

    /// Records that the cluster has admitted a node.
    pub(super) fn admit(&mut self, layout: &Layout, id: u64) -> Result<(), Failure> {
        for node in self.nodes.iter_mut().filter(|node| node.id == id) {
            node.admitted = true;
        }
        self.write(layout)
    }

    /// Marks a node as removed.
    pub(super) fn forget(&mut self, id: u64) {
        for node in self.nodes.iter_mut().filter(|node| node.id == id) {
            node.admitted = false;
        }
    }

    /// The nodes that belong to the cluster.
    pub(super) fn admitted(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.admitted)
    }

    /// Returns the node with this id, if it belongs to the cluster.
    pub(super) fn node(&self, id: u64) -> Result<&Node, Failure> {
        let mut admitted = self.admitted();
        admitted
            .find(|node| node.id == id)
            .ok_or_else(|| Failure::usage(format!("the cluster has no node {id}")))
    }
}

impl Node {
    fn create(
        authority: &Authority,
        id: u64,
        site: String,
        addresses: &[String],
        join: bool,
        knows: Vec<u64>,
    ) -> Result<Self, Failure> {
        let [client, peer, admin] = addresses else {
            return Err(Failure::local("a node needs three addresses"));
        };
        Ok(Self {
            id,
            client: client.clone(),
            peer: peer.clone(),
            admin: admin.clone(),
            spki_sha256: authority.issue_node(id, &site)?,
            site,
            join,
            admitted: !join,
            knows,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(count: u64) -> ClusterOptions {
        ClusterOptions {
            nodes: Some(count),
            ..ClusterOptions::default()
        }
    }

    #[test]
    fn nodes_get_the_requested_sites() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        let mut options = nodes(2);
        options.sites = vec!["gp/bt/bt1".to_owned()];
        options.policy = Some("EEA".to_owned());
        let error = Cluster::open_or_create(&layout, &options).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        assert!(error.to_string().contains("2 nodes and 1 sites"), "{error}");
        options.sites.push("no/osl/osl1".to_owned());
        let mut cluster = Cluster::open_or_create(&layout, &options).unwrap();
        assert_eq!(cluster.policy, "EEA");
        assert_eq!(cluster.nodes[1].site, "no/osl/osl1");
        let later = cluster
            .prepare_node(&layout, Some("ax/mhq/mhq1".to_owned()), None)
            .unwrap();
        assert_eq!(later.site, "ax/mhq/mhq1");
        // The sites of an existing cluster cannot be changed.
        let error = Cluster::open_or_create(&layout, &options).unwrap_err();
        assert_eq!(error.exit_code(), 2);
    }

    #[test]
    fn nodes_listen_on_the_requested_hosts() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        let mut options = nodes(2);
        options.hosts = vec![Ipv4Addr::new(10, 0, 0, 1)];
        let error = Cluster::open_or_create(&layout, &options).unwrap_err();
        assert!(error.to_string().contains("2 nodes and 1 hosts"), "{error}");
        options.hosts.push(Ipv4Addr::new(10, 0, 0, 2));
        let mut cluster = Cluster::open_or_create(&layout, &options).unwrap();
        let host = Some(Ipv4Addr::new(10, 0, 0, 3));
        cluster.prepare_node(&layout, None, host).unwrap();
        for (node, id) in cluster.nodes.iter().zip(1..) {
            for address in [&node.client, &node.peer, &node.admin] {
                assert!(address.starts_with(&format!("10.0.0.{id}:")), "{address}");
            }
        }
    }

    #[test]
    fn a_cluster_is_created_once_and_reopened_with_its_addresses() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        let created = Cluster::open_or_create(&layout, &nodes(3)).unwrap();
        let ids: Vec<_> = created.admitted().map(|node| node.id).collect();
        assert_eq!(ids, [1, 2, 3]);
        assert!(created.nodes.iter().all(|node| node.knows == ids && !node.join));
        assert_eq!(
            Cluster::open_or_create(&layout, &ClusterOptions::default()).unwrap(),
            created
        );
        let error = Cluster::open_or_create(&layout, &nodes(5)).unwrap_err();
        assert_eq!(error.exit_code(), 2);
    }

    #[test]
    fn timing_options_persist_until_they_are_overridden() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        let mut cluster = Cluster::open_or_create(&layout, &nodes(1)).unwrap();
        let timing = |cluster: &Cluster| (cluster.erasure.epoch_period_s, cluster.erasure.lease_s);
        assert_eq!(timing(&cluster), (60, 30));
        let period = ClusterOptions {
            epoch_period_s: Some(3_600),
            ..ClusterOptions::default()
        };
        let lease = ClusterOptions {
            lease_s: Some(5),
            ..ClusterOptions::default()
        };
        cluster.keep_options(&layout, &period).unwrap();
        cluster.keep_options(&layout, &lease).unwrap();
        let (_, mut cluster) = Layout::existing(dir.path()).unwrap();
        assert_eq!(timing(&cluster), (3_600, 5));
        cluster.keep_options(&layout, &ClusterOptions::default()).unwrap();
        assert_eq!(timing(&cluster), (3_600, 5));
    }

    #[test]
    fn data_without_a_cluster_file_is_not_touched() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        std::fs::create_dir(layout.data_dir(2)).unwrap();
        let error = Cluster::open_or_create(&layout, &nodes(3)).unwrap_err();
        assert!(error.to_string().contains("node-2 holds data"), "{error}");
        assert!(!layout.cluster_file().exists());
    }

    #[test]
    fn a_new_node_joins_under_an_id_of_its_own_and_counts_once_admitted() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        let mut cluster = Cluster::open_or_create(&layout, &nodes(1)).unwrap();
        let abandoned = cluster.prepare_node(&layout, None, None).unwrap();
        let (_, mut cluster) = Layout::existing(dir.path()).unwrap();
        let node = cluster.prepare_node(&layout, None, None).unwrap();
        assert_eq!((abandoned.id, node.id), (2, 3));
        assert_eq!((node.join, node.admitted), (true, false));
        assert_eq!(node.knows, [1, 3]);
        assert!(cluster.node(3).is_err());
        cluster.admit(&layout, 3).unwrap();
        let (_, cluster) = Layout::existing(dir.path()).unwrap();
        assert_eq!(cluster.admitted().map(|node| node.id).collect::<Vec<_>>(), [1, 3]);
    }
}
