//! Three OpenBao servers with integrated storage, on loopback. They are killed when the test ends.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use eunoe_tests::wait::{WAIT_TIMEOUT, until, until_true};
use serde_json::{Value, json};
use ureq::{Agent, http};

use super::vaults::openbao::{POLICY, free_port, program};

/// The server that is active at first.
pub(super) const ACTIVE: usize = 0;
/// The servers that are standbys at first.
pub(super) const STANDBYS: [usize; 2] = [1, 2];

/// A highly available key server with a transit engine and a token for all nodes.
pub(super) struct KeyServers {
    dir: tempfile::TempDir,
    processes: Vec<Child>,
    pub(super) addresses: Vec<String>,
    root_token: String,
}

/// The documented policy, extended to the keys of every node.
pub(crate) fn policy_for_all_nodes() -> Value {
    json!({ "policy": POLICY.replace("eunoe-1-", "eunoe-") })
}

impl KeyServers {
    /// Starts the servers and waits until all are voters.
    pub(super) async fn start(standby_reads: bool) -> Self {
        let mut servers = Self {
            dir: tempfile::tempdir().unwrap(),
            processes: Vec::new(),
            addresses: Vec::new(),
            root_token: String::new(),
        };
        for server in 0..3 {
            servers.launch(server, standby_reads);
            servers
                .request(server, "GET", "sys/seal-status", &Value::Null)
                .await;
        }
        let shares = json!({ "secret_shares": 1, "secret_threshold": 1 });
        let secrets = servers.request(ACTIVE, "PUT", "sys/init", &shares).await;
        servers.root_token = secrets["root_token"].as_str().unwrap().to_owned();
        let key = json!({ "key": secrets["keys"][0] });
        servers.request(ACTIVE, "PUT", "sys/unseal", &key).await;
        servers.until_one_is_active(&[ACTIVE]).await;
        let leader = json!({ "leader_api_addr": servers.addresses[ACTIVE] });
        for server in STANDBYS {
            servers
                .request(server, "POST", "sys/storage/raft/join", &leader)
                .await;
            servers.request(server, "PUT", "sys/unseal", &key).await;
        }
        servers.prepare().await;
        until_true("all key servers are voters", async || {
            let raft = servers
                .request(ACTIVE, "GET", "sys/storage/raft/configuration", &Value::Null)
                .await;
            let members = raft["data"]["config"]["servers"].as_array().unwrap();
            members.iter().filter(|member| member["voter"] == true).count() == 3
        })
        .await;
        servers
    }

    fn launch(&mut self, server: usize, standby_reads: bool) {
        let port = free_port();
        let data = self.path(&format!("server-{server}"));
        fs::create_dir(&data).unwrap();
        let address = format!("http://127.0.0.1:{port}");
        let config = json!({
            "api_addr": address,
            "cluster_addr": format!("https://127.0.0.1:{}", port + 1),
            "disable_standby_reads": !standby_reads,
            "listener": { "tcp": { "address": format!("127.0.0.1:{port}"), "tls_disable": true } },
            "storage": {
                "raft": { "path": data, "node_id": format!("server-{server}"), "performance_multiplier": 1 },
            },
        });
        let file = data.with_extension("json");
        fs::write(&file, config.to_string()).unwrap();
        self.processes.push(
            Command::new(program())
                .args(["server", "-config"])
                .arg(file)
                .env("HOME", self.dir.path())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap(),
        );
        self.addresses.push(address);
    }

    async fn prepare(&self) {
        let engine = json!({ "type": "transit" });
        self.request(ACTIVE, "POST", "sys/mounts/transit", &engine).await;
        self.request(ACTIVE, "PUT", "sys/policies/acl/node", &policy_for_all_nodes())
            .await;
        let token = json!({ "policies": ["node"], "no_default_policy": true });
        let issued = self.request(ACTIVE, "POST", "auth/token/create", &token).await;
        fs::write(
            self.path("token"),
            issued["auth"]["client_token"].as_str().unwrap(),
        )
        .unwrap();
    }

    /// A file in the servers' directory. The nodes' token is in `token`.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Sends a request with the root token until it succeeds, and returns the response's body.
    pub(super) async fn request(&self, server: usize, method: &str, path: &str, body: &Value) -> Value {
        until(path, async || self.try_request(server, method, path, body)).await
    }

    fn try_request(&self, server: usize, method: &str, path: &str, body: &Value) -> Option<Value> {
        let config = Agent::config_builder().proxy(None).max_redirects(0);
        let agent: Agent = config.timeout_global(Some(WAIT_TIMEOUT)).build().into();
        let request = http::Request::builder()
            .method(method)
            .uri(format!("{}/v1/{path}", self.addresses[server]))
            .header("X-Vault-Token", self.root_token.as_str())
            .body(if body.is_null() {
                Vec::new()
            } else {
                body.to_string().into_bytes()
            });
        let mut response = agent.run(request.unwrap()).ok()?;
        let text = response.body_mut().read_to_string().ok()?;
        response
            .status()
            .is_success()
            .then(|| serde_json::from_str(&text).unwrap_or(Value::Null))
    }

    /// Waits until one of `servers` is active, and returns it.
    pub(super) async fn until_one_is_active(&self, servers: &[usize]) -> usize {
        // A standby responds with status 429.
        let is_active = |server: &usize| {
            self.try_request(*server, "GET", "sys/health", &Value::Null)
                .is_some()
        };
        until("a key server is active", async || {
            servers.iter().copied().find(&is_active)
        })
        .await
    }

    /// Sends SIGKILL to a server and waits until it is gone.
    pub(super) fn kill(&mut self, server: usize) {
        // It may have exited already.
        let _killed_or_gone = self.processes[server].kill();
        self.processes[server].wait().unwrap();
    }
}

impl Drop for KeyServers {
    fn drop(&mut self) {
        for server in 0..self.processes.len() {
            self.kill(server);
        }
    }
}
