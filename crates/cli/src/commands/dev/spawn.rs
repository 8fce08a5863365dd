//! Starts `eunoed` processes and waits until they are ready.

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::health::{self, Probe};
use super::layout::{Cluster, Layout, Node};
use super::node_config;
use super::processes::{Process, Processes};

/// Environment variable that overrides the path of `eunoed`. The default is this program's directory.
const EUNOED: &str = "EUNOE_EUNOED";
const POLL: Duration = Duration::from_millis(100);
/// The exit code of a node that was removed from its cluster.
const REMOVED: i32 = 4;
/// Number of lines to show from a failed node's log file.
const LOG_LINES_SHOWN: usize = 5;

/// The node processes that this process started.
#[derive(Default)]
pub(super) struct Children {
    exits: JoinSet<Exit>,
}

/// A node process that has exited.
pub(super) struct Exit {
    pub(super) id: u64,
    pub(super) pid: u32,
    /// `None` if the exit status could not be obtained.
    status: Option<ExitStatus>,
}

impl Exit {
    /// Returns whether the node exited because it was removed from the cluster.
    pub(super) fn is_removed(&self) -> bool {
        self.status.and_then(|status| status.code()) == Some(REMOVED)
    }

    pub(super) fn describe(&self) -> String {
        if self.is_removed() {
            return format!(
                "node {} was removed from the cluster and will not be restarted",
                self.id
            );
        }
        let status = self
            .status
            .map_or_else(|| "unknown".to_owned(), |status| status.to_string());
        format!("node {} (pid {}) exited: {status}", self.id, self.pid)
    }
}

impl Children {
    /// Starts a node in its own process group, so that a terminal interrupt reaches only this process.
    pub(super) async fn start(
        &mut self,
        layout: &Layout,
        cluster: &Cluster,
        node: &Node,
    ) -> Result<(), Failure> {
        node_config::write(layout, cluster, node)?;
        files::create_dir(&layout.data_dir(node.id))?;
        let mut child = spawn(layout, node.id)?;
        let pid = child
            .id()
            .ok_or_else(|| Failure::local("a node exited immediately"))?;
        Processes::record(layout, node.id, &Process::of(pid)?).await?;
        let id = node.id;
        self.exits.spawn(async move {
            let status = child.wait().await.ok();
            Exit { id, pid, status }
        });
        Ok(())
    }

    /// Waits for the next node to exit. Never returns if none is left.
    pub(super) async fn next_exit(&mut self) -> Exit {
        loop {
            match self.exits.join_next().await {
                Some(Ok(exit)) => return exit,
                Some(Err(_)) => {}
                None => std::future::pending().await,
            }
        }
    }

    /// Waits until all `nodes` pass the probe, and fails as soon as a child exits. A node that exits because
    /// it was removed from the cluster is skipped instead.
    pub(super) async fn wait_until(
        &mut self,
        layout: &Layout,
        nodes: &[Node],
        probe: Probe,
        time: Duration,
    ) -> Result<(), Failure> {
        let until = Instant::now() + time;
        let mut waiting: Vec<&Node> = nodes.iter().collect();
        loop {
            let mut still = Vec::new();
            for node in waiting {
                if !health::passes(&node.admin, probe).await {
                    still.push(node);
                }
            }
            waiting = still;
            if waiting.is_empty() {
                return Ok(());
            }
            if Instant::now() >= until {
                let ids: Vec<_> = waiting.iter().map(|node| node.id.to_string()).collect();
                let log = last_lines(&layout.log_file(waiting[0].id));
                return Err(Failure::local(format!(
                    "not ready after {} s: node {}{log}",
                    time.as_secs(),
                    ids.join(", ")
                )));
            }
            tokio::select! {
                exit = self.next_exit() => {
                    if exit.is_removed() && nodes.len() > 1 {
                        eunoe_cli_common::output::note(&exit.describe());
                        waiting.retain(|node| node.id != exit.id);
                        continue;
                    }
                    let log = last_lines(&layout.log_file(exit.id));
                    return Err(Failure::local(format!("{} before it was ready{log}", exit.describe())));
                }
                () = tokio::time::sleep(POLL) => {}
            }
        }
    }
}

fn spawn(layout: &Layout, id: u64) -> Result<Child, Failure> {
    let program = program()?;
    let log_path = layout.log_file(id);
    let log = OpenOptions::new().create(true).append(true).open(&log_path);
    let log = log.and_then(|log| Ok((log.try_clone()?, log)));
    let (out, err) = log.map_err(|error| Failure::file("open", &log_path, &error))?;
    Command::new(&program)
        .arg("--config")
        .arg(layout.config_file(id))
        .stdin(Stdio::null())
        .stdout(out)
        .stderr(err)
        .process_group(0)
        .spawn()
        .map_err(|error| Failure::file("start", &program, &error))
}

/// Returns the path of the `eunoed` to run.
fn program() -> Result<PathBuf, Failure> {
    let program = match std::env::var_os(EUNOED) {
        Some(program) => PathBuf::from(program),
        None => std::env::current_exe()
            .map_err(|error| Failure::io("find this program's executable", &error))?
            .with_file_name("eunoed"),
    };
    if program.is_file() {
        return Ok(program);
    }
    let program = program.display();
    Err(Failure::local(format!(
        "{program} does not exist: build eunoed, or set {EUNOED} to its path"
    )))
}

/// Returns the last lines of a log file, formatted as a suffix for an error message.
fn last_lines(path: &Path) -> String {
    let text = std::fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().rev().take(LOG_LINES_SHOWN).collect();
    let mut end = format!("; last lines of {}:", path.display());
    for line in lines.iter().rev() {
        end.push_str("\n  ");
        end.push_str(&eunoe_cli_common::output::printable(line));
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_shows_the_end_of_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let lines: Vec<_> = (1..=9).map(|n| format!("line {n}")).collect();
        std::fs::write(&path, lines.join("\n")).unwrap();
        let expected = format!(
            "; last lines of {}:\n  line 5\n  line 6\n  line 7\n  line 8\n  line 9",
            path.display()
        );
        assert_eq!(last_lines(&path), expected);
    }
}
