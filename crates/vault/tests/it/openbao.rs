//! An OpenBao server in development mode for one test: on loopback, in memory, and stopped when the test
//! ends.

use std::io::{BufRead as _, BufReader, Read as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use eunoe_vault::{TransitAddress, TransitOptions};
use serde_json::{Value, json};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, http};

/// As in scripts/tools/openbao.sh.
const VERSION: &str = "2.7.2";
const ROOT: &str = "root-of-this-test";
/// The policy that docs/operations/vaults.md gives operators.
pub(crate) const POLICY: &str = include_str!("../../../../docs/operations/transit-policy.hcl");
/// The node that the policy is for.
const NODE: u64 = 1;

/// A running server with a transit engine and a token that has the policy's permissions.
pub(crate) struct OpenBao {
    dir: tempfile::TempDir,
    process: Child,
    /// The address that it listens on.
    pub(crate) address: String,
    agent: Agent,
}

impl OpenBao {
    pub(crate) fn start() -> Self {
        Self::launch("http", |_| Vec::new())
    }

    pub(crate) fn start_with_tls() -> Self {
        Self::launch("https", |dir| {
            std::fs::create_dir(dir.join("tls")).expect("a directory");
            vec![
                "-dev-tls".to_owned(),
                format!("-dev-tls-cert-dir={}", dir.join("tls").display()),
            ]
        })
    }

    fn launch(scheme: &str, more: impl FnOnce(&Path) -> Vec<String>) -> Self {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
        let port = free_port();
        let mut command = Command::new(program());
        command
            .args(["server", "-dev", "-dev-no-store-token"])
            .arg(format!("-dev-root-token-id={ROOT}"))
            .arg(format!("-dev-listen-address=127.0.0.1:{port}"))
            .args(more(dir.path()))
            .env("HOME", dir.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut process = command.spawn().expect("starts");
        let mut output = BufReader::new(process.stdout.take().expect("piped"));
        let mut printed = String::new();
        // The server prints this once it is listening, unless it exits first.
        while !printed.contains("Development mode should") {
            let read = output.read_line(&mut printed).expect("reads");
            assert!(read > 0, "OpenBao exited: {printed}");
        }
        std::thread::spawn(move || std::io::copy(&mut output.by_ref().take(1 << 30), &mut std::io::sink()));
        let agent = agent(&dir.path().join("tls"));
        let server = Self {
            dir,
            process,
            address: format!("{scheme}://127.0.0.1:{port}"),
            agent,
        };
        server.prepare();
        server
    }

    fn prepare(&self) {
        self.mount();
        self.request("PUT", "sys/policies/acl/node", &json!({ "policy": POLICY }));
        self.issue_token();
    }

    /// Mounts a new, empty transit engine.
    pub(crate) fn mount(&self) {
        self.request("POST", "sys/mounts/transit", &json!({ "type": "transit" }));
    }

    /// Writes a new token into the token file.
    pub(crate) fn issue_token(&self) {
        let issued = self.request(
            "POST",
            "auth/token/create",
            &json!({ "policies": ["node"], "no_default_policy": true }),
        );
        let token = issued["auth"]["client_token"].as_str().expect("a token");
        std::fs::write(self.token_file(), format!("{token}\n")).expect("writes");
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn token_file(&self) -> PathBuf {
        self.path("token")
    }

    pub(crate) fn ca_file(&self) -> PathBuf {
        self.path("tls/vault-ca.pem")
    }

    pub(crate) fn options(&self) -> TransitOptions {
        let address = TransitAddress::new(&self.address, "transit").expect("an address");
        TransitOptions {
            ca_file: address.is_https().then(|| self.ca_file()),
            address,
            token_file: self.token_file(),
            node: NODE,
            retention_days: None,
        }
    }

    /// Sends a request with the root token, and panics unless it succeeds.
    pub(crate) fn request(&self, method: &str, path: &str, body: &Value) -> Value {
        let (status, response) = self.try_request(method, path, body);
        assert!(
            (200..300).contains(&status),
            "{method} {path}: {status} {response}"
        );
        response
    }

    /// Sends a request with the root token. Returns the status and the body.
    pub(crate) fn try_request(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let request = http::Request::builder()
            .method(method)
            .uri(format!("{}/v1/{path}", self.address))
            .header("X-Vault-Token", ROOT)
            .body(if body.is_null() {
                Vec::new()
            } else {
                body.to_string().into_bytes()
            })
            .expect("a request");
        let mut response = self.agent.run(request).expect("answers");
        let text = response.body_mut().read_to_string().expect("reads");
        let json = serde_json::from_str(&text).unwrap_or(Value::Null);
        (response.status().as_u16(), json)
    }

    /// Moves an engine and waits for the migration, which continues after the server responds.
    pub(crate) fn remount(&self, from: &str, to: &str) {
        let started = self.request("POST", "sys/remount", &json!({ "from": from, "to": to }));
        let id = started["data"]["migration_id"]
            .as_str()
            .or(started["migration_id"].as_str());
        let status = format!("sys/remount/status/{}", id.expect("a migration"));
        for _ in 0..600 {
            let now = self.request("GET", &status, &Value::Null);
            if now["data"]["migration_info"]["status"] == "success" {
                return;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        panic!("the engine was not moved");
    }

    /// The names of all keys.
    pub(crate) fn keys(&self) -> Vec<String> {
        let (_, response) = self.try_request("GET", "transit/keys?list=true", &Value::Null);
        let names = response["data"]["keys"].as_array().cloned().unwrap_or_default();
        let name = |value: Value| value.as_str().expect("a name").to_owned();
        names.into_iter().map(name).collect()
    }

    /// Kills the server immediately.
    pub(crate) fn kill(&mut self) {
        // It may have exited already.
        let _killed_or_gone = self.process.kill();
        self.process.wait().expect("ends");
    }
}

impl Drop for OpenBao {
    fn drop(&mut self) {
        self.kill();
    }
}

pub(crate) fn program() -> PathBuf {
    let cache = |variable: &str, below: &str| std::env::var_os(variable).map(|at| Path::new(&at).join(below));
    let cache = cache("EUNOE_CACHE", "")
        .or_else(|| cache("XDG_CACHE_HOME", "eunoe"))
        .or_else(|| cache("HOME", ".cache/eunoe"))
        .expect("a home directory");
    let program = cache.join(format!("openbao-{VERSION}/bin/bao"));
    assert!(
        program.exists(),
        "OpenBao is missing: scripts/tools/openbao.sh version puts it at {}",
        program.display()
    );
    program
}

/// A currently free port. The next port is free too, because the server also uses it.
pub(crate) fn free_port() -> u16 {
    (0..100)
        .find_map(|_| {
            let first = TcpListener::bind("127.0.0.1:0").ok()?;
            let port = first.local_addr().ok()?.port();
            TcpListener::bind(("127.0.0.1", port.checked_add(1)?)).ok()?;
            Some(port)
        })
        .expect("two free ports")
}

fn agent(tls: &Path) -> Agent {
    let mut config = Agent::config_builder()
        .http_status_as_error(false)
        .allow_non_standard_methods(true)
        .proxy(None);
    if let Ok(ca) = std::fs::read(tls.join("vault-ca.pem")) {
        let ca = Certificate::from_pem(&ca).expect("a certificate");
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
            .root_certs(RootCerts::from([ca]))
            .build();
        config = config.tls_config(tls);
    }
    config.build().into()
}
