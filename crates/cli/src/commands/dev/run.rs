//! `eunoe dev`: starts all nodes, prints how to connect, and supervises them until it is stopped.

use std::path::Path;
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::output::{self, Output};
use eunoe_cli_common::signals::StopSignals;
use serde_json::to_value;

use super::health::Probe;
use super::layout::{Cluster, ClusterOptions, Layout, Node};
use super::processes::{Process, Processes};
use super::published::{self, Ready};
use super::spawn::Children;
use super::stop::stop_nodes;

/// Starts the cluster. In the foreground, returns once the cluster has been stopped.
pub(super) async fn run(
    output: Output,
    dir: &Path,
    options: &ClusterOptions,
    detach: bool,
    timeout: Duration,
) -> Result<(), Failure> {
    let layout = Layout::at(dir)?;
    become_supervisor(&layout).await?;
    let outcome = start_and_serve(output, &layout, options, detach, timeout).await;
    if detach && outcome.is_ok() {
        return Processes::update(&layout, |processes| {
            processes.supervisor = None;
            Ok(())
        })
        .await;
    }
    let stopped = stop_nodes(&layout).await;
    outcome.and(stopped)
}

async fn start_and_serve(
    output: Output,
    layout: &Layout,
    options: &ClusterOptions,
    detach: bool,
    timeout: Duration,
) -> Result<(), Failure> {
    let mut stop_signals = StopSignals::new()?;
    let mut cluster = Cluster::open_or_create(layout, options)?;
    cluster.keep_options(layout, options)?;
    let mut children = Children::default();
    tokio::select! {
        started = start(layout, &cluster, &mut children, timeout) => started?,
        () = stop_signals.next() => return Err(Failure::local("stopped before the nodes were ready")),
    }
    // Reload, because some nodes may have learned on start-up that they were removed.
    let (_, cluster) = Layout::existing(layout.root())?;
    let ready = published::write(layout, &cluster)?;
    announce(output, layout, &cluster, &ready, detach)?;
    if detach {
        return Ok(());
    }
    loop {
        tokio::select! {
            exit = children.next_exit() => if exit.is_removed() {
                output::note(&exit.describe());
            } else {
                output::note(&format!(
                "{}; its log is {}; restart it with `eunoe dev start-node {} --dir {}`",
                exit.describe(),
                layout.log_file(exit.id).display(),
                exit.id,
                layout.root().display()
            ))},
            () = stop_signals.next() => return Ok(()),
        }
    }
}

/// Registers this process as the supervisor of the directory's nodes.
async fn become_supervisor(layout: &Layout) -> Result<(), Failure> {
    let me = Process::of(std::process::id())?;
    Processes::update(layout, |processes| {
        let supervised = processes.supervisor.as_ref().is_some_and(Process::is_alive);
        if supervised || !processes.alive_nodes().is_empty() {
            let dir = layout.root().display();
            return Err(Failure::local(format!(
                "a cluster is already running in {dir}; stop it with `eunoe dev stop --dir {dir}`"
            )));
        }
        processes.nodes.clear();
        processes.supervisor = Some(me);
        Ok(())
    })
    .await?;
    files::remove(&layout.ready_file())
}

async fn start(
    layout: &Layout,
    cluster: &Cluster,
    children: &mut Children,
    timeout: Duration,
) -> Result<(), Failure> {
    let nodes: Vec<Node> = cluster.admitted().cloned().collect();
    for node in &nodes {
        children.start(layout, cluster, node).await?;
    }
    children.wait_until(layout, &nodes, Probe::Ready, timeout).await
}

fn announce(
    output: Output,
    layout: &Layout,
    cluster: &Cluster,
    ready: &Ready,
    detach: bool,
) -> Result<(), Failure> {
    let json = to_value(ready).map_err(|error| Failure::io("print the started nodes", &error))?;
    output::result(output, &json, || {
        let dir = layout.root().display();
        let stop = if detach {
            format!("Stop them with `eunoe dev stop --dir {dir}`.")
        } else {
            "Press Ctrl-C to stop them.".to_owned()
        };
        let pids: Vec<_> = ready.pids.iter().map(u32::to_string).collect();
        let urls = Vec::from_iter(cluster.admitted().map(|node| format!("http://{}", node.client)));
        let pages = cluster
            .browser
            .then(|| format!("\n\nPages on localhost can call {}", urls.join(", ")));
        let pages = pages.unwrap_or_default();
        format!(
            "{running} running in {dir} (pids {pids}). {stop}\n\n  export \
             EUNOE_CONTEXT={context}\n  eunoe cluster status\n  eunoe conversation create --tenant demo \
             --ref hello --visitor visitor/1\n  eunoe append --tenant demo --ref hello --from visitor \
             --text 'Guten Tag!'\n  eunoe read --tenant demo --ref hello{pages}",
            running = match ready.pids.len() {
                1 => "1 node is".to_owned(),
                count => format!("{count} nodes are"),
            },
            pids = pids.join(" "),
            context = layout.context_file().display(),
        )
    })
}
