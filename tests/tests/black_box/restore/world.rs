//! Nodes of a restored cluster. They are configured manually, as in a real disaster, with certificates from
//! the old cluster's CA.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;

use eunoe_client::cluster_types::AddNodeRequest;
use eunoe_client::{Client, Context};
use eunoe_tests::cluster::{Cluster, connect, programs};
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use rcgen::{
    CertificateParams, ExtendedKeyUsagePurpose, Issuer, KeyPair, PublicKeyData as _, SanType, date_time_ymd,
};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::sync::watch;
use toml::{Table, Value};

/// A node that is not managed by `eunoe dev`. It is killed on drop.
pub(crate) struct NewNode {
    pub(crate) id: u64,
    pub(crate) config: PathBuf,
    pub(crate) data_dir: PathBuf,
    member: Table,
    process: Option<Child>,
}

impl NewNode {
    /// Configures a node like those of `cluster`, to run alone or to join `others`.
    pub(crate) fn configure(cluster: &Cluster, id: u64, others: &[&Self]) -> Self {
        Self::configure_with(cluster, id, others, |_| {})
    }

    /// Like [`Self::configure`], with a change to the configuration.
    pub(crate) fn configure_with(
        cluster: &Cluster,
        id: u64,
        others: &[&Self],
        change: impl FnOnce(&mut Table),
    ) -> Self {
        let text = fs::read_to_string(cluster.config(1)).unwrap();
        let mut config: Table = toml::from_str(&text).unwrap();
        let site = format!("fr/par/par{id}");
        let realm = config["realm"].as_str().unwrap().to_owned();
        let tls = cluster.dir().join("tls");
        let pin = issue(&tls, id, &format!("spiffe://{realm}/site/{site}/node/{id}"));
        let [client, peer, admin] = free_addresses();
        let data_dir = cluster.dir().join(format!("restored-{id}"));
        let mut set = |table: Option<&str>, name: &str, value: Value| {
            let table = match table {
                Some(table) => config[table].as_table_mut().unwrap(),
                None => &mut config,
            };
            table.insert(name.to_owned(), value);
        };
        set(None, "node_id", Value::Integer(id as i64));
        set(None, "site", site.clone().into());
        set(None, "data_dir", data_dir.to_str().unwrap().into());
        set(None, "join", (!others.is_empty()).into());
        set(Some("listen"), "client", client.clone().into());
        set(Some("listen"), "peer", peer.clone().into());
        set(Some("listen"), "admin", admin.into());
        for (name, kind) in [("cert", "pem"), ("key", "key")] {
            let path = tls.join(format!("node-{id}.{kind}"));
            set(Some("tls"), name, path.to_str().unwrap().into());
        }
        let member: Table = [
            ("node_id", Value::Integer(id as i64)),
            ("client", client.into()),
            ("peer", peer.into()),
            ("spki_sha256", pin.into()),
            ("site", site.into()),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into_iter()
        .collect();
        let members = others.iter().map(|other| &other.member).chain([&member]);
        let members = members.map(|member| Value::Table(member.clone())).collect();
        set(None, "members", Value::Array(members));
        change(&mut config);
        let path = cluster.dir().join(format!("conf/restored-{id}.toml"));
        fs::write(&path, toml::to_string(&config).unwrap()).unwrap();
        Self {
            id,
            config: path,
            data_dir,
            member,
            process: None,
        }
    }

    /// Configures and starts a recovery holder, and adds it to `cluster`.
    pub(crate) async fn recovery(cluster: &Cluster, id: u64) -> Self {
        Self::added(cluster, id, true).await
    }

    /// Configures and starts a node, and adds it to `cluster` as a learner.
    pub(crate) async fn learner(cluster: &Cluster, id: u64) -> Self {
        Self::added(cluster, id, false).await
    }

    async fn added(cluster: &Cluster, id: u64, is_recovery: bool) -> Self {
        let text = fs::read_to_string(cluster.config(1)).unwrap();
        let existing: Table = toml::from_str(&text).unwrap();
        let existing = existing["members"].as_array().unwrap().clone();
        let mut node = Self::configure_with(cluster, id, &[], |config| {
            config.insert("join".to_owned(), true.into());
            config.insert("recovery".to_owned(), is_recovery.into());
            config["members"].as_array_mut().unwrap().extend(existing);
        });
        node.start();
        until_listening(&node.of_member("peer")).await;
        let arguments = [
            ("--certificate", node.certificate()),
            ("--client", node.of_member("client")),
            ("--peer", node.of_member("peer")),
        ];
        let arguments = arguments.iter().flat_map(|(name, value)| [*name, value.as_str()]);
        let command = ["cluster", "add", "--role", "operator"];
        let arguments = arguments.chain(is_recovery.then_some("--recovery"));
        let added = cluster
            .cli(&command.into_iter().chain(arguments).collect::<Vec<_>>())
            .await;
        assert_eq!(added[0]["recovery"] == true, is_recovery, "{added:?}");
        node
    }

    fn of_member(&self, name: &str) -> String {
        self.member[name].as_str().unwrap().to_owned()
    }

    fn configured(&self) -> Table {
        toml::from_str(&fs::read_to_string(&self.config).unwrap()).unwrap()
    }

    /// The path of its certificate.
    fn certificate(&self) -> String {
        self.configured()["tls"]["cert"].as_str().unwrap().to_owned()
    }

    /// Returns the rows that `eunoed list-backups` prints.
    pub(crate) async fn list_backups(&self, arguments: &[&str]) -> Vec<Vec<String>> {
        let mut command = Command::new(programs::eunoed());
        command
            .args(["list-backups", "--config"])
            .arg(&self.config)
            .args(arguments);
        let output = command.output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        let printed = String::from_utf8(output.stdout).unwrap();
        let cells = |row: &str| row.split_whitespace().map(str::to_owned).collect();
        printed.lines().skip(1).map(cells).collect()
    }

    fn restore_command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(programs::eunoed());
        command
            .args(["restore", "--config"])
            .arg(&self.config)
            .args(arguments)
            .kill_on_drop(true);
        command
    }

    /// Spawns `eunoed restore`, so that the test can kill it.
    pub(crate) fn spawn_restore(&self, arguments: &[&str]) -> Child {
        let mut command = self.restore_command(arguments);
        command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    }

    /// Runs `eunoed restore` with extra arguments. Returns its output, as `Ok` if it succeeds.
    pub(crate) async fn restore(&self, arguments: &[&str]) -> Result<String, String> {
        let output = self.restore_command(arguments).output().await.unwrap();
        let printed = format!(
            "{}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        if output.status.success() {
            Ok(printed)
        } else {
            Err(printed)
        }
    }

    /// Starts the node.
    pub(crate) fn start(&mut self) {
        let log = fs::File::create(self.config.with_extension("log")).unwrap();
        let mut command = Command::new(programs::eunoed());
        command
            .arg("--config")
            .arg(&self.config)
            .stdin(Stdio::null())
            .stderr(log.try_clone().unwrap())
            .stdout(log)
            .kill_on_drop(true);
        self.process = Some(command.spawn().unwrap());
    }

    /// Kills the node.
    pub(crate) async fn stop(&mut self) {
        let mut process = self.process.take().unwrap();
        process.kill().await.unwrap();
    }

    /// Starts a node that must refuse to run, and returns its exit status.
    pub(crate) async fn start_expecting_exit(&mut self) -> ExitStatus {
        self.start();
        let mut process = self.process.take().unwrap();
        let exit = tokio::time::timeout(WAIT_TIMEOUT, process.wait()).await;
        exit.expect("the node exits").unwrap()
    }

    /// Fetches its Prometheus metrics.
    pub(crate) async fn metrics(&self) -> String {
        let config = self.configured();
        let address = config["listen"]["admin"].as_str().unwrap();
        let mut admin = TcpStream::connect(address).await.unwrap();
        admin.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await.unwrap();
        let mut response = String::new();
        admin.read_to_string(&mut response).await.unwrap();
        response
    }

    /// Its process log.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.config.with_extension("log")).unwrap_or_default()
    }

    /// Its client address.
    pub(crate) fn endpoint(&self) -> String {
        self.of_member("client")
    }

    /// A client for this node only.
    pub(crate) async fn client(&self, cluster: &Cluster, role: &str, tenant: &str) -> Client {
        let context = Context {
            endpoints: vec![self.of_member("client")],
            ..cluster.context(role, tenant, None)
        };
        connect(context).await
    }

    /// Starts the node and adds it as a voter to the cluster that `operator` is connected to.
    pub(crate) async fn join(&mut self, operator: &Client) {
        self.start();
        let address = self.of_member("peer");
        until_listening(&address).await;
        let request = AddNodeRequest {
            client_address: self.of_member("client"),
            peer_address: address,
            recovery: false,
            certificate: fs::read_to_string(self.certificate()).unwrap(),
        };
        operator.cluster().add_node(request).await.unwrap();
        until_true("the new node is a voter", async || {
            operator.cluster().promote_node(self.id).await.is_ok()
        })
        .await;
    }
}

/// An `eunoed release-share` process, which waits to release a stopped node's share. It is killed on drop.
pub(crate) struct HandOverProcess {
    process: Child,
    pub(crate) log: PathBuf,
}

impl HandOverProcess {
    /// Runs `eunoed release-share` on a stopped node of `cluster` and waits until it listens.
    pub(crate) async fn start(cluster: &Cluster, node: u64, to: &NewNode) -> Self {
        let config = cluster.config(node);
        let address = peer_address(&config);
        Self::run(cluster, node, to, &config, &address).await
    }

    /// Like [`Self::start`], behind a gate.
    pub(crate) async fn behind(cluster: &Cluster, node: u64, to: &NewNode, gate: &Gate) -> Self {
        let text = fs::read_to_string(cluster.config(node)).unwrap();
        let mut config: Table = toml::from_str(&text).unwrap();
        let [behind, ..] = free_addresses();
        gate.listen(&peer_address(&cluster.config(node)), &behind).await;
        let listen = config["listen"].as_table_mut().unwrap();
        listen.insert("peer".to_owned(), behind.clone().into());
        let path = cluster.dir().join(format!("conf/gated-{node}.toml"));
        fs::write(&path, toml::to_string(&config).unwrap()).unwrap();
        Self::run(cluster, node, to, &path, &behind).await
    }

    /// Like [`Self::start`], for a stopped [`NewNode`] that was added to the cluster.
    pub(crate) async fn of(cluster: &Cluster, node: &NewNode, to: &NewNode) -> Self {
        Self::run(cluster, node.id, to, &node.config, &node.of_member("peer")).await
    }

    async fn run(cluster: &Cluster, node: u64, to: &NewNode, config: &Path, address: &str) -> Self {
        let log = cluster.dir().join(format!("hand-over-{node}.log"));
        let file = fs::File::create(&log).unwrap();
        let mut command = Command::new(programs::eunoed());
        command
            .args(["release-share", "--config"])
            .arg(config)
            .arg("--to")
            .arg(&to.config)
            .stderr(file.try_clone().unwrap())
            .stdout(file)
            .kill_on_drop(true);
        let process = command.spawn().unwrap();
        until_listening(address).await;
        Self { process, log }
    }

    /// Waits until it has destroyed its shares and exited.
    pub(crate) async fn done(mut self) {
        let exit = tokio::time::timeout(WAIT_TIMEOUT, self.process.wait()).await;
        let exit = exit
            .expect("the process exits after releasing its share")
            .unwrap();
        assert!(exit.success(), "{}", fs::read_to_string(&self.log).unwrap());
    }

    /// Kills the process.
    pub(crate) async fn stop(mut self) {
        self.process.kill().await.unwrap();
    }
}

/// A proxy in front of an old-cluster node. Once `shuts` returns true, it blocks all requests until it is
/// opened.
#[derive(Clone)]
pub(crate) struct Gate {
    shuts: Arc<dyn Fn() -> bool + Send + Sync>,
    opened: watch::Sender<bool>,
}

impl Gate {
    pub(crate) fn new(shuts: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self {
            shuts: Arc::new(shuts),
            opened: watch::Sender::new(false),
        }
    }

    /// Lets all further requests through.
    pub(crate) fn open(&self) {
        self.opened.send_replace(true);
    }

    /// Forwards connections from `address` to `behind` for the rest of the test.
    async fn listen(&self, address: &str, behind: &str) {
        let listener = tokio::net::TcpListener::bind(address).await.unwrap();
        let gate = self.clone();
        let behind = behind.to_owned();
        tokio::spawn(async move {
            while let Ok((caller, _)) = listener.accept().await {
                let Ok(upstream) = TcpStream::connect(&behind).await else {
                    continue;
                };
                tokio::spawn(gate.clone().pass(caller, upstream));
            }
        });
    }

    async fn pass(self, caller: TcpStream, upstream: TcpStream) {
        let (mut from, mut back) = caller.into_split();
        let (mut responses, mut to) = upstream.into_split();
        let relay = tokio::spawn(async move { tokio::io::copy(&mut responses, &mut back).await });
        let mut bytes = vec![0; 16 << 10];
        while let Ok(read @ 1..) = from.read(&mut bytes).await {
            let mut opened = self.opened.subscribe();
            if !*opened.borrow() && (self.shuts)() {
                opened.wait_for(|is_open| *is_open).await.unwrap();
            }
            if to.write_all(&bytes[..read]).await.is_err() {
                break;
            }
        }
        drop(to);
        let _relayed = relay.await;
    }
}

fn peer_address(config: &Path) -> String {
    let config: Table = toml::from_str(&fs::read_to_string(config).unwrap()).unwrap();
    config["listen"]["peer"].as_str().unwrap().to_owned()
}

async fn until_listening(address: &str) {
    until_true("the node listens", async || {
        TcpStream::connect(address).await.is_ok()
    })
    .await;
}

fn free_addresses() -> [String; 3] {
    let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    listeners.map(|listener| listener.local_addr().unwrap().to_string())
}

/// Writes a node's certificate and key, and returns the SHA-256 of its public key.
pub(super) fn issue(tls: &Path, id: u64, uri: &str) -> String {
    let read = |name: &str| fs::read_to_string(tls.join(name)).unwrap();
    let authority = KeyPair::from_pem(&read("ca.key")).unwrap();
    let authority = Issuer::from_ca_cert_pem(&read("ca.pem"), authority).unwrap();
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![
        SanType::DnsName("localhost".try_into().unwrap()),
        SanType::URI(uri.try_into().unwrap()),
    ];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    params.not_after = date_time_ymd(4096, 1, 1);
    let key = KeyPair::generate().unwrap();
    let cert = params.signed_by(&key, &authority).unwrap();
    fs::write(tls.join(format!("node-{id}.pem")), cert.pem()).unwrap();
    fs::write(tls.join(format!("node-{id}.key")), key.serialize_pem()).unwrap();
    hex::encode(Sha256::digest(key.subject_public_key_info()))
}
