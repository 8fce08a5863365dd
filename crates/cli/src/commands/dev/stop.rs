//! `eunoe dev stop`. Nodes get SIGTERM first, and SIGKILL if they take too long.

use std::path::Path;
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::output::{self, Output};
use rustix::process::Signal;
use serde_json::json;

use super::layout::Layout;
use super::processes::{Process, Processes, wait_for_exit};

/// How long a node may take to drain.
const DRAIN_TIME: Duration = Duration::from_secs(20);
/// How long a killed process may take to exit.
const KILL_TIME: Duration = Duration::from_secs(10);

/// Stops all processes of the cluster in `dir`.
pub(super) async fn run(output: Output, dir: &Path) -> Result<(), Failure> {
    let (layout, _) = Layout::existing(dir)?;
    let processes = Processes::read(&layout)?;
    let running: Vec<u64> = processes.alive_nodes().iter().map(|(id, _)| *id).collect();
    if let Some(supervisor) = processes.supervisor.filter(Process::is_alive) {
        supervisor.signal(Signal::TERM)?;
        // The supervisor stops the nodes itself, within this time.
        let time = DRAIN_TIME + KILL_TIME + KILL_TIME;
        for (_, supervisor) in wait_for_exit(vec![(0, supervisor)], time).await {
            output::note(&format!(
                "eunoe dev (pid {}) did not stop in time",
                supervisor.pid
            ));
        }
    }
    stop_nodes(&layout).await?;
    output::result(output, &json!({"stopped": running}), || match running.len() {
        0 => "nothing was running".to_owned(),
        count => format!("{count} nodes stopped; their data is kept"),
    })
}

/// Stops all nodes, regardless of which process started them, and removes `ready.json`.
pub(super) async fn stop_nodes(layout: &Layout) -> Result<(), Failure> {
    files::remove(&layout.ready_file())?;
    let alive = Processes::read(layout)?.alive_nodes();
    stop_processes(alive).await?;
    Processes::update(layout, |processes| {
        *processes = Processes::default();
        Ok(())
    })
    .await
}

/// Stops these nodes, and returns once all have exited.
pub(super) async fn stop_processes(nodes: Vec<(u64, Process)>) -> Result<(), Failure> {
    for (_, process) in &nodes {
        process.signal(Signal::TERM)?;
    }
    let late = wait_for_exit(nodes, DRAIN_TIME).await;
    for (id, process) in &late {
        output::note(&format!(
            "node {id} (pid {}) did not stop within {} s; killing it",
            process.pid,
            DRAIN_TIME.as_secs()
        ));
        process.signal(Signal::KILL)?;
    }
    match wait_for_exit(late, KILL_TIME).await.first() {
        Some((id, process)) => Err(Failure::local(format!(
            "node {id} (pid {}) cannot be stopped",
            process.pid
        ))),
        None => Ok(()),
    }
}
