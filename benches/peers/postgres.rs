//! PostgreSQL: a primary and two standbys, one of which must sync a message before its ack. It is measured
//! once with plaintext, and once with the text encrypted in the database under a per-author key, which is
//! what a team would do to support erasure.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use eunoe_benches::cases::{CONVERSATIONS, text};
use eunoe_benches::measure::Load;
use eunoe_harness::delay::DelayedPort;
use tokio_postgres::{Client, NoTls, Statement};

use crate::system::{
    Failure, NODES, PAGE, Server, System, Workload, free_ports, program, run_load, wait_until_serving,
};
use crate::tls::Certificates;

/// Maximum number of connections that a load uses. Each has one call in flight.
const CONNECTIONS: usize = 256;

/// How a text is stored.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StorageFormat {
    Plain,
    Aes,
}

/// How the standbys reach the primary.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Links {
    Direct,
    /// Through a proxy, for [`Cluster::delay_links`].
    Delayable,
}

/// The primary and its standbys.
pub(crate) struct Cluster {
    proxy: Option<DelayedPort>,
    servers: Vec<Server>,
    address: String,
    port: u16,
    dir: tempfile::TempDir,
}

/// A table on the cluster, with its own connections.
pub(crate) struct Postgres<'a> {
    cluster: &'a Cluster,
    storage: StorageFormat,
    connections: Arc<[Connection]>,
}

struct Connection {
    client: Client,
    append: Statement,
    page: Statement,
}

/// The account that runs the servers. PostgreSQL refuses to run as root.
struct Account {
    uid: u32,
    gid: u32,
}

impl Account {
    fn find() -> Result<Self, Failure> {
        let me = fs::metadata("/proc/self")?;
        if me.uid() != 0 {
            return Ok(Self {
                uid: me.uid(),
                gid: me.gid(),
            });
        }
        let accounts = fs::read_to_string("/etc/passwd")?;
        let line = accounts.lines().find_map(|line| line.strip_prefix("postgres:"));
        let mut ids = line.ok_or("there is no account `postgres`")?.split(':').skip(1);
        let mut id = || ids.next().ok_or("malformed line in /etc/passwd");
        Ok(Self {
            uid: id()?.parse()?,
            gid: id()?.parse()?,
        })
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.uid(self.uid).gid(self.gid).current_dir("/");
        // If libpq cannot look for a client certificate in the home directory, it connects without TLS.
        command.env("HOME", "/");
        command
    }
}

impl Cluster {
    /// `extra` is appended to the settings. `files` are names and contents of private files, which are put
    /// into the data directories.
    pub(crate) async fn start(extra: &str, files: &[(&str, &[u8])], links: Links) -> Result<Self, Failure> {
        let programs = program("EUNOE_POSTGRES_BIN")?;
        let account = Account::find()?;
        let dir = tempfile::Builder::new().prefix("eunoe-postgres-").tempdir()?;
        chown(dir.path(), Some(account.uid), Some(account.gid))?;
        let ports: [u16; NODES] = free_ports()?;
        let data = |node: usize| dir.path().join(format!("data-{node}"));

        run_to_success(
            account
                .command(&programs.join("initdb"))
                .args(["-U", "bench", "--auth=trust", "-D"])
                .arg(data(0)),
        )?;
        let mut settings = fs::read_to_string(data(0).join("postgresql.conf"))?;
        settings.push_str(
            "listen_addresses = '127.0.0.1'\nunix_socket_directories = ''\nmax_connections = 600\n\
             shared_buffers = 512MB\nmax_wal_size = 8GB\nsynchronous_commit = on\n\
             synchronous_standby_names = 'ANY 1 (s1, s2)'\n",
        );
        fs::write(data(0).join("postgresql.conf"), settings + extra)?;
        for (name, contents) in files {
            let file = data(0).join(name);
            fs::write(&file, contents)?;
            fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
            chown(&file, Some(account.uid), Some(account.gid))?;
        }
        let start = |node: usize| {
            let mut command = account.command(&programs.join("postgres"));
            command
                .arg("-D")
                .arg(data(node))
                .args(["-p", &ports[node].to_string()]);
            // A standby identifies itself to the primary by this name.
            Server::start(command.args(["-c", &format!("cluster_name=s{node}")]))
        };
        let mut servers = vec![start(0)?];
        let address = format!("host=127.0.0.1 port={} user=bench dbname=postgres", ports[0]);
        wait_until_serving("postgres", || connect(&address)).await?;
        let proxy = match links {
            Links::Direct => None,
            Links::Delayable => Some(DelayedPort::start((Ipv4Addr::LOCALHOST, ports[0]).into()).await?),
        };
        let primary_port = proxy.as_ref().map_or(ports[0], DelayedPort::port);
        for node in 1..NODES {
            let copy = account.command(&programs.join("pg_basebackup"));
            run_to_success(with_basebackup_args(copy, primary_port).arg("-D").arg(data(node)))?;
            servers.push(start(node)?);
        }
        Ok(Self {
            proxy,
            servers,
            address,
            port: ports[0],
            dir,
        })
    }

    /// Starts it with TLS for clients and standbys.
    pub(crate) async fn start_with_tls(
        extra: &str,
        certificates: &Certificates,
        links: Links,
    ) -> Result<Self, Failure> {
        let files = [
            ("server.crt", &certificates.certificate[..]),
            ("server.key", &certificates.key[..]),
        ];
        let settings = format!("ssl = on\nssl_min_protocol_version = 'TLSv1.3'\n{extra}");
        Self::start(&settings, &files, links).await
    }

    /// Adds a delay to each direction of the standbys' links.
    pub(crate) fn delay_links(&self, delay: Duration) -> Result<(), Failure> {
        self.proxy
            .as_ref()
            .ok_or("the links are direct")?
            .set_delay(delay);
        Ok(())
    }

    /// The primary's port.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Connects to the primary without TLS.
    pub(crate) async fn connect(&self) -> Result<Client, Failure> {
        connect(&self.address).await
    }

    pub(crate) async fn connect_with_tls(&self, certificates: &Certificates) -> Result<Client, Failure> {
        let (client, connection) = certificates.connect(self.port).await?;
        tokio::spawn(connection);
        Ok(client)
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        self.servers.iter().map(Server::pid).collect()
    }

    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }
}

fn with_basebackup_args(mut command: Command, port: u16) -> Command {
    command.args([
        "-h",
        "127.0.0.1",
        "-U",
        "bench",
        "--checkpoint=fast",
        "-R",
        "-p",
        &port.to_string(),
    ]);
    command
}

fn run_to_success(command: &mut Command) -> Result<(), Failure> {
    let output = command.output()?;
    let describe_failure = || format!("{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    output
        .status
        .success()
        .then_some(())
        .ok_or_else(|| describe_failure().into())
}

async fn connect(address: &str) -> Result<Client, Failure> {
    let (client, connection) = tokio_postgres::connect(address, NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

impl StorageFormat {
    fn table(self) -> &'static str {
        match self {
            StorageFormat::Plain => "plain",
            StorageFormat::Aes => "sealed",
        }
    }

    fn page(self) -> String {
        let text = match self {
            StorageFormat::Plain => "body",
            StorageFormat::Aes => {
                "decrypt_iv(substr(body, 17), (SELECT key FROM keys WHERE keys.author = $1), substr(body, 1, 16), \
                 'aes-cbc')"
            }
        };
        let table = self.table();
        format!(
            "SELECT id, sent, author, {text} FROM {table} WHERE conversation = $1 ORDER BY id DESC LIMIT {PAGE}"
        )
    }

    fn append(self) -> &'static str {
        match self {
            StorageFormat::Plain => "INSERT INTO plain (conversation, body) VALUES ($1, $2)",
            StorageFormat::Aes => {
                "INSERT INTO sealed (conversation, body) SELECT $1, iv || encrypt_iv($2, key, iv, 'aes-cbc') \
                 FROM keys, gen_random_bytes(16) AS iv WHERE author = $1"
            }
        }
    }
}

impl<'a> Postgres<'a> {
    pub(crate) async fn prepare(
        cluster: &'a Cluster,
        certificates: &Certificates,
        storage: StorageFormat,
    ) -> Result<Self, Failure> {
        let table = storage.table();
        let mut tables = format!(
            "CREATE TABLE {table} (conversation int, id bigserial, sent timestamptz NOT NULL DEFAULT now(), \
             author text NOT NULL DEFAULT 'visitor', body bytea NOT NULL, PRIMARY KEY (conversation, id));"
        );
        if storage == StorageFormat::Aes {
            tables.push_str(
                "CREATE EXTENSION pgcrypto; CREATE TABLE keys (author int PRIMARY KEY, key bytea NOT NULL);
                 INSERT INTO keys SELECT author, gen_random_bytes(32) FROM generate_series(0, 999) AS author;",
            );
        }
        connect(&cluster.address).await?.batch_execute(&tables).await?;
        let mut connections = Vec::with_capacity(CONNECTIONS);
        for _ in 0..CONNECTIONS {
            let client = cluster.connect_with_tls(certificates).await?;
            connections.push(Connection {
                append: client.prepare(storage.append()).await?,
                page: client.prepare(&storage.page()).await?,
                client,
            });
        }
        Ok(Self {
            cluster,
            storage,
            connections: connections.into(),
        })
    }
}

impl System for Postgres<'_> {
    fn name(&self) -> &'static str {
        match self.storage {
            StorageFormat::Plain => "PostgreSQL",
            StorageFormat::Aes => "PostgreSQL, AES",
        }
    }

    async fn run(&self, work: Workload, length: Duration) -> Result<Option<Load>, Failure> {
        let connections = Arc::clone(&self.connections);
        let load = match work {
            Workload::Append(in_flight) => {
                run_load(in_flight, length, move |worker, number| {
                    let connections = Arc::clone(&connections);
                    async move {
                        let connection = &connections[worker];
                        let conversation = conversation(worker)?;
                        let text = text(number);
                        connection
                            .client
                            .execute(&connection.append, &[&conversation, &text.as_bytes()])
                            .await?;
                        Ok(())
                    }
                })
                .await?
            }
            Workload::Page(in_flight) => {
                run_load(in_flight, length, move |worker, _| {
                    let connections = Arc::clone(&connections);
                    async move {
                        let connection = &connections[worker];
                        let conversation = conversation(worker)?;
                        let page = connection
                            .client
                            .query(&connection.page, &[&conversation])
                            .await?;
                        (page.len() == PAGE)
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
        self.cluster.pids()
    }
}

fn conversation(worker: usize) -> Result<i32, Failure> {
    Ok(i32::try_from(worker % CONVERSATIONS)?)
}
