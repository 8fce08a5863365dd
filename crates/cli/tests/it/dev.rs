//! Tests `eunoe dev` with real processes as fake nodes: starting, rediscovering, reporting and stopping them.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

/// Longer than any step takes on a busy machine; only a failing test waits for it.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The fake node, which the script below runs in place of `eunoed`. Answers every probe with 200, unless its
/// data directory contains a file named `broken`.
#[test]
#[ignore = "runs as a child process of other tests and never exits"]
fn fake_node() {
    let Ok(path) = std::env::var("FAKE_NODE_CONFIG") else {
        return;
    };
    let config: toml::Table = fs::read_to_string(path).unwrap().parse().unwrap();
    let data_dir = PathBuf::from(config["data_dir"].as_str().unwrap());
    if data_dir.join("broken").exists() {
        eprintln!("this node is broken");
        std::process::exit(3);
    }
    let listener = TcpListener::bind(config["listen"]["admin"].as_str().unwrap()).unwrap();
    for stream in listener.incoming() {
        let mut stream = stream.unwrap();
        let mut request = [0; 512];
        let _ = stream.read(&mut request);
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
    }
}

/// A directory for a cluster of fake nodes, which is stopped when the test ends.
struct Dev {
    temp_dir: TempDir,
    program: PathBuf,
}

impl Dev {
    fn new() -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        let program = temp_dir.path().join("fake-eunoed");
        let this = std::env::current_exe().unwrap();
        let script = format!(
            "#!/bin/sh\nFAKE_NODE_CONFIG=\"$2\" exec '{}' dev::fake_node --exact --ignored --nocapture\n",
            this.display()
        );
        fs::write(&program, script).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        Self { temp_dir, program }
    }

    fn dir(&self) -> PathBuf {
        self.temp_dir.path().join("cluster")
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_eunoe"));
        command
            .args(["--output", "json", "dev", "--dir"])
            .arg(self.dir())
            .args(arguments)
            .env("EUNOE_EUNOED", &self.program)
            .stdin(Stdio::null());
        command
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().unwrap()
    }

    fn succeed(&self, arguments: &[&str]) -> Value {
        let output = self.run(arguments);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{arguments:?}: {errors}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    fn ready(&self) -> Option<Value> {
        let text = fs::read(self.dir().join("ready.json")).ok()?;
        Some(serde_json::from_slice(&text).unwrap())
    }

    fn pids(&self) -> Vec<u64> {
        let ready = self.ready().expect("the nodes are ready");
        let pids = ready["pids"].as_array().unwrap();
        pids.iter().map(|pid| pid.as_u64().unwrap()).collect()
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        if self.dir().exists() {
            self.run(&["stop"]);
        }
    }
}

fn is_alive(pid: u64) -> bool {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit_once(") ")
        .is_some_and(|(_, rest)| !rest.starts_with('Z'))
}

fn signal(name: &str, pid: u64) {
    let status = Command::new("kill").args([name, &pid.to_string()]).status();
    assert!(status.unwrap().success());
}

fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let started_at = Instant::now();
    while !condition() {
        assert!(started_at.elapsed() < TIMEOUT, "{what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn wait_for(mut child: Child) -> (bool, String) {
    let mut errors = String::new();
    let stderr = child.stderr.as_mut().unwrap();
    stderr.read_to_string(&mut errors).unwrap();
    (child.wait().unwrap().success(), errors)
}

#[test]
fn detached_cluster_runs_until_stopped_and_restarts_on_same_addresses() {
    let dev = Dev::new();
    let printed = dev.succeed(&["--nodes", "3", "--detach"]);
    let ready = dev.ready().unwrap();
    assert_eq!(printed, ready);
    assert_eq!(
        ready["data_dirs"][2].as_str().map(Path::new),
        Some(dev.dir().join("node-3").as_path())
    );
    let pids = dev.pids();
    assert_eq!(pids.len(), 3);
    assert!(pids.iter().all(|pid| is_alive(*pid)));
    assert!(dev.dir().join("context.toml").is_file());

    assert_eq!(dev.succeed(&["stop"])["stopped"].to_string(), "[1,2,3]");
    assert!(!pids.iter().any(|pid| is_alive(*pid)));
    assert_eq!(dev.ready(), None);
    assert_eq!(dev.succeed(&["stop"])["stopped"].to_string(), "[]");

    dev.succeed(&["--detach"]);
    assert_eq!(dev.ready().unwrap()["endpoints"], ready["endpoints"]);
    assert_ne!(dev.pids(), pids);
}

#[test]
fn in_the_foreground_a_lost_node_is_reported_and_sigterm_stops_all() {
    let dev = Dev::new();
    let mut command = dev.command(&["--nodes", "2"]);
    let child = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_until("the nodes are ready", || dev.ready().is_some());
    let before = dev.pids();
    signal("-KILL", before[1]);
    wait_until("the node has exited", || !is_alive(before[1]));

    let started = dev.succeed(&["start-node", "2"]);
    let now = dev.pids();
    assert_eq!((now[0], started["pids"][0].as_u64()), (before[0], Some(now[1])));
    assert_ne!(now[1], before[1]);
    let again = dev.run(&["start-node", "2"]);
    assert_eq!(again.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&again.stderr).contains("node 2 is already running"));

    signal("-TERM", u64::from(child.id()));
    let (success, errors) = wait_for(child);
    assert!(success, "{errors}");
    assert!(
        errors.contains(&format!("node 2 (pid {}) exited: signal: 9", before[1])),
        "{errors}"
    );
    assert!(
        !now.iter().any(|pid| is_alive(*pid)),
        "a node started by another process must also be stopped"
    );
    assert_eq!(dev.ready(), None);
}

#[test]
fn stop_reaches_a_cluster_in_the_foreground() {
    let dev = Dev::new();
    let mut command = dev.command(&["--nodes", "1"]);
    let child = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_until("the node is ready", || dev.ready().is_some());
    let second = dev.run(&["--detach"]);
    assert_eq!(second.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&second.stderr).contains("is already running in"));
    dev.succeed(&["stop"]);
    let (success, errors) = wait_for(child);
    assert!(success, "{errors}");
}

#[test]
fn a_node_that_cannot_start_fails_the_command_and_leaves_nothing_running() {
    let dev = Dev::new();
    dev.succeed(&["--nodes", "2", "--detach"]);
    dev.succeed(&["stop"]);
    fs::write(dev.dir().join("node-2/broken"), "").unwrap();
    let failed = dev.run(&["--detach"]);
    assert_eq!(failed.status.code(), Some(1));
    let error: Value = serde_json::from_slice(&failed.stderr).unwrap();
    let message = error["error"]["message"].as_str().unwrap();
    assert!(
        message.contains("node 2") && message.contains("exit status: 3"),
        "{message}"
    );
    assert!(message.contains("this node is broken"), "{message}");
    assert_eq!(dev.ready(), None);
    assert_eq!(dev.succeed(&["stop"])["stopped"].to_string(), "[]");
}

#[test]
fn the_number_of_data_groups_is_chosen_once() {
    let dev = Dev::new();
    dev.succeed(&["--nodes", "1", "--data-groups", "1", "--detach"]);
    dev.succeed(&["stop"]);
    let refused = dev.run(&["--data-groups", "2", "--detach"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("has 1 data groups, not 2"));
    let cluster = fs::read_to_string(dev.dir().join("cluster.toml")).unwrap();
    assert!(cluster.contains("data_groups = 1\n"));
}

#[test]
fn missing_program_error_names_the_variable() {
    let dev = Dev::new();
    fs::remove_file(&dev.program).unwrap();
    let failed = dev.run(&["--detach"]);
    assert_eq!(failed.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&failed.stderr).contains("EUNOE_EUNOED"));
}
